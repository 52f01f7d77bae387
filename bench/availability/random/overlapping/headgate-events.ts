import { setTimeout as sleep } from 'node:timers/promises';
import { shardOf } from '../../../../machines/model/ids.ts';
import type { InstancesResponse } from '../../../../src/admin/api/types.ts';
import { INSTANCE_HOSTS, type InstanceSet } from '../../../../test/support/ha/instance-set.ts';
import { fetchWithToken } from '../../../../test/support/security/admin-token.ts';
import { waitFor } from '../../../../test/support/wait-for.ts';
import { type Deployment, FAILOVER_MS } from '../headgate-faults.ts';
import type { OverlappingEvent } from './events.ts';
import type { Fleet } from './fleet.ts';

/** This outlasts the longest failure of a broker, and the failover that follows it. */
const WAIT = { timeoutMs: 240_000, pause: () => sleep(1000) };
const WATCH_INTERVAL_MS = 1000;

/** @param groupId The group whose shard an aimed event strikes. */
export async function findHosts(
  instances: InstanceSet,
  { target, choice, aim }: OverlappingEvent<'headgate'>,
  groupId: string,
): Promise<readonly string[]> {
  if (target === 'all') return INSTANCE_HOSTS;
  if (aim === undefined)
    return [INSTANCE_HOSTS[choice % INSTANCE_HOSTS.length] ?? INSTANCE_HOSTS[0]];
  const locate = () => instances.locate(groupId).catch(() => undefined);
  return [(await waitFor(`the owner of ${groupId}`, locate, WAIT)).owner];
}

/**
 * Runs a fault of one instance, and reports each group whose shard that instance served at the start
 * and another one is seen to serve before the end.
 */
export async function watchShards(
  instances: InstanceSet,
  struck: string,
  groupIds: readonly string[],
  strike: () => Promise<void>,
  onMove: (groupId: string) => void,
): Promise<void> {
  const witness = INSTANCE_HOSTS.find((host) => host !== struck) ?? struck;
  const before = await readOwners(instances.adminAddress(witness), groupIds);
  const pending = new Set(groupIds.filter((id) => before.get(id) === struck));
  const fault = strike();
  const ended = Promise.allSettled([fault]);
  while (pending.size > 0 && !(await Promise.race([ended, sleep(WATCH_INTERVAL_MS)]))) {
    for (const [id, owner] of await readOwners(instances.adminAddress(witness), groupIds))
      if (owner !== struck && pending.delete(id)) onMove(id);
  }
  await fault;
}

/** Returns the host that serves each group's shard. A group is missing if none does, or if the request fails. */
async function readOwners(
  admin: string,
  groupIds: readonly string[],
): Promise<Map<string, string>> {
  const signal = AbortSignal.timeout(WATCH_INTERVAL_MS);
  const view = await fetchWithToken(`http://${admin}/instances`, { signal })
    .then((response) => (response.ok ? (response.json() as Promise<InstancesResponse>) : undefined))
    .catch(() => undefined);
  const owners = new Map<string, string>();
  if (view === undefined) return owners;
  for (const id of groupIds) {
    const shard = shardOf(id, view.shards.length);
    const host = view.instances.find(({ shards }) => shards.includes(shard))?.peerAddress;
    if (host && view.shards[shard]?.state === 'active') owners.set(id, host.split(':')[0] ?? '');
  }
  return owners;
}

/** Resolves when all instances serve their shards again. */
export async function strikeHeadgate(
  deployment: Omit<Deployment, 'removePlaceholders'>,
  { action, target, lengthMs }: OverlappingEvent<'headgate'>,
  hosts: readonly string[],
  fleet: Pick<Fleet, 'hideCloses'>,
): Promise<void> {
  const { instances, upstream, start, report } = deployment;
  const [chosen = INSTANCE_HOSTS[0]] = hosts;
  // The admin API fails while a broker or a peer is unreachable.
  const settled = () =>
    waitFor('Headgate to recover', () => instances.settled().catch(() => undefined), WAIT);
  const stop = async (host: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> => {
    const status = await instances.stop(host, signal);
    if (status !== (signal === 'SIGTERM' ? 0 : signal))
      throw new Error(`After ${signal}, the status of Headgate on ${host} was ${status}.`);
  };
  report('headgateFails');
  if (action === 'restart') {
    for (const host of hosts) {
      await stop(host, 'SIGTERM');
      await start(host);
      await settled();
    }
  } else if (action === 'cut') {
    if (target === 'all') upstream.cutOff('');
    else upstream.cutOffProcess(instances.process(chosen).pid);
    await sleep(lengthMs);
    upstream.restore();
  } else if (action === 'freeze') {
    for (const host of hosts) instances.freeze(host);
    await sleep(lengthMs);
    for (const host of hosts) instances.resume(host);
  } else {
    if (action === 'lose') {
      instances.freeze(chosen);
      // HAProxy closes the instance's connections during the failover, but a Kubernetes Service does not.
      await fleet.hideCloses(FAILOVER_MS);
      await sleep(lengthMs);
    }
    await Promise.all(hosts.map((host) => stop(host, 'SIGKILL')));
    if (action === 'kill') await sleep(lengthMs);
    await start(...hosts);
  }
  await settled();
  report('headgateRecovered');
}
