/** Words the verdicts on a group's tasks as findings. They are the same under both protocols. */

import { SILENCED_CAUSES } from '../../../../machines/config/streams-group-configs.ts';
import { UNEQUAL_INPUTS_REMEDIES } from '../../../gateway/migration/status-report.ts';
import type { Cause, LagSample, PartitionLag, TaskLag } from '../../../lag/types.ts';
import { isRestorationStuck } from '../../../lag/verdict.ts';
import { formatCount, formatNumber } from '../../../lib/format.ts';
import { failingRecordAdvice } from './failing-record.ts';
import { type Draft, duration, type Naming } from './finding.ts';
import { KILL_ADVICE } from './hold-findings.ts';
import { keepsRestarting } from './task-moves.ts';
import type { ExplainedTask } from './task-verdicts.ts';

/** A leader election or a broker restart makes a sample or two fail. */
const UNKNOWN_LASTS_MS = 60_000;
const HANG_ADVICE =
  "Take a thread dump, and look in the application's log for the cause, such as a write that is blocked or a record that keeps failing. An output or changelog partition without a leader blocks writes, so check the brokers too. A paused application, or a commit.interval.ms of over a minute, looks the same.";
const NARROW_INPUT_ADVICE = `${UNEQUAL_INPUTS_REMEDIES} Restarting the application does not help. If it already has that setting, take a thread dump, and read its log.`;
const LOOP_ADVICE =
  'If a deployment replaces instances faster than they restore their state, pause it, and drain each instance before it stops. Otherwise the application is in a restart loop. Look in its log for the error that ends each start.';

/** Describes the first of some tasks that have one kind of finding and one severity. */
type Wording = (
  first: ExplainedTask,
  nowMs: number,
  all: readonly ExplainedTask[],
) => Pick<Draft, 'kind' | 'advice'> & {
  readonly predicate: string;
  readonly othersAre: string;
};

const stalled: Wording = (first, nowMs, all) => ({
  kind: 'stalledTask',
  predicate: `has left records uncommitted for at least ${duration(nowMs - first.progressSinceMs)} and is ${behind(first, first.severity === 'warning')}`,
  othersAre: first.severity === 'info' ? 'waiting too' : 'stalled too',
  advice: stallAdvice(first, all),
});

function stallAdvice(first: ExplainedTask, all: readonly ExplainedTask[]): string | undefined {
  const { severity, cause, partitions, narrowInput } = first;
  if (severity === 'info') return undefined;
  if (cause === 'restartLoop') return `${LOOP_ADVICE} ${failingRecordAdvice(all)}`;
  if (awaitsMissingPartition(first)) return NARROW_INPUT_ADVICE;
  const hasIdleInput = partitions.some(
    ({ waiting }) => waiting === 'none' || waiting === 'skipped',
  );
  return (
    HANG_ADVICE +
    (hasIdleInput
      ? ' So does a task that waits max.task.idle.ms for its other input, which has no records.'
      : '') +
    (narrowInput?.hasLibrary
      ? ` If the Java library is older than 0.10.0, upgrade it, because the task then waits for a partition that ${narrowInput.topic} lacks.`
      : '') +
    ` ${KILL_ADVICE}` +
    (cause === 'possibleRestoration' ? silencing(cause) : '')
  );
}

