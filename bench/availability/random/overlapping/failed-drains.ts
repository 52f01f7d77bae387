/**
 * Finds the cause of each failed drain in the observations of its own group.
 *
 * A drain waits until every member has reconciled and every task has a live owner, so any instance of
 * the group can hold it up. Suppose that one is killed 10 s into a drain of 90 s, and removed 45 s later.
 * That leaves 45 s in which the drain could have ended, so the kill alone does not explain its timeout.
 */

import { DRAIN_MS_MAX, DRAIN_TIMEOUT_S } from '../limits.ts';
import type { FailedDrain, Observation } from '../observation.ts';
import { AIM_MS_MAX } from './events.ts';
import { findFaultPeriods, overlaps, type Period, uncoveredMs } from './fault-periods.ts';
import type { Fault } from './find-faults.ts';

export type DrainCause =
  'notMember' | 'stuckInCut' | 'stuckOnBroker' | 'noReceiver' | keyof typeof HINDRANCES;

type InstancePeriod = Period & { readonly name: string };

const NOT_MEMBER = /No stream thread in this JVM is a member/;
const STUCK = /has neither polled nor committed for (\d+) ms/;
const NO_RECEIVER = /no other process can take/;
/** A thread's last poll can precede the freeze that blocks it by this time. */
const LAST_POLL_MS_MAX = 5_000;
const MEMBER_STATES = ['RECONCILING', 'ACKNOWLEDGING', 'STABLE'];

/** The causes of a timeout, each with the times in which it held the group's drains up. */
const HINDRANCES = {
  backlog: findBacklogs,
  failedInstance: findInstanceFailures,
  noCoordinator: findCoordinatorOutages,
};

/** @param events Everything but the output, in order. */
export function findFailedDrains(events: readonly Observation[]): Fault[] {
  return events
    .filter((event) => event.type === 'drainFailed')
    .filter((drain) => findCauseOfFailure(drain, events) === undefined)
    .map(({ name, at, message }) => ({
      at,
      text: `The drain of ${name} failed without a cause. ${message}`,
    }));
}

/** If several hindrances explain a timeout together, this returns the longest. */
export function findCauseOfFailure(
  drain: FailedDrain,
  events: readonly Observation[],
): DrainCause | undefined {
  const { name, at, lengthMs, message } = drain;
  const period = { from: at - lengthMs, to: at };
  if (NOT_MEMBER.test(message)) return isMember(name, at, events) ? undefined : 'notMember';
  const stuckMs = STUCK.exec(message)?.[1];
  if (stuckMs !== undefined) {
    if (isCutOff(name, at, events)) return 'stuckInCut';
    return isBrokerFrozen({ from: at - Number(stuckMs), to: at }, events)
      ? 'stuckOnBroker'
      : undefined;
  }
  if (NO_RECEIVER.test(message))
    return hasReceiver(name, period, events) ? undefined : 'noReceiver';
  if (lengthMs < DRAIN_TIMEOUT_S * 1000) return undefined;
  const hindrances = Object.entries(HINDRANCES).map(([cause, find]) => ({
    cause: cause as DrainCause,
    periods: find(events),
  }));
  const all = hindrances.flatMap(({ periods }): readonly Period[] => periods);
  if (uncoveredMs(period, all) > DRAIN_MS_MAX) return undefined;
  hindrances.sort((a, b) => uncoveredMs(period, a.periods) - uncoveredMs(period, b.periods));
  return hindrances[0]?.cause;
}

function isMember(name: string, at: number, events: readonly Observation[]): boolean {
  const last = events.findLast(
    (event) => changesMembership(event) && event.name === name && event.at <= at,
  );
  return last?.type === 'membership' && MEMBER_STATES.includes(last.state);
}

function isCutOff(name: string, at: number, events: readonly Observation[]): boolean {
  return events.some(
    (cut) => cut.type === 'cut' && cut.name === name && cut.at <= at && at <= cut.at + cut.lengthMs,
  );
}

function isBrokerFrozen(stuck: Period, events: readonly Observation[]): boolean {
  return findFaultPeriods(events).some(
    ({ kind, from, to }) =>
      kind.startsWith('broker freeze') && from <= stuck.from + LAST_POLL_MS_MAX && stuck.to <= to,
  );
}

/** Each aimed fault may be draining one other instance, which is not observed. */
function hasReceiver(name: string, period: Period, events: readonly Observation[]): boolean {
  const failed = findInstanceFailures(events).filter((failure) => overlaps(failure, period));
  const others = new Set(events.flatMap((event) => (event.type === 'start' ? event.name : [])));
  others.delete(name);
  const healthy = [...others].filter(
    (other) => isMember(other, period.from, events) && !failed.some((each) => each.name === other),
  );
  const aimed = findFaultPeriods(events).filter(
    ({ from, to, isAimed }) => isAimed && overlaps({ from: from - AIM_MS_MAX, to }, period),
  );
  return healthy.length > aimed.length;
}

/** Returns the times in which a thread had an assignment to apply, but processed slow records instead of polling. */
function findBacklogs(events: readonly Observation[]): Period[] {
  const backlogs: Period[] = [];
  const reconcilingSince = new Map<string, number>();
  for (const event of events) {
    if (event.type === 'slowRecord') {
      const from = reconcilingSince.get(event.name);
      if (from !== undefined) backlogs.push({ from, to: event.at + event.lengthMs });
    } else if (event.type === 'membership' && event.state === 'RECONCILING')
      reconcilingSince.getOrInsert(event.name, event.at);
    else if (changesMembership(event)) reconcilingSince.delete(event.name);
  }
  return backlogs;
}

/** Returns the freezes and cuts, and the times for which the member of an ended instance stayed in the group. */
function findInstanceFailures(events: readonly Observation[]): InstancePeriod[] {
  const states = events.filter((event) => event.type === 'membership');
  return events.flatMap((event) => {
    if (event.type === 'freeze' || event.type === 'cut')
      return { name: event.name, from: event.at, to: event.at + event.lengthMs };
    if (event.type !== 'kill' && event.type !== 'stopped') return [];
    const { name, at } = event;
    const own = states.filter((state) => state.name === name);
    const memberId = own.findLast((state) => state.at <= at)?.memberId;
    const removal = events.find(
      (other) => other.type === 'removal' && other.memberId === memberId && other.at > at,
    );
    // Without a removal at a timeout, a stopped member has left, and a killed one is replaced by its successor.
    const rejoin = own.find((state) => state.at > at && MEMBER_STATES.includes(state.state));
    const end = removal ?? (event.type === 'kill' ? rejoin : undefined);
    return end === undefined ? [] : { name, from: at, to: end.at };
  });
}

/** Returns the faults of all Headgate instances, and those of the group's coordinator until its shard had moved. */
function findCoordinatorOutages(events: readonly Observation[]): Period[] {
  return [
    ...findFaultPeriods(events).filter(({ kind }) => /^headgate \w+ all$/.test(kind)),
    ...events
      .filter((event) => event.type === 'shardMoved')
      .map(({ faultAt, at }) => ({ from: faultAt, to: at })),
  ];
}

function changesMembership(event: Observation): event is Observation & { readonly name: string } {
  return ['membership', 'start', 'kill', 'stopped'].includes(event.type);
}
