import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { GroupCoordinator } from '../../actors/group-coordinator.ts';
import type { AssignorPort, Log } from '../../actors/ports.ts';
import { Router } from '../../actors/router.ts';
import { ShardRegistry } from '../../actors/shard-registry.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { AssignorModules } from '../../workers/plugins/assignor-modules.ts';
import { AssignorPool } from '../../workers/pool.ts';
import { PatternPool } from '../../workers/regex/pattern-pool.ts';
import { loadRe2 } from '../../workers/regex/re2.ts';
import { ConsoleApi } from '../admin/api/console-api.ts';
import { type AdminServer, openAdminServer } from '../admin/server.ts';
import { Catalogue } from '../cluster/catalogue.ts';
import { InternalTopicMonitor } from '../cluster/internal-topic-monitor.ts';
import { TopicConfigResources } from '../cluster/topic-config-resources.ts';
import { TopicPatterns } from '../cluster/topic-patterns.ts';
import type { Config } from '../config/config.ts';
import { formatHostPort, type HostPort } from '../config/host-port.ts';
import { DescribingRouter } from '../description/describing-router.ts';
import { openPlugin } from '../description/open-plugin.ts';
import type { TopologyDescriptions } from '../description/topology-descriptions.ts';
import { logEvents } from '../history/log-events.ts';
import { HistoryRecorder } from '../history/recorder.ts';
import { systemClock } from '../lib/clock.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { unlessAborted } from '../lib/unless-aborted.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { createMetrics, type Metrics } from '../observe/metrics.ts';
import { FailureRecorder } from '../problem/failure-recorder.ts';
import { ProblemFolder } from '../problem/problem-folder.ts';
import { type Authorizer, allowAll } from '../security/authorize.ts';
import { brokerConfigResources } from '../server/broker-config-resources.ts';
import { createDispatch, type Dispatch } from '../server/dispatch.ts';
import { groupConfigResources } from '../server/group-config-resources.ts';
import type { ConfigResources } from '../server/ports.ts';
import { createStandalone } from '../server/standalone.ts';
import { createGatewayMode, createStandaloneMode, type DeploymentMode } from './deployment-mode.ts';
import { EffectiveGroupSettings } from './group-settings.ts';
import { Listeners } from './listeners.ts';
import { openStorage, type Storage } from './storage.ts';

/** A handle to a started coordinator. */
export type RunningCoordinator = {
  /** The advertised address that clients bootstrap from. */
  readonly address: HostPort;
  /** Undefined when the admin server is off. */
  readonly adminAddress: HostPort | undefined;
  /** The gateway's address for each upstream broker, by node id. Empty in standalone mode. */
  readonly nodeAddresses: ReadonlyMap<number, HostPort>;
  readonly coordinator: GroupCoordinator;
  readonly journal: Storage['journal'];
  /** Stops accepting requests, waits up to `stop.timeout.ms` for pending ones, and shuts down. */
  stop(): Promise<void>;
};

const QUEUED_RUNS_PER_THREAD = 1000;
/** The subfolder of the data directory that holds the inputs of failed assignor runs. */
const PROBLEMS_FOLDER = 'problems';
/** The partition count of a topic that is created without one. */
const DEFAULT_PARTITION_COUNT = 1;

/**
 * Creates and connects all components: the store, shards, assignor pool, listeners and admin
 * server. Resolves once every shard has attempted to load. A shard that failed keeps retrying, and
 * the admin server reports "not ready" until it succeeds.
 *
 * @param dependencies.authorizer checks every request. The default allows everything.
 * @param dependencies.assignorThread replaces the assignor threads' script, for fault tests.
 * @param dependencies.processMetrics false omits the Node.js metrics, whose observers never stop.
 * @param dependencies.signal aborts the wait for custom assignors, the upstream cluster and shard
 *   loads, and rejects with the signal's reason. It has no effect after startup.
 * @throws `AssignorModuleError`, `DescriptionPluginError`, `StoreError`, `ListenError`,
 *   `AdminListenError` or `UpstreamError`, with a one-line message. Everything opened so far is
 *   closed first.
 */
