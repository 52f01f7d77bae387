/** Synthetic observations of a group with two tasks, which `a` and `b` run. */

import type { ApplicationCase } from '../../../bench/availability/random/application-case.ts';
import {
  FIRST_OVERLAPPING_SEED,
  generateCase,
} from '../../../bench/availability/random/generate-case.ts';
import { judge } from '../../../bench/availability/random/judge.ts';
import type {
  Observation,
  Removal,
  RowRecord,
  RowSource,
} from '../../../bench/availability/random/observation.ts';

const { slowMs: _, ...generated } = generateCase(FIRST_OVERLAPPING_SEED + 2);
/** At-least-once, with the command for failures. */
export const spec: ApplicationCase = {
  ...generated,
  subtopologies: [[{ kind: 'keyValue', history: 'large', inMemory: false }]],
  partitions: 2,
};
export const STRICT = { keepsSessions: true, hasTakeoverTimeout: false };
export const SOURCES = ['input', 'changelog', 'output', 'store', 'drainedStore'] as const;

export const on = (name: string, seconds: number) => ({
  name,
  thread: `${name}-1`,
  at: seconds * 1000,
});

const joined = (name: string, task: string): Observation[] => [
  { type: 'start', isDirect: true, ...on(name, 0) },
  { type: 'membership', state: 'STABLE', memberId: `m-${name}`, ...on(name, 0) },
  { type: 'open', task, ...on(name, 0) },
];

export function rowsOf(
  source: RowSource,
  records: readonly RowRecord[],
  task = '0_0',
  seconds = 0,
): Observation {
  return { type: 'rows', source, task, records, name: spec.id, at: seconds * 1000 };
}

/** Each task has one row, which is right in every source. A later observation of a source replaces these. */
export const rightRows = (seconds = 0): Observation[] =>
  ['0_0', '0_1'].flatMap((task) =>
    SOURCES.map((source) => {
      const offsets = source === 'store' || source === 'drainedStore' ? [1] : [0, 1];
      return rowsOf(
        source,
        offsets.map((offset) => ({ key: 'k', offset })),
        task,
        seconds,
      );
    }),
  );

export const group: readonly Observation[] = [
  ...joined('a', '0_0'),
  ...joined('b', '0_1'),
  { type: 'settled', at: 0 },
  ...rightRows(),
];

/** A fault of a broker, Headgate or a JVM, such as "broker kill any". */
export const fault = (kind: string, from: number, to: number): Observation[] => [
  { type: 'eventBegins', kind, subject: '1', at: from * 1000 },
  { type: 'eventEnds', kind, subject: '1', at: to * 1000 },
];

// `a` is cut off at 10 s and removed at 14 s. `b` takes its task over, and `a` closes it at 31 s.
export const cut: Observation = { type: 'cut', from: 'both', lengthMs: 20_000, ...on('a', 10) };
export const removal: Removal = {
  type: 'removal',
  memberId: 'm-a',
  exception: 'takeoverTimeout',
  ...on('a', 14),
};
export const takeover: Observation = { type: 'open', task: '0_0', ...on('b', 15) };
export const lost: Observation = { type: 'close', task: '0_0', cause: 'lost', ...on('a', 31) };
/** `a` hands its task over to `b` at 10 s. */
export const handover: readonly Observation[] = [
  { type: 'close', task: '0_0', cause: 'revoked', ...on('a', 9.5) },
  { type: 'open', task: '0_0', ...on('b', 10) },
];

/** Adds the journal's sentence for each removal at the takeover timeout. */
export function verdictOf(
  observations: readonly Observation[],
  changes: Partial<ApplicationCase> = {},
) {
  const silences = observations.flatMap((event): Observation | [] =>
    event.type === 'removal' && event.exception === 'takeoverTimeout'
      ? { type: 'silentRemoval', name: event.name, at: event.at, memberIds: [event.memberId] }
      : [],
  );
  return judge({ ...spec, ...changes }, [...group, ...observations, ...silences]);
}
