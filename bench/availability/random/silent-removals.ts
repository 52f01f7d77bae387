import type { JournalEntry } from '../../../actors/ports.ts';
import {
  DEFAULT_SILENCE_MS_MIN,
  HANDOVER_MS_MAX,
  NO_WRITES_MS_MIN,
  SILENCE_MS_MIN,
  WAKE_UP_MS_MAX,
} from './limits.ts';
import {
  type Cut,
  type Freeze,
  findDisruption,
  type Observation,
  type Output,
  type SilentRemoval,
} from './observation.ts';
import { type Period, uncoveredMs } from './overlapping/fault-periods.ts';

const REMOVAL_REASON = /^(\S+) was removed because its process was silent for /;
const CHANGELOG_EVIDENCE = ', and wrote nothing';

export function instanceNameOf(clientId: string): string {
  return clientId.replace(/-StreamThread.*/, '');
}

/** Returns the journal's removals for silence, once for all members of a process. */
export function readSilentRemovals(
  entries: readonly Pick<JournalEntry, 'atMs' | 'because' | 'events'>[],
): SilentRemoval[] {
  return entries.flatMap(({ atMs, because, events = [] }) => {
    const removals = new Map<string, SilentRemoval>();
    // One line lists all reasons for an epoch.
    for (const reason of because.flatMap((line) => line.split('; '))) {
      const [, memberId] = REMOVAL_REASON.exec(reason) ?? [];
      if (memberId === undefined) continue;
      const member = events
        .filter((event) => event.type === 'memberRemoved')
        .find((event) => event.member.memberId === memberId)?.member;
      const name = member === undefined ? memberId : instanceNameOf(member.clientId);
      const memberIds = [...(removals.get(name)?.memberIds ?? []), memberId];
      removals.set(name, {
        type: 'silentRemoval',
        at: atMs,
        name,
        memberIds,
        ...(reason.includes(CHANGELOG_EVIDENCE) && { citesChangelogs: true }),
      });
    }
    return [...removals.values()];
  });
}

/**
 * Returns the kill, freeze or cut of the removed process that explains its silence.
 *
 * @param events The case's observations, in order.
 * @param mayExitWithoutLeave Whether a stop counts too, because the JVM exits when its close times out.
 */
export function findCauseOfSilence(
  { name, at, memberIds }: SilentRemoval,
  events: readonly Observation[],
  mayExitWithoutLeave = false,
): Observation | undefined {
  const own = events.filter((event) => 'name' in event && event.name === name);
  const joinedAt = joinTimeOf(memberIds, own);
  return own.findLast((event) => {
    if (at - event.at < SILENCE_MS_MIN) return false;
    if (event.type === 'freeze' || event.type === 'cut')
      return event.lengthMs >= SILENCE_MS_MIN && at <= endOf(event) + WAKE_UP_MS_MAX;
    // A kill does not explain the removal of a later run of its instance.
    const hasEnded = event.type === 'kill' || (event.type === 'stopped' && mayExitWithoutLeave);
    return hasEnded && joinedAt <= event.at;
  });
}

/**
 * Whether the removed process could not send heartbeats for long enough to reach the default takeover timeout.
 * Its freezes, its cuts from Headgate and the time since its exit count together, if they leave no gap.
 *
 * @param events The case's observations, in order.
 */
export function fillsDefaultTimeout(
  { name, at, memberIds }: SilentRemoval,
  events: readonly Observation[],
): boolean {
  const own = events.filter((event) => 'name' in event && event.name === name);
  const joinedAt = joinTimeOf(memberIds, own);
  const silences = own.flatMap((event): Period | [] => {
    if (event.type === 'freeze' || (event.type === 'cut' && event.from !== 'brokers'))
      return { from: event.at, to: endOf(event) + WAKE_UP_MS_MAX };
    const hasExited = event.type === 'kill' || event.type === 'stopped';
    return hasExited && joinedAt <= event.at ? { from: event.at, to: Infinity } : [];
  });
  return uncoveredMs({ from: at - DEFAULT_SILENCE_MS_MIN, to: at }, silences) === 0;
}

/**
 * Whether a process had output while it supposedly wrote nothing. It may wake up after the last measurement.
 * The output of a later run of its instance has the same name, but does not count.
 *
 * @param cause What {@link findCauseOfSilence} has found.
 */
export function isRefutedByOutput(
  removal: SilentRemoval,
  cause: Observation | undefined,
  outputs: readonly Output[],
): boolean {
  if (!removal.citesChangelogs) return false;
  const endedAt = cause?.type === 'kill' || cause?.type === 'stopped' ? cause.at : Infinity;
  const [from, to] = [
    removal.at - NO_WRITES_MS_MIN,
    Math.min(removal.at - WAKE_UP_MS_MAX, endedAt),
  ];
  return outputs.some(({ name, at }) => name === removal.name && at > from && at < to);
}

/** Returns the removal of a frozen instance, if the instance may still be finding out about it at this time. */
export function findRemovalInFreeze(
  { name, at }: { readonly name: string; readonly at: number },
  events: readonly Observation[],
): SilentRemoval | undefined {
  return events
    .filter((event) => event.type === 'silentRemoval')
    .findLast((removal) => {
      if (removal.name !== name || removal.at > at) return false;
      const cause = findCauseOfSilence(removal, events);
      if (cause?.type !== 'freeze') return false;
      const outage = findDisruption(events, endOf(cause), endOf(cause) + HANDOVER_MS_MAX);
      return at <= Math.max(endOf(cause), outage?.to ?? 0) + HANDOVER_MS_MAX;
    });
}

/** Returns for how much of a period an instance was frozen. */
export function frozenMs(
  name: string,
  from: number,
  to: number,
  events: readonly Observation[],
): number {
  return events
    .filter((event) => event.type === 'freeze')
    .filter((freeze) => freeze.name === name)
    .map((freeze) => Math.max(0, Math.min(to, endOf(freeze)) - Math.max(from, freeze.at)))
    .reduce((sum, ms) => sum + ms, 0);
}

function joinTimeOf(memberIds: readonly string[], events: readonly Observation[]): number {
  const join = events.find(
    (event) => event.type === 'membership' && memberIds.includes(event.memberId ?? ''),
  );
  return join?.at ?? Infinity;
}

function endOf({ at, lengthMs }: Freeze | Cut): number {
  return at + lengthMs;
}