export async function startCoordinator(
  config: Config,
  dependencies: {
    readonly log: Log;
    readonly signal?: AbortSignal | undefined;
    readonly authorizer?: Authorizer;
    readonly assignorThread?: URL;
    readonly processMetrics?: boolean;
  },
): Promise<RunningCoordinator> {
  const closers: (() => Promise<void>)[] = [];
  const closeAll = async () => {
    for (const close of closers.splice(0).reverse()) await close();
  };
  try {
    const running = await start(config, dependencies, closers);
    return { ...running, stop: closeAll };
  } catch (cause) {
    await closeAll();
    throw cause;
  }
}

async function start(
  config: Config,
  {
    log,
    signal,
    authorizer = allowAll,
    assignorThread,
    processMetrics = true,
  }: Parameters<typeof startCoordinator>[1],
  closers: (() => Promise<void>)[],
): Promise<Omit<RunningCoordinator, 'stop'>> {
  const metrics = createMetrics({ processMetrics, legacyNames: config.metrics.legacyNames });
  const modules = await AssignorModules.open({
    modules: config.assignor.modules,
    timeoutMs: config.assignor.moduleTimeoutMs,
    memoryMaxBytes: config.assignor.moduleMemoryMaxBytes,
    signal,
    log,
    onIdleExit: metrics.moduleExitedIdle,
  });
  closers.push(() => modules.close());
  const storage = await openStorage(config, log);
  closers.push(() => storage.close());
  const settings = new EffectiveGroupSettings({
    config,
    overrides: storage.overrides,
    nodeId: storage.identity.nodeId,
    log,
  });

  // The gateway needs the router, which needs the gateway's topics. Late binding breaks the cycle.
  const lateBound: { router?: Router; dispatch?: Dispatch } = {};
  const listeners = new Listeners({
    config,
    dispatch: () => requireStarted(lateBound.dispatch, 'dispatcher'),
    metrics,
    log,
  });
  const catalogue = await Catalogue.open({
    keyValues: storage.keyValues,
    random: randomBytes,
    defaultPartitionCount: DEFAULT_PARTITION_COUNT,
  });
  const mode =
    config.upstream === undefined
      ? createStandaloneMode({ catalogue, nodeId: storage.identity.nodeId, log })
      : createGatewayMode({
          config,
          upstream: config.upstream,
          addresses: storage.addresses,
          clusterStore: storage.cluster,
          storeId: storage.storeId,
          openListener: (listen, nodeId) => listeners.open(listen, nodeId),
          coordinator: () => requireStarted(lateBound.router, 'router'),
          log,
        });
  closers.push(async () => mode.close());
  const patternPool = new PatternPool({ matchesMax: config.patternTopicsMax, log });
  closers.push(() => patternPool.close());
  if (config.behaviour.resolveSourceTopicRegex) warnIfRe2Missing(log);
  const patterns = new TopicPatterns({
    topics: mode.topics,
    match: (expressions, names) => patternPool.match(expressions, names),
  });
  const { shards, router, descriptions, history, pool } = await startShards(
    { config, log, storage, settings, mode, modules, assignorThread, patterns, metrics },
    closers,
  );
  lateBound.router = router;
  // Closers run in reverse, so the listeners finish their requests before the shards close.
  closers.push(() => listeners.stop(config.stopTimeoutMs));
  metrics.watchShards(() => router.shards());
  metrics.watchGroups((groupId) => router.view(groupId));
  metrics.watchStore({
    folder: config.store.kind === 'memory' ? undefined : config.store.dataDir,
    journal: storage.journal,
  });
  mode.registerMetrics(metrics);

  const configs = createConfigResources(config, storage, settings);
  const standalone = createStandalone({
    coordinator: router,
    descriptions,
    topics: mode.topics,
    patterns,
    catalogue,
    configs: { ...configs, topic: new TopicConfigResources(catalogue) },
    identity: storage.identity,
    authorizer,
    behaviour: config.behaviour,
    streamsEnabled: config.streamsEnabled,
    hasUpstream: config.upstream !== undefined,
    log,
  });
  lateBound.dispatch = createDispatch({
    handlers: mode.handlers(standalone),
    versions: mode.versions(standalone),
    log,
    limits: config.limits.request,
    errorCounter: metrics.server,
  });
  const listener = await listeners.open(config.listen, mode.nodeId);
  const api = new ConsoleApi({
    coordinator: router,
    shards: shards.all,
    settings,
    history,
    journal: storage.journal,
    topicCreator: mode.topicCreator,
    pool,
    readLag: mode.readLag,
    clock: systemClock,
    log,
  });
  const dependencies = { api, router, descriptions, storage, metrics, mode, listeners, log };
  const admin = await startAdmin(config, dependencies, closers);
  closers.push(async () => api.close());
  // Loading a shard starts its members' session timers. Wait for the upstream cluster first, or
  // sessions could expire while heartbeats cannot be served. Meanwhile clients get retriable
  // errors.
  const loading = mode.ready().then(() => shards.load());
  // This wait depends on the cluster and the disk, so it must be abortable.
  await unlessAborted(loading, signal);
  const internalTopics = new InternalTopicMonitor({
    coordinator: router,
    readTopicConfigs: mode.readTopicConfigs,
    clock: systemClock,
    log,
  });
  internalTopics.start();
  closers.push(async () => internalTopics.stop());
  return {
    address: { host: listener.info.host, port: listener.info.port },
    adminAddress: admin?.address,
    nodeAddresses: listeners.nodeAddresses(),
    coordinator: router,
    journal: storage.journal,
  };
}

