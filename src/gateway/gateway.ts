import type { GroupCoordinator } from '../../actors/group-coordinator.ts';
import type { Clock, GroupWatcher, Log, TopicCreatorPort, TopicsPort } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { Topology } from '../../machines/model/topology.ts';
import { effectiveTopology } from '../../machines/topology/resolve-topology.ts';
import { requiredTopics } from '../../machines/topology/topology.ts';
import { TopicCreator } from '../cluster/topic-creator.ts';
import { UpstreamTopics } from '../cluster/upstream-topics.ts';
import type { Handler, ListenerInfo, VersionTable } from '../server/dispatch.ts';
import { type AddressBook, type OpenListener, ClusterMap } from '../upstream/cluster-map.ts';
import type { Address } from '../upstream/connection.ts';
import { upstreamTopicCreator } from '../upstream/create-topics.ts';
import { allTopicsFetcher, topicFetcher } from '../upstream/fetch-metadata.ts';
import { UpstreamPool } from '../upstream/pool.ts';
import { UpstreamError } from '../upstream/upstream-error.ts';
import { apis } from '../wire/apis.ts';
import { GroupGuards } from './handlers/group-guards.ts';
import { HeartbeatGuard } from './handlers/heartbeat-guard.ts';
import { OffsetCommits } from './handlers/offset-commits.ts';
import { offsetDeleteHandler } from './handlers/offset-deletes.ts';
import { offsetFetchHandler } from './handlers/offset-fetches.ts';
import { KeyedLocks } from './placeholder/keyed-locks.ts';
import { Placeholders, type PlaceholderStatus } from './placeholder/placeholders.ts';
import { Forwarder } from './proxy/forward.ts';
import { routes } from './routing.ts';
import { GatewayApiVersions } from './api-versions.ts';
import { ConfigHandlers } from './handlers/config-splits.ts';
import { GroupAdminHandlers } from './handlers/splits.ts';

export type GatewayDependencies = {
  /** `upstream.bootstrap.servers`. */
  readonly bootstrap: readonly Address[];
  /** `gateway.addresses`, by node id. */
  readonly addresses: ReadonlyMap<number, Address>;
  /** Of the bootstrap listener as configured; 0 = any. */
  readonly bootstrapPort: number;
  /** `upstream.metadata.poll.ms`. */
  readonly metadataPollMs: number;
  /** `upstream.topic.list.poll.ms`. */
  readonly topicListPollMs: number;
  /** How long the controller may take to create topics, ms. */
  readonly createTimeoutMs: number;
  readonly shardCount: number;
  /** The coordinator of the streams groups; first asked for when the gateway is {@link Gateway.ready}. */
  readonly coordinator: () => GroupCoordinator;
  readonly addressBook: AddressBook;
  readonly openListener: OpenListener;
  readonly clock: Clock;
  readonly log: Log;
  /** 0 to 1, for jitter. */
  readonly random: () => number;
};

/** A gateway in front of a cluster: what the edge and the core need of it. */
export interface Gateway {
  readonly topics: TopicsPort;
  readonly topicCreator: TopicCreatorPort;
  readonly groupWatcher: GroupWatcher;
  /**
   * The handlers of all keys that are offered. `local`: those that a standalone coordinator has for StreamsGroup…,
   * group and config APIs (11, 15, 16, 32, 33, 42, 44, 68, 69, 74, 76, 88, 89, 93).
   */
  handlers(local: ReadonlyMap<number, Handler>): ReadonlyMap<number, Handler>;
  /** What is offered on an address. Cheap. */
  versions(listener: ListenerInfo): VersionTable;
  /**
   * Opens the addresses that were given out before, then reaches for upstream until it answers, and starts to look
   * after topics and placeholders. With `failFast` the first failure rejects with UpstreamError.
   */
  ready(options: { readonly failFast: boolean }): Promise<void>;
  /** Of the cluster upstream; null: not known. */
  clusterId(): string | null;
  /** Whether upstream answered when it was asked last. */
  isReachable(): boolean;
  /** How many groups are held upstream, and how many are not for which reason. */
  placeholders(): ReadonlyMap<PlaceholderStatus, number>;
  /** Ends all connections of the gateway itself; placeholders stay for whoever comes next. */
  close(): void;
}

const RETRY_FIRST_MS = 200;
const RETRY_MAX_MS = 5_000;
/** Keys that this process answers itself, in every version it knows. */
const localVersions: VersionTable = new Map(
  [
    apis.ApiVersions,
    apis.StreamsGroupHeartbeat,
    apis.StreamsGroupDescribe,
    apis.StreamsGroupTopologyDescriptionUpdate,
  ].map(({ key, minVersion: min, maxVersion: max }) => [key, { min, max }]),
);

