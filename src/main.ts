#!/usr/bin/env node
import { isatty } from 'node:tty';
import { setFlagsFromString } from 'node:v8';
import { DEFAULT_ADMIN } from './cli/flags.ts';
import { runCommand } from './cli/run-command.ts';
import { promptPassword } from './cli/users/prompt-password.ts';
import { systemClock } from './lib/clock.ts';
import { limitHeapGrowth } from './lib/limit-heap-growth.ts';
import { tolerateClosedPipes } from './lib/tolerate-closed-pipes.ts';
import { createLogger } from './observe/logger.ts';

// Many objects allocated during joins are long-lived, so V8 would start allocating them directly in
// the old generation. Every later heartbeat would then leave garbage that needs a full collection.
setFlagsFromString('--no-allocation-site-pretenuring');
limitHeapGrowth();

const EXIT_GRACE_MS = 2_000;

const outputClosed = tolerateClosedPipes();

const code = await runCommand(process.argv.slice(2), {
  input: () => process.stdin,
  promptPassword: isatty(0) ? promptPassword : undefined,
  out: (text) => {
    process.stdout.write(text);
  },
  err: (text) => {
    process.stderr.write(text);
  },
  outputClosed,
  requireCompleteOutput: () => {
    process.once('exit', () => {
      if (outputClosed.aborted) process.exitCode ||= 1;
    });
  },
  isTerminal: process.stderr.isTTY === true,
  environment: process.env,
  defaultAdminPort: DEFAULT_ADMIN.port,
  createLogger,
  // The server is half of the code, so the other commands start faster without it.
  startCoordinator: async (...args) =>
    (await import('./app/coordinator.ts')).startCoordinator(...args),
  onStop: (listener) => {
    process.on('SIGINT', listener);
    process.on('SIGTERM', listener);
    process.on('SIGHUP', listener);
  },
  after: systemClock.after,
  exit: (exitCode) => process.exit(exitCode),
});
process.exitCode = code;
// The forced exit would discard the output that a slow reader has not yet taken.
if (process.stdout.writableLength > 0)
  await new Promise((resolve) => process.stdout.write('', resolve));
// Force the exit if a hung system call keeps the process alive after the command has finished.
setTimeout(() => process.exit(), EXIT_GRACE_MS).unref();
