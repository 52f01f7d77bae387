/**
 * Decides what a mishap has done to an application. The results are *right* if they equal the
 * expected ones. The application *stops* if a thread fails with a message that names the cause, and
 * no wrong value has been written. Anything else is *wrong*, including a stall without a failure.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Values } from '../../../test/interop/lost-state/round-application.ts';
import type { Cell } from './row.ts';

/** An application can stop just after its last result, so a verdict waits for this long. */
export const GRACE_MS = 30_000;
/** Kafka Streams gives up on a blocked task after `task.timeout.ms`, by default five minutes. */
export const STALL_MS = 420_000;
const POLL_INTERVAL_MS = 3_000;
const EVIDENCE_LENGTH_MAX = 400;

export type Observation = {
  readonly output: Values;
  /** Whether all input is committed, so that no further result is due. */
  readonly isComplete: boolean;
  /** The exceptions that have ended a thread. */
  readonly failures: readonly string[];
};
export type Expectation = {
  readonly output: Values;
  /** Matches an exception that names the cause. Without it, any failure of a thread is an error. */
  readonly cause?: RegExp | undefined;
  /** Replaces `GRACE_MS` for right results, if a later verdict would notice a later failure. */
  readonly graceMs?: number;
};
type Clock = { now(): number; sleep(ms: number): Promise<unknown> };

const REAL_CLOCK: Clock = { now: () => performance.now(), sleep };

/**
 * Observes an application after its mishap until the verdict is certain.
 *
 * @throws If a thread fails without naming the cause, or if the application has never worked.
 */
export async function judge(
  observe: () => Promise<Observation>,
  expected: Expectation,
  clock: Clock = REAL_CLOCK,
): Promise<Cell> {
  const stallAtMs = clock.now() + STALL_MS;
  let settledAtMs: number | undefined;
  for (; ; await clock.sleep(POLL_INTERVAL_MS)) {
    const { output, isComplete, failures } = await observe();
    const message = failures.find((text) => expected.cause?.test(text));
    const [failure] = failures;
    const hasWrongValue = Object.entries(output).some(
      ([key, values]) => !isSubsequence(values, expected.output[key] ?? []),
    );
    const isRight = isDeepStrictEqual(output, expected.output);
    if (hasWrongValue || isRight || isComplete || failure !== undefined)
      settledAtMs ??= clock.now();
    else settledAtMs = undefined;
    const graceMs = (isRight && failure === undefined && expected.graceMs) || GRACE_MS;
    const isSettled = settledAtMs !== undefined && clock.now() - settledAtMs >= graceMs;
    if (!isSettled && (settledAtMs !== undefined || clock.now() < stallAtMs)) continue;

    if (failure !== undefined && message === undefined)
      throw new Error(`A thread has failed for another reason: ${failure}`);
    if (failure !== undefined && message !== undefined && !hasWrongValue)
      return { verdict: 'stops', evidence: message.slice(0, EVIDENCE_LENGTH_MAX) };
    if (Object.keys(output).length === 0) throw new Error('The application has never had output.');
    const cell = compare(output, expected.output);
    return isSettled ? cell : { ...cell, evidence: `It has stalled. ${cell.evidence}` };
  }
}

/** Compares the final results of an application that has not stopped, key by key. */
export function compare(
  actual: Readonly<Record<string, unknown>>,
  expected: Readonly<Record<string, unknown>>,
): Cell {
  const keys = Object.keys({ ...expected, ...actual });
  const wrongKeys = keys.filter((key) => !isDeepStrictEqual(actual[key], expected[key]));
  const [key] = wrongKeys;
  if (key === undefined) return { verdict: 'right', evidence: `${keys.length} keys are right.` };
  const [has, needs] = [actual, expected].map((values) => JSON.stringify(values[key]) ?? 'nothing');
  const evidence = `${wrongKeys.length} of ${keys.length} keys differ: ${key} has ${has} instead of ${needs}.`;
  return { verdict: 'wrong', evidence: evidence.slice(0, EVIDENCE_LENGTH_MAX) };
}

function isSubsequence(values: readonly string[], whole: readonly string[]): boolean {
  let next = 0;
  return values.every((value) => {
    next = whole.indexOf(value, next) + 1;
    return next > 0;
  });
}
