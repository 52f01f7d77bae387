import type { Clock } from '../../actors/ports.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { decodeBody, reply } from '../server/api-handler.ts';
import {
  apiVersionsHandler,
  type Capabilities,
  type Feature,
  isLibraryProbe,
} from '../server/api-versions.ts';
import type { Handler, ListenerInfo, VersionTable } from '../server/dispatch.ts';
import type { BrokerVersions } from '../upstream/broker-versions.ts';
import type { ClusterMap } from '../upstream/cluster-map.ts';
import type { UpstreamPool } from '../upstream/pool.ts';
import { apis } from '../wire/apis.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import { intersect, type VersionRange } from '../wire/versions.ts';
import { usableVersions } from './broker-support.ts';
import { routes } from './routing.ts';

export type GatewayApiVersionsDependencies = {
  readonly pool: UpstreamPool;
  readonly clusterMap: ClusterMap;
  readonly clock: Clock;
  /** If true, the SASL APIs are advertised. The authentication stage handles them. */
  readonly usesSasl: boolean;
  /** Whether `group.coordinator.rebalance.protocols` includes `streams`. */
  readonly streamsEnabled: boolean;
};

/** All versions of these APIs are advertised, because their handlers adapt to older brokers. */
const ALWAYS_ADVERTISED: readonly number[] = [apis.ListGroups.key, apis.ListConfigResources.key];
const SASL_VERSIONS: VersionTable = new Map(
  [apis.SaslHandshake, apis.SaslAuthenticate].map(({ key, minVersion: min, maxVersion: max }) => [
    key,
    { min, max },
  ]),
);
/** A producer needs these API versions to use transactions V2 (KIP-890). */
const TRANSACTIONS_V2_MIN_VERSIONS: ReadonlyMap<number, number> = new Map([
  [apis.Produce.key, 12],
  [apis.EndTxn.key, 5],
  [apis.TxnOffsetCommit.key, 5],
]);
const TRANSACTION_FEATURE = 'transaction.version';
const STREAMS_FEATURE = { name: 'streams.version', supported: { min: 0, max: 1 } };
/**
 * The versions to accept until a broker has been reached, so that early requests are not treated as
 * invalid.
 */
const ALL_ROUTED_VERSIONS: VersionTable = new Map(
  [...routes].map(([key, { range }]) => [key, range]),
);
/** How long ApiVersions waits for the broker before it uses the last known versions. */
const REFRESH_TIMEOUT_MS = 2_000;

/**
 * Computes the API versions and features that each gateway listener advertises.
 *
 * A broker listener advertises the versions that both its broker and the gateway support, plus the
 * streams group APIs. The bootstrap listener advertises the intersection over all brokers.
 *
 * Features are copied from upstream, except for `streams.version`. If any broker lacks an API
 * version that transactions V2 needs, every listener caps `transaction.version` at 1, so that
 * clients see one consistent level.
 */
export class GatewayApiVersions {
  private readonly deps: GatewayApiVersionsDependencies;
  private readonly cache = new Map<number | 'bootstrap', Capabilities>();
  /** The versions of each live broker from which the cache was computed. */
  private brokerVersions: readonly (BrokerVersions | undefined)[] = [];
  private clusterId: string | null = null;

  constructor(deps: GatewayApiVersionsDependencies) {
    this.deps = deps;
  }

  /** Returns what the listener advertises. The result is cached until broker versions change. */
  forListener(listener: ListenerInfo): Capabilities {
    this.invalidateIfStale();
    const { nodeId } = listener;
    const cached = this.cache.get(nodeId);
    if (cached !== undefined) return cached;
    const computed = this.compute(nodeId);
    this.cache.set(nodeId, computed);
    return computed;
  }

  /** Returns the ApiVersions handler. It may query the broker, but never forwards the request. */
  handler(): Handler {
    const respond = apiVersionsHandler((listener) => this.forListener(listener));
    return async (request) => {
      // A member must be able to reconnect quickly while the cluster is unreachable.
      if (isLibraryProbe(request)) return respond(request);
      const { nodeId } = request.connection.listener;
      const isReachable = await this.refresh(nodeId);
      // A response would make the broker look healthy. A client with outdated metadata would then
      // keep sending its Metadata requests there, and never learn of the new partition leaders.
      if (
        !isReachable &&
        nodeId !== 'bootstrap' &&
        !this.deps.clusterMap.aliveIds.includes(nodeId)
      ) {
        request.connection.closeSoon('The upstream broker is offline');
        return 'close';
      }
      // There is nothing to advertise for a broker that has never been reached.
      const isKnown = nodeId === 'bootstrap' ? this.hasBrokerVersions() : this.versionsOf(nodeId);
      if (isKnown) return respond(request);
      request.connection.closeSoon('The gateway has not reached the upstream broker yet');
      return 'close';
    };
  }

  /**
   * Returns the UpdateFeatures handler. The cluster's `streams.version` has no effect on a gateway,
   * so a request for another level than the advertised one fails, as a whole like in Kafka.
   */
  updateFeaturesHandler(forward: Handler): Handler {
    return (request) => {
      const { featureUpdates } = decodeBody('UpdateFeatures', request);
      const changesStreams = featureUpdates.some(
        ({ feature, maxVersionLevel }) =>
          feature === STREAMS_FEATURE.name && maxVersionLevel !== this.streamsLevel,
      );
      if (!changesStreams) return forward(request);
      const error = {
        errorCode: ERROR_CODES.INVALID_UPDATE_VERSION,
        errorMessage:
          `Cannot change ${STREAMS_FEATURE.name} from ${this.streamsLevel} through Headgate. ` +
          "To enable or disable streams groups, edit Headgate's group.coordinator.rebalance.protocols. " +
          "To change the cluster's own level, connect to a broker directly.",
      };
      const results = featureUpdates.map(({ feature }) => ({ feature, ...error }));
      return reply('UpdateFeatures', request, { ...error, results });
    };
  }

