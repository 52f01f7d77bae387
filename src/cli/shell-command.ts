/** Spells the commands in hints so that they work in the shell that started this process. */

import { basename, delimiter, dirname } from 'node:path';
import { quoteForShell } from '../../machines/lib/quote-for-shell.ts';
import type { CommandIo } from './command-io.ts';

type Environment = CommandIo['environment'];

/** Whether npm or npx runs this process in a clone, where `headgate` may not be installed. */
function isNpmInClone(environment: Environment): boolean {
  return environment['npm_package_name'] === 'headgate';
}

export function isNpmStart(environment: Environment): boolean {
  return isNpmInClone(environment) && environment['npm_lifecycle_event'] === 'start';
}

/** Returns the words that run this program, such as `headgate` or `npx headgate`. */
export function programCommand(environment: Environment): string {
  if (isNpmInClone(environment)) return 'npx headgate';
  const program = process.argv[1] ?? '';
  // Ignore the PATH under npm and npx, which add folders that the user's shell does not search.
  const isOnPath =
    environment['npm_lifecycle_event'] === undefined &&
    environment['PATH']?.split(delimiter).includes(dirname(program));
  return isOnPath ? basename(program) : `node ${quoteForShell(program)}`;
}

export function serveCommand(environment: Environment): string {
  return isNpmStart(environment) ? 'npm start --' : `${programCommand(environment)} serve`;
}
