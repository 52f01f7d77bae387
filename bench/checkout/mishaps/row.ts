import type { CoordinatorKind } from '../../../test/interop/lost-state/round-application.ts';
import type { Rig } from './rig.ts';

/** The columns of the table. */
export const COLUMNS: Readonly<Record<CoordinatorKind, string>> = {
  classic: 'Kafka, classic',
  streams: 'Kafka, streams',
  gateway: 'Gateway',
  direct: 'Direct mode',
};
export const VERDICTS = ['right', 'stops', 'wrong', 'does not apply'] as const;

export type Verdict = (typeof VERDICTS)[number];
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
  /** Prepares a run of the row with these application ids. Its cells then run at the same time. */
  prepare(rig: Rig, applicationIds: readonly string[]): Promise<PlayCell>;
};

/** Turns the title of a test's scenario, which completes a sentence, into the title of a row. */
export function capitalize(text: string): string {
  return text.replace(/^./, (letter) => letter.toUpperCase());
}
