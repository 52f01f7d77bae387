import { type Command, CommanderError } from 'commander';
import { ConfigError, formatIssue } from '../config/resolve.ts';
import { escapeLine, escapeText } from '../lib/escape.ts';
import { CommandError, type CommandIo, EXIT_USAGE } from './command-io.ts';
import { suggestGroup } from './groups/suggest-group.ts';
import { buildProgram } from './program.ts';

/** Errors caused by the environment and not by a bug. They are printed without a stack trace. */
const OPERATIONAL_ERRORS: ReadonlySet<string> = new Set([
  'ClientError',
  'StoreError',
  'ListenError',
  'PeerError',
  'SecurityFileError',
  'AdminListenError',
  'UpstreamError',
]);

/** Operational errors that have several lines. They quote the operator's modules, not a client. */
const MODULE_ERRORS: ReadonlySet<string> = new Set([
  'AssignorModuleError',
  'DescriptionPluginError',
]);

/**
 * Runs a command line and prints any error. Never rejects.
 *
 * @param args The arguments after the program name.
 * @returns The exit code: 0 on success, 1 on failure, 2 for invalid arguments or settings.
 */
export async function runCommand(args: readonly string[], rawIo: CommandIo): Promise<number> {
  const io: CommandIo = {
    ...rawIo,
    out: (text) => rawIo.out(escapeText(text)),
    err: (text) => rawIo.err(escapeText(text)),
    printDurably: (stream, text) => rawIo.printDurably(stream, escapeText(text)),
  };
  let action: Command | undefined;
  try {
    const program = buildProgram(io).hook('preAction', (_, command) => {
      action = command;
    });
    await program.parseAsync(args, { from: 'user' });
    return 0;
  } catch (error) {
    const exitCode = reportError(error, io);
    if (action !== undefined) await suggestGroup(error, action, io);
    return exitCode;
  }
}

function reportError(error: unknown, io: CommandIo): number {
  if (error instanceof CommanderError) {
    // Commander has already printed its message. It also throws for --help and --version.
    return error.exitCode === 0 ? 0 : EXIT_USAGE;
  }
  if (error instanceof ConfigError) {
    const count = error.issues.length;
    io.err(`Invalid configuration (${count === 1 ? '1 error' : `${count} errors`}):\n`);
    for (const issue of error.issues) io.err(`  ${escapeLine(formatIssue(issue))}\n`);
    return EXIT_USAGE;
  }
  // A message can quote a name that a client has chosen, which must not be able to add lines.
  if (error instanceof CommandError) {
    if (error.message !== '') io.err(`${escapeLine(error.message)}\n`);
    return error.exitCode;
  }
  if (error instanceof Error && OPERATIONAL_ERRORS.has(error.name)) {
    io.err(`${escapeLine(error.message)}\n`);
    return 1;
  }
  if (error instanceof Error && MODULE_ERRORS.has(error.name)) {
    io.err(`${error.message}\n`);
    return 1;
  }
  // Any other error is a bug, so print the stack trace.
  io.err(`${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`);
  return 1;
}
