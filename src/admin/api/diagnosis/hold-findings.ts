/** Findings about the holds that delay moves. */

import type { Wait } from '../../../../machines/explain/events.ts';
import { describeHold } from '../../../../machines/handover/describe-hold.ts';
import { findHandovers } from '../../../../machines/handover/handovers.ts';
import { stagedHolds } from '../../../../machines/handover/staged-holds.ts';
import type { Hold } from '../../../../machines/model/handover.ts';
import { isJavaClient } from '../../../../machines/model/presence.ts';
import { countTasks, taskKeys } from '../../../../machines/model/task-list.ts';
import { waitText } from '../../../history/wait-text.ts';
import { formatCount } from '../../../lib/format.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import {
  type Context,
  type Draft,
  duration,
  LISTED_MAX,
  named,
  reportDelayMs,
  who,
} from './finding.ts';

/** A stream thread that takes longer than this to apply an assignment is probably blocked. */
export const THREAD_OVERDUE_MS = 30_000;
/** Longer than the transaction timeout of 60 s that applications should have. */
const TRANSACTION_OVERDUE_MS = 75_000;
export const KILL_ADVICE =
  'To replace a process that hangs, kill it, because it cannot finish a drain.';
const BLOCKED_THREAD_ADVICE = `Heartbeats still arrive, so the stream thread may be blocked in processing or in a commit. Take a thread dump. ${KILL_ADVICE}`;
const SLOW_THREAD_ADVICE =
  'The stream thread commits, so it is slow and not blocked. It applies an assignment only at its next poll. Lower max.poll.records.';

/** The advice for members that have yet to apply their assignments. */
export function threadAdvice(members: readonly { memberId: string }[], context: Context): string {
  const areSlow = members.every(({ memberId }) => reportDelayMs(memberId, context) > 0);
  return areSlow ? SLOW_THREAD_ADVICE : BLOCKED_THREAD_ADVICE;
}

/**
 * Returns one finding for each reason, whose text names the first member that causes it.
 *
 * @param absent The ids of the members that are silent or away.
 */
export function* holdFindings(
  holds: readonly Hold[],
  absent: ReadonlySet<string>,
  context: Context,
): Work<readonly (Draft | undefined)[]> {
  const overdue = yield* findOverdue(absent, context);
  const others = holds.filter(
    ({ memberId = '' }) => !absent.has(memberId) && !overdue.has(memberId),
  );
  const reasons = [...new Set(others.map(({ reason }) => reason))];
  return [
    yield* unacknowledgedTasks(overdue, context),
    blockedMoves(context),
    ...reasons.map((reason) =>
      holdFinding(
        others.filter((hold) => hold.reason === reason),
        context,
      ),
    ),
  ];
}

/** Returns for how long each overdue Java member has not acknowledged its tasks, by member id. */
function* findOverdue(
  absent: ReadonlySet<string>,
  context: Context,
): Work<ReadonlyMap<string, number>> {
  const { group, transient, nowMs } = context;
  const overdue = new Map<string, number>();
  for (const { memberId, state } of group.members.values()) {
    const memberState = transient.members.get(memberId);
    const elapsedMs = nowMs - (memberState?.unacknowledgedSinceMs ?? nowMs);
    // A revocation has a finding and a deadline of its own.
    const isExplained = absent.has(memberId) || state === 'unrevokedTasks';
    const lateMs = elapsedMs - THREAD_OVERDUE_MS;
    if (
      lateMs >= 0 &&
      lateMs >= reportDelayMs(memberId, context) &&
      isJavaClient(memberState) &&
      !isExplained
    )
      overdue.set(memberId, elapsedMs);
    yield;
  }
  return overdue;
}

/** No rebalance timer runs for such a member, so only its client's poll timeout ends the wait. */
function* unacknowledgedTasks(
  overdue: ReadonlyMap<string, number>,
  context: Context,
): Work<Draft | undefined> {
  if (overdue.size === 0) return undefined;
  const tasks: string[] = [];
  const memberIds = new Set<string>();
  for (const { task, state, receiver, hold } of yield* findHandovers({ ...context, context })) {
    const memberId = (state === 'opening' ? receiver : hold?.memberId) ?? '';
    if (!overdue.has(memberId)) continue;
    tasks.push(task);
    memberIds.add(memberId);
  }
  if (tasks.length === 0) return undefined;
  const members = Array.from(memberIds, (memberId) => ({ memberId }));
  const elapsedMs = [...memberIds].reduce(
    (least, id) => Math.min(least, overdue.get(id) ?? 0),
    Number.POSITIVE_INFINITY,
  );
  const [has, its] = members.length === 1 ? ['has', 'its'] : ['have', 'their'];
  return {
    kind: 'unacknowledgedTasks',
    severity: 'warning',
    text: `${who(members, context)} ${has} not acknowledged ${its} assignment for ${duration(elapsedMs)}, which holds up ${formatCount(tasks.length, 'task')}`,
    waits: [{ reason: 'overdue', ...named(members, context), tasks: tasks.length }],
    advice: threadAdvice(members, context),
    members,
    tasks,
  };
}

function blockedMoves(context: Context): Draft | undefined {
  const ageMs = ({ transaction }: Hold): number =>
    context.nowMs - (transaction?.sinceMs ?? context.nowMs);
  const holds = [...stagedHolds({ ...context, context }).values()]
    .filter(({ transaction }) => transaction !== undefined)
    .sort((a, b) => ageMs(b) - ageMs(a));
  if (holds[0] === undefined) return undefined;
  const finding = holdFinding(holds, context);
  if (ageMs(holds[0]) < TRANSACTION_OVERDUE_MS) return finding;
  return {
    ...finding,
    kind: 'blockedMove',
    severity: 'warning',
    text: `${finding.text}; it has been open for at least ${duration(ageMs(holds[0]))}`,
    advice: `The task stays on its holder, and moves when the transaction ends. Abort it yourself only if "kafka-transactions.sh --bootstrap-server BROKER find-hanging --topic ${holds[0].transaction?.topic} --max-transaction-timeout 1" lists it for a user who may describe all transactional ids, because that discards its records in this partition.`,
  };
}

function holdFinding(holds: readonly Hold[], { names }: Context): Draft {
  const memberIds = [...new Set(holds.flatMap(({ memberId }) => memberId ?? []))];
  const count = holds.reduce((sum, { tasks }) => sum + countTasks(tasks), 0);
  const first = holds[0] as Hold;
  const others =
    new Set(holds.map(({ memberId, transaction }) => transaction ?? memberId)).size - 1;
  const wait: Wait = {
    reason: first.reason,
    ...(first.memberId !== undefined && { names: [names.labelOf(first.memberId)] }),
    ...(others > 0 && { others }),
    tasks: count,
    ...(first.transaction && { cause: describeHold(first) }),
  };
  return {
    kind: 'hold',
    severity: 'info',
    text: waitText(wait),
    waits: [wait],
    members: memberIds.map((memberId) => ({ memberId })),
    tasks: holds.slice(0, LISTED_MAX).flatMap(({ tasks }) => taskKeys(tasks, LISTED_MAX)),
  };
}