const stuckRestoration: Wording = (first, nowMs) => {
  const { changelogTransaction: open, move, restoringRecords: left } = first;
  const { restarts = 0, advancedAtMs = nowMs } = move.restoration ?? {};
  const say = (reason: string, advice: string): ReturnType<Wording> => ({
    kind: 'blockedTask',
    predicate: `is ${behind(first)}, and ${reason}`,
    othersAre: 'stuck in restoration too',
    advice,
  });
  if (open !== undefined) {
    const transaction = `an open transaction at offset ${open.offset} in partition ${open.partition} of ${open.topic}`;
    return move.restoration === undefined
      ? say(
          `is probably restoring state, which ${transaction} blocks`,
          `${transactionAdvice(open)} If the producer is the task's owner, take a thread dump.`,
        )
      : say(`${transaction} blocks its restoration`, transactionAdvice(open));
  }
  if (keepsRestarting(move.restoration, nowMs)) {
    return say(
      `its restoration has started again ${restarts} times`,
      "Look in the application's log for a TaskCorruptedException and its cause.",
    );
  }
  return say(
    `its restoration has not advanced for ${duration(nowMs - advancedAtMs)}${toGo(left)}`,
    "Take a thread dump, and look for a state updater that is blocked in a store or a restore listener. Check that the task's changelogs can be read.",
  );
};

function transactionAdvice({
  topic,
  partition,
}: {
  topic: string | undefined;
  partition: number | undefined;
}): string {
  return `More instances do not help. Find the producer with "kafka-transactions.sh --bootstrap-server BROKER describe-producers --topic ${topic} --partition ${partition}". The brokers end a transaction at its timeout. Abort it yourself only if "kafka-transactions.sh --bootstrap-server BROKER find-hanging --topic ${topic} --max-transaction-timeout 1" lists it for a user who may describe all transactional ids, because that discards its records in this partition.`;
}

function toGo(records: number | undefined): string {
  return records === undefined ? '' : `, with ${formatCount(records, 'record')} to go`;
}

const blocked: Wording = ({ partitions, blockedRecords, progressSinceMs }, nowMs) => {
  const { topic, partition, blockedFromOffset } =
    partitions.find(({ waiting }) => waiting === 'blocked') ?? partitions[0] ?? {};
  const records = blockedRecords === null ? 'records' : formatCount(blockedRecords, 'record');
  const offset = typeof blockedFromOffset === 'number' ? `offset ${blockedFromOffset} in ` : '';
  return {
    kind: 'blockedTask',
    predicate: `has waited at least ${duration(nowMs - progressSinceMs)} for an open transaction at ${offset}partition ${partition} of ${topic}, which holds back ${records}`,
    othersAre: 'blocked too',
    advice: transactionAdvice({ topic, partition }),
  };
};

const fallingBehind: Wording = (first) => {
  const { inputRate, processingRate } = first;
  const rates =
    inputRate === null || processingRate === null
      ? ''
      : `, processing ${formatNumber(Math.round(processingRate))} of ${formatCount(Math.round(inputRate), 'record')} per second`;
  return {
    kind: 'fallingBehind',
    predicate: first.isAwaitingTurn
      ? `is ${behind(first)} and waits for its turn on a thread that is losing ground`
      : `is ${behind(first)} and losing ground${rates}`,
    othersAre: 'falling behind too',
    advice:
      'Add instances or threads if the owner runs several tasks. Otherwise make the processing faster, or spread the input over more partitions.',
  };
};

/** A stale instance would be fenced with a new thread, and its tasks could not move to another. */
const fallingBehindInRollout: Wording = (...args) => ({
  ...fallingBehind(...args),
  advice:
    'Complete the rollout, or add instances of the new version. Do not add to the old version, whose joins are fenced.',
});

const neverCommitted: Wording = (first) => ({
  kind: 'neverCommitted',
  predicate: `has no committed offset and counts as ${behind(first)}`,
  othersAre: 'in the same state',
  advice:
    first.severity === 'warning'
      ? `${firstCommitAdvice(first)}${silencing('noFirstCommit')}`
      : `With auto.offset.reset=latest, the application skips these records and commits after the next one arrives. Otherwise check that it is processing.${addedPartitionAdvice(first)}`,
});

/** A task that has committed in another input may not have noticed that this one has grown. */
function addedPartitionAdvice({ partitions }: TaskLag): string {
  return partitions.some(({ committedOffset }) => committedOffset !== null)
    ? ' If the partition was added while the application ran Kafka Streams 4.5 without the Java library, restart its instances.'
    : '';
}

