import {
  type ApplicationCase,
  DEFERRED_KINDS,
  type Operation,
  type OperationKind,
  PLACEMENT_TIMEOUTS,
  SHORT_POLL_INTERVAL_MS,
  type Store,
  type StoreKind,
} from '../../bench/availability/random/application-case.ts';
import { LOST_TASKS_RANGE_MS } from '../../bench/availability/random/generate-case.ts';
import { FAILOVER_MS } from '../../bench/availability/random/headgate-faults.ts';

const onDisk = (kind: StoreKind, history: Store['history'] = 'small'): Store => ({
  kind,
  history,
  inMemory: false,
});
const inMemory = (kind: StoreKind, history: Store['history'] = 'small'): Store => ({
  kind,
  history,
  inMemory: true,
});
const after = (afterS: number, kind: OperationKind, instance: string): Operation => ({
  kind,
  instance,
  afterS,
});

/** The cases run as one batch, so a Headgate instance freezes in the first round of each. */
const DEFAULTS = {
  checks: 'placement',
  clientVersion: '4.4.0',
  timeouts: PLACEMENT_TIMEOUTS,
  hasPunctuator: false,
  skipsFailedWrites: false,
  partitions: 4,
  threads: 1,
  exactlyOnce: false,
  isStatic: false,
  standbys: 0,
  instances: ['a', 'b'],
  headgateFault: { kind: 'freeze', lengthsMs: [FAILOVER_MS] },
  mode: 'gateway',
} as const;

type TitledCase = ApplicationCase & { readonly title: string };

export const CASES: readonly TitledCase[] = [
  {
    ...DEFAULTS,
    title: 'keeps its members when their epochs change while a Headgate instance is frozen',
    id: 'late-heartbeats',
    subtopologies: [[onDisk('window', 'large'), onDisk('globalTable')]],
    // The new instance needs more tasks than the removed thread leaves, so a running task must move.
    partitions: 6,
    threads: 3,
    exactlyOnce: true,
    rounds: [
      [after(8, 'addThread', 'a'), after(4, 'removeThread', 'b'), after(2, 'scaleOut', 'c')],
    ],
  },
  {
    ...DEFAULTS,
    title: 'hands no task to a killed instance during a drain',
    id: 'dead-receiver',
    mode: 'direct',
    subtopologies: [[onDisk('keyValue', 'large')], []],
    partitions: 4,
    // Without standbys, the killed instance stays in the group for its whole session.
    standbys: 0,
    instances: ['a', 'b', 'c'],
    rounds: [[], [after(1, 'kill', 'b'), after(2, 'drainAndStop', 'a')]],
  },
  {
    ...DEFAULTS,
    title: 'moves no in-memory state between the threads of an instance',
    id: 'in-memory-threads',
    subtopologies: [[inMemory('keyValue', 'large'), onDisk('unlogged')]],
    partitions: 10,
    threads: 2,
    standbys: 1,
    instances: ['a', 'b', 'c'],
    rounds: [[after(1, 'drainAndRestart', 'a')], [after(1, 'drainAndRestart', 'b')]],
  },
  {
    ...DEFAULTS,
    title: 'drains and scales out tasks whose changelogs have expired',
    id: 'expired-changelogs',
    subtopologies: [
      [onDisk('keyValue', 'large'), onDisk('join', 'expired'), inMemory('session', 'expired')],
    ],
    rounds: [[after(1, 'drainAndStop', 'a')], [after(1, 'scaleOut', 'c')]],
  },
  {
    ...DEFAULTS,
    title: 'continues a drain when the only thread of the instance is replaced',
    id: 'replaced-thread',
    subtopologies: [
      [onDisk('session', 'large'), onDisk('keyValue', 'large'), inMemory('suppress')],
    ],
    partitions: 6,
    // The thread may be replaced before any task is revoked, so the last round forces a move.
    rounds: [
      [],
      [after(1, 'drainAndRestart', 'a'), after(4, 'replaceThread', 'a')],
      [after(1, 'drainAndStop', 'b')],
    ],
  },
  {
    ...DEFAULTS,
    title: 'restarts static members whose source topic is a changelog',
    id: 'static-members',
    mode: 'mixed',
    subtopologies: [[onDisk('sourceTable', 'large'), inMemory('join')]],
    exactlyOnce: true,
    isStatic: true,
    standbys: 1,
    rounds: [[after(1, 'drainAndRestart', 'a')], [after(1, 'restart', 'b')]],
  },
];

/** Each case has every deferred operator, and the default timeouts. */
const DEFERRED_DEFAULTS = {
  ...DEFAULTS,
  checks: 'survival',
  timeouts: {},
  partitions: 2,
  instances: ['a'],
  subtopologies: [DEFERRED_KINDS.map((kind) => onDisk(kind))],
  headgateFault: { kind: 'lostTasks', lengthsMs: [LOST_TASKS_RANGE_MS[0]] },
  mode: 'direct',
  rounds: [[]],
} as const;
const DEFERRED_IN_MEMORY = [DEFERRED_KINDS.map((kind) => inMemory(kind))];

/** The only instance of each case loses its tasks, and gets them back. */
export const LOST_TASK_CASES: readonly TitledCase[] = [
  {
    ...DEFERRED_DEFAULTS,
    title: 'loses no at-least-once result when a task returns to the disk on which it was lost',
    id: 'returning-task',
    hasCache: true,
  },
  {
    ...DEFERRED_DEFAULTS,
    title: 'loses no at-least-once result after a poll timeout',
    id: 'poll-timeout',
    timeouts: { 'max.poll.interval.ms': SHORT_POLL_INTERVAL_MS },
    rounds: [[], [after(1, 'pollTimeout', 'a')]],
  },
  {
    ...DEFERRED_DEFAULTS,
    title: 'has exact results under exactly-once when a task returns',
    id: 'returning-transaction',
    exactlyOnce: true,
    hasCache: true,
  },
];

/** The broker coordinates these cases, so no fault reaches them. */
export const KAFKA_CASES: readonly TitledCase[] = [
  {
    ...DEFERRED_DEFAULTS,
    title: "expects the results that Kafka's coordinator gives under at-least-once",
    id: 'kafka-at-least-once',
    mode: 'kafka',
    hasCache: true,
  },
  {
    ...DEFERRED_DEFAULTS,
    title: "expects the results that Kafka's coordinator gives under exactly-once",
    id: 'kafka-exactly-once',
    mode: 'kafka',
    exactlyOnce: true,
    subtopologies: DEFERRED_IN_MEMORY,
  },
];
