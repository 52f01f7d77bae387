import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';

/** On a contested core, the job gets at most a tenth. At 19, its own servers could miss their timeouts. */
const NICE = 10;
/**
 * Linux divides the CPU among sessions first, so `nice` alone has no effect on a job that has its
 * own session. It also refuses a user's write to `autogroup` within 100 ms of any other.
 */
const SCRIPT = `for attempt in 1 2 3; do
  echo ${NICE} >/proc/self/autogroup && exec nice -n ${NICE} "$@"
  sleep 0.2
done
exit 1`;

/** Wraps a command line. Spawn the result with `detached`, or it lowers the caller's session too. */
export function withLowPriority(command: readonly string[]): string[] {
  return ['sh', '-c', SCRIPT, 'sh', ...command];
}

/** Returns false on macOS, for example, and in a container that may not write to `/proc`. */
export async function canLowerPriority(): Promise<boolean> {
  const [shell = '', ...args] = withLowPriority(['cat', '/proc/self/autogroup']);
  const child = spawn(shell, args, { detached: true, stdio: ['ignore', 'pipe', 'ignore'] });
  return (await text(child.stdout)).endsWith(` nice ${NICE}\n`);
}
