import type { GroupCoordinator } from '../../actors/group-coordinator.ts';
import type {
  ChangelogsPort,
  Clock,
  GroupWatcher,
  Log,
  ShardWatcher,
  TopicCreatorPort,
  TopicsPort,
} from '../../actors/ports.ts';
import type { Topology } from '../../machines/model/topology.ts';
import { effectiveTopology } from '../../machines/topology/resolve-topology.ts';
import { requiredTopics } from '../../machines/topology/topology.ts';
import { fetchTopicConfigs } from '../client/fetch-topic-configs.ts';
import { upstreamTopicCreator } from '../cluster/create-topics.ts';
import { allTopicsFetcher, topicFetcher } from '../cluster/fetch-metadata.ts';
import type { TopicConfigReader } from '../cluster/internal-topic-check.ts';
import { TopicCreator } from '../cluster/topic-creator.ts';
import { UpstreamChangelogs } from '../cluster/upstream-changelogs.ts';
import { UpstreamTopics } from '../cluster/upstream-topics.ts';
import type { HostPort } from '../lib/host-port.ts';
import { KeyedLocks } from '../lib/keyed-locks.ts';
import type { ClientSecurity } from '../security/client/client-security.ts';
import type { ListenerInfo, VersionTable } from '../server/dispatch.ts';
import type { Stages } from '../server/pipeline.ts';
import type { UpstreamClient } from '../upstream/client.ts';
import type { ClusterStore } from '../upstream/cluster-monitor.ts';
import { createUpstream } from '../upstream/create-upstream.ts';
import { type LagReader, lagReader } from '../upstream/group-lag.ts';
import type { UpstreamPool } from '../upstream/pool.ts';
import { GatewayApiVersions } from './api-versions.ts';
import { type AddressBook, BrokerListeners, type OpenListener } from './broker-listeners.ts';
import { type BrokerProblem, BrokerProblems } from './broker-problems.ts';
import { gatewayStage } from './gateway-stage.ts';
import { HeartbeatGuard, type HeartbeatGuardDependencies } from './handlers/heartbeat-guard.ts';
import { migrationStage } from './migration/migration-stage.ts';
import { Migrations, type MigrationsDependencies } from './migration/migrations.ts';
import { GroupExpiry } from './placeholder/group-expiry.ts';
import type { GroupOwnership, PlaceholderStatus } from './placeholder/placeholder.ts';
import { Placeholders } from './placeholder/placeholders.ts';
import { Forwarder } from './proxy/forward.ts';
import {
  createGatewaySecurity,
  type GatewaySecurity,
  type GatewaySecurityOptions,
} from './security/gateway-security.ts';

export type GatewayDependencies = Pick<MigrationsDependencies, 'migrationPolicy' | 'settings'> & {
  /** `upstream.bootstrap.servers`. */
  readonly bootstrap: readonly HostPort[];
  readonly upstreamSecurity?: ClientSecurity;
  /** `gateway.addresses`, by node id. */
  readonly addresses: ReadonlyMap<number, HostPort>;
  /** The configured port of the bootstrap listener; 0 selects an ephemeral port. */
  readonly bootstrapPort: number;
  /** `gateway.port.base`. */
  readonly portBase?: number | undefined;
  /** `upstream.metadata.poll.ms`. */
  readonly metadataPollMs: number;
  /** `upstream.topic.list.poll.ms`. */
  readonly topicListPollMs: number;
  /** How long to wait for the controller to create topics. */
  readonly createTimeoutMs: number;
  readonly shardCount: number;
  /**
   * Identifies this gateway across restarts. It marks the gateway's placeholders, which are the
   * members that it keeps in upstream groups in order to commit offsets.
   */
  readonly storeId: string;
  /** Absent if this process is the only instance. */
  readonly ownership?: GroupOwnership | undefined;
  /** `gateway.placeholder.session.timeout.ms`. */
  readonly placeholderSessionTimeoutMs?: number | undefined;
  /** `offsets.retention.check.interval.ms`. */
  readonly retentionCheckMs: number;
  /** Whether `group.coordinator.rebalance.protocols` includes `streams`. */
  readonly streamsEnabled: boolean;
  readonly isValidJoin: HeartbeatGuardDependencies['isValidJoin'];
  /** A getter, because the coordinator is constructed after the gateway. */
  readonly coordinator: () => GroupCoordinator;
  /** Undefined unless clients of this or another instance can authenticate with SASL. */
  readonly security?: GatewaySecurityOptions | undefined;
  readonly addressBook: AddressBook;
  readonly clusterStore: ClusterStore;
  readonly openListener: OpenListener;
  readonly clock: Clock;
  readonly log: Log;
  /** Returns a number from 0 to 1, for jitter. */
  readonly random: () => number;
};

