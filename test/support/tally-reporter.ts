import { writeFileSync } from 'node:fs';
import { format } from 'node:util';
import Mocha from 'mocha';
import { readProcess } from '../mocha/process-tree.ts';
import { nameOf, type Tally, type Times } from '../mocha/summary.ts';
import { takeJvmLogs } from './kafka/jvm-logs.ts';

const ERROR_LENGTH_MAX = 1_000;

function measure(): Omit<Times, 'name'> {
  const { ownCpuSeconds = 0, reapedCpuSeconds = 0 } = readProcess(process.pid) ?? {};
  return { elapsedSeconds: process.uptime(), cpuSeconds: ownCpuSeconds + reapedCpuSeconds };
}

/**
 * Mocha's spec reporter, extended to write the test counts, the failures and the times of each
 * test file to the file named by `TEST_TALLY`. After a failure, it prints the logs of the JVMs.
 */
export class TallyReporter extends Mocha.reporters.Spec {
  constructor(runner: Mocha.Runner, options: Mocha.MochaOptions) {
    super(runner, options);
    // In parallel mode, events are replayed after each file, so no file appears to be slow.
    const files = new Map<string, Times>();
    let start = measure();
    runner.on('suite end', ({ parent, file = '' }) => {
      if (!parent?.root) return;
      const end = measure();
      const { elapsedSeconds = 0, cpuSeconds = 0 } = files.get(file) ?? {};
      files.set(file, {
        name: nameOf(file),
        elapsedSeconds: elapsedSeconds + end.elapsedSeconds - start.elapsedSeconds,
        cpuSeconds: cpuSeconds + end.cpuSeconds - start.cpuSeconds,
      });
      start = end;
    });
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
      const { passes, failures, pending } = this.stats;
      const tally: Tally = { passed: passes, failed: failures, skipped: pending, errors };
      writeFileSync(file, JSON.stringify({ tally, files: [...files.values()] }));
    });
  }
}

// biome-ignore lint/style/noDefaultExport: Mocha loads a reporter from the default export.
export default TallyReporter;
