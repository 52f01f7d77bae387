import { runVerdictCases } from '../interop/lag/verdicts/batch.ts';
import { describeCase, generateVerdictCase } from '../lag/verdict-cases.ts';
import type { Tally } from './tally.ts';

const BATCH_SIZE_MAX = 40;

/** Compares the diagnosis with what generated applications report, and prints each outcome. */
export async function searchVerdicts(
  firstSeed: number,
  count: number,
  tally: Tally,
): Promise<void> {
  for (let done = 0; done < count; done += BATCH_SIZE_MAX) {
    const length = Math.min(BATCH_SIZE_MAX, count - done);
    const cases = Array.from({ length }, (_, index) =>
      generateVerdictCase(firstSeed + done + index),
    );
    await runVerdictCases(cases, (verdictCase, { failure, warnedAfterMs = 0, kinds, note }) => {
      const suffix = note === undefined ? '' : ` (${note})`;
      const warning = kinds && `${kinds} after ${Math.round(warnedAfterMs / 1_000)} s${suffix}`;
      const outcome = failure === undefined ? (warning ?? 'no warning') : `FAILED: ${failure}`;
      console.log(`Seed ${verdictCase.seed}, ${describeCase(verdictCase)}: ${outcome}`);
      tally.add('verdicts', {}, failure && `--verdicts 1 --seed ${verdictCase.seed}`);
    });
  }
}
