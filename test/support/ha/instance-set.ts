import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { shardOf } from '../../../machines/model/ids.ts';
import type { InstancesResponse } from '../../../src/admin/api/types.ts';
import { formatHostPort, type HostPort } from '../../../src/lib/host-port.ts';
import { HeadgateProcess, mainFile } from '../headgate-process.ts';
import { freePorts } from '../oracle.ts';
import { releasedMainFile } from '../released-build.ts';
import { fetchWithToken } from '../security/admin-token.ts';
import { waitFor } from '../wait-for.ts';
import { type Haproxy, startHaproxy } from './haproxy.ts';
import { unexpectedWarnings } from './instance-warnings.ts';

/** The instances use equal ports, as on separate machines. Linux has all these loopback addresses. */
export const INSTANCE_HOSTS = ['127.0.0.2', '127.0.0.3', '127.0.0.4'] as const;
const BALANCER_HOST = '127.0.0.1';
/** Distances from the bootstrap port, as in docs/deployment.md. */
const PORT_OFFSETS = { peer: -1, lastBroker: 10, admin: 1_001, metrics: 1_002 };
const SETTLE_TIMEOUT_MS = 90_000;
const SETTLE_POLL_MS = 200;
const ADMIN_TIMEOUT_MS = 15_000;

export type InstanceSetOptions = {
  /** The flags of `headgate serve`, including `--upstream`. */
  readonly flags: readonly string[];
  readonly hasBalancer: boolean;
  /** The path of a variant of the manual's HAProxy configuration. */
  readonly balancerFile?: string;
};

/** Headgate processes that share a Kafka store. Only their addresses differ from the defaults. */
export class InstanceSet {
  readonly #options: InstanceSetOptions;
  readonly #port: number;
  readonly #directory = mkdtempSync(join(tmpdir(), 'headgate-instances-'));
  readonly #started: { readonly host: string; readonly child: HeadgateProcess }[] = [];
  readonly #responsive = new Set<string>();
  readonly #balancers: Haproxy[] = [];
  #storeName: string | undefined;

  private constructor(options: InstanceSetOptions, port: number) {
    this.#options = options;
    this.#port = port;
    if (options.hasBalancer) this.startBalancer();
  }

  /** Starts the load balancer, if there is one, but no instances. */
  static async create(options: InstanceSetOptions): Promise<InstanceSet> {
    const peerPort = await freePorts(PORT_OFFSETS.lastBroker - PORT_OFFSETS.peer + 1);
    return new InstanceSet(options, peerPort - PORT_OFFSETS.peer);
  }

