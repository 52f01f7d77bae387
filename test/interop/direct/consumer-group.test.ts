/** Stray consumers join a group in a loop. The cluster and Headgate have default settings. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { ClientConnection } from '../../../src/client/connection.ts';
import type { HostPort } from '../../../src/lib/host-port.ts';
import { decodeConsumerAssignment } from '../../../src/wire/classic-streams/consumer-protocol.ts';
import { DirectApplication, startDirectClient } from '../../support/direct/direct-application.ts';
import { extendedSuite } from '../../support/extended.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../support/ha/instance-set.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { StrayConsumers } from '../../support/kafka/stray-consumers.ts';
import { startKafka } from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { waitFor } from '../../support/wait-for.ts';
import { EOS } from './scenarios.ts';

const WAIT = { timeoutMs: 120_000, pause: () => sleep(250) };
const [FIRST] = INSTANCE_HOSTS;

extendedSuite('a group in direct mode as a consumer group, with three instances', function () {
  this.timeout(300_000);
  const cleanUps: (() => unknown)[] = [];
  let address: HostPort;
  let upstream: ClientConnection;
  let instances: InstanceSet;
  let app: DirectApplication;
  /** The same application, observed through an instance that is running. */
  let observed: () => DirectApplication;

  async function describeUpstream() {
    const { groups } = await upstream.request('DescribeGroups', { groups: [app.id] });
    return groups[0] ?? expect.fail('No group');
  }

  async function ownsItsInput(): Promise<boolean> {
    const { protocolType, groupState, members } = await describeUpstream();
    if (protocolType !== 'consumer' || groupState !== 'Stable') return false;
    return members
      .flatMap((member) => decodeConsumerAssignment(member.memberAssignment).assignedPartitions)
      .some(({ topic, partitions }) => topic === app.input && partitions.length === 2);
  }

  before(async function () {
    requireKafka(this);
    const broker = await startKafka(KAFKA_VERSION);
    cleanUps.push(() => broker.stop());
    address = { host: '127.0.0.1', port: Number(broker.address.split(':')[1]) };
    upstream = await ClientConnection.open(address, { clientId: 'test' });
    cleanUps.push(() => upstream.close());
    const folder = mkdtempSync(join(tmpdir(), 'headgate-direct-'));
    cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
    const client = startDirectClient(broker.address);
    cleanUps.push(() => client.kill());
    const flags = ['--upstream', broker.address];
    instances = await InstanceSet.create({ flags, hasBalancer: true });
    cleanUps.push(() => instances.destroy());
    await instances.start(...INSTANCE_HOSTS);
    await instances.settled();
    const cluster = { brokers: broker.address, folder, client };
    observed = () => {
      const admin = instances.adminAddress(instances.hosts[0] ?? FIRST);
      const coordinator = { bootstrap: instances.bootstrap, admin };
      return new DirectApplication('converted', cluster, coordinator, EOS);
    };
    app = observed();
    await app.run('a');
    await app.borrows('a');
    await waitFor('the placeholder', ownsItsInput, WAIT);
  });

  afterEach(function () {
    if (this.currentTest?.isFailed())
      console.log([...instances.warnings, ...app.problems()].join('\n'));
  });

  after(async () => {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  });

  it('admits no stray consumer while tasks move and its instance is killed', async () => {
    const strays = await StrayConsumers.connect(address, app.id, [app.input]);
    cleanUps.push(() => strays.close());
    await strays.during(async () => {
      await app.start('b');
      await app.settled(2);
      const { owner } = await instances.locate(app.id);
      await instances.stop(owner, 'SIGKILL');
      await instances.settled();
      await app.close('a');
      await observed().settled(1);
      await app.progresses();
    });
    console.log(`      The stray consumers tried to join ${strays.attempts} times`);
    expect([...strays.admitted]).to.deep.equal([]);
    expect(await ownsItsInput()).to.equal(true);
    await app.expectExactOutput();
    expect(app.events('uncaught')).to.deep.equal([]);
  });
});
