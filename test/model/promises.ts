/**
 * Checks the promises of docs/guarantees.md against what the modelled clients run and read.
 *
 * The model has no timing, so it cannot express how soon a dead member is removed, how long a task
 * pauses, or how a lag is computed. Of the lag it checks only that a planned move goes to a current copy.
 */

import { intersectTasks, subtractTasks } from '../../machines/model/task-list.ts';
import { ROLES, type TaskList } from '../../machines/model/tasks.ts';
import { type ExceptionId, type Excuses, excuse } from '../support/exceptions.ts';
import { drainProgress } from '../support/machines/drain-progress.ts';
import { writeTasks } from '../support/machines/task-notation.ts';
import { statefulOf, tasksBehind } from './client.ts';
import { contextOf } from './coordinator.ts';
import { offsetBits, taskBits } from './fingerprint.ts';
import type { Move, MoveKind, Transition } from './moves.ts';
import { hasJavaClients, MEMBERS, type Setup } from './setup.ts';
import type { ModelState } from './state.ts';

export type Step = {
  readonly before: ModelState;
  readonly move: Move;
  readonly transition: Transition;
};

type Check = (setup: Setup, step: Step, excuses: Excuses) => string | undefined;

/** Describes the first promise that a step breaks, or returns undefined if it keeps all. */
export const checkPromises: Check = (setup, step, excuses) => {
  if (!hasJavaClients(setup)) return undefined;
  for (const check of [
    checkMembership,
    checkOwners,
    checkPauses,
    checkReceivers,
    checkSafeToStop,
  ]) {
    const failure = check(setup, step, excuses);
    if (failure !== undefined) return failure;
  }
  return undefined;
};

const REMOVING_MOVES: Readonly<Partial<Record<MoveKind, ExceptionId>>> = {
  sessionExpires: 'sessionTimeout',
  revocationTimesOut: 'revocationTimeout',
};

/** A member that follows the protocol is never fenced or removed. */
const checkMembership: Check = (_, { before, move, transition }, excuses) => {
  for (const [index, { epoch, isRemoved }] of before.clients.entries()) {
    if (epoch <= 0 || isRemoved) continue;
    const id = MEMBERS[index];
    const fenced = transition.read.find(
      ({ memberId, response: { error } }) =>
        memberId === id && error !== 'NONE' && error !== 'COORDINATOR_LOAD_IN_PROGRESS',
    );
    if (fenced === undefined && transition.state.clients[index]?.isRemoved !== true) continue;
    const exception = exceptionForRemoval(before, move);
    if (exception === undefined)
      return `live member ${id} ${fenced === undefined ? 'was removed' : `got ${fenced.response.error}`}`;
    excuse(excuses, exception);
  }
  return undefined;
};

function exceptionForRemoval(
  { late, coordinator }: ModelState,
  { kind }: Move,
): ExceptionId | undefined {
  if (kind !== 'delayedRequestArrives' || late?.request.memberEpoch !== -1)
    return REMOVING_MOVES[kind];
  const { connection, hasRejoined } =
    coordinator.entry.transient.members.get(late.request.memberId) ?? {};
  const isConnected = connection !== undefined && (connection.state === 'open' || hasRejoined);
  return isConnected ? undefined : 'lateLeave';
}

/** No two members run one task. */
const checkOwners: Check = (_, { move, transition: { state } }, excuses) => {
  // Tasks are opened only by this move.
  const opener = move.kind === 'reconcile' ? state.clients[move.index] : undefined;
  if (opener === undefined) return undefined;
  for (const other of state.clients) {
    const shared = intersectTasks(opener.running.active, other.running.active);
    if (other === opener || shared.length === 0) continue;
    if (!opener.isRemoved && !other.isRemoved) return `two members run ${writeTasks(shared)}`;
    excuse(excuses, 'removedMemberRuns');
  }
  return undefined;
};

/** No status stops the tasks that a member keeps. */
const checkPauses: Check = (_, { transition: { state, read } }, excuses) => {
  for (const { memberId, response } of read) {
    if (response.statuses.length === 0) continue;
    if (!state.clients[MEMBERS.indexOf(memberId)]?.assigned.active.length) continue;
    const statuses = response.statuses.map(({ status }) => status);
    if (statuses.includes('ASSIGNMENT_DELAYED'))
      return `ASSIGNMENT_DELAYED pauses the tasks of ${memberId}`;
    if (statuses.some((status) => status.endsWith('_TOPICS'))) excuse(excuses, 'topicsNotReady');
  }
  return undefined;
};