  get bootstrapAddresses(): readonly HostPort[] {
    const hosts = this.#options.hasBalancer ? [BALANCER_HOST] : [...this.#responsive];
    return hosts.map((host) => ({ host, port: this.#port }));
  }

  /** The instances that have started, and have not been stopped or frozen since. */
  get hosts(): readonly string[] {
    return [...this.#responsive];
  }

  /** The highest port that the load balancer forwards. */
  get lastBrokerPort(): number {
    return this.#port + PORT_OFFSETS.lastBroker;
  }

  get metricsPort(): number {
    return this.#port + PORT_OFFSETS.metrics;
  }

  /** The value of `bootstrap.servers`. */
  get bootstrap(): string {
    return this.bootstrapAddresses.map(formatHostPort).join();
  }

  /** The logs of the load balancer and of every instance that has run. */
  get log(): readonly string[] {
    const lines = this.#started.flatMap(({ host, child }) =>
      child.err.map((line) => `${host} ${line}`),
    );
    return [...lines, ...this.#balancers.flatMap(({ log }) => log)];
  }

  /** The {@link unexpectedWarnings} of every instance that has run. */
  get warnings(): readonly string[] {
    return this.#started.flatMap(({ host, child }) =>
      unexpectedWarnings(child.err).map((line) => `${host} ${line}`),
    );
  }

  /** The load balancers that have run, oldest first. */
  get balancers(): readonly Haproxy[] {
    return this.#balancers;
  }

  /** Starts another load balancer on the same address. It receives all new connections. */
  startBalancer(): void {
    const port = this.#port;
    this.#balancers.at(-1)?.stopListening();
    this.#balancers.push(
      startHaproxy(
        {
          host: BALANCER_HOST,
          ports: [port, port + PORT_OFFSETS.lastBroker],
          metricsPort: port + PORT_OFFSETS.metrics,
          instanceHosts: INSTANCE_HOSTS,
        },
        this.#options.balancerFile,
      ),
    );
  }

  async stopBalancers(): Promise<void> {
    await Promise.all(this.#balancers.map((balancer) => balancer.stop()));
  }

  /** Starts instances with new, empty data directories, and waits until they are ready. */
  async start(...hosts: readonly string[]): Promise<void> {
    await Promise.all(hosts.map((host) => this.#start(host, mainFile)));
  }

  /** Like {@link start}, but the instances run the last release instead of this checkout. */
  async startReleased(...hosts: readonly string[]): Promise<void> {
    const main = await releasedMainFile();
    await Promise.all(hosts.map((host) => this.#start(host, main)));
  }

  /** Makes the instances that start from now on share a new, empty store. */
  abandonStore(): void {
    this.#storeName = `store${this.#started.length}`;
  }

  /** Starts a coordinator that has the instance's addresses, but neither its cluster nor its store. */
  startStandalone(host: string): Promise<void> {
    return this.#start(host, mainFile, [], true);
  }

  /** Stops an instance gracefully, and starts it with additional flags. */
  async restart(host: string, flags: readonly string[] = []): Promise<void> {
    const status = await this.stop(host, 'SIGTERM');
    if (status !== 0) throw new Error(`The instance on ${host} exited with ${status}`);
    await this.#start(host, mainFile, flags);
  }

  /** Resolves to the exit code or the terminating signal. */
  stop(host: string, signal: 'SIGTERM' | 'SIGKILL'): HeadgateProcess['exited'] {
    this.#responsive.delete(host);
    return this.process(host).kill(signal);
  }

  freeze(host: string): void {
    this.#responsive.delete(host);
    process.kill(this.process(host).pid, 'SIGSTOP');
  }

  resume(host: string): void {
    process.kill(this.process(host).pid, 'SIGCONT');
    this.#responsive.add(host);
  }

  process(host: string): HeadgateProcess {
    const latest = this.#started.findLast((entry) => entry.host === host);
    if (latest === undefined) throw new Error(`No instance was started on ${host}`);
    return latest.child;
  }

  /** Waits until exactly the responsive instances serve all shards, in even shares. */
  settled(): Promise<InstancesResponse> {
    return waitFor(
      'the shards to be spread evenly',
      async () => {
        await sleep(SETTLE_POLL_MS);
        const view = await this.get<InstancesResponse>('/instances');
        const share = Math.floor(view.shards.length / this.#responsive.size);
        const isSettled =
          view.instances.length === this.#responsive.size &&
          view.instances.every(({ shards }) => shards.length >= share) &&
          view.shards.every(({ state }) => state === 'active');
        return isSettled ? view : undefined;
      },
      { timeoutMs: SETTLE_TIMEOUT_MS },
    );
  }

  /** Returns a group's shard and the host of its owner, once the instances have settled. */
  async locate(groupId: string): Promise<{ readonly shard: number; readonly owner: string }> {
    const { instances, shards } = await this.settled();
    const shard = shardOf(groupId, shards.length);
    const owner = instances.find((row) => row.shards.includes(shard))?.peerAddress?.split(':')[0];
    if (owner === undefined) throw new Error(`Shard ${shard} has no owner`);
    return { shard, owner };
  }

  adminAddress(host: string): string {
    return `${host}:${this.#port + PORT_OFFSETS.admin}`;
  }

  /** Reads a route of the admin API from any responsive instance. */
  async get<T>(path: string): Promise<T> {
    const [host] = this.#responsive;
    if (host === undefined) throw new Error('No instance is running');
    const url = `http://${this.adminAddress(host)}${path}`;
    const response = await fetchWithToken(url, { signal: AbortSignal.timeout(ADMIN_TIMEOUT_MS) });
    if (!response.ok) throw new Error(`GET ${url} failed: ${await response.text()}`);
    return (await response.json()) as T;
  }

  /** Reads a route of an instance's metrics port. */
  probe(host: string, path: '/metrics' | '/health/ready'): Promise<Response> {
    const url = `http://${host}:${this.#port + PORT_OFFSETS.metrics}${path}`;
    return fetchWithToken(url, { signal: AbortSignal.timeout(ADMIN_TIMEOUT_MS) });
  }

  async destroy(): Promise<void> {
    await Promise.all(this.#started.map(({ child }) => child.kill('SIGKILL')));
    await this.stopBalancers();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  async #start(
    host: string,
    main: string,
    extraFlags: readonly string[] = [],
    isStandalone = false,
  ): Promise<void> {
    const settings = {
      store: isStandalone ? 'level' : 'kafka',
      ...(this.#storeName !== undefined && { 'ha.name': this.#storeName }),
      'data.dir': mkdtempSync(join(this.#directory, 'data-')),
      host,
      port: this.#port,
      'advertised.host': this.#options.hasBalancer ? BALANCER_HOST : host,
      'ha.peer.port': this.#port + PORT_OFFSETS.peer,
      'metrics.host': host,
      'metrics.port': this.#port + PORT_OFFSETS.metrics,
      'admin.host': host,
      'admin.port': this.#port + PORT_OFFSETS.admin,
    };
    const flags = Object.entries(settings).flatMap((entry) => ['--set', entry.join('=')]);
    const child = new HeadgateProcess(
      ['serve', ...flags, ...(isStandalone ? [] : this.#options.flags), ...extraFlags],
      [],
      main,
    );
    this.#started.push({ host, child });
    // The first instances create a hundred partitions, which can take a busy cluster a long time.
    const hasOutput = waitFor(`${host} to start`, async () => child.out[0], {
      timeoutMs: SETTLE_TIMEOUT_MS,
      details: () => child.err.slice(-20).join('\n'),
    });
    await Promise.race([hasOutput, child.exited]);
    await child.ready();
    this.#responsive.add(host);
  }
}
