/** Counts what the cases of a batch have covered, and the harm that they have shown, whether or not it is excused. */

import type { Tally } from '../../../../test/search/tally.ts';
import { type ApplicationCase, hasDefaultTimeout } from '../application-case.ts';
import type { Verdict } from '../judge.ts';
import { isTaskLoss, type Observation } from '../observation.ts';
import type { StoredCase } from '../stored-case.ts';
import { findCauseOfFailure } from './failed-drains.ts';
import { findFaultPeriods, type Period } from './fault-periods.ts';
import type { Harm } from './find-faults.ts';
import { findTenures, tenureAt } from './tenures.ts';

const HARM_NAMES: Readonly<Record<keyof Harm, string>> = {
  rowsCompared: 'rows compared',
  wrongRows: 'wrong rows',
  excusedRows: 'wrong rows with an excuse',
  lostUpdates: 'lost updates',
  liveRemovals: 'removals of live instances',
};
const COUNTED_TYPES: Readonly<Partial<Record<Observation['type'], string>>> = {
  output: 'output records',
  drained: 'safe drains',
  drainFailed: 'failed drains',
  fenced: 'fenced members',
  silentRemoval: 'removals for silence',
  wiped: 'wiped tasks',
};

type JudgedCase = Pick<StoredCase, 'spec' | 'observations'> & Pick<Verdict, 'harm'>;

export function summarizeBatch(cases: readonly JudgedCase[], tally: Tally): void {
  for (const { spec, observations, harm } of cases) {
    const guarantee = spec.exactlyOnce ? 'exactly-once' : 'at-least-once';
    const command = `${spec.hasTakeoverTimeout ? 'with' : 'without'} the command for failures`;
    for (const [field, name] of Object.entries(HARM_NAMES))
      tally.count(`${guarantee}, ${command}: ${name}`, harm?.[field as keyof Harm] ?? 0);
    for (const [type, name] of Object.entries(COUNTED_TYPES))
      tally.count(name, observations.filter((event) => event.type === type).length);
    tally.count('groups with the default takeover timeout', Number(hasDefaultTimeout(spec)));
    tally.count('lost tasks', observations.filter(isTaskLoss).length);
  }
  const groups = cases.map(({ spec, observations }) => {
    const events = observations.filter(({ type }) => type !== 'output').sort((a, b) => a.at - b.at);
    return { spec, events, revocations: findRevocations(spec, events) };
  });
  for (const { events } of groups)
    for (const drain of events.filter((event) => event.type === 'drainFailed'))
      tally.count(`failed drains: ${findCauseOfFailure(drain, events) ?? 'no cause'}`);
  const first = groups[0]?.events ?? [];
  for (const event of first) if (event.type === 'eventBegins') tally.count(`events: ${event.kind}`);
  for (const { from, to, isAimed } of findFaultPeriods(first)) {
    const struck = groups.filter(({ revocations }) =>
      revocations.some((revocation) => revocation.from <= from && from < revocation.to),
    );
    const hasMovedShard = struck.some(({ events }) =>
      events.some(
        (event) => event.type === 'shardMoved' && event.faultAt === from && event.at <= to,
      ),
    );
    tally.count('faults');
    tally.count('faults that were aimed', Number(isAimed));
    tally.count('faults that began during a revocation', Number(struck.length > 0));
    const isQuick = struck.some(({ spec }) => spec.slowMs === undefined);
    tally.count(
      'faults that began during a revocation in a group without slow records',
      Number(isQuick),
    );
    tally.count(
      'faults that began during a revocation, and moved its shard',
      Number(hasMovedShard),
    );
  }
}

/** Returns the time from each order to revoke an open task until its holder had closed it or had gone. */
function findRevocations(spec: ApplicationCase, events: readonly Observation[]): Period[] {
  const tenures = findTenures(spec, events);
  return events
    .filter((event) => event.type === 'revocation')
    .flatMap(({ name, tasks, at }) =>
      tasks.map((task) => ({ from: at, to: tenureAt(tenures, name, task, at)?.closedAt ?? at })),
    );
}
