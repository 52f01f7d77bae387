import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { waitFor } from '../wait-for.ts';
import type { InstanceSet } from './instance-set.ts';

const POLL_MS = 500;
const METRIC_TIMEOUT_MS = 90_000;

/** Observes running instances as a monitoring system would. */
export class InstanceWatch {
  readonly #instances: InstanceSet;
  readonly #unready: string[] = [];
  readonly #timer: NodeJS.Timeout;

  constructor(instances: InstanceSet) {
    this.#instances = instances;
    this.#timer = setInterval(() => {
      for (const host of instances.hosts) void this.#checkReadiness(host);
    }, POLL_MS);
  }

  /** Returns the failed health checks since the previous call. */
  takeUnready(): readonly string[] {
    return this.#unready.splice(0);
  }

  /** Returns each instance's sum of the samples that start with `prefix`. */
  read(prefix: string): Promise<number[]> {
    return Promise.all(
      this.#instances.hosts.map(async (host) => {
        const text = await (await this.#instances.probe(host, '/metrics')).text();
        if (!text.includes(`# TYPE ${prefix.split('{')[0]} `))
          throw new Error(`No metric ${prefix}`);
        const samples = text.split('\n').filter((line) => line.startsWith(prefix));
        return samples.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
      }),
    );
  }

  /** Waits until the values of {@link read} satisfy a condition. */
  async until(prefix: string, holds: (values: readonly number[]) => boolean): Promise<void> {
    const poll = async () => holds(await this.read(prefix));
    await waitFor(`${prefix} to satisfy ${holds}`, poll, {
      timeoutMs: METRIC_TIMEOUT_MS,
      pause: () => sleep(POLL_MS),
    });
  }

  /** Waits until a gauge is positive on every instance. */
  rises(prefix: string): Promise<void> {
    return this.until(prefix, (values) => values.every((value) => value > 0));
  }

  clears(prefix: string): Promise<void> {
    return this.until(prefix, (values) => values.every((value) => value === 0));
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  async #checkReadiness(host: string): Promise<void> {
    const failure = await this.#instances
      .probe(host, '/health/ready')
      .then(async (response) => {
        const body = await response.text();
        return response.ok ? undefined : body;
      })
      .catch(errorMessage);
    // The instance may have been stopped on purpose while the check was in flight.
    if (failure === undefined || !this.#instances.hosts.includes(host)) return;
    this.#unready.push(`${new Date().toISOString()} ${host} ${failure}`);
  }
}
