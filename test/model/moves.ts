import { STATIC_LEAVE_EPOCH } from '../../machines/model/ids.ts';
import { sameTasksByRole } from '../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE } from '../../machines/model/tasks.ts';
import type { HeartbeatRequest } from '../../machines/state/commands.ts';
import type { GroupRecord } from '../../machines/state/records.ts';
import { readChangelogSizes } from '../support/machines/changelog-sizes.ts';
import {
  afterLoss,
  afterResponse,
  isReconciled,
  leaveRequest,
  nextRequest,
  reconcile,
  replicasOf,
  resetForJoin,
} from './client.ts';
import { CoordinatorStep, type Outcome, type SentResponse } from './coordinator.ts';
import { grantAssigned, releaseUnreported } from './granted-tasks.ts';
import { MEMBERS, type Setup } from './setup.ts';
import { type Client, type ModelState, OFFLINE, OFFLINE_CLIENT, type PendingRun } from './state.ts';

/** The transitions of the model. The moves of the fair schedule come first, in priority order. */
export const MOVE_KINDS = [
  /** A client opens and closes tasks to match its assignment. */
  'reconcile',
  /** A client's standby and warm-up tasks catch up. */
  'catchUp',
  'runFinished',
  'deferralExpired',
  'initialDelayExpired',
  'changelogsMeasured',
  'sourceRecreated',
  'timePasses',
  'offlineSessionExpires',
  /** A client sends a heartbeat, or a join if it has no epoch, and receives the response. */
  'heartbeat',
  'rebalanceExpires',
  /** A client that missed its assignment drops its tasks in order to rejoin. */
  'reset',
  /** The remaining moves are faults and membership changes, which the fair schedule excludes. */
  'join',
  'joinUpgraded',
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
  'runFails',
  'sizesExpire',
  'restart',
  'delete',
  'sourceDeleted',
] as const;
export type MoveKind = (typeof MOVE_KINDS)[number];
/** `index` selects the member or pending run, and is 0 for moves that need neither. */
export type Move = { readonly kind: MoveKind; readonly index: number };

/** Whether a move belongs to the fair schedule, which has no faults or membership changes. */
export function isFair({ kind }: Move): boolean {
  return MOVE_KINDS.indexOf(kind) <= MOVE_KINDS.indexOf('reset');
}

/** The state after a move, and the move's outputs. */
export type Transition = {
  readonly state: ModelState;
  readonly sent: readonly SentResponse[];
  readonly records: readonly GroupRecord[];
  /** The assignor runs that completed or failed. */
  readonly finishedRuns: readonly PendingRun[];
};

/** Returns the moves enabled in a state, starting with the fair moves in priority order. */
export function enabledMoves(setup: Setup, state: ModelState): readonly Move[] {
  const moves: Move[] = [];
  const add = (kind: MoveKind, index = 0): void => {
    moves.push(internMove(kind, index));
  };
  const { coordinator, clients, late } = state;
  const { faults } = setup;
  const addForClients = (test: (client: Client, index: number) => boolean, kind: MoveKind) => {
    clients.forEach((client, index) => {
      if (test(client, index)) add(kind, index);
    });
  };
  const canSend = ({ epoch, isWaiting }: Client) => epoch !== OFFLINE && !isWaiting;
  addForClients((client) => !isReconciled(client), 'reconcile');
  if (setup.warmups > 0) addForClients((client) => isBehind(client), 'catchUp');
  for (const index of coordinator.runs.keys()) add('runFinished', index);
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
  addForClients((_, index) => coordinator.rebalances.has(MEMBERS[index] ?? ''), 'rebalanceExpires');
  // Kafka sends an assignment only once, so a member that missed it must rejoin to get it.
  if (setup.profile === 'kafka') addForClients((_, index) => hasMissedTasks(state, index), 'reset');
  addForClients(({ epoch }) => epoch === OFFLINE, 'join');
  if (faults.upgrades) addForClients(({ epoch }) => epoch === OFFLINE, 'joinUpgraded');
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
  return moves;
}

function publishSizes(state: ModelState, sizes = 'none'): Transition {
  const changelogSizes = readChangelogSizes(sizes, state.coordinator.nowMs);
  const coordinator = { ...state.coordinator, changelogSizes, isMeasuring: false };
  return { state: { ...state, coordinator }, sent: [], records: [], finishedRuns: [] };
}

