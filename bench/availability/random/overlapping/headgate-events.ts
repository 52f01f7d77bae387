import { setTimeout as sleep } from 'node:timers/promises';
import { shardOf } from '../../../../machines/model/ids.ts';
import type { InstancesResponse } from '../../../../src/admin/api/types.ts';
import { INSTANCE_HOSTS, type InstanceSet } from '../../../../test/support/ha/instance-set.ts';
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

/** Returns whether an instance other than `owner` is seen to serve a group's shard before a fault has ended. */
export async function watchShard(
  instances: InstanceSet,
  groupId: string,
  owner: string,
  fault: Promise<unknown>,
): Promise<boolean> {
  const ended = Promise.allSettled([fault]);
  const url = `http://${instances.adminAddress(INSTANCE_HOSTS.find((host) => host !== owner) ?? owner)}/instances`;
  const hasMoved = async (): Promise<boolean> => {
    const response = await fetch(url, { signal: AbortSignal.timeout(WATCH_INTERVAL_MS) });
    const view = (await response.json()) as InstancesResponse;
    const shard = shardOf(groupId, view.shards.length);
    const host = view.instances.find(({ shards }) => shards.includes(shard))?.peerAddress;
    return host?.startsWith(`${owner}:`) === false && view.shards[shard]?.state === 'active';
  };
  while ((await Promise.race([ended, sleep(WATCH_INTERVAL_MS)])) === undefined)
    if (await hasMoved().catch(() => false)) return true;
  return false;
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
