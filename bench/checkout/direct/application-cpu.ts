import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Cluster,
  type Coordinator,
  DirectApplication,
  EXACTLY_ONCE,
  startDirectClient,
} from '../../../test/support/direct/direct-application.ts';
import type { LoadClient } from '../../../test/support/kafka/load-client.ts';
import { formatNumber } from '../../lib/output.ts';
import { readCpuSeconds } from '../../lib/server-process.ts';

const WINDOW_MS = 10_000;
const ALLOWANCE_PER_THREAD = 0.1;

/**
 * Measures an exactly-once application with one stream thread. It has a JVM to itself, without the
 * optimizing compiler, whose work would hide the application's.
 */
export class ApplicationCpu {
  /** Writes the input and reads the output, in the cluster's JVM. */
  readonly app: DirectApplication;
  readonly #jvm: LoadClient;
  readonly #instance: DirectApplication;
  #usualShare = Number.NaN;

  constructor(id: string, cluster: Cluster, coordinator: Coordinator) {
    const options = { config: EXACTLY_ONCE };
    this.app = new DirectApplication(id, cluster, coordinator, options);
    this.#jvm = startDirectClient(cluster.brokers);
    const own = { ...cluster, client: this.#jvm };
    this.#instance = new DirectApplication(id, own, coordinator, options);
  }

  async start(): Promise<void> {
    await this.app.createTopics();
    await this.app.feed(4);
    await this.#instance.start('a');
    await this.app.progresses();
  }

  /** The quietest window counts, because the first ones include the rest of the JVM's start. */
  async measureUsual(durationMs: number): Promise<void> {
    this.#usualShare = Math.min(...(await this.#shares(durationMs)));
  }

  async measureOutage(name: string, durationMs: number): Promise<void> {
    const shares = await this.#shares(durationMs);
    const [mean, highest, usual, limit] = [
      shares.reduce((sum, share) => sum + share) / shares.length,
      Math.max(...shares),
      this.#usualShare,
      2 * this.#usualShare + ALLOWANCE_PER_THREAD,
    ].map((share) => `${formatNumber(100 * share, 1)}%`);
    console.log(
      `Application CPU, ${name}: ${mean} of a core, and ${highest} in the busiest ${WINDOW_MS / 1000} s (usually ${usual}, target ${limit})`,
    );
  }

  close(): Promise<void> {
    return this.#jvm.kill();
  }

  /** Returns the share of a core that the JVM uses in each window. */
  async #shares(durationMs: number): Promise<number[]> {
    const { pid } = this.#jvm.lines.find(({ event }) => event === 'starting') as { pid: number };
    const read = async () => {
      const seconds = await readCpuSeconds({ pid });
      if (seconds === undefined) throw new Error(`Cannot read the CPU time of process ${pid}`);
      return { cpuMs: 1000 * seconds, atMs: performance.now() };
    };
    const windows = Math.max(1, Math.floor(durationMs / WINDOW_MS));
    const shares: number[] = [];
    while (shares.length < windows) {
      const before = await read();
      await sleep(durationMs / windows);
      const after = await read();
      shares.push((after.cpuMs - before.cpuMs) / (after.atMs - before.atMs));
    }
    return shares;
  }
}
