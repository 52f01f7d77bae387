import { expect } from 'chai';
import { createReachability } from '../../src/app/reachability.ts';
import type { Disturbances } from '../../src/gateway/disturbances.ts';
import { GatewayFixture } from '../support/gateway/gateway-fixture.ts';

describe('createReachability()', () => {
  it('counts the time for which the cluster has been reached from the start of the gateway', async () => {
    const fixture = await GatewayFixture.start();
    try {
      const port = createReachability({
        gateway: fixture.running.gateway,
        slowLogins: undefined,
        remoteClients: () => undefined,
        disturbances: {} as Disturbances,
      });
      await fixture.clock.advance(100);
      expect(port.clusterReachedForMs()).to.equal(100);
    } finally {
      await fixture.stop();
    }
  });
});