/** Puts a gateway together. Nothing is opened or asked before {@link Gateway.ready}. */
export function createGateway(deps: GatewayDependencies): Gateway {
  const { coordinator, clock, log } = deps;
  const clusterMap = new ClusterMap(deps);
  const pool = new UpstreamPool({ bootstrap: deps.bootstrap, clusterMap, clock, log });
  const apiVersions = new GatewayApiVersions({ pool, clusterMap, clock, localVersions });
  const forwarder = new Forwarder({ pool, clusterMap, clock, log });
  const topics = new UpstreamTopics({
    fetchTopics: topicFetcher(pool, clusterMap),
    fetchAllTopics: allTopicsFetcher(pool, clusterMap),
    clock,
    log,
    pollMs: deps.metadataPollMs,
    listPollMs: deps.topicListPollMs,
    random: deps.random,
    namesInUse: () => namesInUse(coordinator()),
  });
  const topicCreator = new TopicCreator({
    createTopics: upstreamTopicCreator(pool, () => topics.refresh()),
    exists: (name) => topics.view().topic(name) !== undefined,
    clock,
    log,
    timeoutMs: deps.createTimeoutMs,
  });
  const placeholders = new Placeholders({
    pool,
    locks: new KeyedLocks(),
    clock,
    log,
    shardCount: deps.shardCount,
    stateOf: (groupId) => coordinator().view(groupId)?.group.state,
  });
  let isReachable = false;
  let isClosed = false;
  let cancelTimer = (): void => undefined;

  function handlers(local: ReadonlyMap<number, Handler>): ReadonlyMap<number, Handler> {
    const shared = { coordinator, forwarder, pool, clusterMap, placeholders, topics, log };
    const offsets = { ...shared, locks: new KeyedLocks() };
    const commits = new OffsetCommits(offsets);
    const guards = new GroupGuards({ ...shared, clock, local });
    const heartbeats = local.get(apis.StreamsGroupHeartbeat.key);
    if (heartbeats === undefined) throw new Error('No handler here for StreamsGroupHeartbeat');
    const guard = new HeartbeatGuard({ ...shared, clock, local: heartbeats });
    const table = new Map<number, Handler>();
    for (const [key, { handling }] of routes) {
      const localHandler = local.get(key);
      if (handling === 'opaque') table.set(key, forwarder.opaqueHandler());
      else if (handling === 'observe')
        table.set(
          key,
          forwarder.observingHandler(() => topics.refresh()),
        );
      else if (handling === 'local' && localHandler !== undefined) table.set(key, localHandler);
    }
    const dedicatedHandlers: readonly (readonly [number, Handler])[] = [
      [apis.ApiVersions.key, apiVersions.handler()],
      [apis.StreamsGroupHeartbeat.key, guard.handler()],
      [apis.Metadata.key, forwarder.rewritingHandler('Metadata')],
      [
        apis.FindCoordinator.key,
        forwarder.findCoordinatorHandler((id) => coordinator().view(id) !== undefined),
      ],
      [apis.DescribeCluster.key, forwarder.describeClusterHandler()],
      [apis.Produce.key, forwarder.produceHandler()],
      [apis.ShareFetch.key, forwarder.rewritingHandler('ShareFetch')],
      [apis.ShareAcknowledge.key, forwarder.rewritingHandler('ShareAcknowledge')],
      [apis.OffsetCommit.key, commits.handler('OffsetCommit')],
      [apis.TxnOffsetCommit.key, commits.handler('TxnOffsetCommit')],
      [apis.OffsetFetch.key, offsetFetchHandler(offsets)],
      [apis.OffsetDelete.key, offsetDeleteHandler(shared)],
      ...guards.handlers(),
      ...new GroupAdminHandlers({ ...shared, local }).handlers(),
      ...new ConfigHandlers({ forwarder, local }).handlers(),
    ];
    for (const [key, handler] of dedicatedHandlers) table.set(key, handler);
    return table;
  }

  async function refreshBrokers(): Promise<void> {
    try {
      await pool.refresh();
      if (!isReachable) log.info({ brokers: clusterMap.aliveIds }, 'Upstream is reachable');
      isReachable = true;
    } catch (error) {
      if (isReachable) log.warn({ reason: errorMessage(error) }, 'Upstream cannot be reached');
      isReachable = false;
      throw error;
    }
    await pool.connectAll();
  }

  async function waitForUpstream(failFast: boolean): Promise<void> {
    for (let attempt = 0; !isClosed; attempt++) {
      try {
        await refreshBrokers();
        return;
      } catch (error) {
        if (failFast || isClosed || !(error instanceof UpstreamError)) throw error;
        const waitMs = Math.min(RETRY_FIRST_MS * 2 ** attempt, RETRY_MAX_MS);
        if (attempt === 0) log.warn({ reason: error.message }, 'Upstream cannot be reached yet');
        await new Promise<void>((resolve) => {
          cancelTimer = clock.after(waitMs, resolve);
        });
      }
    }
  }

  /** Looks after brokers and placeholders for as long as the gateway is open. */
  function scheduleMaintenance(): void {
    if (isClosed) return;
    cancelTimer = clock.after(deps.metadataPollMs, () => {
      const sweepAndReschedule = (): void => {
        placeholders.sweep(coordinator().groupIds());
        scheduleMaintenance();
      };
      refreshBrokers().then(sweepAndReschedule, sweepAndReschedule);
    });
  }

  return {
    topics,
    topicCreator,
    groupWatcher: placeholders,
    handlers,
    versions: (listener) => apiVersions.forListener(listener).versions,
    async ready({ failFast }) {
      await clusterMap.openStoredListeners();
      await waitForUpstream(failFast);
      if (isClosed) return;
      topics.start();
      scheduleMaintenance();
    },
    clusterId: () => clusterMap.clusterId,
    isReachable: () => isReachable,
    placeholders: () => placeholders.counts(),
    close() {
      isClosed = true;
      cancelTimer();
      topics.stop();
      placeholders.close();
      pool.close();
    },
  };
}

const namesByTopology = new WeakMap<Topology, readonly string[]>();

/** The topics that live topologies read or write. */
function* namesInUse(coordinator: GroupCoordinator): Iterable<string> {
  for (const groupId of coordinator.groupIds()) {
    const view = coordinator.view(groupId);
    const topology = view && effectiveTopology(view.group, view.transient);
    if (topology === undefined) continue;
    const names = namesByTopology.get(topology) ?? requiredTopics(topology);
    namesByTopology.set(topology, names);
    yield* names;
  }
}
