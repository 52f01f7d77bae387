import { fstatSync, writeFileSync } from 'node:fs';
import { isatty } from 'node:tty';
import { setFlagsFromString } from 'node:v8';
import { systemClock } from '../lib/clock.ts';
import { describeFileError } from '../lib/file-errors.ts';
import { limitHeapGrowth } from '../lib/limit-heap-growth.ts';
import { onStopSignal } from '../lib/on-stop-signal.ts';
import { tolerateClosedPipes } from '../lib/tolerate-closed-pipes.ts';
import { createLogger } from '../observe/logger.ts';
import { DEFAULT_ADMIN } from './flags.ts';
import { printDurably } from './output/write-durably.ts';
import { runCommand } from './run-command.ts';
import { promptPassword } from './users/prompt-password.ts';

// Many objects allocated during joins are long-lived, so V8 would start allocating them directly in
// the old generation. Every later heartbeat would then leave garbage that needs a full collection.
setFlagsFromString('--no-allocation-site-pretenuring');
limitHeapGrowth();

const EXIT_GRACE_MS = 2_000;
/** A server drops its standard output while this much is waiting for the reader. */
const SERVER_BACKLOG_BYTES_MAX = 64 * 1_024;

let isServer = false;
let writeFailure: Error | undefined;
const outputClosed = tolerateClosedPipes((error) => {
  writeFailure ??= error;
});
// A write error is reported at the end, so that it cannot interrupt a change.
process.once('exit', (exitCode) => {
  if (writeFailure === undefined || isServer || exitCode !== 0) return;
  process.exitCode = 1;
  process.stderr.write(`Cannot write the output: ${describeFileError(writeFailure)}\n`);
});

// Node.js ignores a partial write to a file, so a result that fills the disk would be cut off
// without an error. `writeFileSync` goes on to write the rest, which reports the error.
if (fstatSync(process.stdout.fd).isFile()) {
  process.stdout._write = (chunk: Buffer, _encoding, done) => {
    try {
      writeFileSync(process.stdout.fd, chunk);
    } catch (error) {
      return done(error as Error);
    }
    done();
  };
}

const code = await runCommand(process.argv.slice(2), {
  input: () => process.stdin,
  promptPassword: isatty(0) ? promptPassword : undefined,
  out: (text) => {
    if (isServer && process.stdout.writableLength > SERVER_BACKLOG_BYTES_MAX) return;
    process.stdout.write(text);
  },
  err: (text) => {
    process.stderr.write(text);
  },
  outputClosed,
  printDurably: (stream, text) => printDurably(process[`std${stream}`], text),
  tolerateLostOutput: () => {
    isServer = true;
  },
  isTerminal: process.stderr.isTTY === true,
  environment: process.env,
  defaultAdminPort: DEFAULT_ADMIN.port,
  createLogger,
  // The server is half of the code, so the other commands start faster without it.
  startCoordinator: async (...args) =>
    (await import('../app/coordinator.ts')).startCoordinator(...args),
  onStop: onStopSignal,
  after: systemClock.after,
  exit: (exitCode) => process.exit(exitCode),
});
process.exitCode = code;
// The forced exit would discard a result that a slow reader has not yet taken.
if (!isServer && process.stdout.writableLength > 0)
  await new Promise((resolve) => process.stdout.write('', resolve));
// Force the exit if a hung system call keeps the process alive after the command has finished.
setTimeout(() => process.exit(), EXIT_GRACE_MS).unref();
