import type { ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { InstanceEvent } from './measurement.ts';

export type HostEvent = InstanceEvent & { readonly name: string };
type Reply = { readonly type: 'reply'; readonly id: number; readonly error?: string };

/** Besides `terminate`, SIGINT and SIGTERM from a terminal or `timeout` also reach the JVMs. */
const EXIT_CODES_OF_INTERRUPTION = [130, 143];

/** A JVM that runs Host.java. */
export class Host {
  readonly exited: Promise<unknown>;
  readonly #child: ChildProcess;
  readonly #replies: ((reply: Reply) => void)[] = [];
  #isKilled = false;

  constructor(name: string, child: ChildProcess, onEvent: (event: HostEvent) => void) {
    this.#child = child;
    this.exited = new Promise((resolve) => child.once('close', resolve));
    child.on('exit', (code, signal) => {
      if (this.#isKilled || EXIT_CODES_OF_INTERRUPTION.includes(code ?? 0)) return;
      throw new Error(`The JVM "${name}" exited with ${signal ?? code}. Use --keep for its log.`);
    });
    child.stdin?.on('error', () => {});
    if (child.stdout === null) throw new Error('The JVM needs a pipe as its standard output');
    createInterface({ input: child.stdout }).on('line', (line) => {
      // A killed JVM can leave half a line.
      if (!/^\{.*\}$/.test(line)) return;
      const event = JSON.parse(line) as HostEvent | Reply;
      if (event.type === 'reply') this.#replies[event.id]?.(event);
      else onEvent(event);
    });
  }

  call(op: string, args: object): Promise<void> {
    return new Promise((resolve, reject) => {
      const id = this.#replies.length;
      this.#replies.push(({ error }) => (error ? reject(new Error(`${op}: ${error}`)) : resolve()));
      this.#child.stdin?.write(`${JSON.stringify({ id, op, ...args })}\n`);
    });
  }

  /** Sends SIGTERM, and resolves when the shutdown hooks start, which is after a drain. */
  async terminate(): Promise<void> {
    const shutdown = this.call('awaitShutdown', {});
    this.#child.kill('SIGTERM');
    await Promise.race([shutdown, this.exited]);
  }

  freeze(): void {
    this.#child.kill('SIGSTOP');
  }

  resume(): void {
    this.#child.kill('SIGCONT');
  }

  /** This also ends a frozen JVM. */
  kill(): void {
    this.#isKilled = true;
    this.#child.kill('SIGKILL');
  }
}
