import { STATIC_LEAVE_EPOCH } from '../../machines/model/ids.ts';
import { ROLES, type TasksByRole } from '../../machines/model/tasks.ts';
import type { HeartbeatRequest } from '../../machines/state/commands.ts';
import type { AssignmentRun } from '../../machines/state/decision.ts';
import { writeTasks } from '../support/machines/task-notation.ts';
import { describeVersion } from '../support/rollouts/application.ts';
import { playTrace } from '../support/traces/trace.ts';
import { leaveRequest, nextRequest, resetForJoin } from './client.ts';
import { INTERVAL_MS } from './coordinator.ts';
import { initialState } from './initial-state.ts';
import { applyMove, type Move, type Transition } from './moves.ts';
import { hasJavaClients, MEMBERS, partitionCounts, type Setup } from './setup.ts';
import { emptyState, type ModelState, OFFLINE_CLIENT, type PendingRun } from './state.ts';

/**
 * Renders a path, preceded by the setup's initial moves, as a trace with responses. This makes a
 * counterexample readable and lets it be saved in `test/traces`.
 */
export function renderTrace(setup: Setup, path: readonly Move[], title: string): string {
  if (setup.budget !== undefined || setup.updates !== undefined || setup.rollout !== undefined)
    return listMoves(setup, path, title);
  const blocks = [[`# ${title}`, ...setupLines(setup)].join('\n')];
  let state = emptyState(setup);
  // The runs pending in the trace player's coordinator, oldest first.
  let runs: AssignmentRun[] = [];
  for (const move of [...initialState(setup).path, ...path]) {
    const transition = tryMove(setup, state, move);
    const runNumber = 1 + runs.indexOf(state.coordinator.runs[move.index]?.run as AssignmentRun);
    const lines = [
      ...targetLines(transition.finishedRuns),
      ...moveLines(setup, state, move, runNumber),
    ];
    blocks.push(lines.join('\n'));
    const pending = transition.state.coordinator.runs.map(({ run }) => run);
    const finished = new Set(transition.finishedRuns.map(({ run }) => run));
    runs = [...runs, ...pending.filter((run) => !runs.includes(run))].filter(
      (run) => !finished.has(run),
    );
    state = transition.state;
  }
  return playTrace(blocks.join('\n\n'));
}

/** A trace has no drains or closed connections, so this shows the state after each move instead. */
function listMoves(setup: Setup, path: readonly Move[], title: string): string {
  const versions = setup.rollout?.versions ?? [];
  const lines = [
    `${setup.name}: ${title}`,
    ...versions.map((version, number) => `version ${number} with ${describeVersion(version)}`),
  ];
  let { state } = initialState(setup);
  const write = (tasks?: TasksByRole) =>
    tasks === undefined ? '-' : ROLES.map((role) => writeTasks(tasks[role])).join('|');
  for (const move of path) {
    const { state: next, sent } = tryMove(setup, state, move);
    const { group } = next.coordinator.entry;
    const errors = sent.map(({ response }) => ` -> ${response.error}`).join('');
    const version = move.version === undefined ? '' : ` ${move.version}`;
    lines.push(
      `${move.kind} ${MEMBERS[move.index]}${version}${errors} (epochs ${group?.groupEpoch}/${group?.assignmentEpoch}, topology epoch ${group?.topology?.epoch})`,
    );
    for (const [index, client] of next.clients.entries()) {
      const id = MEMBERS[index] ?? '';
      const member = group?.members.get(id);
      const isUnchanged = member === state.coordinator.entry.group?.members.get(id);
      if (member === undefined || (isUnchanged && client.running === state.clients[index]?.running))
        continue;
      lines.push(
        `    ${id} ${member.memberEpoch} ${member.state} ${write(member.assigned)} target=${write(group?.targets.get(id))} runs=${write(client.running)} disk=${writeTasks(client.disk)}`,
      );
    }
    state = next;
  }
  return lines.join('\n');
}

/** Leaves the state unchanged if the move throws, so that the move still appears in the trace. */
function tryMove(setup: Setup, state: ModelState, move: Move): Transition {
  try {
    return applyMove(setup, state, move);
  } catch {
    return { state, sent: [], read: [], records: [], finishedRuns: [] };
  }
}

function setupLines(setup: Setup): readonly string[] {
  const counts = Object.entries(partitionCounts(setup)).filter(([, count]) => count > 0);
  const settings = [
    `profile=${setup.profile}`,
    `standbys=${setup.standbys}`,
    `warmups=${setup.warmups}`,
    ...(setup.changelogs === undefined ? [] : ['changelogs=none']),
    `wait=${setup.defersResponses ? 100 : 0}`,
    `handover=${setup.profile === 'kip' ? 300 : 0}`,
    `delay=${setup.initialDelay ? 3000 : 0}`,
    `interval=${setup.assignmentInterval ? INTERVAL_MS : 0}`,
  ];
  return [
    `topics ${counts.map(([name, count]) => `${name}:${count}`).join(' ')}`,
    ...(setup.faults.upgrades ? ['topology 1: in2 changelog=log'] : []),
    `topology 0: in${setup.tasks[1] > 0 ? ' | in2 changelog=log' : ''}`,
    `set ${settings.join(' ')}`,
    ...(setup.faults.slowRuns ? ['hold'] : []),
  ];
}