  private get streamsLevel(): number {
    return this.deps.streamsEnabled ? 1 : 0;
  }

  /**
   * Reconnects if necessary, and returns whether that succeeded. An unreachable broker keeps its
   * last known versions.
   */
  private async refresh(nodeId: number | 'bootstrap'): Promise<boolean> {
    const { pool, clock } = this.deps;
    const refreshing =
      nodeId === 'bootstrap' ? pool.refresh().then(() => pool.connectAll()) : pool.node(nodeId);
    const connected = refreshing.then(
      () => true,
      () => false,
    );
    const isReachable = await withTimeout(clock, REFRESH_TIMEOUT_MS, connected);
    this.invalidateIfStale();
    return isReachable ?? false;
  }

  private versionsOf(nodeId: number): BrokerVersions | undefined {
    return this.deps.pool.versionsOf(nodeId);
  }

  private hasBrokerVersions(): boolean {
    return this.brokerVersions.some((versions) => versions !== undefined);
  }

  private invalidateIfStale(): void {
    if (this.isCurrent()) return;
    const { clusterMap } = this.deps;
    this.brokerVersions = clusterMap.aliveIds.map((id) => this.versionsOf(id));
    this.clusterId = clusterMap.clusterId;
    this.cache.clear();
  }

  /** Whether the cache is still valid. This runs on every client request, so it must stay cheap. */
  private isCurrent(): boolean {
    const { aliveIds, clusterId } = this.deps.clusterMap;
    if (aliveIds.length !== this.brokerVersions.length || clusterId !== this.clusterId) {
      return false;
    }
    for (let index = 0; index < aliveIds.length; index++) {
      if (this.versionsOf(aliveIds[index] as number) !== this.brokerVersions[index]) return false;
    }
    return true;
  }

  private compute(nodeId: number | 'bootstrap'): Capabilities {
    const brokers = this.brokerVersions.filter((versions) => versions !== undefined);
    const brokerTables = brokers.map((versions) => this.advertisedVersions(versions));
    const listenerBroker = nodeId === 'bootstrap' ? undefined : this.versionsOf(nodeId);
    const versions =
      listenerBroker === undefined
        ? intersectAll(brokerTables)
        : this.advertisedVersions(listenerBroker);
    const featureSource = brokers.reduce<BrokerVersions | undefined>(
      withNewerFeatures,
      listenerBroker,
    );
    return {
      versions,
      features: [
        ...upstreamFeatures(featureSource, supportsTransactionsV2([...brokerTables, versions])),
        { ...STREAMS_FEATURE, level: this.streamsLevel },
      ],
      featuresEpoch:
        featureSource === undefined || featureSource.finalizedFeaturesEpoch < 0n
          ? 0n
          : featureSource.finalizedFeaturesEpoch,
      clusterId: this.clusterId ?? undefined,
    };
  }

  private advertisedVersions(upstream: BrokerVersions): VersionTable {
    const table = new Map(this.deps.usesSasl ? SASL_VERSIONS : []);
    for (const [key, { handling, range }] of routes) {
      const upstreamRange = usableVersions(upstream, key);
      if (handling === 'local' || ALWAYS_ADVERTISED.includes(key)) table.set(key, range);
      else if (upstreamRange !== undefined) {
        const common = intersect(range, upstreamRange);
        if (common !== undefined) table.set(key, common);
      } else if (key === apis.IncrementalAlterConfigs.key) {
        // Headgate's own configs can be changed even if the broker lacks this API.
        table.set(key, range);
      }
    }
    return table;
  }
}

function withNewerFeatures(a: BrokerVersions | undefined, b: BrokerVersions): BrokerVersions {
  return a === undefined || b.finalizedFeaturesEpoch > a.finalizedFeaturesEpoch ? b : a;
}

function intersectAll(tables: readonly VersionTable[]): VersionTable {
  const [first = ALL_ROUTED_VERSIONS, ...others] = tables;
  const common = new Map<number, VersionRange>();
  for (const [key, range] of first) {
    const shared = others.reduce<VersionRange | undefined>((narrowed, table) => {
      const otherRange = table.get(key);
      return narrowed === undefined || otherRange === undefined
        ? undefined
        : intersect(narrowed, otherRange);
    }, range);
    if (shared !== undefined) common.set(key, shared);
  }
  return common;
}

function supportsTransactionsV2(tables: readonly VersionTable[]): boolean {
  return tables.every((table) =>
    [...TRANSACTIONS_V2_MIN_VERSIONS].every(
      ([key, minVersion]) => (table.get(key)?.max ?? -1) >= minVersion,
    ),
  );
}

function upstreamFeatures(
  featureSource: BrokerVersions | undefined,
  hasTransactionsV2: boolean,
): readonly Feature[] {
  if (featureSource === undefined) return [];
  const levels = new Map(
    featureSource.finalizedFeatures.map((feature) => [feature.name, feature.maxVersionLevel]),
  );
  return featureSource.supportedFeatures
    .filter(({ name }) => name !== STREAMS_FEATURE.name)
    .map(({ name, minVersion: min, maxVersion: max }): Feature => {
      const level = levels.get(name) ?? 0;
      const isTooHigh = name === TRANSACTION_FEATURE && level > 1 && !hasTransactionsV2;
      return { name, supported: { min, max }, level: isTooHigh ? 1 : level };
    });
}