function firstCommitAdvice(task: ExplainedTask): string {
  if (isInLoop(task)) return LOOP_ADVICE;
  if (awaitsMissingPartition(task)) return NARROW_INPUT_ADVICE;
  return "Take a thread dump, and read the application's log.";
}

/** @param emptyText Says that the group has no members. Undefined if it has some. */
export function lagFindings(
  tasks: readonly ExplainedTask[],
  emptyText: string | undefined,
  context: Naming,
  hasStaleMembers = false,
): readonly (Draft | undefined)[] {
  const sorted = tasks
    .filter(({ severity }) => severity !== 'ok')
    .sort((a, b) => Number(isInLoop(b)) - Number(isInLoop(a)) || knownRecords(b) - knownRecords(a));
  const warned = sorted.filter((task) => task.severity === 'warning' && !isRestorationStuck(task));
  const noted = emptyText === undefined ? sorted.filter(({ severity }) => severity === 'info') : [];
  const isStall = ({ progress, cause }: ExplainedTask): boolean =>
    progress === 'stalled' && cause !== 'openTransaction' && cause !== 'noMembers';
  const stalls = warned.filter(isStall);
  const isNew = ({ progress }: ExplainedTask): boolean => progress === 'neverCommitted';
  const having = (cause: Cause) =>
    sorted.filter((task) => task.severity === 'warning' && task.cause === cause);
  return [
    invalidOffset(sorted),
    abandonedInput(having('noMembers'), emptyText),
    describe(having('openTransaction'), blocked, context),
    describe(having('blockedRestoration'), stuckRestoration, context),
    describe(having('stalledRestoration'), stuckRestoration, context),
    describe(stalls.filter(awaitsMissingPartition), stalled, context),
    describe(
      stalls.filter((task) => !awaitsMissingPartition(task)),
      stalled,
      context,
    ),
    describe(noted.filter(isStall), stalled, context),
    describe(
      warned.filter(({ progress }) => progress === 'fallingBehind'),
      hasStaleMembers ? fallingBehindInRollout : fallingBehind,
      context,
    ),
    describe(warned.filter(isNew), neverCommitted, context),
    describe(noted.filter(isNew), neverCommitted, context),
  ];
}

/** The headline of a running group without findings. */
export function runningText(
  members: number,
  tasks: number,
  lag: Omit<LagSample, 'tasks'> | undefined,
): string {
  const running = `${formatCount(members, 'member')} ${members === 1 ? 'runs' : 'run'} ${formatCount(tasks, 'task')}`;
  if (!lag?.workRecords || !(lag.hasOldBacklog || lag.progress.catchingUp)) return running;
  const qualifier = lag.isBehindMsLowerBound ? 'at least' : 'about';
  const age = lag.behindMs ? ` and ${qualifier} ${duration(lag.behindMs)}` : '';
  return `${running}, ${formatCount(lag.workRecords, 'record')}${age} behind`;
}

function partitionsWith(
  key: 'isLeaderless' | 'exceededEndOffset',
  tasks: readonly ExplainedTask[],
): readonly (PartitionLag & { readonly task: string })[] {
  return tasks.flatMap(({ task, partitions }) =>
    partitions.flatMap((each) => (key in each ? { ...each, task } : [])),
  );
}

function invalidOffset(tasks: readonly ExplainedTask[]): Draft | undefined {
  const invalid = partitionsWith('exceededEndOffset', tasks);
  const [first, ...others] = invalid;
  if (first === undefined) return undefined;
  const also =
    others.length === 0 ? '' : `, as in ${formatCount(others.length, 'other partition')}`;
  return {
    kind: 'invalidOffset',
    severity: 'warning',
    text: `in partition ${first.partition} of ${first.topic}, the committed offset ${first.committedOffset} lay beyond the end offset ${first.exceededEndOffset}${also}`,
    advice:
      'While the application is stopped, set the right offset with "headgate groups reset-offsets". Otherwise it skips the records before this offset, or continues where auto.offset.reset says. The offset may be mistyped or from another cluster, or the log has lost records.',
    tasks: invalid.map(({ task }) => task),
  };
}

