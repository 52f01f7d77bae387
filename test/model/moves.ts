import { decideRebalance } from '../../machines/admin/rebalance.ts';
import { decideDrain, decideUndrain } from '../../machines/drain/drain.ts';
import { STATIC_LEAVE_EPOCH } from '../../machines/model/ids.ts';
import { sameTasksByRole } from '../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE } from '../../machines/model/tasks.ts';
import type { HeartbeatRequest } from '../../machines/state/commands.ts';
import type { GroupRecord } from '../../machines/state/records.ts';
import { readChangelogSizes } from '../support/machines/changelog-sizes.ts';
import { GROUP_ID } from '../support/machines/in-memory-coordinator.ts';
import {
  afterLoss,
  afterResponse,
  afterSending,
  canReconcile,
  catchUp,
  ended,
  leaveRequest,
  nextRequest,
  reconcile,
  replicasOf,
  resetForJoin,
  tasksBehind,
} from './client.ts';
import { CoordinatorStep, type Outcome, type SentResponse } from './coordinator.ts';
import { grantAssigned, releaseUnreported } from './granted-tasks.ts';
import { hasJavaClients, MEMBERS, type Setup } from './setup.ts';
import { type Client, type ModelState, OFFLINE, OFFLINE_CLIENT, type PendingRun } from './state.ts';

/** The transitions of the model. The moves of the fair schedule come first, in priority order. */
export const MOVE_KINDS = [
  /** A client opens and closes tasks to match its assignment. */
  'reconcile',
  /** A client's standby and warm-up tasks catch up. */
  'catchUp',
  'runFinished',
  'searchFinished',
  'deferralExpired',
  'initialDelayExpired',
  'changelogsMeasured',
  'sourceRecreated',
  'timePasses',
  'offlineSessionExpires',
  /** A client sends a heartbeat, or a join if it has no epoch, and receives the response. */
  'heartbeat',
  /** Only other clients than Java's may need this in order to make progress. */
  'rebalanceExpires',
  /** A client that missed its assignment drops its tasks in order to rejoin. */
  'reset',
  /** The remaining moves are faults and membership changes, which the fair schedule excludes. */
  'join',
  'joinUpgraded',
  /** A client joins with the topology that an earlier update has given the group. */
  'joinCurrent',
  /** A client joins with one of the later versions of a rollout. */
  'joinVersion',
  'responseLost',
  'requestLost',
  'requestDelayed',
  'stopWaiting',
  'leave',
  'leaveTemporarily',
  'leaveDelayed',
  'crash',
  'delayedRequestArrives',
  'sessionExpires',
  'revocationTimesOut',
  'runFails',
  'sizesExpire',
  'restart',
  'delete',
  'sourceDeleted',
  /** The remaining moves need a budget. */
  'rebalance',
  'drain',
  'undoDrain',
  /** A process dies and its connection closes. After a `crash`, it stays open. */
  'kill',
  /** An idle connection is reset, and the client reconnects for its next heartbeat. */
  'connectionReset',
  /** A relay of an earlier release loses the response, and repeats the request over a new link. */
  'heartbeatRepeated',
  /** Time passes for the timers of dead members. */
  'silence',
] as const;
export type MoveKind = (typeof MOVE_KINDS)[number];
/** `index` selects the member or pending run, and is 0 for moves that need neither. */
export type Move = { readonly kind: MoveKind; readonly index: number; readonly version?: number };

/** Whether a move belongs to the fair schedule, which has no faults or membership changes. */
export function isFair({ kind }: Move): boolean {
  return MOVE_KINDS.indexOf(kind) <= MOVE_KINDS.indexOf('reset');
}

/** The state after a move, and the move's outputs. */
export type Transition = {
  readonly state: ModelState;
  /** The responses, of which `read` has those that reached their client. */
  readonly sent: readonly SentResponse[];
  readonly read: readonly SentResponse[];
  readonly records: readonly GroupRecord[];
  /** The assignor runs that completed or failed. */
  readonly finishedRuns: readonly PendingRun[];
};

