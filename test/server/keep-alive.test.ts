import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { withGatewayApp } from '../support/gateway/gateway-app.ts';
import { openServer, serving } from '../support/server/open-server.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

const ESTABLISHED = '01';
const TIMER = { retransmit: '01', keepAlive: '02' };
const TICKS_PER_SECOND = 100;

/** Reads the kernel's timer, because Node.js cannot read socket options. Infinity if it is unset. */
function secondsUntilProbe(side: 'local' | 'remote', port: number): Promise<number> {
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  return waitFor('an idle connection', async () => {
    for (const line of readFileSync('/proc/net/tcp', 'utf8').split('\n')) {
      const [, local, remote, state, , timer = ''] = line.trim().split(/\s+/);
      if (state !== ESTABLISHED || !{ local, remote }[side]?.endsWith(suffix)) continue;
      const [kind, ticks = ''] = timer.split(':');
      if (kind === TIMER.keepAlive) return Number.parseInt(ticks, 16) / TICKS_PER_SECOND;
      if (kind !== TIMER.retransmit) return Number.POSITIVE_INFINITY;
    }
    return undefined;
  });
}

describe('TCP keep-alive', () => {
  before(function () {
    if (process.platform !== 'linux') this.skip();
  });

  it('probes an idle client within 15 s', async () => {
    const { listener, port } = await openServer(serving(new Map()));
    const client = await WireClient.connect(port);
    try {
      await waitFor('one open connection', () => listener.connections === 1);
      expect(await secondsUntilProbe('local', port)).to.be.at.most(15);
    } finally {
      client.destroy();
      await waitFor('the connection to close', () => listener.connections === 0);
      await listener.stop(0);
    }
  });

  it('probes an idle broker within 30 s', async () => {
    const cluster = await FakeCluster.open(systemClock);
    await withGatewayApp(cluster, {}, async () => {
      expect(await secondsUntilProbe('remote', cluster.broker(1).port)).to.be.at.most(30);
    }).finally(() => cluster.stop());
  });
});
