import { UpstreamClient } from './client.ts';
import { ClusterMap } from './cluster-map.ts';
import { ClusterMonitor, type ClusterMonitorDependencies } from './cluster-monitor.ts';
import { type PoolDependencies, UpstreamPool } from './pool.ts';

export type UpstreamDependencies = Omit<
  PoolDependencies & ClusterMonitorDependencies,
  'clusterMap' | 'pool'
>;

/** One set of connections to the cluster. To end it, close the monitor and then the pool. */
export type Upstream = {
  readonly clusterMap: ClusterMap;
  readonly pool: UpstreamPool;
  readonly client: UpstreamClient;
  readonly monitor: ClusterMonitor;
};

/** Performs no I/O. Use {@link ClusterMonitor.connect} to make first contact. */
export function createUpstream(deps: UpstreamDependencies): Upstream {
  const { bootstrap, security, store, listeners, clock, log } = deps;
  const clusterMap = new ClusterMap(listeners && ((nodeIds) => listeners.openAll(nodeIds)));
  const pool = new UpstreamPool({ bootstrap, security, clusterMap, clock, log });
  const client = new UpstreamClient({ pool, clusterMap, clock });
  const monitor = new ClusterMonitor({ pool, clusterMap, store, listeners, clock, log });
  return { clusterMap, pool, client, monitor };
}