function requireStarted<T>(value: T | undefined, name: string): T {
  if (value === undefined) throw new Error(`The ${name} was accessed before startup completed`);
  return value;
}

async function startShards(
  dependencies: {
    config: Config;
    log: Log;
    storage: Storage;
    settings: EffectiveGroupSettings;
    mode: DeploymentMode;
    modules: AssignorModules;
    assignorThread: URL | undefined;
    patterns: TopicPatterns;
    metrics: Metrics;
  },
  closers: (() => Promise<void>)[],
): Promise<{
  shards: ShardRegistry;
  router: Router;
  history: HistoryRecorder;
  pool: AssignorPool;
  descriptions?: TopologyDescriptions;
}> {
  const { config, log, storage, settings, mode, patterns, metrics } = dependencies;
  const { assignor, pool } = startAssignor(dependencies, closers);
  const shared = {
    behaviour: config.behaviour,
    coordinator: config.coordinator,
    settings,
    topics: mode.topics,
    metrics: metrics.runtime,
  };
  const history = new HistoryRecorder({
    journal: storage.journal,
    settings,
    log: rateLimitedWarnings(log, systemClock),
  });
  history.subscribe(metrics.recordEvent);
  history.subscribe(logEvents(log, systemClock));
  const shards = new ShardRegistry({
    ...shared,
    clock: systemClock,
    recordLog: storage.recordLog,
    assignor,
    patterns,
    topicCreator: mode.topicCreator,
    changelogs: mode.changelogs,
    journal: history,
    watcher: {
      groupChanged(groupId, state) {
        metrics.groups.groupChanged(groupId, state);
        mode.watcher.groupChanged(groupId, state);
      },
    },
    log,
    shardCount: config.shards.count,
    groupLimits: config.limits.group,
    mailboxMax: config.shards.mailboxMax,
    commitTimeoutMs: config.shards.commitTimeoutMs,
    assignorRunTimeoutMs: config.assignor.runTimeoutMs,
    shortIntervalMembersMax: config.handoverMembersMax,
    offsetsRetentionCheckMs: config.shards.retentionCheckIntervalMs,
  });
  closers.push(() => shards.close(config.stopTimeoutMs));
  const plugin = await openPlugin(config, storage.keyValues);
  if (plugin === undefined) return { shards, history, pool, router: new Router(shards, shared) };
  const router = new DescribingRouter(shards, shared, {
    ...config.descriptions,
    plugin,
    clock: systemClock,
    log,
    metrics: metrics.descriptions,
  });
  closers.push(() => router.close(config.stopTimeoutMs));
  if (config.upstream === undefined) router.startCleanup(config.shards.retentionCheckIntervalMs);
  return { shards, history, pool, router, descriptions: router.descriptions };
}

