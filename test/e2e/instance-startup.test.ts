import { expect } from 'chai';
import type { InstancesResponse } from '../../src/admin/api/types.ts';
import { FakeIo } from '../support/fake-io.ts';
import { FakeDeployment } from '../support/gateway/fake-deployment.ts';
import { freePorts } from '../support/oracle.ts';
import { startInProcess } from '../support/server/in-process-server.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const OTHER_SECRET = { 'ha.peer.secret': 'a-different-peer-secret' };

describe('a starting instance', () => {
  let deployment: FakeDeployment;
  beforeEach(async () => {
    deployment = await FakeDeployment.open({
      'offsets.topic.num.partitions': '4',
      'ha.heartbeat.interval.ms': '20',
      'ha.peer.secret': 'the-usual-peer-secret',
    });
  });
  afterEach(() => deployment.close());

  const outcomeOf = (settings = {}) =>
    deployment.start(settings).then(
      () => 'started',
      (error) => (/different values of ha.peer.secret/.test(error) ? 'refused' : String(error)),
    );

  describe('while the instance group rebalances', () => {
    // Kafka omits the members' metadata unless their group is stable.
    beforeEach(() => {
      for (const broker of deployment.cluster.brokers) {
        broker.on('DescribeGroups', ({ groups }) => ({
          groups: groups.map((groupId) => ({ groupId, groupState: 'PreparingRebalance' })),
        }));
      }
    });

    it('exits with a wrong secret, even if another new instance has the same one', async () => {
      const running = await deployment.start();
      const outcomes = await Promise.all([OTHER_SECRET, OTHER_SECRET, {}].map(outcomeOf));
      expect(outcomes).to.deep.equal(['refused', 'refused', 'started']);
      await deployment.balanced();
      expect((await running.get<InstancesResponse>('/instances')).instances).to.have.length(2);
    });

    it('is the only survivor, or exits, if it starts together with another secret', async () => {
      const outcomes = await Promise.all([OTHER_SECRET, {}].map(outcomeOf));
      expect(outcomes).to.have.members(['refused', 'started']);
      await deployment.balanced();
    });
  });

  /** Returns the ports of brokers 1 and 2 in Metadata, after sending a request to each. */
  async function brokerPorts(port: number): Promise<number[]> {
    const client = await deployment.connect({ host: '127.0.0.1', port });
    const { brokers } = await client.request('Metadata', { topics: [] });
    for (const broker of brokers)
      await (await deployment.connect(broker)).request('Metadata', { topics: [] });
    return brokers.map((broker) => broker.port);
  }

  it('listens for each broker on the port derived from its node id', async () => {
    const port = await freePorts(4);
    await deployment.start({ port: String(port) });
    expect(await brokerPorts(port)).to.deep.equal([port + 2, port + 3]);
  });

  it('exits if a node id is below gateway.first.node.id', async () => {
    const port = String((await freePorts(4)) + 3);
    expect(await outcomeOf({ port, 'gateway.first.node.id': '4' })).to.include(
      'is below gateway.first.node.id (4)',
    );
  });

  it('does not report a default value that is spelled out as a different setting', async () => {
    await deployment.start();
    await deployment.start({ 'gateway.first.node.id': '0' });
    expect(deployment.log.texts('error')).to.deep.equal([]);
    await deployment.start({ 'gateway.first.node.id': '1' });
    expect(deployment.log.texts('error').join()).to.include('different ports');
  });

  it('warns if its data directory holds a store, which it does not read', () =>
    inTemporaryFolder(async (folder) => {
      const warnings = () => deployment.log.texts('warn').join();
      await (await deployment.start({ 'data.dir': folder })).stop();
      await (await deployment.start({ store: 'level', 'data.dir': folder })).stop();
      expect(warnings()).not.to.include('headgate store import');
      await deployment.start({ 'data.dir': folder });
      expect(warnings()).to.include('headgate store import');
    }));

  it("starts no new store beside a gateway's store until that has been imported", () =>
    inTemporaryFolder(async (folder) => {
      const settings = { 'data.dir': folder };
      await (await deployment.start({ ...settings, store: 'level' })).stop();
      // The first refusal leaves an empty state topic behind.
      for (const attempt of ['first', 'second'])
        expect(await outcomeOf(settings), attempt).to.include(`${folder} holds this cluster's`);
      const flags = Object.entries({ ...deployment.settings, ...settings }).map(
        (pair) => `--set=${pair.join('=')}`,
      );
      const io = new FakeIo();
      expect(await io.run('store', 'import', ...flags), io.errors).to.equal(0);
      expect(await outcomeOf(settings)).to.equal('started');
      expect(await outcomeOf({ ...settings, 'ha.name': 'another' })).to.equal('started');
    }));

  it("starts no new store beside a gateway's store with another shard count", () =>
    inTemporaryFolder(async (folder) => {
      const settings = { 'data.dir': folder };
      const local = { ...settings, store: 'level', 'offsets.topic.num.partitions': '7' };
      await (await deployment.start(local)).stop();
      expect(await outcomeOf(settings)).to.include(`${folder} holds this cluster's`);
    }));

  it('starts a new store beside that of a standalone trial', () =>
    inTemporaryFolder(async (folder) => {
      const settings = { store: 'level', 'data.dir': folder };
      await (await startInProcess(settings, { processMetrics: false })).stop();
      expect(await outcomeOf({ 'data.dir': folder })).to.equal('started');
    }));

  it('keeps the broker ports after an import, with a setting that names no host', () =>
    inTemporaryFolder(async (folder) => {
      const port = await freePorts(3);
      const settings = { port: String(port), store: 'level', 'data.dir': folder };
      await (await deployment.start(settings)).stop();
      const flags = Object.entries({ ...deployment.settings, ...settings })
        .filter(([name]) => name !== 'ha.peer.secret')
        .flatMap((pair) => ['--set', pair.join('=')]);
      const io = new FakeIo();
      await io.run('store', 'import', ...flags);
      expect(io.output).to.match(/ha.name=headgate\n {2}gateway.first.node.id=1\n$/);
      await deployment.start({ port: String(port), 'gateway.first.node.id': '1' });
      expect(await brokerPorts(port)).to.deep.equal([port + 1, port + 2]);
    }));
});
