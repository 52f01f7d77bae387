import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { mainFile } from '../support/headgate-process.ts';
import { type CommandResult, run } from '../support/oracle.ts';
import { commandsOf } from './deployment/pods/set-up.ts';

/**
 * Runs the block of docs/recovery.md that contains the text, with some of its names replaced.
 * The block's `sleep` lasts as long as `meanwhile`.
 */
export async function followRecovery(
  folder: string,
  text: string,
  replacements: Readonly<Record<string, string>>,
  meanwhile = async () => {},
): Promise<CommandResult> {
  const cwd = mkdtempSync(join(folder, 'shell-'));
  const script = [
    'headgate() { "$NODE" "$MAIN" "$@"; }',
    'sleep() { echo sleeping; until [ -e awake ]; do command sleep 0.1; done; }',
    Object.entries(replacements).reduce(
      (block, [name, value]) => block.replaceAll(name, value),
      commandsOf('recovery', text),
    ),
  ].join('\n');
  let work: Promise<void> | undefined;
  const onLine = (line: string) => {
    if (line === 'sleeping')
      work = meanwhile().finally(() => writeFileSync(join(cwd, 'awake'), ''));
  };
  const env = { NODE: process.execPath, MAIN: mainFile };
  const result = await run('sh', ['-c', script], { timeoutMs: 120_000, cwd, env, onLine });
  await work;
  return result;
}