/** Returns the moves enabled in a state, starting with the fair moves in priority order. */
export function enabledMoves(setup: Setup, state: ModelState): readonly Move[] {
  const moves: Move[] = [];
  const add = (kind: MoveKind, index = 0): void => {
    const move = internMove(kind, index);
    if (isAffordable(setup, state, move)) moves.push(move);
  };
  const { coordinator, clients, late } = state;
  const { faults } = setup;
  const addForClients = (test: (client: Client, index: number) => boolean, kind: MoveKind) => {
    clients.forEach((client, index) => {
      if (test(client, index)) add(kind, index);
    });
  };
  const canSend = ({ epoch, isWaiting }: Client) => epoch !== OFFLINE && !isWaiting;
  addForClients((client) => canReconcile(setup, client), 'reconcile');
  if (setup.warmups > 0) addForClients((client) => isBehind(setup, client), 'catchUp');
  for (const index of coordinator.runs.keys()) add('runFinished', index);
  if (coordinator.searches.length > 0) add('searchFinished');
  if (coordinator.deferred !== undefined) add('deferralExpired');
  if (coordinator.initialDelayArmed) add('initialDelayExpired');
  if (coordinator.isMeasuring) add('changelogsMeasured');
  if (!coordinator.sourceExists) add('sourceRecreated');
  if (setup.assignmentInterval) add('timePasses');
  const hasSession = (index: number) => coordinator.sessions.includes(MEMBERS[index] ?? '');
  addForClients(
    ({ epoch }, index) => epoch === OFFLINE && hasSession(index),
    'offlineSessionExpires',
  );
  addForClients(canSend, 'heartbeat');
  // A join with an earlier topology waits until the session of a crashed later one has expired.
  const mayWait = (client: Client) => faults.upgrades && client.epoch === 0 && !client.isWaiting;
  addForClients((client, index) => mayWait(client) && hasSession(index), 'offlineSessionExpires');
  const isRevoking = (_: Client, index: number) => coordinator.rebalances.has(MEMBERS[index] ?? '');
  if (!hasJavaClients(setup)) addForClients(isRevoking, 'rebalanceExpires');
  // Kafka sends an assignment only once, so a member that missed it must rejoin to get it.
  if (setup.profile === 'kafka') addForClients((_, index) => hasMissedTasks(state, index), 'reset');
  if (hasJavaClients(setup)) addForClients(isRevoking, 'revocationTimesOut');
  addForClients(
    ({ epoch, end }, index) =>
      epoch === OFFLINE && end === undefined && previousRun(setup, state, index).epoch === OFFLINE,
    'join',
  );
  if (setup.rollout !== undefined) {
    for (const [index, { epoch }] of clients.entries()) {
      for (let version = 1; epoch === OFFLINE && version < setup.rollout.versions.length; version++)
        moves.push({ kind: 'joinVersion', index, version });
    }
  } else if (faults.upgrades) addForClients(({ epoch }) => epoch === OFFLINE, 'joinUpgraded');
  if (setup.updates !== undefined && (coordinator.entry.group?.topology?.epoch ?? 0) > 0)
    addForClients(({ epoch }) => epoch === OFFLINE, 'joinCurrent');
  if (faults.losses) {
    addForClients(canSend, 'responseLost');
    addForClients((client) => canSend(client) && !client.sendsTasks, 'requestLost');
    addForClients(({ isWaiting }) => isWaiting, 'stopWaiting');
  }
  if (faults.lateRequests && late === undefined) {
    addForClients(canSend, 'requestDelayed');
    addForClients(({ epoch }) => epoch > 0, 'leaveDelayed');
  }
  if (late !== undefined) add('delayedRequestArrives');
  if (faults.leaves) {
    addForClients(({ epoch }) => epoch > 0, 'leave');
    addForClients(({ epoch }) => epoch !== OFFLINE, 'crash');
  }
  if (faults.temporaryLeaves)
    addForClients(({ epoch }, index) => epoch > 0 && isStatic(setup, index), 'leaveTemporarily');
  if (faults.timers)
    addForClients(({ epoch }, index) => epoch !== OFFLINE && hasSession(index), 'sessionExpires');
  if (faults.slowRuns) for (const index of coordinator.runs.keys()) add('runFails', index);
  if (coordinator.changelogSizes?.byTopic.size) add('sizesExpire');
  if (faults.restarts && coordinator.entry.group !== undefined) add('restart');
  const isEmpty = coordinator.entry.group?.state === 'Empty';
  if (faults.deletion && isEmpty) add('delete');
  if (faults.topics && coordinator.sourceExists && !isEmpty) add('sourceDeleted');
  const { group } = coordinator.entry;
  if (setup.budget === undefined || group === undefined) return moves;
  add('rebalance');
  const isMember = (index: number) => group.members.has(MEMBERS[index] ?? '');
  const isMarked = (index: number) => group.drainMarks.has(MEMBERS[index] ?? '');
  addForClients((_, index) => isMember(index) && !isMarked(index), 'drain');
  addForClients((_, index) => isMarked(index), 'undoDrain');
  addForClients(({ epoch }) => epoch !== OFFLINE, 'kill');
  addForClients(canSend, 'connectionReset');
  addForClients(canSend, 'heartbeatRepeated');
  if (clients.some(({ epoch }, index) => epoch === OFFLINE && isMember(index))) add('silence');
  return moves;
}

