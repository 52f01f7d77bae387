import type { Clock, Log } from '../../../actors/ports.ts';
import type { UpstreamConfig } from '../../config/config.ts';
import { unlessAborted } from '../../lib/unless-aborted.ts';
import { UpstreamClient } from '../../upstream/client.ts';
import { ClusterMap } from '../../upstream/cluster-map.ts';
import { ClusterMonitor } from '../../upstream/cluster-monitor.ts';
import type { UpstreamConnection } from '../../upstream/connection.ts';
import { UpstreamPool } from '../../upstream/pool.ts';
import type { ApiName, RequestInput, ResponseOf } from '../../wire/apis.ts';
import { type Brokers, type Destination, VERSION_CAPS } from './brokers.ts';

/** This leaves time to retry on another broker before a transaction times out. */
const REQUEST_TIMEOUT_MS = 10_000;

/**
 * The Kafka store's connections. They are separate from the gateway's, because the store opens
 * first, and because its requests must not delay those of placeholders and metadata polls.
 */
export class StoreConnections implements Brokers {
  readonly #upstream: UpstreamConfig;
  readonly #clusterMap: ClusterMap;
  readonly #pool: UpstreamPool;
  readonly #client: UpstreamClient;
  readonly #monitor: ClusterMonitor;
  readonly #channels = new Map<string, Promise<UpstreamConnection>>();

  constructor(upstream: UpstreamConfig, clock: Clock, warnings: Pick<Log, 'warn' | 'error'>) {
    // The gateway already logs the routine events of the same cluster.
    const log: Log = {
      debug() {},
      info() {},
      warn: (fields, text) => warnings.warn(fields, text),
      error: (fields, text) => warnings.error(fields, text),
    };
    // The store serves no clients, so its map of the cluster opens no listeners and saves nothing.
    const clusterMap = new ClusterMap({
      addresses: new Map(),
      bootstrapPort: 0,
      addressBook: { load: async () => [], save: async () => {} },
      openListener: async () => ({ host: '', port: 0 }),
      log,
    });
    const store = { load: async () => undefined, save: async () => {} };
    const pool = new UpstreamPool({
      bootstrap: upstream.bootstrapServers,
      security: upstream.security,
      clusterMap,
      clock,
      log,
    });
    this.#upstream = upstream;
    this.#clusterMap = clusterMap;
    this.#pool = pool;
    this.#client = new UpstreamClient({ pool, clusterMap, clock });
    this.#monitor = new ClusterMonitor({ pool, clusterMap, store, clock, log });
  }

  /** Waits until the cluster responds, unless `upstream.fail.fast` is set, and returns its id. */
  async connect(signal?: AbortSignal): Promise<string> {
    await unlessAborted(this.#monitor.connect(this.#upstream.failFast), signal);
    void this.#monitor.run(this.#upstream.metadataPollMs, () => {});
    return this.#clusterMap.clusterId ?? '';
  }

  async request<N extends ApiName>(
    destination: Destination,
    name: N,
    body: RequestInput<N>,
  ): Promise<ResponseOf<N>> {
    if (destination === 'controller') return this.#client.requestController(name, body);
    const options = {
      cap: VERSION_CAPS[name] ?? Number.MAX_SAFE_INTEGER,
      timeoutMs: REQUEST_TIMEOUT_MS,
    };
    const send = (connection: UpstreamConnection) => connection.request(name, body, options);
    if (destination === 'any') return this.#pool.withAny(send);
    return send(await this.#connectionTo(destination.nodeId, destination.channel));
  }

  close(): void {
    this.#monitor.close();
    this.#pool.close();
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
    if (!this.#clusterMap.aliveIds.includes(nodeId)) await this.#pool.refresh();
    return this.#pool.open(nodeId);
  }
}
