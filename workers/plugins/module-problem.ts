/**
 * Converts between the encoded problem and the public `headgate/assignor` types. This code runs in
 * the module's process.
 */

import { byCodeUnits } from '../../machines/model/ids.ts';
import type { Copy, Member, MemberTasks, Problem, Process, Task } from '../assignor-api.d.ts';
import { at, CANDIDATE, isSet, openWorkspace, type Workspace } from '../buffer/layout.ts';
import type { Placement } from '../validation/placement.ts';
import type { MemberIdentity, ModuleRequest } from './module-request.ts';

const ROLES = Object.fromEntries(
  Object.entries({
    standby: CANDIDATE.standby,
    warmup: CANDIDATE.warmup,
    disk: CANDIDATE.disk,
    active: CANDIDATE.secondActive,
  } satisfies Record<Copy['role'], number>).map(([role, number]) => [number, role]),
) as Readonly<Record<number, Copy['role']>>;

/** The input of a custom assignor, with the ids needed to encode its result. */
export type ModuleProblem = {
  readonly problem: Problem;
  readonly workspace: Workspace;
  /** Indexed by member number. Stored separately because the module may modify `problem`. */
  readonly memberIds: readonly string[];
  /** Each member's process id, indexed by member number. */
  readonly processIds: readonly string[];
  readonly taskIds: readonly string[];
};

/** Builds the {@link Problem} that is passed to a custom assignor. */
export function buildModuleProblem(request: ModuleRequest): ModuleProblem {
  const buffer = new SharedArrayBuffer(request.workspaceCopy.byteLength);
  new Uint8Array(buffer).set(request.workspaceCopy);
  const workspace = openWorkspace(buffer);
  const tasks = tasksOf(request, workspace);
  const { size } = workspace;
  return {
    problem: {
      groupId: request.groupId,
      tasks,
      members: membersOf(request, workspace, tasks),
      processes: processesOf(request),
      standbysPerTask: size.standbysPerTask,
      rackAwareAssignmentTags: request.rackAwareAssignmentTags,
    },
    workspace,
    memberIds: request.members.map(({ memberId }) => memberId),
    processIds: request.members.map(({ processId }) => processId),
    taskIds: tasks.map(({ taskId }) => taskId),
  };
}

function tasksOf(request: ModuleRequest, workspace: Workspace): readonly Task[] {
  const { subtopologyIds, members } = request;
  const { size, subtopologyStart, subtopologyOf, stateful, prevActive } = workspace;
  return Array.from({ length: size.tasks }, (_, t) => {
    const s = at(subtopologyOf, t);
    const subtopologyId = subtopologyIds[s] ?? '';
    const partition = t - at(subtopologyStart, s);
    return {
      taskId: `${subtopologyId}_${partition}`,
      subtopologyId,
      partition,
      stateful: isSet(stateful, s),
      activeOn: members[at(prevActive, t)]?.memberId ?? null,
      copies: copiesOf(request, workspace, t),
    };
  });
}

function copiesOf({ members }: ModuleRequest, workspace: Workspace, t: number): readonly Copy[] {
  const { candidateStart, candidateMember, candidateRole, candidateCaughtUp } = workspace;
  const copies: Copy[] = [];
  for (let c = at(candidateStart, t); c < at(candidateStart, t + 1); c++) {
    const member = members[at(candidateMember, c)];
    const role = ROLES[candidateRole[c] as number];
    if (member === undefined || role === undefined) continue;
    const offset = workspace.candidateOffset[c] as number;
    copies.push({
      memberId: member.memberId,
      processId: member.processId,
      role,
      caughtUp: isSet(candidateCaughtUp, c),
      // Infinity stands for "not started", -1 for "not reported".
      offset: offset === Number.POSITIVE_INFINITY ? 0 : offset < 0 ? null : offset,
    });
  }
  return copies;
}

function membersOf(
  { members }: ModuleRequest,
  workspace: Workspace,
  tasks: readonly Task[],
): readonly Member[] {
  const tasksByMember = new Map(
    members.map(({ memberId }) => [memberId, { active: [] as string[], standby: [] as string[] }]),
  );
  for (const { taskId, activeOn, copies } of tasks) {
    if (activeOn !== null) tasksByMember.get(activeOn)?.active.push(taskId);
    for (const { memberId, role } of copies) {
      if (role === 'standby') tasksByMember.get(memberId)?.standby.push(taskId);
    }
  }
  return members
    .map(({ clientTags, ...member }, m) => ({
      ...member,
      clientTags: Object.fromEntries(clientTags.map(({ key, value }) => [key, value])),
      takesNewTasks: !isSet(workspace.isStale, m),
      active: tasksByMember.get(member.memberId)?.active ?? [],
      standby: tasksByMember.get(member.memberId)?.standby ?? [],
    }))
    .sort((a, b) => byCodeUnits(a.memberId, b.memberId));
}

function processesOf({ members }: ModuleRequest): readonly Process[] {
  const byProcess = new Map<string, MemberIdentity[]>();
  for (const member of members) {
    const processMembers = byProcess.get(member.processId);
    if (processMembers === undefined) byProcess.set(member.processId, [member]);
    else processMembers.push(member);
  }
  return [...byProcess]
    .map(([processId, processMembers]) => ({
      processId,
      memberIds: processMembers.map(({ memberId }) => memberId).sort(byCodeUnits),
    }))
    .sort((a, b) => byCodeUnits(a.processId, b.processId));
}

/**
 * Validates and encodes the value that a custom assignor returned. The rules for members with a
 * stale topology are checked later, when the coordinator validates the placement.
 *
 * @throws `Error` with a message for the module's author that names the task or member.
 */
