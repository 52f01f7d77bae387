import { setTimeout as sleep } from 'node:timers/promises';
import { INSTANCE_HOSTS } from '../../../../test/support/ha/instance-set.ts';
import { waitFor } from '../../../../test/support/wait-for.ts';
import { type Deployment, FAILOVER_MS } from '../headgate-faults.ts';
import type { OverlappingEvent } from './events.ts';

/** This outlasts the longest failure of a broker, and the failover that follows it. */
const WAIT = { timeoutMs: 240_000, pause: () => sleep(1000) };

/** Resolves when all instances serve their shards again. */
export async function strikeHeadgate(
  deployment: Omit<Deployment, 'removePlaceholders'>,
  { action, target, lengthMs, choice }: OverlappingEvent<'headgate'>,
  begin: (subject: string) => void,
): Promise<void> {
  const { instances, upstream, start, report } = deployment;
  const chosen = INSTANCE_HOSTS[choice % INSTANCE_HOSTS.length] ?? INSTANCE_HOSTS[0];
  const hosts = target === 'all' ? INSTANCE_HOSTS : [chosen];
  // The admin API fails while a broker or a peer is unreachable.
  const settled = () =>
    waitFor('Headgate to recover', () => instances.settled().catch(() => undefined), WAIT);
  begin(hosts.join());
  report('headgateFails');
  if (action === 'restart') {
    for (const host of hosts) {
      await instances.stop(host, 'SIGTERM');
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
    // A lost instance closes no connection until its peers and HAProxy have given up on it.
    if (action === 'lose') instances.freeze(chosen);
    if (action === 'lose') await sleep(FAILOVER_MS + lengthMs);
    await Promise.all(hosts.map((host) => instances.stop(host, 'SIGKILL')));
    if (action === 'kill') await sleep(lengthMs);
    await start(...hosts);
  }
  await settled();
  report('headgateRecovered');
}