function isBudgeted(move: Move): boolean {
  return !isFair(move) && move.kind !== 'delayedRequestArrives';
}

function isAffordable({ budget }: Setup, { used }: ModelState, move: Move): boolean {
  if (budget === undefined || !isBudgeted(move)) return true;
  return (
    (used[move.kind] ?? 0) < (budget.moves[move.kind] ?? 0) &&
    Object.values(used).reduce((sum, count) => sum + count, 0) < budget.total
  );
}

/** Returns the client that ran the member's thread before it, or an offline client. */
function previousRun({ budget }: Setup, { clients }: ModelState, index: number): Client {
  const earlier = budget?.threads.slice(0, index).indexOf(budget.threads[index] ?? '') ?? -1;
  return clients[earlier] ?? OFFLINE_CLIENT;
}

function publishSizes(state: ModelState, sizes = 'none'): Transition {
  const changelogSizes = readChangelogSizes(sizes, state.coordinator.nowMs);
  const coordinator = { ...state.coordinator, changelogSizes, isMeasuring: false };
  return withoutOutput({ ...state, coordinator });
}

function isBehind({ budget }: Setup, client: Client): boolean {
  if (budget !== undefined) return tasksBehind(client).length > 0;
  return !client.isCaughtUp && replicasOf(client.running).length > 0;
}

function isStatic({ instances }: Setup, index: number): boolean {
  return (instances[index] ?? null) !== null;
}

function hasMissedTasks({ clients, coordinator }: ModelState, index: number): boolean {
  const client = clients[index];
  const { group } = coordinator.entry;
  const member = group?.members.get(MEMBERS[index] ?? '');
  if (client === undefined || member === undefined) return false;
  const isUpToDate = member.state === 'stable' && member.memberEpoch === group?.assignmentEpoch;
  return (
    isUpToDate &&
    client.epoch === member.memberEpoch &&
    !sameTasksByRole(client.assigned, member.assigned)
  );
}

const table = new Map<MoveKind, Move[]>(MOVE_KINDS.map((kind) => [kind, []]));

/** Returns a shared instance of the move, because the explorer stores one for every state. */
function internMove(kind: MoveKind, index: number): Move {
  const known = table.get(kind) ?? [];
  known[index] ??= { kind, index };
  return known[index];
}

/** Applies a move. This is a pure function. */
export function applyMove(setup: Setup, state: ModelState, move: Move): Transition {
  if (setup.budget === undefined || !isBudgeted(move)) return play(setup, state, move);
  const used = { ...state.used, [move.kind]: (state.used[move.kind] ?? 0) + 1 };
  return play(setup, { ...state, used }, move);
}

