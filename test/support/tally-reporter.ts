import { appendFileSync } from 'node:fs';
import Mocha from 'mocha';

/** Mocha's spec reporter, extended to append the test counts to the file named by `TEST_TALLY`. */
export class TallyReporter extends Mocha.reporters.Spec {
  constructor(runner: Mocha.Runner, options: Mocha.MochaOptions) {
    super(runner, options);
    runner.once('end', () => {
      const file = process.env['TEST_TALLY'];
      if (file === undefined) return;
      const { passes, failures, pending } = this.stats;
      appendFileSync(
        file,
        `${JSON.stringify({ passed: passes, failed: failures, skipped: pending })}\n`,
      );
    });
  }
}

// biome-ignore lint/style/noDefaultExport: Mocha loads a reporter from the default export.
export default TallyReporter;
