/**
 * Judges the two runs of a life. Where the classic protocol is right, Headgate must be right, refuse
 * nothing, and continue each sound copy of a task. Elsewhere, it must be right, or stop with the cause.
 */

import { type ExceptionId, type Excuses, excuse } from '../../support/exceptions.ts';

/** Anything that a run has met other than right results. */
export type Finding = {
  readonly kind: 'wrong' | 'stop' | 'restoration' | 'failedDrain' | 'deadEnd';
  /** The number of the step, or 0 for the first start. */
  readonly step: number;
  /** What is the same in each occurrence, such as the wrong stores or the class of an exception. */
  readonly subject: string;
  readonly text: string;
  readonly excuses?: readonly ExceptionId[] | undefined;
  /** Set for a stop whose message names a cause that the life has given. */
  readonly hasCause?: boolean;
  /** Set if the application ran under the classic protocol, apart from the step that moved it there. */
  readonly isOnClassic?: boolean;
};

/** How a run has ended. It *continues* if it is right to its end after following a way out. */
export type Ending = 'right' | 'continues' | 'stops' | 'wrong';
export type Verdict = {
  readonly classic: Ending;
  readonly headgate: Ending;
  readonly excused: Excuses;
  readonly failure?: Finding;
};

const isResult = ({ kind }: Finding): boolean => kind === 'wrong' || kind === 'stop';

export function judgeLife(classic: readonly Finding[], headgate: readonly Finding[]): Verdict {
  const excused: Excuses = {};
  // What the classic run meets after Headgate's wrong result must not make that result look shared.
  const lastStep = headgate.find(({ kind }) => kind === 'wrong')?.step ?? Number.POSITIVE_INFINITY;
  const compared = classic.filter(({ step }) => step <= lastStep);
  const endings = { classic: endingOf(compared), headgate: endingOf(headgate), excused };
  const classicEnd = classic.find(isResult)?.step ?? Number.POSITIVE_INFINITY;
  for (const finding of headgate) {
    const { kind, step, subject, excuses } = finding;
    const isClassicRight = step < classicEnd;
    const isShared = classic.some(
      (other) => other.kind === kind && other.step === step && other.subject === subject,
    );
    // A restoration that the classic protocol has too is Kafka's own. A wrong result must still be a known gap.
    const isAllowed =
      (finding.isOnClassic === true && !isClassicRight) ||
      (kind === 'stop' && finding.hasCause === true && !isClassicRight) ||
      (kind === 'restoration' && (isShared || !isClassicRight));
    if (isAllowed) continue;
    if (excuses === undefined) return { ...endings, failure: finding };
    for (const id of excuses) excuse(excused, id);
  }
  return endings;
}

function endingOf(findings: readonly Finding[]): Ending {
  const last = findings.findLast((finding) => isResult(finding) || finding.kind === 'deadEnd');
  if (last === undefined) return 'right';
  if (last.kind === 'wrong') return 'wrong';
  return last.kind === 'stop' && last.hasCause && !last.isOnClassic ? 'continues' : 'stops';
}

/** Two failures with the same signature count as the same failure. */
export function signatureOf({ kind, subject }: Finding): string {
  return `${kind} ${subject}`;
}
