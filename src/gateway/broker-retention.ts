import type { Clock } from '../../actors/ports.ts';
import type { ClusterMap } from '../upstream/cluster-map.ts';
import type { UpstreamPool } from '../upstream/pool.ts';
import { ERROR_CODES } from '../wire/errors.ts';

export type BrokerRetentionDependencies = {
  readonly pool: Pick<UpstreamPool, 'node'>;
  readonly clusterMap: Pick<ClusterMap, 'aliveIds'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
};

const BROKER_RESOURCE = 4;
const RETENTION_CONFIG = 'offsets.retention.minutes';
const REFRESH_MS = 60_000;

/** Reads for how long the brokers keep the offsets of an empty group. */
export class BrokerRetention {
  /** The shortest retention of any broker. Undefined until one has disclosed its own. */
  retentionMs: number | undefined;
  /** Whether Headgate lacks DESCRIBE_CONFIGS on the cluster. */
  isDenied = false;
  readonly #deps: BrokerRetentionDependencies;
  #refreshAtMs = 0;

  constructor(deps: BrokerRetentionDependencies) {
    this.#deps = deps;
  }

  /** Asks every broker, unless one has answered within the last minute. Never rejects. */
  async refresh(): Promise<void> {
    const { pool, clusterMap, clock } = this.#deps;
    if (clock.monotonicMs() < this.#refreshAtMs) return;
    const responses = await Promise.allSettled(
      clusterMap.aliveIds.map(async (nodeId) => {
        const resource = { resourceType: BROKER_RESOURCE, resourceName: String(nodeId) };
        const resources = [{ ...resource, configurationKeys: [RETENTION_CONFIG] }];
        return (await pool.node(nodeId)).request('DescribeConfigs', { resources });
      }),
    );
    const results = responses.flatMap((each) =>
      each.status === 'fulfilled' ? each.value.results : [],
    );
    if (results.length === 0) return;
    this.#refreshAtMs = clock.monotonicMs() + REFRESH_MS;
    this.isDenied = results.some(
      ({ errorCode }) => errorCode === ERROR_CODES.CLUSTER_AUTHORIZATION_FAILED,
    );
    const minutes = results
      .flatMap(({ configs }) => configs)
      .flatMap(({ name, value }) =>
        name === RETENTION_CONFIG && Number(value) ? Number(value) : [],
      );
    if (minutes.length > 0) this.retentionMs = Math.min(...minutes) * 60_000;
  }
}
