import type { Clock } from '../../../actors/ports.ts';
import { SecurityError } from '../../../src/security/client/errors.ts';
import { ClusterMonitor } from '../../../src/upstream/cluster-monitor.ts';

export const POLL_MS = 1_000;
export const CONNECTION_FAILURE = new Error('The connection was refused');
export const LOGIN_FAILURE = new SecurityError('The password was rejected');

type MonitoredCluster = {
  readonly monitor: ClusterMonitor;
  /** How long each of the next polls takes. Later polls end at once. */
  readonly delaysMs: number[];
  /** While this is set, every poll ends with it. */
  failure?: Error | undefined;
};

/** Starts a monitor of a scripted cluster, whose first contact succeeds. */
export async function monitorCluster(clock: Clock): Promise<MonitoredCluster> {
  const ignore = async () => {};
  const refresh = async () => {
    const ms = cluster.delaysMs.shift();
    if (ms) await new Promise<void>((resolve) => clock.after(ms, resolve));
    if (cluster.failure !== undefined) throw cluster.failure;
  };
  const monitor = new ClusterMonitor({
    pool: { refresh, useStoredBrokers: ignore, connectAll: ignore, probeAll: ignore },
    clusterMap: { clusterId: null, aliveIds: [] },
    clock,
    log: { info: ignore, warn: ignore },
  } as never);
  const cluster: MonitoredCluster = { monitor, delaysMs: [] };
  await monitor.connect(true);
  void monitor.run(POLL_MS, ignore);
  return cluster;
}