/** A running task is revoked only for a live receiver whose process has a current copy. */
const checkReceivers: Check = (
  setup,
  { before, transition: { state, records, finishedRuns } },
  excuses,
) => {
  const { group, transient } = state.coordinator.entry;
  if (setup.budget === undefined || group === undefined || records.length === 0) return undefined;
  // A heartbeat that starts an assignor run is answered from the previous target.
  const targets = finishedRuns.length > 0 ? before.coordinator.entry.group?.targets : group.targets;
  const plannedFor = (id: string): TaskList =>
    (transient.intermediate?.refinement.slices.get(id) ?? targets?.get(id))?.active ?? [];
  for (const [index, holder] of state.clients.entries()) {
    const [had, has] = [before.coordinator.entry.group, group].map(
      (snapshot) => snapshot?.members.get(MEMBERS[index] ?? '')?.assigned.active,
    );
    if (had === undefined || has === undefined) continue;
    const processing = subtractTasks(holder.running.active, tasksBehind(holder));
    const revoked = intersectTasks(subtractTasks(had, has), processing);
    if (revoked.length === 0) continue;
    const unplanned = [...group.members.keys()]
      .map(plannedFor)
      .reduce<TaskList>(subtractTasks, revoked);
    if (unplanned.length > 0)
      return `running task ${writeTasks(unplanned)} is revoked for no member`;
    for (const [other, receiver] of (finishedRuns.length > 0 ? before : state).clients.entries()) {
      const moved = intersectTasks(revoked, plannedFor(MEMBERS[other] ?? ''));
      if (moved.length === 0) continue;
      const text = `running task ${writeTasks(moved)} is revoked for ${MEMBERS[other]}`;
      if (receiver.end === 'dead' || receiver.end === 'left') return `${text}, which is dead`;
      if (receiver.end === 'unnoticed') excuse(excuses, 'receiverFailed');
      const stateful = statefulOf(moved);
      if (receiver.end === 'missedTarget') {
        const hasTasks = group.members.get(MEMBERS[other] ?? '')?.assigned.active.length !== 0;
        if (stateful.length > 0 || hasTasks || group.drainMarks.size > 0)
          return `${text}, which is dead`;
        excuse(excuses, 'statelessNewcomer');
      }
      const copies = state.clients
        .filter((_, sibling) => setup.processes[sibling] === setup.processes[other])
        .reduce((bits, { disk }) => bits | taskBits(disk), 0);
      const cold = taskBits(stateful) & ~copies;
      if (cold === 0) continue;
      // The holder had restored nothing at its previous report, so the store takes one heartbeat.
      const report = before.coordinator.entry.transient.members.get(MEMBERS[index] ?? '');
      const empty = report?.taskOffsets.filter(({ offset }) => offset === 0n) ?? [];
      if ((cold & ~offsetBits(empty)) !== 0) return `${text}, which has no current copy`;
      excuse(excuses, 'smallStore');
    }
  }
  return undefined;
};

/** A process that is safe to stop has no task, and is not about to open one. */
const checkSafeToStop: Check = (setup, { transition: { state } }, excuses) => {
  const { coordinator, clients } = state;
  const { group, transient } = coordinator.entry;
  if (group === undefined || group.drainMarks.size === 0) return undefined;
  const { processes } = drainProgress({ group, transient }, {}, contextOf(setup, coordinator));
  for (const { state: progress, memberIds } of processes) {
    for (const memberId of progress === 'safe' ? memberIds : []) {
      const client = clients[MEMBERS.indexOf(memberId)];
      const lists = [client?.running, client?.applying, client?.assigned];
      const roles = ROLES.filter((role) => lists.some((tasks) => tasks?.[role].length));
      if (roles.length === 0) continue;
      // The coordinator does not wait for a replica that its member has never reported as open.
      const isOutdated =
        client?.sendsTasks === true ||
        [client?.assigned, client?.running].some((tasks) =>
          ROLES.every((role) => !tasks?.[role].length),
        );
      if (roles.includes('active') || !isOutdated)
        return `${memberId} is safe to stop, but has a task`;
      excuse(excuses, 'replicaAfterDrain');
    }
  }
  return undefined;
};
