import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect } from 'chai';
import { ambientEnvironment } from '../support/headgate-process.ts';
import { waitFor } from '../support/wait-for.ts';

const STEP_TIMEOUT_MS = 120_000;
const ALL_TASKS = ['0_0', '0_1', '0_2', '0_3'];

/**
 * Runs a server with default settings and two copies of `worker.mjs` in `project`, kills one, and
 * checks that the other takes over. Most of the time goes to waiting for the session timeout.
 */
export async function checkWorkerTakeover(
  project: string,
  executable: string,
  signal: AbortSignal,
): Promise<void> {
  const options = { cwd: project, env: { ...ambientEnvironment, PATH: process.env['PATH'] } };
  const started: { kill(signal: NodeJS.Signals): Promise<unknown[]> }[] = [];
  let output = '';

  function start(...args: string[]) {
    const child = spawn(process.execPath, args, options);
    const closed = once(child, 'close');
    const lines: string[] = [];
    createInterface(child.stdout).on('line', (line) => lines.push(line));
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        output += chunk;
      });
    }
    const kill = (name: NodeJS.Signals) => {
      child.kill(name);
      return closed;
    };
    started.push({ kill });
    return { lines, kill };
  }

  const patiently = {
    timeoutMs: STEP_TIMEOUT_MS,
    pause: () => sleep(100, undefined, { signal }),
    details: () => output,
  };

  try {
    const server = start(executable, 'serve', '--port=0', '--admin-port=0');
    await waitFor('the server', () => server.lines.length > 0, patiently);
    const bootstrap = server.lines[0]?.split(' ').at(-1) ?? '';
    const headgate = (args: string) =>
      promisify(execFile)(executable, [...args.split(' '), '--bootstrap', bootstrap], options);
    await headgate('topics create jobs --partitions 4');
    await headgate('groups reset-offsets workers --topic jobs --to-offset 100 --execute');

    const survivor = start('worker.mjs', bootstrap);
    await waitFor('the first assignment', () => runningTasks(survivor.lines).size === 4, patiently);
    expect([...runningTasks(survivor.lines).values()]).to.deep.equal([100, 100, 100, 100]);
    const victim = start('worker.mjs', bootstrap);
    await waitFor('the handover', () => runningTasks(victim.lines).size === 2, patiently);
    const moved = [...runningTasks(victim.lines).keys()];
    expect([...runningTasks(survivor.lines).keys(), ...moved].sort()).to.deep.equal(ALL_TASKS);

    await victim.kill('SIGKILL');
    const committed: { offset: string }[] = JSON.parse(
      (await headgate('groups offsets workers --json')).stdout,
    );
    await waitFor('the takeover', () => runningTasks(survivor.lines).size === 4, patiently);
    for (const id of moved) {
      const offset = Number(committed[ALL_TASKS.indexOf(id)]?.offset);
      expect(runningTasks(survivor.lines).get(id)).to.equal(offset).and.be.above(100);
    }

    expect(await survivor.kill('SIGTERM')).to.deep.equal([0, null]);
    expect(survivor.lines.filter((line) => line.startsWith('lost'))).to.deep.equal([]);
    expect((await headgate('groups list')).stdout).to.match(/^workers +streams +Empty$/m);
  } finally {
    await Promise.all(started.map(({ kill }) => kill('SIGKILL')));
  }
}

/** Replays a worker's output, and returns the starting offset of each task that it still runs. */
function runningTasks(lines: readonly string[]): ReadonlyMap<string, number> {
  const tasks = new Map<string, number>();
  for (const line of lines) {
    const [event, id = '', , offset] = line.split(' ');
    if (event === 'started') tasks.set(id, Number(offset));
    else tasks.delete(id);
  }
  return tasks;
}
