import { bindToCluster } from './identity.ts';
import type { KeyValues } from './key-values.ts';
import { keyOf, prefixes, toJson } from './layout.ts';

/** The stored JSON format of the upstream cluster's id and last known brokers. */
export type ClusterRecord = {
  readonly clusterId: string;
  readonly brokers: readonly { readonly host: string; readonly port: number }[];
};

/** Persists the addresses of the upstream brokers. Methods reject with `StoreError`. */
export class StoredCluster {
  readonly #keyValues: KeyValues;
  readonly #dataDir: string;

  /** @param dataDir Names the store in error messages. */
  constructor(keyValues: KeyValues, dataDir: string) {
    this.#keyValues = keyValues;
    this.#dataDir = dataDir;
  }

  async load(): Promise<ClusterRecord | undefined> {
    const value = await this.#keyValues.get(keyOf(prefixes.upstreamBrokers));
    return value && JSON.parse(value.toString('utf8'));
  }

  /**
   * Saves the cluster's id and brokers. Rejects if the store already belongs to another cluster.
   */
  async save({ clusterId, brokers }: ClusterRecord): Promise<void> {
    await bindToCluster(this.#keyValues, { clusterId, dataDir: this.#dataDir });
    const key = keyOf(prefixes.upstreamBrokers);
    const value = toJson({ clusterId, brokers: brokers.map(({ host, port }) => ({ host, port })) });
    await this.#keyValues.write([{ type: 'put', key, value }], { sync: true });
  }
}
