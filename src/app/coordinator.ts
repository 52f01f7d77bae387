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
import { type AdminServer, openAdminServer } from '../admin/server.ts';
import { Catalogue } from '../cluster/catalogue.ts';
import { TopicConfigResources } from '../cluster/topic-config-resources.ts';
import { TopicPatterns } from '../cluster/topic-patterns.ts';
import type { Config } from '../config/config.ts';
import type { HostPort } from '../config/host-port.ts';
import { systemClock } from '../lib/clock.ts';
import { unlessAborted } from '../lib/unless-aborted.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { createMetrics, type Metrics } from '../observe/metrics.ts';
import { ProblemFolder } from '../problem/problem-folder.ts';
import { FailureRecorder } from '../problem/problem-keeper.ts';
import { type Authorizer, allowAll } from '../security/authorize.ts';
import { brokerConfigResources } from '../server/broker-config-resources.ts';
import { createDispatch, type Dispatch } from '../server/dispatch.ts';
import { groupConfigResources } from '../server/group-config-resources.ts';
import type { ConfigResources } from '../server/ports.ts';
import { createStandalone } from '../server/standalone.ts';
import { EffectiveGroupSettings } from './group-settings.ts';
import { Listeners } from './listeners.ts';
import { openStorage, type Storage } from './storage.ts';
import { createGatewayMode, createStandaloneMode, type DeploymentMode } from './deployment-mode.ts';

/** A coordinator that runs. */
export type RunningCoordinator = {
  /** Where clients connect. */
  readonly address: HostPort;
  /** Undefined when the admin server is off. */
  readonly adminAddress: HostPort | undefined;
  /** A gateway's addresses that stand for upstream nodes, by node id; empty without an upstream. */
  readonly nodeAddresses: ReadonlyMap<number, HostPort>;
  readonly coordinator: GroupCoordinator;
  readonly journal: Storage['journal'];
  /** Finishes what was taken, refuses what is new, closes. Takes at most `stop.timeout.ms`, then cuts off the rest. */
  stop(): Promise<void>;
};

/** Runs that wait for a thread of the pool, for each of its threads. */
const QUEUED_RUNS_PER_THREAD = 1000;
/** Where problems at which the assignor failed are kept, below the data folder. */
const PROBLEMS_FOLDER = 'problems';
/** Partitions of a topic that asks for the default. */
const DEFAULT_PARTITION_COUNT = 1;

/**
 * Joins rooms and ports and starts the whole: store, shards, pool, listeners, admin server. Resolves when clients can be
 * served.
 *
 * @param parts.authorizer asked about every request; left out, everybody may do everything.
 * @param parts.assignorThread the compiled file that the assignor's threads run; another one only in tests of what they can do wrong.
 * @param parts.signal aborted before then, it ends the wait for own assignors, upstream and shards to load, and the promise
 *   rejects with its reason; afterwards it means nothing.
 * @throws `AssignorModuleError`, `StoreError`, `ListenError`, `AdminListenError`, `UpstreamError`: each with one clear line as its message;
 *   nothing is left open.
 */
