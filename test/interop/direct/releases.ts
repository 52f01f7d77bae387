/** Scenarios with the servers and the library of earlier releases. */

import { expect } from 'chai';
import { DirectApplication, EXACTLY_ONCE } from '../../support/direct/direct-application.ts';
import { becomeBorrowers } from '../../support/direct/faults.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../support/ha/instance-set.ts';
import {
  ALL_RELEASES,
  DIRECT_RELEASES,
  RELEASES,
  type Release,
  releasedMainFile,
} from '../../support/released-build.ts';
import { brokerOutage } from './partial-outages.ts';
import { EOS, type Scenario } from './scenarios.ts';

const [CURRENT, EARLIER] = INSTANCE_HOSTS;

/** Restarts Headgate, as this release if there is one, while a member is cut off. */
function cutOffAcross(id: string, event: string, release?: Release): Scenario {
  return {
    id,
    title: `keeps exactly-once output exact with a cut-off member across ${event}`,
    options: { config: EXACTLY_ONCE },
    async run(app, gateway) {
      const main = release && (await releasedMainFile(release));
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

/** Runs an application with one instance of this checkout, to which `run` adds the release. */
function beside(
  release: Release,
  title: string,
  run: (app: DirectApplication, instances: InstanceSet) => Promise<void>,
): Scenario {
  return {
    id: `beside-${release}`,
    title: `${title} beside an instance of ${release}`,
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
        await run(app, instances);
        await app.expectExactOutput();
        await app.stop();
      } finally {
        await instances.destroy();
      }
    },
  };
}

async function scaleOut(app: DirectApplication): Promise<void> {
  await app.start('b');
  await app.group(
    'both members with a task',
    ({ members }) => members.filter(({ assigned }) => assigned.active.length === 1).length === 2,
  );
  await app.progresses();
}

export const ROLLBACKS = ALL_RELEASES.map((release) =>
  cutOffAcross(`restart-${release}`, `a rollback to ${release}`, release),
);

/** Each of these scenarios must run in a JVM with the library of its release. */
export const RELEASED_LIBRARIES = DIRECT_RELEASES.map((release) =>
  cutOffAcross(`library-${release}`, `a restart, with the library of ${release}`),
);

export const SILENT_LIBRARY = brokerOutage(
  'silent-library',
  'keeps a member with a released library that an outage of the brokers has silenced',
);

export const RELEASED_SERVERS = DIRECT_RELEASES.map(
  (release): Scenario => ({
    ...cutOffAcross(`server-${release}`, `a restart, with the server of ${release}`),
    open: async ({ folder, brokers }) =>
      MeteredGateway.open(folder, ['--upstream', brokers], await releasedMainFile(release)),
  }),
);

export const BESIDE_RELEASES: readonly Scenario[] = [
  ...RELEASES.map((release) =>
    beside(release, 'lends nothing and keeps exactly-once output exact', async (app, instances) => {
      await app.metricBecomes('a', 'direct-commits-available', 0);
      await scaleOut(app);
      await instances.stop(EARLIER, 'SIGTERM');
      await app.borrows('a', 'b');
    }),
  ),
  ...DIRECT_RELEASES.map((release) =>
    beside(release, 'lends and keeps exactly-once output exact', async (app, instances) => {
      await instances.settled();
      await scaleOut(app);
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
    }),
  ),
];
