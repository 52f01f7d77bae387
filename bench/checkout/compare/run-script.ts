import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { projectRoot } from '../../../test/support/oracle.ts';

const TIMEOUT_MS = 30 * 60_000;

export type Flags = Readonly<Record<string, string | number | true>>;

/** Runs one of the project's scripts, shows its progress, and returns its standard output. */
export async function runScript(
  [path, ...args]: readonly [path: string, ...args: string[]],
  flags: Flags,
): Promise<string> {
  const options = Object.entries(flags).flatMap(([name, value]) =>
    value === true ? [`--${name}`] : [`--${name}`, String(value)],
  );
  const child = spawn(process.execPath, [join(projectRoot, path), ...args, ...options], {
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: TIMEOUT_MS,
  });
  const [output, [code, signal]] = await Promise.all([text(child.stdout), once(child, 'close')]);
  if (code !== 0) throw new Error(`${path} exited with ${code ?? signal}`);
  return output;
}
