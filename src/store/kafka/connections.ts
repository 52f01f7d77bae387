import type { Clock, Log } from '../../../actors/ports.ts';
import type { UpstreamConfig } from '../../config/config.ts';
import { unlessAborted } from '../../lib/unless-aborted.ts';
import type { UpstreamConnection } from '../../upstream/connection.ts';
import { createUpstream, type Upstream } from '../../upstream/create-upstream.ts';
import type { ApiName, RequestInput, ResponseOf } from '../../wire/apis.ts';
import { type Brokers, type Destination, VERSION_CAPS } from './brokers.ts';

/** This leaves time to retry on another broker before a transaction times out. */
const REQUEST_TIMEOUT_MS = 10_000;

/**
 * The Kafka store's connections. They are separate from the gateway's, because the store opens
 * first, and because its requests must not delay those of placeholders and metadata polls.
 */
export class StoreConnections implements Brokers {
  readonly #config: UpstreamConfig;
  readonly #upstream: Upstream;
  readonly #channels = new Map<string, Promise<UpstreamConnection>>();

  constructor(config: UpstreamConfig, clock: Clock, warnings: Pick<Log, 'warn' | 'error'>) {
    // The gateway already logs the routine events of the same cluster.
    const log: Log = {
      debug() {},
      info() {},
      warn: (fields, text) => warnings.warn(fields, text),
      error: (fields, text) => warnings.error(fields, text),
    };
    const { bootstrapServers: bootstrap, security } = config;
    this.#config = config;
    this.#upstream = createUpstream({ bootstrap, security, clock, log });
  }

  /** Waits until the cluster responds, unless `upstream.fail.fast` is set, and returns its id. */
  async connect(signal?: AbortSignal): Promise<string> {
    const { monitor, clusterMap } = this.#upstream;
    await unlessAborted(monitor.connect(this.#config.failFast), signal);
    void monitor.run(this.#config.metadataPollMs, () => {});
    return clusterMap.clusterId ?? '';
  }

  async request<N extends ApiName>(
    destination: Destination,
    name: N,
    body: RequestInput<N>,
  ): Promise<ResponseOf<N>> {
    const { client, pool } = this.#upstream;
    if (destination === 'controller') return client.requestController(name, body);
    const options = {
      cap: VERSION_CAPS[name] ?? Number.MAX_SAFE_INTEGER,
      timeoutMs: REQUEST_TIMEOUT_MS,
    };
    const send = (connection: UpstreamConnection) => connection.request(name, body, options);
    if (destination === 'any') return pool.withAny(send);
    return send(await this.#connectionTo(destination.nodeId, destination.channel));
  }

  close(): void {
    this.#upstream.monitor.close();
    this.#upstream.pool.close();
  }

  #connectionTo(nodeId: number, channel: string): Promise<UpstreamConnection> {
    const key = `${nodeId} ${channel}`;
    const existing = this.#channels.get(key);
    if (existing !== undefined) return existing;
    const opening = this.#open(nodeId);
    this.#channels.set(key, opening);
    const forget = () => void this.#channels.delete(key);
    opening.then(
      (connection) => (connection.isOpen ? connection.onClose(forget) : forget()),
      forget,
    );
    return opening;
  }

  async #open(nodeId: number): Promise<UpstreamConnection> {
    const { clusterMap, pool } = this.#upstream;
    if (clusterMap.node(nodeId) === undefined) await pool.refresh();
    return pool.open(nodeId);
  }
}