export function unknownLag(
  lag: Omit<LagSample, 'tasks'> | undefined,
  tasks: readonly ExplainedTask[],
  nowMs: number,
): Draft | undefined {
  const finding = { kind: 'lagUnknown', severity: 'info' } as const;
  if (lag?.records === null && nowMs - (lag.unknownSinceMs ?? nowMs) >= UNKNOWN_LASTS_MS) {
    const leaderless = partitionsWith(
      'isLeaderless',
      tasks.filter(({ ownerId }) => ownerId !== undefined),
    );
    const [first] = leaderless;
    if (first !== undefined) {
      return {
        ...finding,
        sortAs: 'brokersUnreachable',
        severity: 'warning',
        text: `the lag is unknown, because partition ${first.partition} of ${first.topic} has no leader`,
        advice:
          'The application cannot read it either. Start a broker that has an in-sync replica of it. Restarting the application does not help.',
        tasks: leaderless.map(({ task }) => task),
      };
    }
    return {
      ...finding,
      text: `the lag is unknown, because ${lag.unknownReason}`,
      advice: 'Records in a partition whose lag is unknown cause no warning.',
    };
  }
  const unreadable = tasks.filter(({ cause }) => cause === 'unreadable');
  const [first] = unreadable;
  if (first === undefined) return unobserved(tasks);
  return {
    ...finding,
    text: `${first.task} is ${behind(first)}, but Headgate cannot read the topic to see if they are aborted`,
    advice: "Grant Headgate's principal READ on the topic.",
    tasks: unreadable.map(({ task }) => task),
  };
}

/** An instance that has just begun to sample a group cannot tell a stall from a commit interval. */
function unobserved(tasks: readonly ExplainedTask[]): Draft | undefined {
  const waiting = tasks.filter(
    ({ progress, committedAtMs, partitions }) =>
      progress === 'unknown' &&
      committedAtMs === null &&
      partitions.some(({ records, committedOffset }) => records && committedOffset !== null),
  );
  const [first] = waiting;
  if (first === undefined) return undefined;
  return {
    kind: 'lagUnknown',
    severity: 'info',
    text: `${first.task} is ${behind(first)}, and Headgate has not yet seen it commit`,
    tasks: waiting.map(({ task }) => task),
  };
}

function abandonedInput(
  tasks: readonly ExplainedTask[],
  emptyText: string | undefined,
): Draft | undefined {
  if (tasks.length === 0) return undefined;
  const records = tasks.reduce((sum, task) => sum + knownRecords(task), 0);
  return {
    kind: 'emptyGroup',
    severity: 'warning',
    text: `${records === 0 ? 'records' : formatCount(records, 'record')} ${records === 1 ? 'waits' : 'wait'} and ${emptyText}`,
    advice:
      'Start the application. Delete the group only if the application is retired, because that discards its offsets: a later start would skip or repeat records.',
    tasks: tasks.map(({ task }) => task),
  };
}

/** Describes the first task in full, and counts the others. */
function describe(
  tasks: readonly ExplainedTask[],
  wording: Wording,
  { names, nowMs }: Naming,
): Draft | undefined {
  const [first] = tasks;
  if (first === undefined) return undefined;
  const { kind, predicate, othersAre, advice } = wording(first, nowMs, tasks);
  const { task, ownerId, severity } = first;
  const others = tasks.length - 1;
  const clauses = [
    `${task}${ownerId === undefined ? '' : ` on ${names.nameOf(ownerId)}`} ${predicate}`,
    circumstanceOf(first, nowMs),
    others > 0 &&
      `${formatCount(others, 'other task')} ${others === 1 ? 'is' : 'are'} ${othersAre}`,
  ];
  const ownerIds = new Set(tasks.flatMap((each) => each.ownerId ?? []));
  return {
    kind,
    sinceMs: tasks.reduce((least, each) => Math.min(least, each.progressSinceMs), nowMs),
    sortAs: isInLoop(first) ? 'restartLoop' : undefined,
    severity,
    text: clauses.filter(Boolean).join('; '),
    advice,
    members: Array.from(ownerIds, (memberId) => ({ memberId })),
    tasks: tasks.map((each) => each.task),
  };
}

