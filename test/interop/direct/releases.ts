/** Scenarios with the server and the library of the last release. */

import { expect } from 'chai';
import { DirectApplication, EXACTLY_ONCE } from '../../support/direct/direct-application.ts';
import { becomeBorrowers } from '../../support/direct/faults.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../support/ha/instance-set.ts';
import { releasedMainFile } from '../../support/released-build.ts';
import { brokerOutage } from './partial-outages.ts';
import { EOS, type Scenario } from './scenarios.ts';

const [CURRENT, EARLIER] = INSTANCE_HOSTS;

/** Restarts Headgate, as the last release in a rollback, while a member is cut off. */
function cutOffAcross(id: string, event: string, { isRollback = false } = {}): Scenario {
  return {
    id,
    title: `keeps exactly-once output exact with a cut-off member across ${event}`,
    options: { config: EXACTLY_ONCE },
    async run(app, gateway) {
      const main = isRollback ? await releasedMainFile() : undefined;
      await app.run('a', 'b');
      await becomeBorrowers(app, gateway, 'a', 'b');
      gateway.meter.cutOff(`${app.id}-b`);
      await gateway.kill();
      await gateway.start([], main);
      await app.settled(1);
      await app.progresses();
      gateway.meter.restore();
      await app.settled(2);
      await app.expectExactOutput();
    },
  };
}

export const ROLLBACK = cutOffAcross('rollback', 'a rollback', { isRollback: true });

export const RELEASED_SERVER: Scenario = {
  ...cutOffAcross('released-server', 'a restart, with the released server'),
  open: async ({ folder, brokers }) =>
    MeteredGateway.open(folder, ['--upstream', brokers], await releasedMainFile()),
};

/** This scenario and the next must run in a JVM with the released library. */
export const RELEASED_LIBRARY = cutOffAcross(
  'released-library',
  'a restart, with the released library',
);

export const SILENT_LIBRARY = brokerOutage(
  'silent-library',
  'keeps the members with the released library while no broker is reachable',
);

export const BESIDE_RELEASE: Scenario = {
  id: 'beside-release',
  title: 'lends and keeps exactly-once output exact beside a released instance',
  options: EOS,
  async run({ id, cluster }) {
    const flags = ['--upstream', cluster.brokers, '--set', `ha.name=${id}`];
    const instances = await InstanceSet.create({ flags, hasBalancer: false });
    try {
      await instances.start(CURRENT);
      const port = instances.bootstrapAddresses[0]?.port;
      const bootstrap = `${CURRENT}:${port},${EARLIER}:${port}`;
      const admin = instances.adminAddress(CURRENT);
      const app = new DirectApplication(id, cluster, { bootstrap, admin }, EOS);
      await app.run('a');
      await app.borrows('a');
      await instances.startReleased(EARLIER);
      await instances.settled();
      await app.start('b');
      await app.group(
        'both members with a task',
        ({ members }) =>
          members.filter(({ assigned }) => assigned.active.length === 1).length === 2,
      );
      await app.progresses();
      await app.borrows('a', 'b');
      const expectTasksKept = app.watchTasks('a');
      // Each release owns the group in turn, and takes it over from the other.
      await instances.stop(CURRENT, 'SIGTERM');
      await instances.settled();
      await app.progresses();
      await app.borrows('a', 'b');
      await instances.start(CURRENT);
      await instances.settled();
      await instances.stop(EARLIER, 'SIGKILL');
      await instances.settled();
      const identity = await app.identity();
      await app.close('b');
      await app.settled(1);
      await app.progresses();
      expect(await app.identity(), 'the identity after the move').not.to.equal(identity);
      await app.borrows('a');
      expectTasksKept();
      await app.expectExactOutput();
      await app.stop();
    } finally {
      await instances.destroy();
    }
  },
};
