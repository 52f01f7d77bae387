// Runs a benchmark program with the help, the errors and the exit codes of the other commands.

import { type Command, CommanderError } from 'commander';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { CommandError, EXIT_USAGE } from '../../src/cli/command-io.ts';
import { rejectDuplicateOptions, requireFileNames } from '../../src/cli/flags.ts';
import { addUsageAdvice } from '../../src/cli/usage-advice.ts';
import { escapeLine, escapeText } from '../../src/lib/escape.ts';
import { tolerateClosedPipes } from '../../src/lib/tolerate-closed-pipes.ts';

const EXIT_FAILURE = 1;

/** Options that are valid one by one, but cannot be used as given. */
export class UsageError extends CommandError {
  constructor(message: string) {
    super(message, { exitCode: EXIT_USAGE });
  }
}

/**
 * Runs a benchmark with the arguments of this process, and reports a failure without a stack trace.
 *
 * @param run May throw the reason of `outputClosed` to end quietly once the reader has gone.
 */
export async function runBench<Flags extends object>(
  command: Command,
  run: (flags: Flags, outputClosed: AbortSignal) => Promise<void>,
): Promise<void> {
  const outputClosed = tolerateClosedPipes();
  command.configureOutput({ writeErr: (text) => process.stderr.write(escapeText(text)) });
  try {
    await run(parseFlags<Flags>(command, process.argv.slice(2)), outputClosed);
  } catch (error) {
    if (outputClosed.aborted && error === outputClosed.reason) return;
    if (error instanceof CommanderError) {
      process.exitCode = error.exitCode;
      return;
    }
    // Other errors can quote the output of a process, which has several lines.
    const escapeMessage = error instanceof CommandError ? escapeLine : escapeText;
    console.error(escapeMessage(errorMessage(error)));
    process.exitCode = error instanceof CommandError ? error.exitCode : EXIT_FAILURE;
  }
}

/** @throws {CommanderError} After Commander has printed the help or a usage error. */
export function parseFlags<Flags extends object>(command: Command, args: readonly string[]): Flags {
  rejectDuplicateOptions(command);
  requireFileNames(command);
  addUsageAdvice(command);
  command
    .showHelpAfterError('(use --help for usage)')
    .exitOverride(({ exitCode, code, message }) => {
      throw new CommanderError(exitCode === 0 ? 0 : EXIT_USAGE, code, message);
    });
  return command.parse(args, { from: 'user' }).opts<Flags>();
}
