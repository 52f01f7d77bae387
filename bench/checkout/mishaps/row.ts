import type { CoordinatorKind } from '../../../test/interop/lost-state/round-application.ts';
import type { Rig } from './rig.ts';

/** The columns of the table. */
export const COLUMNS: Readonly<Record<CoordinatorKind, string>> = {
  classic: 'Kafka, classic',
  streams: 'Kafka, streams',
  gateway: 'Gateway',
  direct: 'Direct mode',
};
/** The verdicts of a run, from the best to the worst. */
export const VERDICTS = ['right', 'stops', 'wrong'] as const;

export type Verdict = (typeof VERDICTS)[number] | 'does not apply';
export type Cell = {
  readonly verdict: Verdict;
  /** What the run has shown, such as the message of a stop or a wrong result. */
  readonly evidence: string;
};
/** Runs one cell. It rejects if the run has failed for a reason other than the mishap. */
export type PlayCell = (coordinator: CoordinatorKind, applicationId: string) => Promise<Cell>;

export type Row = {
  readonly id: string;
  readonly title: string;
  /** How often each cell runs, by default once. The cell has the worst verdict. */
  readonly runs?: number;
  /** Prepares a run of the row with these application ids. Its cells then run at the same time. */
  prepare(rig: Rig, applicationIds: readonly string[]): Promise<PlayCell>;
};

/** Returns a row whose outcome depends on a race, so that one lucky run must not decide it. */
export function race(row: Row): Row {
  return { ...row, runs: 3 };
}

/** Turns the title of a test's scenario, which completes a sentence, into the title of a row. */
export function capitalize(text: string): string {
  return text.replace(/^./, (letter) => letter.toUpperCase());
}