/**
 * A proxy for a Kafka cluster that coordinates streams groups locally and forwards other requests.
 * See docs/gateway.md.
 */
export interface Gateway {
  readonly upstream: UpstreamClient;
  readonly forwarder: Forwarder;
  readonly listeners: BrokerListeners;
  readonly topics: TopicsPort;
  readonly topicCreator: TopicCreatorPort;
  readonly readTopicConfigs: TopicConfigReader;
  readonly changelogs: ChangelogsPort;
  readonly readLag: LagReader;
  readonly security: GatewaySecurity | undefined;
  readonly groupWatcher: GroupWatcher;
  readonly migrations: Migrations;
  readonly stages: Pick<Stages, 'authorization' | 'migration' | 'gateway'>;
  /** Returns the versions that a listener advertises. Cheap enough to call for every request. */
  versions(listener: ListenerInfo): VersionTable;
  /**
   * Reopens the stored broker listeners, waits until the cluster is reachable, then starts topic
   * polling and placeholder maintenance.
   *
   * @throws UpstreamError if every broker is too old, or on the first failure if `failFast` is set.
   */
  ready(options: { readonly failFast: boolean }): Promise<void>;
  /** The upstream cluster id, or null if it is not known yet. */
  clusterId(): string | null;
  /** Whether the latest refresh of the broker list succeeded. */
  isReachable(): boolean;
  /** Whether that refresh failed although a broker responded, because Headgate could not log in. */
  isLockedOut(): boolean;
  readonly logins: UpstreamPool['logins'];
  /** How long the cluster has been reachable without interruption. */
  reachableForMs(): number;
  /** How long the cluster and each of its live brokers have been reachable. */
  msSinceOutage(): number;
  readonly brokerHealth: UpstreamPool['brokerHealth'];
  brokerProblems(): readonly BrokerProblem[];
  /** Counts the placeholders by status. */
  placeholders(): ReadonlyMap<PlaceholderStatus, number>;
  /** Closes the gateway's own connections. Placeholders stay joined for the next process. */
  close(): void;
}