/** Starts the assignor pool. With an on-disk store, the inputs of failed runs are saved. */
function startAssignor(
  dependencies: {
    readonly config: Config;
    readonly log: Log;
    readonly modules: AssignorModules;
    readonly assignorThread: URL | undefined;
  },
  closers: (() => Promise<void>)[],
): { assignor: AssignorPort; pool: AssignorPool } {
  const { config, log, modules, assignorThread } = dependencies;
  const { assignor, store, stopTimeoutMs } = config;
  const folder =
    store.kind === 'memory'
      ? undefined
      : new ProblemFolder({ folder: join(store.dataDir, PROBLEMS_FOLDER), log });
  if (folder !== undefined) {
    closers.push(async () => {
      await withTimeout(systemClock, stopTimeoutMs, folder.idle());
    });
  }
  const pool = new AssignorPool({
    threads: assignor.threads,
    queueMax: assignor.threads * QUEUED_RUNS_PER_THREAD,
    log,
    modules,
    ...(assignorThread !== undefined && { threadFile: assignorThread }),
  });
  closers.push(() => pool.close());
  return {
    assignor: new FailureRecorder({ assignor: pool, folder, clock: systemClock, log }),
    pool,
  };
}

/** Creates the broker and group resources behind DescribeConfigs and the AlterConfigs APIs. */
function createConfigResources(
  config: Config,
  storage: Storage,
  settings: EffectiveGroupSettings,
): { broker: ConfigResources; group: ConfigResources } {
  const { overrides, identity } = storage;
  const { nodeId } = identity;
  const broker = brokerConfigResources({
    overrides,
    config,
    nodeId,
    representsAllBrokers: config.upstream !== undefined,
  });
  const group = groupConfigResources({
    overrides,
    broker: () => settings.broker(),
    brokerSynonyms: (name) => broker.synonyms(name),
    behaviour: config.behaviour,
  });
  return { broker, group };
}

/** Opens the HTTP ports that are enabled, and returns the admin port's server. */
async function startAdmin(
  config: Config,
  dependencies: {
    router: Router;
    api: ConsoleApi;
    descriptions: TopologyDescriptions | undefined;
    storage: Storage;
    metrics: Metrics;
    mode: DeploymentMode;
    listeners: Listeners;
    log: Log;
  },
  closers: (() => Promise<void>)[],
): Promise<AdminServer | undefined> {
  const options = {
    coordinator: dependencies.router,
    descriptions: dependencies.descriptions,
    journal: dependencies.storage.journal,
    topics: dependencies.mode.topics,
    backup: dependencies.storage.backup,
    metrics: dependencies.metrics,
    upstreamReached: () => dependencies.mode.isReachable(),
    addresses: () => dependencies.listeners.addresses(),
    log: dependencies.log,
  };
  if (config.metrics.listen !== undefined) {
    const server = await openAdminServer({
      ...options,
      listen: config.metrics.listen,
      scope: 'metrics',
    });
    closers.push(() => server.close());
    options.log.info(
      { address: formatHostPort(server.address) },
      'Serving metrics and health checks',
    );
  }
  if (config.admin === undefined) return undefined;
  const admin = await openAdminServer({
    ...options,
    listen: config.admin,
    apiRoutes: dependencies.api.routes(),
    allowedHosts: config.adminAllowedHosts,
  });
  closers.push(() => admin.close());
  return admin;
}

/** Warns at startup, so that the operator finds out before an application's join is rejected. */
function warnIfRe2Missing(log: Log): void {
  loadRe2().catch((cause: unknown) => {
    const reason = errorMessage(cause);
    log.warn(
      { reason },
      'Source topic patterns will be rejected: the re2 package is not installed',
    );
  });
}