function circumstanceOf(task: ExplainedTask, nowMs: number): string | undefined {
  const { cause, severity, move, restoringRecords: left, narrowInput, partitions } = task;
  if (awaitsMissingPartition(task)) {
    const wait = `${narrowInput?.topic} has no partition ${partitions[0]?.partition}, for which Kafka's client waits forever by default`;
    return cause === 'noFirstCommit'
      ? `either ${wait}, or it starts at the end of its input`
      : wait;
  }
  switch (cause) {
    case 'restartLoop':
      return `it has been assigned ${move.count} times in ${duration(nowMs - (move.firstAtMs ?? nowMs))}`;
    case 'noOwner':
      return 'it has no owner';
    case 'restoring':
      return `its state is being restored${toGo(left)}`;
    case 'newOwner':
      return `it started there ${duration(nowMs - move.startedAtMs)} ago`;
    case 'possibleRestoration':
      return 'either it hangs, or it is restoring state, which its client does not report';
    case 'noFirstCommit':
      return severity === 'warning'
        ? 'either it hangs or fails on its first record, or it starts at the end of its input'
        : undefined;
    default:
      return undefined;
  }
}

/** Whether a task has a warning that its inputs explain, and no other cause does. */
function awaitsMissingPartition({ severity, cause, narrowInput }: ExplainedTask): boolean {
  const isUnexplained =
    cause === null || cause === 'possibleRestoration' || cause === 'noFirstCommit';
  return severity === 'warning' && isUnexplained && narrowInput?.hasLibrary === false;
}

/** A restart loop can stall other tasks, so a finding describes a task of the loop first. */
function isInLoop({ cause }: ExplainedTask): boolean {
  return cause === 'restartLoop';
}

function silencing(cause: Cause): string {
  return ` If the second cause is normal for this group, add ${cause} to its config ${SILENCED_CAUSES}.`;
}

function knownRecords({ records, partitions }: TaskLag): number {
  return records ?? partitions.reduce((sum, each) => sum + (each.records ?? 0), 0);
}

/** The partitions that a finding about the task concerns. Those without a commit explain `neverCommitted`. */
function waitingPartitions({ progress, partitions }: TaskLag): readonly PartitionLag[] {
  const uncommitted = partitions.filter(
    ({ committedOffset, records }) => committedOffset === null && records,
  );
  if (progress === 'neverCommitted' && uncommitted.length > 0) return uncommitted;
  return partitions.filter(({ waiting }) => waiting !== 'skipped');
}

/** Names the partition with the most waiting records. */
function behind(task: TaskLag, showsOffset = false): string {
  const { partitions } = task;
  const waiting = waitingPartitions(task);
  const [worst, next] = (waiting.length > 0 ? waiting : partitions).toSorted(
    (a, b) => (b.records ?? 0) - (a.records ?? 0),
  );
  const skipped = partitions.reduce(
    (sum, each) => sum + (waiting.length > 0 && !waiting.includes(each) ? (each.records ?? 0) : 0),
    0,
  );
  const known = knownRecords(task) - skipped;
  const atLeast = task.records === null ? 'at least ' : '';
  const total =
    atLeast && known === 0 ? 'behind' : `${atLeast}${formatCount(known, 'record')} behind`;
  if (worst === undefined) return total;
  const offset =
    showsOffset && worst.committedOffset !== null ? `, from offset ${worst.committedOffset}` : '';
  return `${total}${next?.records ? ', most' : ''} in partition ${worst.partition} of ${worst.topic}${offset}`;
}