function play(setup: Setup, state: ModelState, { kind, index, version = 0 }: Move): Transition {
  const client = state.clients[index] ?? OFFLINE_CLIENT;
  const memberId = MEMBERS[index] ?? '';
  const connectionId = state.connections[index] ?? 0;
  const coordinator = () => new CoordinatorStep(setup, state.coordinator);
  const afterEnd = (end: Client['end']) => withClient(state, index, ended(setup, client, end));
  switch (kind) {
    case 'reconcile':
      return withoutOutput(withClient(state, index, reconcile(client)));
    case 'catchUp':
      return withoutOutput(withClient(state, index, catchUp(setup, client)));
    case 'join':
      return send(setup, state, index, resetForJoin(previousRun(setup, state, index)), 'read');
    case 'joinUpgraded':
    case 'joinCurrent': {
      const current = state.coordinator.entry.group?.topology?.epoch ?? 0;
      const next = Math.min(current + 1, setup.updates?.length ?? 1);
      const chosen = kind === 'joinCurrent' ? current : next;
      return play(setup, state, { kind: 'joinVersion', index, version: chosen });
    }
    case 'joinVersion':
      return send(setup, state, index, resetForJoin({ ...OFFLINE_CLIENT, version }), 'read');
    case 'searchFinished':
      return applyOutcome(setup, state, coordinator().searchFinished());
    case 'heartbeat':
      return send(setup, state, index, client, 'read');
    case 'responseLost':
      return andThen(send(setup, state, index, client, 'unread'), (next) =>
        disconnect(setup, next, index, false),
      );
    case 'heartbeatRepeated': {
      const lost = play(setup, state, { kind: 'responseLost', index });
      return andThen(lost, (next) => send(setup, next, index, client, 'read'));
    }
    case 'requestLost':
    case 'stopWaiting':
      return disconnect(setup, withClient(state, index, afterLoss(client)), index, false);
    case 'connectionReset':
      return disconnect(setup, state, index, true);
    case 'requestDelayed': {
      const request = nextRequest(setup, client, index, state.clients);
      return withoutOutput({
        ...reconnect(withClient(state, index, afterLoss(afterSending(setup, client))), index),
        late: { memberIndex: index, request, connectionId },
      });
    }
    case 'reset':
      return withoutOutput(withClient(state, index, resetForJoin(client)));
    case 'crash':
      return withoutOutput(reconnect(afterEnd('unnoticed'), index));
    case 'kill': {
      // The end of a connection arrives after the request that is delayed on it.
      const known = state.coordinator.entry.transient.members.get(MEMBERS[index] ?? '')?.connection;
      const isHidden = state.late?.memberIndex === index && state.late.connectionId === known?.id;
      return disconnect(setup, afterEnd(isHidden ? 'unnoticed' : 'dead'), index, true);
    }
    case 'leave':
    case 'leaveTemporarily': {
      const request = leaveRequest(setup, index, kind === 'leave' ? undefined : STATIC_LEAVE_EPOCH);
      return andThen(
        deliverRequest(setup, afterEnd('left'), index, request, connectionId),
        (next) => disconnect(setup, next, index, true),
      );
    }
    case 'leaveDelayed': {
      // With a budget, the client has exceeded its poll interval and joins again.
      const next = setup.budget === undefined ? OFFLINE_CLIENT : resetForJoin(client);
      return withoutOutput({
        ...reconnect(withClient(state, index, next), index),
        late: { memberIndex: index, request: leaveRequest(setup, index), connectionId },
      });
    }
    case 'delayedRequestArrives': {
      const { late } = state;
      if (late === undefined) return withoutOutput(state);
      const { memberIndex, request } = late;
      return andThen(
        deliverRequest(
          setup,
          { ...state, late: undefined },
          memberIndex,
          request,
          late.connectionId,
        ),
        (next) => close(setup, next, memberIndex, late.connectionId, true),
      );
    }
    case 'silence': {
      const silentIds = MEMBERS.filter((_, other) => state.clients[other]?.epoch === OFFLINE);
      return applyOutcome(setup, noticeDeaths(state, 'dead'), coordinator().silence(silentIds));
    }
    case 'rebalance': {
      const step = coordinator();
      step.decide((entry, context) => decideRebalance(entry, GROUP_ID, context));
      return applyOutcome(setup, state, step.outcome());
    }
    case 'drain':
    case 'undoDrain': {
      const step = coordinator();
      const selectors = [{ kind: 'processId', value: setup.processes[index] ?? '' }] as const;
      const decide = kind === 'drain' ? decideDrain : decideUndrain;
      step.decide((entry, context) => decide(entry, { groupId: GROUP_ID, selectors }, context));
      return applyOutcome(setup, state, step.outcome());
    }
    case 'sessionExpires':
    case 'offlineSessionExpires':
      return applyOutcome(setup, state, coordinator().sessionExpired(memberId));
    case 'rebalanceExpires':
    case 'revocationTimesOut':
      return applyOutcome(setup, state, coordinator().rebalanceExpired(memberId));
    case 'runFinished':
      return applyOutcome(setup, state, coordinator().runFinished(index, 'assigned'));
    case 'runFails':
      return applyOutcome(setup, state, coordinator().runFinished(index, 'failed'));
    case 'deferralExpired':
      return applyOutcome(setup, state, coordinator().deferralExpired());
    case 'initialDelayExpired':
      return applyOutcome(setup, state, coordinator().initialDelayExpired());
    case 'changelogsMeasured':
      return publishSizes(state, setup.changelogs);
    case 'sizesExpire':
      return publishSizes(state);
    case 'restart': {
      const clients = state.clients.map((other) => (other.isWaiting ? afterLoss(other) : other));
      return applyOutcome(setup, { ...state, clients }, coordinator().restart());
    }
    case 'delete':
      return applyOutcome(setup, state, coordinator().delete());
    case 'sourceDeleted':
    case 'sourceRecreated':
      return applyOutcome(setup, state, coordinator().toggleSourceTopic());
    case 'timePasses':
      return applyOutcome(setup, state, coordinator().advanceTime());
  }
}

function withoutOutput(state: ModelState): Transition {
  return { state, sent: [], read: [], records: [], finishedRuns: [] };
}