function targetLines(finishedRuns: readonly PendingRun[]): readonly string[] {
  return finishedRuns.map(({ result }) => {
    const entries = result.memberIds.map((memberId, index) => {
      const { active = [], standby = [] } = result.targets.at(index) ?? {};
      return `${memberId}=${writeTasks(active)}|${writeTasks(standby)}`;
    });
    return `target ${entries.join(' ')}`;
  });
}

function moveLines(
  setup: Setup,
  state: ModelState,
  { kind, index }: Move,
  runNumber: number,
): readonly string[] {
  const name = MEMBERS[index] ?? '';
  const client = state.clients[index] ?? OFFLINE_CLIENT;
  const waiter = state.coordinator.deferred?.request.memberId;
  const isWaitedFor = state.coordinator.deferred?.run === state.coordinator.runs[index]?.run.run;
  const prefix = isWaitedFor && waiter !== undefined ? `${waiter} ` : '';
  const line = (request: HeartbeatRequest, connectionId = state.connections[index]) =>
    heartbeatLine(request) + (hasJavaClients(setup) ? ` connection=${connectionId}` : '');
  switch (kind) {
    case 'reconcile':
      return [`# ${name} opens and closes tasks to match its assignment.`];
    case 'catchUp':
      return [`# The replicas on ${name} catch up.`];
    case 'join':
      return [line(nextRequest(setup, resetForJoin(OFFLINE_CLIENT), index))];
    case 'joinUpgraded':
      return [line(nextRequest(setup, resetForJoin({ ...OFFLINE_CLIENT, version: 1 }), index))];
    case 'heartbeat':
      return [line(nextRequest(setup, client, index, state.clients))];
    case 'responseLost':
      return ['# The response is lost.', line(nextRequest(setup, client, index, state.clients))];
    case 'requestLost':
      return [`# A heartbeat from ${name} is lost.`];
    case 'requestDelayed':
      return [`# ${name} times out a request that is still in flight.`];
    case 'stopWaiting':
      return [`# ${name} stops waiting for its response.`];
    case 'reset':
      return [`# ${name} drops all its tasks in order to rejoin.`];
    case 'crash':
      return [`# ${name} crashes.`];
    case 'leave':
      return [line(leaveRequest(setup, index))];
    case 'leaveTemporarily':
      return [line(leaveRequest(setup, index, STATIC_LEAVE_EPOCH))];
    case 'leaveDelayed':
      return [`# ${name} sends a leave request, which is delayed.`];
    case 'delayedRequestArrives':
      return state.late === undefined
        ? []
        : ['# The delayed request arrives.', line(state.late.request, state.late.connectionId)];
    case 'sessionExpires':
    case 'offlineSessionExpires':
      return [`fire session ${name}`];
    case 'rebalanceExpires':
    case 'revocationTimesOut':
      return [`fire rebalance ${name}`];
    case 'initialDelayExpired':
      return ['fire initial delay'];
    case 'runFinished':
      return [`${prefix}release run=${runNumber}`];
    case 'runFails':
      return [`${prefix}fails run=${runNumber}`];
    case 'deferralExpired':
      return [`${waiter} deferral-expires`];
    case 'changelogsMeasured':
      return [`set changelogs=${setup.changelogs}`];
    case 'sizesExpire':
      return ['set changelogs=none'];
    case 'restart':
      return ['failover'];
    case 'delete':
      return ['delete'];
    case 'sourceDeleted':
      return ['topics in:0'];
    case 'sourceRecreated':
      return [`topics in:${setup.tasks[0]}`];
    case 'timePasses':
      return [`clock +${INTERVAL_MS}`];
    default:
      throw new Error(`A trace cannot express the move ${kind}`);
  }
}

function heartbeatLine(request: HeartbeatRequest): string {
  const { memberId, memberEpoch, instanceId, topology, processId } = request;
  const instance = instanceId === null ? [] : [`instance=${instanceId}`];
  if (memberEpoch < 0) {
    const verb = memberEpoch === STATIC_LEAVE_EPOCH ? 'leaves-temporarily' : 'leaves';
    return [memberId, verb, ...instance].join(' ');
  }
  const { activeTasks, standbyTasks, warmupTasks } = request;
  const own = [activeTasks, standbyTasks, warmupTasks].map((tasks) => writeTasks(tasks ?? []));
  const tokens = [
    `${memberId} heartbeat epoch=${memberEpoch}`,
    ...instance,
    ...(topology === null ? [] : [`topology=${topology.epoch}`, `process=${processId}`]),
    ...(activeTasks === null ? [] : [`own=${own.join('|')}`]),
    ...offsets('offsets', request.taskOffsets),
    ...offsets('ends', request.taskEndOffsets),
  ];
  return tokens.join(' ');
}

function offsets(word: string, reported: HeartbeatRequest['taskOffsets']): readonly string[] {
  if (reported === null) return [];
  const entries = reported.map(
    ({ subtopologyId, partition, offset }) => `${subtopologyId}_${partition}:${offset}`,
  );
  return [`${word}=${entries.join(',')}`];
}