export function readAssignment(value: unknown, moduleProblem: ModuleProblem): Placement {
  const { workspace, memberIds, taskIds } = moduleProblem;
  const { size, stateful, subtopologyOf } = workspace;
  const memberNumbers = new Map(memberIds.map((memberId, m) => [memberId, m]));
  const taskNumbers = new Map(taskIds.map((taskId, t) => [taskId, t]));
  const active = new Int32Array(size.tasks).fill(-1);
  const standby = new Int32Array(size.tasks * size.standbysPerTask).fill(-1);
  for (const [memberId, tasks] of entriesOf(value)) {
    const member = memberNumbers.get(memberId as string);
    if (member === undefined) throw new Error(`Unknown member ${formatValue(memberId)}`);
    if (!isObject(tasks)) {
      throw new Error(
        `The assignment of member "${memberId}" is ${formatValue(tasks)}, expected { active, standby }`,
      );
    }
    const unknown = Object.keys(tasks).find((key) => !ROLE_KEYS.has(key));
    if (unknown !== undefined) {
      throw new Error(
        `Unknown key ${formatValue(unknown)} for member "${memberId}", expected ${[...ROLE_KEYS].join(' or ')}`,
      );
    }
    const lists: MemberTasks = tasks;
    for (const t of parseTaskList(
      lists.active,
      `active list of member "${memberId}"`,
      taskNumbers,
    )) {
      const other = memberIds[at(active, t)];
      if (other !== undefined) {
        throw new Error(`Task ${taskIds[t]} is active on both "${other}" and "${memberId}"`);
      }
      active[t] = member;
    }
    for (const t of parseTaskList(
      lists.standby,
      `standby list of member "${memberId}"`,
      taskNumbers,
    )) {
      if (!isSet(stateful, at(subtopologyOf, t))) {
        throw new Error(`Task ${taskIds[t]} is stateless and cannot have a standby`);
      }
      const freeIndex = standby.indexOf(-1, t * size.standbysPerTask);
      if (freeIndex === -1 || freeIndex >= (t + 1) * size.standbysPerTask) {
        throw new Error(`Task ${taskIds[t]} has more than ${size.standbysPerTask} standbys`);
      }
      standby[freeIndex] = member;
    }
  }
  const placement = { active, standby };
  validateReplicas(placement, moduleProblem);
  return placement;
}

const ROLE_KEYS: ReadonlySet<string> = new Set([
  'active',
  'standby',
] satisfies (keyof MemberTasks)[]);

/** Throws if a task has no active owner, appears twice on a process or has too few standbys. */
function validateReplicas({ active, standby }: Placement, moduleProblem: ModuleProblem): void {
  const { workspace, memberIds, processIds, taskIds } = moduleProblem;
  const { size, isStale, processOf, stateful, subtopologyOf } = workspace;
  const hasCurrentMember = isStale.includes(0);
  const areAllCurrent = !isStale.includes(1);
  for (const [t, taskId] of taskIds.entries()) {
    const owner = at(active, t);
    if (owner === -1 && hasCurrentMember)
      throw new Error(`Task ${taskId} is not active on any member`);
    const holders = owner === -1 ? [] : [owner];
    for (const member of standby.subarray(
      t * size.standbysPerTask,
      (t + 1) * size.standbysPerTask,
    )) {
      if (member === -1) continue;
      const other = holders.find((holder) => at(processOf, holder) === at(processOf, member));
      if (other !== undefined) {
        const role = other === owner ? 'active' : 'standby';
        throw new Error(
          `Task ${taskId} appears twice on process "${processIds[member]}": ${role} on "${memberIds[other]}" and standby on "${memberIds[member]}"`,
        );
      }
      holders.push(member);
    }
    const isStateful = isSet(stateful, at(subtopologyOf, t));
    const standbys = holders.length - (owner === -1 ? 0 : 1);
    if (isStateful && areAllCurrent && standbys < size.standbysPerTask) {
      throw new Error(`Task ${taskId} has ${standbys} standbys, expected ${size.standbysPerTask}`);
    }
  }
}

function entriesOf(value: unknown): Iterable<readonly [unknown, unknown]> {
  if (value instanceof Map) return value.entries();
  if (isObject(value) && !Array.isArray(value)) return Object.entries(value);
  throw new Error(
    `The module returned ${formatValue(value)}, expected a Map or an object keyed by member id`,
  );
}

/**
 * Converts an optional list of task ids to task numbers. An unknown task is reported in preference
 * to an overlong list, because that error is more specific.
 */
function parseTaskList(
  list: unknown,
  name: string,
  taskNumbers: ReadonlyMap<unknown, number>,
): readonly number[] {
  if (list === undefined) return [];
  if (!Array.isArray(list))
    throw new Error(`The ${name} is ${formatValue(list)}, expected an array`);
  const numbers: number[] = [];
  for (const taskId of list as readonly unknown[]) {
    const t = taskNumbers.get(taskId);
    if (t === undefined)
      throw new Error(`The ${name} contains ${formatValue(taskId)}, which is not a known task id`);
    if (numbers.length === taskNumbers.size) {
      throw new Error(
        `The ${name} has ${list.length} entries, but there are only ${taskNumbers.size} tasks`,
      );
    }
    numbers.push(t);
  }
  return numbers;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

const VALUE_LENGTH_MAX = 100;

/** Describes any value briefly for an error message. */
function formatValue(value: unknown): string {
  const text =
    typeof value === 'string'
      ? JSON.stringify(value.slice(0, VALUE_LENGTH_MAX))
      : isObject(value)
        ? Array.isArray(value)
          ? 'an array'
          : 'an object'
        : String(value);
  return text.slice(0, VALUE_LENGTH_MAX);
}
