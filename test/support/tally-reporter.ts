import { writeFileSync } from 'node:fs';
import { format } from 'node:util';
import Mocha from 'mocha';
import type { Tally } from '../mocha/summary.ts';
import { takeJvmLogs } from './kafka/jvm-logs.ts';

const ERROR_LENGTH_MAX = 1_000;

/**
 * Prints as Mocha's spec reporter does, or dots with the reporter option `dots`, and writes the
 * test counts and the failures to the file named by `TEST_TALLY`. After a failure, it prints the
 * logs of the JVMs.
 */
export class TallyReporter {
  constructor(runner: Mocha.Runner, options: Mocha.MochaOptions) {
    const { Dot, Spec } = Mocha.reporters;
    const { stats } = new (options.reporterOptions?.dots ? Dot : Spec)(runner, options);
    const errors: string[] = [];
    runner.on('fail', (test, error: unknown) => {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      // Chai shortens the values in its messages, so that a list may appear as `[ Array(1) ]`.
      const { actual } = Object(error);
      const parts = actual === undefined ? [text] : [text, format('Actual value:', actual)];
      const details = parts.map((part) => part.slice(0, ERROR_LENGTH_MAX));
      errors.push([test.fullTitle(), ...details].join('\n'));
      for (const log of takeJvmLogs()) console.log(log);
    });
    runner.once('end', () => {
      const file = process.env['TEST_TALLY'];
      if (file === undefined) return;
      const { passes, failures, pending } = stats;
      const tally: Tally = { passed: passes, failed: failures, skipped: pending, errors };
      writeFileSync(file, JSON.stringify(tally));
    });
  }
}

// biome-ignore lint/style/noDefaultExport: Mocha loads a reporter from the default export.
export default TallyReporter;