function andThen(first: Transition, proceed: (state: ModelState) => Transition): Transition {
  const second = proceed(first.state);
  return {
    state: second.state,
    sent: [...first.sent, ...second.sent],
    read: [...first.read, ...second.read],
    records: [...first.records, ...second.records],
    finishedRuns: [...first.finishedRuns, ...second.finishedRuns],
  };
}

/** Moves a client to a new connection. The coordinator does not see the old one close. */
function reconnect(state: ModelState, index: number): ModelState {
  const connections = state.connections.with(index, (state.connections[index] ?? 0) + 1);
  return { ...state, connections };
}

function disconnect(
  setup: Setup,
  state: ModelState,
  index: number,
  isByClient: boolean,
): Transition {
  return close(setup, reconnect(state, index), index, state.connections[index] ?? 0, isByClient);
}

/** Reports a closed connection, if the setup models that. */
function close(
  setup: Setup,
  state: ModelState,
  index: number,
  connectionId: number,
  isByClient: boolean,
): Transition {
  if (setup.budget === undefined) return withoutOutput(state);
  const step = new CoordinatorStep(setup, state.coordinator);
  return applyOutcome(
    setup,
    state,
    step.connectionClosed(MEMBERS[index] ?? '', connectionId, isByClient),
  );
}

function noticeDeaths(state: ModelState, end: Client['end']): ModelState {
  const clients = state.clients.map(
    (client): Client =>
      client.end === 'unnoticed' || client.end === 'missedTarget' ? { ...client, end } : client,
  );
  return { ...state, clients };
}

function withClient(state: ModelState, index: number, client: Client): ModelState {
  return { ...state, clients: state.clients.with(index, client) };
}

function send(
  setup: Setup,
  state: ModelState,
  index: number,
  client: Client,
  response: 'read' | 'unread',
): Transition {
  const request = nextRequest(setup, client, index, state.clients);
  const isRead = response === 'read';
  const sent = afterSending(setup, client);
  const sender = withClient(state, index, isRead ? { ...sent, isWaiting: true } : afterLoss(sent));
  return deliverRequest(setup, sender, index, request, state.connections[index] ?? 0, isRead);
}

/** Delivers a request. `receivesResponse` says whether the client gets an immediate response. */
function deliverRequest(
  setup: Setup,
  state: ModelState,
  index: number,
  request: HeartbeatRequest,
  connectionId: number,
  receivesResponse = false,
): Transition {
  const outcome = new CoordinatorStep(setup, state.coordinator).heartbeat(request, connectionId);
  const wasAccepted =
    outcome.isDeferred ||
    outcome.sent.some(({ response, to }) => to === 'current' && response.error === 'NONE');
  if (!wasAccepted) return applyOutcome(setup, state, outcome, receivesResponse);
  const remaining = releaseUnreported(state.granted[index] ?? NO_TASKS_BY_ROLE, request);
  return applyOutcome(
    setup,
    { ...state, granted: state.granted.with(index, remaining) },
    outcome,
    receivesResponse,
  );
}

/** Delivers the responses of a coordinator step and marks the clients that it removed. */
function applyOutcome(
  setup: Setup,
  state: ModelState,
  outcome: Outcome,
  receivesResponse = false,
): Transition {
  const sent = [...outcome.sent];
  const records = [...outcome.records];
  const finishedRuns = [...outcome.finishedRuns];
  let { coordinator } = outcome;
  while (!setup.faults.slowRuns && coordinator.runs.length > 0) {
    const next = new CoordinatorStep(setup, coordinator).runFinished(0, 'assigned');
    sent.push(...next.sent);
    records.push(...next.records);
    finishedRuns.push(...next.finishedRuns);
    coordinator = next.coordinator;
  }
  const clients = [
    ...(finishedRuns.length > 0 ? noticeDeaths(state, 'missedTarget') : state).clients,
  ];
  const granted = [...state.granted];
  const read: SentResponse[] = [];
  for (const message of sent) {
    const { memberId, response, to } = message;
    const index = MEMBERS.indexOf(memberId);
    const client = clients[index] ?? OFFLINE_CLIENT;
    granted[index] = grantAssigned(granted[index] ?? NO_TASKS_BY_ROLE, response);
    if (!client.isWaiting || !(receivesResponse || to === 'deferred')) continue;
    clients[index] = afterResponse(setup, client, response);
    read.push(message);
  }
  const members = coordinator.entry.group?.members;
  for (const [index, client] of clients.entries()) {
    if (members?.has(MEMBERS[index] ?? '')) continue;
    granted[index] = NO_TASKS_BY_ROLE;
    if (client.epoch > 0) clients[index] = { ...client, isRemoved: true };
  }
  return { state: { ...state, coordinator, clients, granted }, sent, read, records, finishedRuns };
}