/** Creates a gateway. It performs no I/O until {@link Gateway.ready} is called. */
export function createGateway(deps: GatewayDependencies): Gateway {
  const { coordinator, clock, log } = deps;
  const listeners: BrokerListeners = new BrokerListeners({
    ...deps,
    aliveIds: () => clusterMap.aliveIds,
  });
  const {
    clusterMap,
    pool,
    client: upstream,
    monitor,
  } = createUpstream({
    bootstrap: deps.bootstrap,
    security: deps.upstreamSecurity,
    store: deps.clusterStore,
    listeners,
    clock,
    log,
  });
  const apiVersions = new GatewayApiVersions({
    pool,
    clusterMap,
    clock,
    usesSasl: deps.security !== undefined && !deps.security.trustsOwnClients,
    streamsEnabled: deps.streamsEnabled,
  });
  const forwarder = new Forwarder({ pool, clusterMap, listeners, clock, log });
  const topics = new UpstreamTopics({
    fetchTopics: topicFetcher(upstream, clusterMap),
    fetchAllTopics: allTopicsFetcher(upstream, clusterMap),
    clock,
    log,
    pollMs: deps.metadataPollMs,
    listPollMs: deps.topicListPollMs,
    random: deps.random,
    namesInUse: () => namesInUse(coordinator()),
  });
  const topicCreator = new TopicCreator({
    createTopics: upstreamTopicCreator(upstream, () => topics.refresh()),
    exists: (name) => topics.view().topic(name) !== undefined,
    clock,
    log,
    timeoutMs: deps.createTimeoutMs,
  });
  const security =
    deps.security &&
    createGatewaySecurity({
      ...deps.security,
      forwarder,
      coordinator,
      shared: topicCreator,
      onFinished: () => topics.refresh(),
      clock,
      log,
    });
  const changelogs = new UpstreamChangelogs({ upstream, clock, log });
  const placeholders = new Placeholders({
    upstream,
    clock,
    log,
    shardCount: deps.shardCount,
    storeId: deps.storeId,
    ownership: deps.ownership,
    sessionTimeoutMs: deps.placeholderSessionTimeoutMs,
    stateOf: (groupId) => coordinator().view(groupId)?.group.state,
    topicsOf: (groupId) => topicsOf(coordinator(), groupId),
  });
  const migrations = new Migrations({ ...deps, upstream, placeholders });
  const groupExpiry = new GroupExpiry({ ...deps, upstream, placeholders });
  const brokerProblems = new BrokerProblems({ pool, clusterMap, listeners, clock, log });
  const handlerDeps = {
    coordinator,
    forwarder,
    upstream,
    listeners,
    placeholders,
    migrations,
    topics,
    apiVersions,
    locks: new KeyedLocks(),
    authorizer: security?.authorizer,
    authorizeGroup: security?.layer.authorizeGroup,
    clock,
    log,
  };
  const heartbeatGuard = new HeartbeatGuard({ ...handlerDeps, isValidJoin: deps.isValidJoin });
  const shardWatchers: readonly ShardWatcher[] = [migrations, placeholders, heartbeatGuard];

  return {
    upstream,
    forwarder,
    listeners,
    topics,
    topicCreator: security?.topicCreator ?? topicCreator,
    readTopicConfigs: (wanted) =>
      fetchTopicConfigs(wanted, (request) => upstream.requestAny('DescribeConfigs', request)),
    changelogs,
    readLag: lagReader(upstream),
    migrations,
    groupWatcher: {
      groupChanged(groupId, state) {
        // A migration that starts suspends the placeholder, which must not join first.
        migrations.groupChanged(groupId);
        placeholders.groupChanged(groupId, state);
      },
      shardLoaded(shard, groupIds) {
        for (const watcher of shardWatchers) watcher.shardLoaded?.(shard, groupIds);
      },
      shardUnloaded(shard, groupIds) {
        for (const watcher of shardWatchers) watcher.shardUnloaded?.(shard, groupIds);
      },
    },
    security,
    stages: {
      authorization: security?.layer.stage,
      migration: migrationStage(handlerDeps),
      gateway: gatewayStage({ ...handlerDeps, heartbeatGuard }),
    },
    versions: (listener) => apiVersions.forListener(listener).versions,
    async ready({ failFast }) {
      await listeners.openStored();
      if (!(await monitor.connect(failFast))) return;
      brokerProblems.requireSupportedBroker();
      brokerProblems.report();
      topics.start();
      groupExpiry.start();
      void monitor.run(deps.metadataPollMs, () => {
        if (monitor.isReachable) brokerProblems.report();
        placeholders.sweep(coordinator().groupIds());
        migrations.sweep();
      });
    },
    clusterId: () => clusterMap.clusterId,
    isReachable: () => monitor.isReachable,
    isLockedOut: () => monitor.isLockedOut,
    logins: () => pool.logins(),
    reachableForMs: () => monitor.reachableForMs,
    msSinceOutage: () => Math.min(monitor.reachableForMs, brokerProblems.msSinceUnreachable()),
    brokerHealth: () => pool.brokerHealth(),
    brokerProblems: () => brokerProblems.list(),
    placeholders: () => placeholders.counts(),
    close() {
      monitor.close();
      topics.stop();
      changelogs.close();
      groupExpiry.stop();
      migrations.close();
      placeholders.close();
      pool.close();
    },
  };
}

const namesByTopology = new WeakMap<Topology, readonly string[]>();

/** Returns the topics that the group's current topology reads or writes. */
function topicsOf(coordinator: GroupCoordinator, groupId: string): readonly string[] {
  const view = coordinator.view(groupId);
  const topology = view && effectiveTopology(view.group, view.transient);
  if (topology === undefined) return [];
  const names = namesByTopology.get(topology) ?? requiredTopics(topology);
  namesByTopology.set(topology, names);
  return names;
}

function* namesInUse(coordinator: GroupCoordinator): Iterable<string> {
  for (const groupId of coordinator.groupIds()) yield* topicsOf(coordinator, groupId);
}
