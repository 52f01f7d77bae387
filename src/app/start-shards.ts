import { join } from 'node:path';
import type { MemoryBudget } from '../../actors/memory-budget.ts';
import type { AssignorPort, Log, PatternsPort, ReachabilityPort } from '../../actors/ports.ts';
import { Router } from '../../actors/router.ts';
import { Stalls } from '../../actors/runtime/stalls.ts';
import { sessionKey } from '../../actors/shard/shard-timers.ts';
import { ShardRegistry } from '../../actors/shard-registry.ts';
import type { AssignorModules } from '../../workers/plugins/assignor-modules.ts';
import { AssignorPool } from '../../workers/pool.ts';
import { waitSource } from '../admin/api/diagnosis/find-waits.ts';
import { shardFor } from '../admin/dependencies.ts';
import type { Config } from '../config/config.ts';
import { DescribingRouter } from '../description/describing-router.ts';
import { openPlugin } from '../description/open-plugin.ts';
import type { TopologyDescriptions } from '../description/topology-descriptions.ts';
import { logEvents } from '../history/log-events.ts';
import { logTopologyChanges } from '../history/log-topology-changes.ts';
import { HistoryRecorder } from '../history/recorder.ts';
import { systemClock } from '../lib/clock.ts';
import { findHeapPressure, findHeapShortage } from '../lib/heap-limit.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import type { Metrics } from '../observe/metrics.ts';
import { FailureRecorder } from '../problem/failure-recorder.ts';
import { ProblemFolder } from '../problem/problem-folder.ts';
import type { DeploymentMode } from './deployment-mode.ts';
import type { EffectiveGroupSettings } from './group-settings.ts';
import type { HighAvailability } from './high-availability.ts';
import type { Storage } from './storage.ts';

const QUEUED_RUNS_PER_THREAD = 1000;
/** The subfolder of the data directory that holds the inputs of failed assignor runs. */
const PROBLEMS_FOLDER = 'problems';

/** Creates the shards, still unloaded, with their router, history and assignor pool. */
export async function startShards(
  dependencies: {
    config: Config;
    log: Log;
    storage: Storage;
    settings: EffectiveGroupSettings;
    mode: DeploymentMode;
    ha: HighAvailability | undefined;
    modules: AssignorModules;
    assignorThread: URL | undefined;
    patterns: PatternsPort;
    memory: MemoryBudget;
    metrics: Metrics;
    reachability: ReachabilityPort;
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
    onChange: logTopologyChanges(log, systemClock),
  });
  const routing = {
    ...shared,
    clock: systemClock,
    onCommit: (groupId: string, memberId: string) => history.rejoins.committed(groupId, memberId),
  };
  history.subscribe(metrics.recordEvent);
  history.subscribe(logEvents(log, systemClock));
  const pauses = new Stalls(systemClock);
  const stopWatching = pauses.watchEventLoop((durationMs) =>
    log.warn({ durationMs }, 'The process was paused, so no client was served'),
  );
  closers.push(async () => stopWatching());
  const heapWarnings = rateLimitedWarnings(log, systemClock);
  const shards = new ShardRegistry({
    ...shared,
    clock: systemClock,
    recordLog: storage.recordLog,
    lease: dependencies.ha?.ownership.lease,
    assignor,
    patterns,
    topicCreator: mode.topicCreator,
    reachability: dependencies.reachability,
    grantObstacle: mode.gateway?.grantObstacle,
    pauses,
    changelogs: mode.changelogs,
    transactions: mode.gateway?.transactionAborts,
    journal: history,
    watcher: {
      groupChanged(groupId, state) {
        metrics.groups.groupChanged(groupId, state);
        mode.watcher.groupChanged(groupId, state);
      },
    },
    log,
    shardCount: config.shards.count,
    groupLimits: { ...config.limits.group, memory: dependencies.memory },
    findHeapShortage: () => {
      const pressure = findHeapPressure();
      if (pressure !== undefined) heapWarnings.warn({}, pressure);
      // A shard that exhausted the heap would move to the next instance and end that one too.
      return dependencies.ha && findHeapShortage();
    },
    mailboxMax: config.shards.mailboxMax,
    commitTimeoutMs: config.shards.commitTimeoutMs,
    assignorRunTimeoutMs: config.assignor.runTimeoutMs,
    shortIntervalMembersMax: config.handoverMembersMax,
    offsetsRetentionCheckMs: config.shards.retentionCheckIntervalMs,
  });
  for (const watcher of [mode.watcher, metrics.groups, history]) shards.watch(watcher);
  metrics.watchOwnership({ shards, ownership: dependencies.ha?.ownership });
  closers.push(() => shards.close(config.stopTimeoutMs));
  closers.push(async () => history.close());
  const followed = (router: Router): Router => {
    history.follow({
      clock: systemClock,
      tracksLag: config.behaviour.usesPlacementRules,
      view: (groupId) => router.view(groupId),
      silenceMs: (groupId, memberId) =>
        shardFor(groupId, shards.all).timers.elapsedMs(sessionKey(groupId, memberId)),
    });
    const { topicCreator } = mode;
    history.followWaits(
      waitSource({ ...routing, coordinator: router, shards: shards.all, topicCreator }),
    );
    return router;
  };
  const plugin = await openPlugin(config, storage.keyValues);
  if (plugin === undefined)
    return { shards, history, pool, router: followed(new Router(shards, routing)) };
  const router = new DescribingRouter(shards, routing, {
    ...config.descriptions,
    plugin,
    clock: systemClock,
    log,
    metrics: metrics.descriptions,
  });
  closers.push(() => router.close(config.stopTimeoutMs));
  if (config.upstream === undefined) router.startCleanup(config.shards.retentionCheckIntervalMs);
  return { shards, history, pool, router: followed(router), descriptions: router.descriptions };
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
    store.kind !== 'level'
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