export async function startCoordinator(
  config: Config,
  dependencies: {
    readonly log: Log;
    readonly signal?: AbortSignal | undefined;
    readonly authorizer?: Authorizer;
    readonly assignorThread?: URL;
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
  { log, signal, authorizer = allowAll, assignorThread }: Parameters<typeof startCoordinator>[1],
  closers: (() => Promise<void>)[],
): Promise<Omit<RunningCoordinator, 'stop'>> {
  const metrics = createMetrics();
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

  // The two know each other: the gateway asks the coordinator about groups, and the coordinator looks at its topics.
  const lateBound: { router?: Router; dispatch?: Dispatch } = {};
  const listeners = new Listeners({
    config,
    dispatch: () => requireStarted(lateBound.dispatch),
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
          bindToCluster: (clusterId) => storage.bindToCluster(clusterId),
          openListener: (listen, nodeId) => listeners.open(listen, nodeId),
          coordinator: () => requireStarted(lateBound.router),
          log,
        });
  closers.push(async () => mode.close());
  const patternPool = new PatternPool({ matchesMax: config.patternTopicsMax });
  closers.push(() => patternPool.close());
  if (config.behaviour.resolveSourceTopicRegex) warnIfRe2Missing(log);
  const patterns = new TopicPatterns({
    topics: mode.topics,
    match: (expressions, names) => patternPool.match(expressions, names),
  });
  const { shards, router } = startShards(
    { config, log, storage, settings, mode, modules, assignorThread, patterns, metrics },
    closers,
  );
  lateBound.router = router;
  // What was taken is answered before the shards close.
  closers.push(() => listeners.stop(config.stopTimeoutMs));
  metrics.watchShards(() => router.shards());
  mode.registerMetrics(metrics);

  const configs = createConfigResources(config, storage, settings);
  const standalone = createStandalone({
    coordinator: router,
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
    errorCounter: metrics.server,
  });
  const listener = await listeners.open(config.listen, mode.nodeId);
  const dependencies = { router, storage, metrics, mode, listeners, log };
  const admin = await startAdmin(config, dependencies, closers);
  // Clients that come now are told to try again; a shard answers as soon as it is loaded. From then on its members'
  // sessions run (LOAD-1): not while upstream is away, when they beat and nobody may hear them.
  const loading = mode.ready().then(() => shards.load());
  // Beside the loading of assignor modules the only waits whose end is not in our hands.
  await unlessAborted(loading, signal);
  return {
    address: { host: listener.info.host, port: listener.info.port },
    adminAddress: admin?.address,
    nodeAddresses: listeners.nodeAddresses(),
    coordinator: router,
    journal: storage.journal,
  };
}

function requireStarted<T>(value: T | undefined): T {
  if (value === undefined) throw new Error('Asked for before it was made');
  return value;
}

function startShards(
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
): { shards: ShardRegistry; router: Router } {
  const { config, log, storage, settings, mode, patterns, metrics } = dependencies;
  const assignor = startAssignor(dependencies, closers);
  const shared = {
    behaviour: config.behaviour,
    coordinator: config.coordinator,
    settings,
    topics: mode.topics,
    metrics: metrics.runtime,
  };
  const shards = new ShardRegistry({
    ...shared,
    clock: systemClock,
    recordLog: storage.recordLog,
    assignor,
    patterns,
    topicCreator: mode.topicCreator,
    journal: storage.journal,
    watcher: mode.watcher,
    log,
    shardCount: config.shards.count,
    mailboxMax: config.shards.mailboxMax,
    commitTimeoutMs: config.shards.commitTimeoutMs,
    assignorRunTimeoutMs: config.assignor.runTimeoutMs,
    shortIntervalMembersMax: config.handoverMembersMax,
    offsetsRetentionCheckMs: config.shards.retentionCheckIntervalMs,
  });
  closers.push(() => shards.close(config.stopTimeoutMs));
  return { shards, router: new Router(shards, shared) };
}

/** The pool; where there is a folder, problems at which it fails are kept there. */
function startAssignor(
  dependencies: {
    readonly config: Config;
    readonly log: Log;
    readonly modules: AssignorModules;
    readonly assignorThread: URL | undefined;
  },
  closers: (() => Promise<void>)[],
): AssignorPort {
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
  return new FailureRecorder({ assignor: pool, folder, clock: systemClock, log });
}

/** The settings of this broker and of groups, as clients see and change them. */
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

async function startAdmin(
  config: Config,
  dependencies: {
    router: Router;
    storage: Storage;
    metrics: Metrics;
    mode: DeploymentMode;
    listeners: Listeners;
    log: Log;
  },
  closers: (() => Promise<void>)[],
): Promise<AdminServer | undefined> {
  if (config.admin === undefined) return undefined;
  const admin = await openAdminServer({
    listen: config.admin,
    coordinator: dependencies.router,
    journal: dependencies.storage.journal,
    metrics: dependencies.metrics,
    upstreamReached: () => dependencies.mode.isReachable(),
    addresses: () => dependencies.listeners.addresses(),
    log: dependencies.log,
  });
  closers.push(() => admin.close());
  return admin;
}

/** Whoever installed without RE2 hears of it before an application does. */
function warnIfRe2Missing(log: Log): void {
  loadRe2().catch((cause: unknown) => {
    const reason = errorMessage(cause);
    log.warn({ reason }, 'Source topic patterns will be refused: the package re2 is not installed');
  });
}
