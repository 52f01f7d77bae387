import type { Log } from '../../actors/ports.ts';
import type { Router } from '../../actors/router.ts';
import type { ConsoleApi } from '../admin/api/console-api.ts';
import { routesFor } from '../admin/routes.ts';
import { type AdminServer, openAdminServer } from '../admin/server.ts';
import type { Config } from '../config/config.ts';
import type { TopologyDescriptions } from '../description/topology-descriptions.ts';
import { formatHostPort } from '../lib/host-port.ts';
import type { Metrics } from '../observe/metrics.ts';
import type { DeploymentMode } from './deployment-mode.ts';
import type { HighAvailability } from './high-availability.ts';
import type { ListenerSecurity } from './listener-security.ts';
import type { Listeners } from './listeners.ts';
import type { Relay } from './relay.ts';
import type { Storage } from './storage.ts';

/** Opens the HTTP ports that are enabled, and returns the admin port's server. */
export async function startAdmin(
  config: Config,
  dependencies: {
    router: Router;
    api: ConsoleApi;
    descriptions: TopologyDescriptions | undefined;
    storage: Storage;
    metrics: Metrics;
    mode: DeploymentMode;
    ha: HighAvailability | undefined;
    relay: Relay | undefined;
    listeners: Listeners;
    security: ListenerSecurity;
    log: Log;
  },
  closers: (() => Promise<void>)[],
): Promise<AdminServer | undefined> {
  const options = {
    coordinator: dependencies.router,
    drains: dependencies.router.drains,
    descriptions: dependencies.descriptions,
    journal: dependencies.storage.journal,
    topics: dependencies.mode.topics,
    migrations: dependencies.mode.gateway?.migrations,
    backup: dependencies.storage.backup,
    metrics: dependencies.metrics,
    hasJoined: () => dependencies.ha?.ownership.isRunning,
    upstreamReached: () => reachesUpstream(dependencies.mode, dependencies.relay),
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
  const { api } = dependencies;
  // Other instances read this one's groups even if its own admin port is off.
  const relay = dependencies.relay?.serveAdmin({
    routes: routesFor('admin', api.routes()),
    sources: options,
    fingerprint: (subject) => api.fingerprint(subject),
  });
  if (config.admin === undefined) return undefined;
  const admin = await openAdminServer({
    ...options,
    listen: config.admin,
    apiRoutes: api.routes(),
    relay: relay && ((route, request) => relay.handle(route, request)),
    tokens: dependencies.security.adminTokens,
    tls: dependencies.security.adminTlsContext,
    recorder: dependencies.security.recorder,
    allowedHosts: config.adminAllowedHosts,
  });
  closers.push(() => admin.close());
  closers.push(async () => relay?.close());
  return admin;
}

/**
 * Clients are forwarded without Headgate's own login. An instance that has lost it therefore stays
 * in the load balancer, unless another instance can serve streams groups as well.
 */
function reachesUpstream(mode: DeploymentMode, relay: Relay | undefined): boolean {
  if (!mode.gateway?.isLockedOut() && !relay?.lockout.isIsolated) return mode.isReachable();
  return !relay?.lockout.othersServeShards();
}
