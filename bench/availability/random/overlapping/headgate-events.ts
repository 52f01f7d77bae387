import { setTimeout as sleep } from 'node:timers/promises';
import { INSTANCE_HOSTS } from '../../../../test/support/ha/instance-set.ts';
import { waitFor } from '../../../../test/support/wait-for.ts';
import { type Deployment, FAILOVER_MS } from '../headgate-faults.ts';
import type { OverlappingEvent } from './events.ts';
import type { Fleet } from './fleet.ts';

/** This outlasts the longest failure of a broker, and the failover that follows it. */
const WAIT = { timeoutMs: 240_000, pause: () => sleep(1000) };

/** Resolves when all instances serve their shards again. */
export async function strikeHeadgate(
  deployment: Omit<Deployment, 'removePlaceholders'>,
  { action, target, lengthMs, choice }: OverlappingEvent<'headgate'>,
  fleet: Pick<Fleet, 'hideCloses'>,
  begin: (subject: string) => void,
): Promise<void> {
  const { instances, upstream, start, report } = deployment;
  const chosen = INSTANCE_HOSTS[choice % INSTANCE_HOSTS.length] ?? INSTANCE_HOSTS[0];
  const hosts = target === 'all' ? INSTANCE_HOSTS : [chosen];
  // The admin API fails while a broker or a peer is unreachable.
  const settled = () =>
    waitFor('Headgate to recover', () => instances.settled().catch(() => undefined), WAIT);
  const stop = async (host: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> => {
    const status = await instances.stop(host, signal);
    if (status !== (signal === 'SIGTERM' ? 0 : signal))
      throw new Error(`After ${signal}, the status of Headgate on ${host} was ${status}.`);
  };
  begin(hosts.join());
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
