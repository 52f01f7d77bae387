/** Finds the times for which the events of a batch have lasted. */

import type { EventStep, Observation } from '../observation.ts';

export type Period = { readonly from: number; readonly to: number };
export type FaultPeriod = Period & { readonly kind: string; readonly isAimed: boolean };

/**
 * Returns the faults of brokers, Headgate and JVMs by their start, each until it was healed.
 *
 * @param events The case's observations, in order.
 */
export function findFaultPeriods(events: readonly Observation[]): FaultPeriod[] {
  const steps = events.filter(
    (event): event is EventStep => event.type === 'eventBegins' || event.type === 'eventEnds',
  );
  return steps.flatMap(({ type, at, kind, subject, isAimed = false }, index) => {
    if (type !== 'eventBegins' || kind.startsWith('operation')) return [];
    const end = steps
      .slice(index)
      .find((step) => step.type === 'eventEnds' && step.kind === kind && step.subject === subject);
    return { from: at, to: end?.at ?? at, kind, isAimed };
  });
}

export function overlaps(a: Period, b: Period): boolean {
  return a.from <= b.to && b.from <= a.to;
}

/** Returns the parts of a period that none of the others covers. */
export function subtractPeriods(period: Period, others: readonly Period[]): Period[] {
  const rest: Period[] = [];
  let { from } = period;
  for (const other of others.toSorted((a, b) => a.from - b.from)) {
    if (!overlaps(other, { from, to: period.to })) continue;
    if (other.from > from) rest.push({ from, to: other.from });
    from = other.to;
  }
  return from < period.to ? [...rest, { from, to: period.to }] : rest;
}

/** Returns how much of a period none of the others covers. */
export function uncoveredMs(period: Period, others: readonly Period[]): number {
  return subtractPeriods(period, others).reduce((sum, { from, to }) => sum + to - from, 0);
}
