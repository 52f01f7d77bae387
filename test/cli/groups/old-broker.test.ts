import { expect } from 'chai';
import { systemClock } from '../../../src/lib/clock.ts';
import { apis } from '../../../src/wire/apis.ts';
import { FakeIo } from '../../support/fake-io.ts';
import { FakeBroker } from '../../support/fake-kafka/fake-broker.ts';

describe('headgate groups with the address of a broker that has no streams groups', () => {
  const host = '127.0.0.1';
  let broker: FakeBroker;

  before(async () => {
    const versions = new Map(
      Object.entries(apis)
        .filter(([name]) => !name.startsWith('Streams'))
        .map(([, { key, minVersion: min, maxVersion: max }]) => [key, { min, max }]),
    );
    broker = await FakeBroker.open({ nodeId: 1, clusterId: 'c', clock: systemClock, versions });
    const node = { nodeId: 1, host, port: broker.port };
    broker.on('Metadata', () => ({ brokers: [node], topics: [] }));
    broker.on('ListGroups', () => ({ groups: [] }));
    broker.on('FindCoordinator', ({ coordinatorKeys }) => ({
      coordinators: coordinatorKeys.map((key) => ({ key, ...node })),
    }));
  });
  after(() => broker.stop());

  for (const [command, exitCode] of [
    ['describe g', 1],
    ['members g', 1],
    ['config g', 1],
    ['list', 0],
  ] as const) {
    it(`${command} advises the gateway's address`, async () => {
      const io = new FakeIo();
      const bootstrap = `--bootstrap=${host}:${broker.port}`;
      expect(await io.run('groups', ...command.split(' '), bootstrap)).to.equal(exitCode);
      expect(io.errors).to.contain(
        "does not support streams groups. Use the address of the Headgate gateway, not a broker's.",
      );
    });
  }
});
