import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { shardOf } from '../../machines/model/ids.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeIo } from '../support/fake-io.ts';
import type { FakeKafka } from '../support/fake-kafka/fake-kafka.ts';
import { FakeDeployment, joinMember } from '../support/gateway/fake-deployment.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { STATE_TOPIC } from '../support/store/kafka-instance.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const SHARDS = 50;
const GROUP_RESOURCE = 32;

describe('faults of the Kafka store', function () {
  this.timeout(60_000);
  let deployment: FakeDeployment;
  let kafka: FakeKafka;
  let io: FakeIo;
  beforeEach(async () => {
    deployment = await FakeDeployment.open();
    kafka = deployment.cluster.kafka;
    io = new FakeIo();
  });
  afterEach(() => deployment.close());
  const upstream = () => `--upstream=${deployment.settings['upstream.bootstrap.servers']}`;
  const wipe = (shard: number) => {
    const partition = kafka.partition(STATE_TOPIC, shard);
    partition.deleteBefore(partition.endOffset);
  };

  it('serves the intact shards, reports the damaged ones, and loads them after a repair', async () => {
    const first = await deployment.start();
    await joinMember(await deployment.connect(first.address), 'app');
    await first.stop();
    for (const shard of [0, 7]) wipe(shard);
    const configs = kafka.topics.get(STATE_TOPIC)?.configs ?? {};
    configs['cleanup.policy'] = 'delete';

    const { adminUrl, coordinator } = await deployment.start();
    expect((await fetch(`${adminUrl}/health/ready`)).status).to.equal(200);
    expect(coordinator.view('app')?.group.members.size).to.equal(1);
    const metrics = await (await fetch(`${adminUrl}/metrics`)).text();
    expect(metrics.match(/^headgate_store_(shard|topic).* 1$/gm)).to.deep.equal([
      'headgate_store_topic_problem{topic="headgate-state",problem="cleanup.policy"} 1',
      'headgate_store_shard_damaged{shard="0"} 1',
      'headgate_store_shard_damaged{shard="7"} 1',
    ]);
    expect(await io.run('store', 'repair', upstream())).to.equal(1);
    expect(io.errors).to.include('are damaged: 0, 7.').and.not.include('Cannot repair');
    expect(await io.run('store', 'repair', upstream(), '--accept-data-loss')).to.equal(1);
    expect(io.errors).to.include('Set cleanup.policy=compact');
    configs['cleanup.policy'] = 'compact';
    expect(await io.run('store', 'repair', upstream(), '--accept-data-loss')).to.equal(0);
    await deployment.balanced();
    expect(coordinator.view('app')?.group.members.size).to.equal(1);
  });

  for (const count of [SHARDS - 1, SHARDS + 1]) {
    it(`refuses to repair with ${count} shards when no claim is left to tell the count`, async () => {
      await (await deployment.start()).stop();
      for (let shard = 0; shard < SHARDS; shard++) wipe(shard);
      const setting = `--set=offsets.topic.num.partitions=${count}`;
      for (const flags of [[], ['--accept-data-loss']]) {
        io = new FakeIo();
        expect(await io.run('store', 'repair', upstream(), setting, ...flags)).to.equal(1);
        expect(io.errors).to.include(`it has ${SHARDS} partitions`).and.include('--config');
      }
      expect(await io.run('store', 'repair', upstream(), '--accept-data-loss')).to.equal(0);
    });
  }

  it('repairs a store without claims whose topic has a surplus partition', async () => {
    kafka.createTopic(STATE_TOPIC, SHARDS + 1, { 'cleanup.policy': 'compact' });
    for (let shard = 0; shard < SHARDS; shard++) {
      kafka.partition(STATE_TOPIC, shard).put(Buffer.from('lost'), null);
      wipe(shard);
    }
    expect(await io.run('store', 'repair', upstream(), '--accept-data-loss')).to.equal(0);
    expect(await io.run('store', 'repair', upstream()), io.errors).to.equal(0);
  });

  it('names the damaged shard that fails a backup, and recovers from an earlier one', () =>
    inTemporaryFolder(async (folder) => {
      const path = (name: string) => join(folder, name);
      const first = await deployment.start();
      const backUp = (name: string) =>
        io.run('store', 'backup', path(name), `--admin=127.0.0.1:${first.adminAddress?.port}`);
      await joinMember(await deployment.connect(first.address), 'app');
      expect(await backUp('good'), io.errors).to.equal(0);
      wipe(shardOf('app', SHARDS));
      expect(await backUp('bad')).to.equal(1);
      expect(io.errors).to.include(`Shard ${shardOf('app', SHARDS)} of the topic ${STATE_TOPIC}`);
      expect(existsSync(path('bad'))).to.equal(false);

      await first.stop();
      kafka.createTopic(STATE_TOPIC, SHARDS, { 'cleanup.policy': 'compact' });
      expect(await io.run('store', 'restore', path('good'), path('data'))).to.equal(0);
      const code = await io.run('store', 'import', upstream(), `--data-dir=${path('data')}`);
      expect(code, io.errors).to.equal(0);
      const { coordinator } = await deployment.start();
      expect(coordinator.view('app')?.group.members.size).to.equal(1);
    }));

  it('makes a client retry a config change whose shard is lost during the write', async () => {
    const { address } = await deployment.start();
    const alter = async () => {
      const configs = [{ name: 'streams.num.standby.replicas', configOperation: 0, value: '1' }];
      const resources = [{ resourceType: GROUP_RESOURCE, resourceName: 'app', configs }];
      const connection = await deployment.connect(address);
      const { responses } = await connection.request('IncrementalAlterConfigs', { resources });
      return responses.map(({ errorCode }) => errorCode);
    };
    for (const transaction of kafka.transactions.values()) transaction.epoch++;
    expect(String(await rejectionOf(alter()))).to.include('closed');
    expect(await waitFor('the retry', () => alter().catch(() => undefined))).to.deep.equal([
      ERROR_CODES.NONE,
    ]);
  });
});
