import type { Log } from '../../actors/ports.ts';
import type { Router } from '../../actors/router.ts';
import type { ShardRegistry } from '../../actors/shard-registry.ts';
import { ConsoleApi } from '../admin/api/console-api.ts';
import { GroupObserver } from '../admin/api/diagnosis/group-observer.ts';
import { LiveUpdates } from '../admin/api/live-updates.ts';
import type { AdminDependencies } from '../admin/dependencies.ts';
import type { HttpResponse, Route } from '../admin/route.ts';
import { routesFor } from '../admin/routes.ts';
import { type AdminServer, openAdminServer } from '../admin/server.ts';
import type { InternalTopicMonitor } from '../cluster/internal-topic-monitor.ts';
import type { Config } from '../config/config.ts';
import { authenticatesClients } from '../config/listener-security.ts';
import type { HistoryRecorder } from '../history/recorder.ts';
import { systemClock } from '../lib/clock.ts';
import { formatHostPort } from '../lib/host-port.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import type { Metrics } from '../observe/metrics.ts';
import type { DeploymentMode } from './deployment-mode.ts';
import type { EffectiveGroupSettings } from './group-settings.ts';
import type { HighAvailability } from './high-availability.ts';
import type { ListenerSecurity } from './listener-security.ts';
import type { Listeners } from './listeners.ts';
import type { Relay } from './relay.ts';
import { createConfigResources } from './request-dispatch.ts';
import type { Storage } from './storage.ts';

type Components = Pick<
  AdminDependencies,
  'settings' | 'pool' | 'classic' | 'descriptions' | 'lag' | 'refusals'
> & {
  readonly settings: EffectiveGroupSettings;
  readonly history: HistoryRecorder;
  readonly internalTopics: InternalTopicMonitor;
  readonly areConfigsDenied: (topic: string) => boolean;
  readonly shards: ShardRegistry;
  readonly router: Router;
  readonly storage: Storage;
  readonly metrics: Metrics;
  readonly mode: DeploymentMode;
  readonly ha: HighAvailability | undefined;
  readonly relay: Relay | undefined;
  readonly listeners: Listeners;
  readonly security: ListenerSecurity;
  readonly extraRoutes: readonly Route[];
  readonly log: Log;
};

/** Opens the HTTP ports that are enabled, and returns the admin port's server. */
export async function startAdmin(
  config: Config,
  components: Components,
  closers: (() => Promise<void>)[],
): Promise<AdminServer | undefined> {
  const { shards, router, classic, security, log } = components;
  const live = new LiveUpdates<HttpResponse>({
    fingerprint: (subject) => (relay ?? api).fingerprint(subject),
    clock: systemClock,
    log,
  });
  const sources = {
    ...toDependencies(config, components),
    outage: components.mode.gateway?.latestOutage,
  };
  const observer = new GroupObserver({
    ...sources,
    rejoins: components.history.rejoins,
    unsafeChangelogs: (groupId) => components.internalTopics.unsafeChangelogs(groupId),
    expiringTables: (groupId) => components.internalTopics.expiringTables(groupId),
    retentionFailure: components.mode.gateway?.retentionFailure,
    areConfigsDenied: components.areConfigsDenied,
    isRetentionDenied: components.mode.gateway?.isRetentionDenied,
  });
  shards.watch(observer);
  closers.push(async () => observer.close());
  const dependencies: AdminDependencies = { ...sources, live, observer };
  const api = new ConsoleApi(dependencies);
  shards.watch(api);
  components.metrics.watchGroupHealth({
    groupsMax: config.values['metrics.groups.max'],
    groupIds: () => [...new Set([...router.groupIds(), ...(classic?.subjectIds() ?? [])])],
    has: (groupId) => (router.view(groupId) ?? classic?.subject(groupId)) !== undefined,
    *health(groupId) {
      const health = yield* api.health(groupId);
      if (health === undefined || router.view(groupId) === undefined) return health;
      return { ...health, pauses: components.history.pauseTotals(groupId) };
    },
    log: rateLimitedWarnings(log, systemClock),
  });
  if (config.metrics.listen !== undefined) {
    const server = await openAdminServer({
      ...dependencies,
      listen: config.metrics.listen,
      portKind: 'metrics',
      tokens: authenticatesClients(config.values) ? security.adminTokens : undefined,
      recorder: security.recorder,
    });
    closers.push(() => server.close());
    log.info({ address: formatHostPort(server.address) }, 'Serving metrics and health checks');
  }
  const apiRoutes = [...api.routes(), ...components.extraRoutes];
  // Other instances read this one's groups even if its own admin port is off.
  const relay = components.relay?.serveAdmin({
    routes: routesFor('admin', apiRoutes),
    dependencies,
    fingerprint: (subject) => api.fingerprint(subject),
  });
  const admin =
    config.admin &&
    (await openAdminServer({
      ...dependencies,
      listen: config.admin,
      apiRoutes,
      relay,
      tokens: security.adminTokens,
      tls: security.adminTlsContext,
      recorder: security.recorder,
      allowedHosts: config.adminAllowedHosts,
    }));
  closers.push(async () => {
    api.close();
    // Open event streams would hold up the server's shutdown.
    live.close();
    await admin?.close();
  });
  return admin;
}

function toDependencies(config: Config, components: Components): Omit<AdminDependencies, 'live'> {
  const { router, storage, mode, ha, relay, listeners } = components;
  const { settings, history, pool, classic, descriptions, metrics, log } = components;
  return {
    coordinator: router,
    shards: components.shards.all,
    drains: router.drains,
    rebalance: (groupId) => router.rebalance(groupId),
    acceptLoss: (request) => router.knownTopics.acceptLoss(request),
    settings,
    groupConfigs: createConfigResources(config, storage, settings).group,
    behaviour: config.behaviour,
    drainExpiryMs: config.values['drain.expiry.ms'],
    history,
    journal: storage.journal,
    topics: mode.topics,
    topicCreator: mode.topicCreator,
    pool,
    lag: components.lag,
    refusals: components.refusals,
    migrations: mode.gateway?.migrations,
    classic,
    descriptions,
    backup: storage.backup,
    metrics,
    upstreamReached: () => reachesUpstream(mode, relay),
    hasJoined: () => ha?.ownership.isRunning,
    addresses: () => listeners.addresses(),
    clock: systemClock,
    log,
  };
}

/**
 * Clients are forwarded without Headgate's own login. An instance that has lost it therefore stays
 * in the load balancer, unless another instance can serve streams groups as well.
 */
function reachesUpstream(mode: DeploymentMode, relay: Relay | undefined): boolean {
  if (!mode.gateway?.isLockedOut() && !relay?.lockout.isIsolated) return mode.isReachable();
  return !relay?.lockout.othersServeShards();
}
