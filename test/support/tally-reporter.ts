import { appendFileSync } from 'node:fs';
import Mocha from 'mocha';

const SLOW_SUITE_SECONDS = 10;
const ERROR_LENGTH_MAX = 1_000;

/**
 * Mocha's spec reporter, extended to print the duration of slow suites and to append the test
 * counts and failures to the file named by `TEST_TALLY`.
 */
export class TallyReporter extends Mocha.reporters.Spec {
  constructor(runner: Mocha.Runner, options: Mocha.MochaOptions) {
    super(runner, options);
    // In parallel mode, events are replayed after each file, so no suite appears to be slow.
    let startMs = 0;
    runner.on('suite', (suite) => {
      if (suite.parent?.root) startMs = performance.now();
    });
    runner.on('suite end', (suite) => {
      const seconds = Math.round((performance.now() - startMs) / 1000);
      if (!suite.parent?.root || seconds < SLOW_SUITE_SECONDS) return;
      console.log(`  Took ${seconds} s: ${suite.title}`);
    });
    const errors: string[] = [];
    runner.on('fail', (test, error: unknown) => {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      errors.push(`${test.fullTitle()}\n${text.slice(0, ERROR_LENGTH_MAX)}`);
    });
    runner.once('end', () => {
      const file = process.env['TEST_TALLY'];
      if (file === undefined) return;
      const { passes, failures, pending } = this.stats;
      appendFileSync(
        file,
        `${JSON.stringify({ passed: passes, failed: failures, skipped: pending, errors })}\n`,
      );
    });
  }
}

// biome-ignore lint/style/noDefaultExport: Mocha loads a reporter from the default export.
export default TallyReporter;
