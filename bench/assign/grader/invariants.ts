// Checks the invariants H1 to H7, which docs/reference/assignors.md defines.

import type { Assignment } from '../cases.ts';
import { countBy, type Group, type Process, type Replica, ROLES, type Task } from './group.ts';

/**
 * `H7s` is the stateful part of H7, which Kafka 4.4.0 does not guarantee. `STALE` means that a
 * member with a stale topology received a new task, and `ERROR` that the assignor failed.
 */
export type ViolationCode = `H${1 | 2 | 3 | 4 | 5 | 6 | 7}` | 'H7s' | 'STALE' | 'ERROR';

export type ReportViolation = (code: ViolationCode, message: string) => void;

/** Records an assignment in the group's tasks and reports invalid entries. */
export function recordAssignment(
  group: Group,
  assignment: Assignment,
  report: ReportViolation,
): void {
  const membersById = new Map(group.members.map((member) => [member.id, member]));
  for (const [id, tasksByRole] of Object.entries(assignment)) {
    const member = membersById.get(id);
    if (member === undefined) {
      report('H2', `unknown member ${id}`);
      continue;
    }
    for (const key of Object.keys(tasksByRole)) {
      if (!ROLES.some((role) => role === key)) report('H2', `unknown role ${key} on ${id}`);
    }
    for (const role of ROLES) {
      for (const [subtopologyId, partitions] of Object.entries(tasksByRole[role] ?? {})) {
        if (partitions.length === 0) report('H2', `empty entry for ${subtopologyId} on ${id}`);
        const tasks = group.subtopologies.get(subtopologyId);
        if (tasks === undefined) {
          report('H2', `unknown subtopology ${subtopologyId} on ${id}`);
          continue;
        }
        for (const partition of partitions) {
          const task = Number.isInteger(partition) ? tasks[partition] : undefined;
          if (task !== undefined) recordReplica(task, { member, role }, report);
          else report('H2', `unknown ${role} task ${subtopologyId}_${partition} on ${id}`);
        }
      }
    }
  }
  for (const { id } of group.members) {
    if (!Object.hasOwn(assignment, id)) report('H2', `member ${id} is missing from the assignment`);
  }
}

/** Checks the invariants that depend on the whole recorded assignment. */
export function checkInvariants(
  group: Group,
  unassigned: ReadonlySet<string>,
  report: ReportViolation,
): void {
  const eligibleProcesses = group.processes.filter(({ isEligible }) => isEligible).length;
  for (const task of group.tasks) {
    if (task.owner === undefined) {
      const mayBeUnassigned = eligibleProcesses === 0 && unassigned.has(task.name);
      if (!mayBeUnassigned) report('H1', `${task.name} has no active owner`);
    } else {
      if (unassigned.has(task.name)) report('H1', `${task.name} is both assigned and unassigned`);
      if (task.stateful) checkStandbyCount(task, group.standbysPerTask, eligibleProcesses, report);
    }
    checkPlacement(task, report);
  }
  if (group.problem.assignor === 'sticky' && group.members.every(({ stale }) => !stale)) {
    checkQuotas(group, report);
  }
}

function recordReplica(task: Task, replica: Replica, report: ReportViolation): void {
  const { member, role } = replica;
  task.replicas.push(replica);
  if (role === 'warmup') report('H6', `warm-up task ${task.name} on ${member.id}`);
  if (role === 'standby' && !task.stateful) {
    report('H4', `standby of stateless task ${task.name} on ${member.id}`);
  }
  if (role === 'active') {
    if (task.owner === undefined) task.owner = member;
    else report('H1', `${task.name} is active on ${task.owner.id} and ${member.id}`);
  }
}

function checkStandbyCount(
  task: Task,
  configured: number,
  eligibleProcesses: number,
  report: ReportViolation,
): void {
  // A process with a stale topology can keep a replica that it already has.
  const staleHolders = [...task.previousProcesses].filter(({ isEligible }) => !isEligible).length;
  const expected = Math.max(0, Math.min(configured, eligibleProcesses + staleHolders - 1));
  const actual = task.replicas.filter(({ role }) => role === 'standby').length;
  if (actual !== expected)
    report('H5', `${task.name} has ${actual} standbys, expected ${expected}`);
}

function checkPlacement(task: Task, report: ReportViolation): void {
  const processes = new Set<Process>();
  for (const { member, role } of task.replicas) {
    if (processes.has(member.process))
      report('H3', `${task.name} is on ${member.process.id} twice`);
    processes.add(member.process);
    const isRetained =
      role === 'active' ? task.previousOwner === member : task.previousStandbys.includes(member);
    if (member.stale && !isRetained) {
      report('STALE', `${member.id} has a stale topology but received ${role} task ${task.name}`);
    }
  }
}

function checkQuotas(group: Group, report: ReportViolation): void {
  for (const [code, kind, tasks] of [
    ['H7', 'active', group.tasks],
    ['H7s', 'stateful active', group.statefulTasks],
  ] as const) {
    const quota = Math.ceil(tasks.length / group.members.length);
    for (const [{ id }, count] of countBy(group.members, tasks, (task) => task.owner)) {
      if (count > quota)
        report(code, `${id} has ${count} ${kind} tasks, but its quota is ${quota}`);
    }
  }
}