function isBehind({ running, isCaughtUp }: Client): boolean {
  return !isCaughtUp && replicasOf(running).length > 0;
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
export function applyMove(setup: Setup, state: ModelState, { kind, index }: Move): Transition {
  const client = state.clients[index] ?? OFFLINE_CLIENT;
  const memberId = MEMBERS[index] ?? '';
  const coordinator = () => new CoordinatorStep(setup, state.coordinator);
  switch (kind) {
    case 'reconcile':
      return withoutOutput(withClient(state, index, reconcile(client)));
    case 'catchUp':
      return withoutOutput(withClient(state, index, { ...client, isCaughtUp: true }));
    case 'join':
      return send(setup, state, index, resetForJoin(OFFLINE_CLIENT), 'read');
    case 'joinUpgraded': {
      const upgraded = { ...OFFLINE_CLIENT, topologyEpoch: 1 };
      return send(setup, state, index, resetForJoin(upgraded), 'read');
    }
    case 'heartbeat':
      return send(setup, state, index, client, 'read');
    case 'responseLost':
      return send(setup, state, index, client, 'unread');
    case 'requestLost':
      return withoutOutput(withClient(state, index, afterLoss(client)));
    case 'requestDelayed': {
      const request = nextRequest(setup, client, index);
      return withoutOutput({
        ...withClient(state, index, afterLoss(client)),
        late: { memberIndex: index, request },
      });
    }
    case 'stopWaiting':
      return withoutOutput(withClient(state, index, afterLoss(client)));
    case 'reset':
      return withoutOutput(withClient(state, index, resetForJoin(client)));
    case 'crash':
      return withoutOutput(withClient(state, index, OFFLINE_CLIENT));
    case 'leave':
      return deliverRequest(
        setup,
        withClient(state, index, OFFLINE_CLIENT),
        index,
        leaveRequest(setup, index),
      );
    case 'leaveTemporarily': {
      const paused = withClient(state, index, OFFLINE_CLIENT);
      return deliverRequest(setup, paused, index, leaveRequest(setup, index, STATIC_LEAVE_EPOCH));
    }
    case 'leaveDelayed':
      return withoutOutput({
        ...withClient(state, index, OFFLINE_CLIENT),
        late: { memberIndex: index, request: leaveRequest(setup, index) },
      });
    case 'delayedRequestArrives':
      return state.late === undefined
        ? withoutOutput(state)
        : deliverRequest(
            setup,
            { ...state, late: undefined },
            state.late.memberIndex,
            state.late.request,
          );
    case 'sessionExpires':
    case 'offlineSessionExpires':
      return applyOutcome(setup, state, coordinator().sessionExpired(memberId));
    case 'rebalanceExpires':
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
  return { state, sent: [], records: [], finishedRuns: [] };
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
  const request = nextRequest(setup, client, index);
  const isRead = response === 'read';
  const sender = isRead ? { ...client, isWaiting: true } : afterLoss(client);
  return deliverRequest(setup, withClient(state, index, sender), index, request, isRead);
}

/** Delivers a request. `receivesResponse` says whether the client gets an immediate response. */
function deliverRequest(
  setup: Setup,
  state: ModelState,
  index: number,
  request: HeartbeatRequest,
  receivesResponse = false,
): Transition {
  const outcome = new CoordinatorStep(setup, state.coordinator).heartbeat(request);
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
  const clients = [...state.clients];
  const granted = [...state.granted];
  for (const { memberId, response, to } of sent) {
    const index = MEMBERS.indexOf(memberId);
    const client = clients[index] ?? OFFLINE_CLIENT;
    granted[index] = grantAssigned(granted[index] ?? NO_TASKS_BY_ROLE, response);
    if (client.isWaiting && (receivesResponse || to === 'deferred'))
      clients[index] = afterResponse(setup, client, response);
  }
  const members = coordinator.entry.group?.members;
  for (const [index, client] of clients.entries()) {
    if (members?.has(MEMBERS[index] ?? '')) continue;
    granted[index] = NO_TASKS_BY_ROLE;
    if (client.epoch > 0) clients[index] = { ...client, isRemoved: true };
  }
  return { state: { ...state, coordinator, clients, granted }, sent, records, finishedRuns };
}
