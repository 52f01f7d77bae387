import { createInterface } from 'node:readline';

/** Reads a line from the terminal without echoing it. Resolves to undefined on Ctrl-C or Ctrl-D. */
export async function promptPassword(prompt: string): Promise<string | undefined> {
  // With `terminal` and no output stream, readline turns the echo off and prints nothing itself.
  const lines = createInterface({ input: process.stdin, terminal: true, historySize: 0 });
  process.stderr.write(prompt);
  const password = await new Promise<string | undefined>((resolve) => {
    lines.once('line', resolve).once('close', () => resolve(undefined));
  });
  lines.close();
  process.stderr.write('\n');
  return password;
}
