import { randomBytes } from 'node:crypto';
import { expect } from 'chai';
import { BuiltInStore } from '../../../src/description/built-in-store.ts';
import { CLAIM_KEY, decodeClaim, decodeJournalRecord } from '../../../src/store/kafka/format.ts';
import { toJson } from '../../../src/store/layout.ts';
import { StoreError } from '../../../src/store/store-error.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { FakeKafka } from '../../support/fake-kafka/fake-kafka.ts';
import { fc } from '../../support/fast-check.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import {
  JOURNAL_TOPIC,
  KafkaInstance,
  loadRecords,
  STATE_TOPIC,
  setOverride,
} from '../../support/store/kafka-instance.ts';

/** With two shards, group "g" is in shard 1. */
describe('the Kafka store', () => {
  let kafka: FakeKafka;
  beforeEach(() => {
    kafka = new FakeKafka();
  });
  const open = (...shards: number[]) => new KafkaInstance(kafka).open(shards);

  it('creates its topics when several instances start together', async () => {
    kafka.brokerCount = 3;
    const [first, second] = await Promise.all([open(0), open(1)]);
    expect(first.storeId).to.equal(second.storeId);
    expect(kafka.topics.get(STATE_TOPIC)?.configs).to.include({
      'cleanup.policy': 'compact',
      'min.insync.replicas': '2',
      'unclean.leader.election.enable': 'false',
    });
    expect(kafka.topics.get(JOURNAL_TOPIC)?.configs).to.include({ 'retention.ms': '604800000' });
  });

  it('logs that it creates the topics, because no port opens until it has finished', async () => {
    const stores = [await open(0), await open(1)];
    expect(stores.map(({ instance }) => instance.log.texts('info'))).to.deep.equal([
      ['Creating the topics of the Kafka store'],
      [],
    ]);
  });

  it('says what to check if the brokers name no transaction coordinator', async () => {
    const instance = new KafkaInstance(kafka);
    const failLookups = (): void =>
      instance.interceptNext('FindCoordinator', async (send) => {
        failLookups();
        return { ...(await send()), errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE };
      });
    failLookups();
    expect(String(await rejectionOf(instance.open()))).to.contain(
      'transaction.state.log.replication.factor',
    );
  });

  describe('refuses to open, and changes nothing, with', () => {
    const putClaim = (value: Buffer | null) => () =>
      kafka.partition(STATE_TOPIC, 0).commit(CLAIM_KEY, value);
    const cases: Record<
      string,
      { error: string; shardCount?: number; prepare?(instance: KafkaInstance): unknown }
    > = {
      'more shards': {
        shardCount: 3,
        error: 'it has 2 partitions, but offsets.topic.num.partitions is 3',
      },
      'fewer shards': {
        shardCount: 1,
        error: 'written with offsets.topic.num.partitions=2, not 1',
      },
      'a newer format': { prepare: putClaim(toJson({ format: 2 })), error: 'Upgrade Headgate' },
      'a deleted state topic': {
        prepare: () => kafka.topics.delete(STATE_TOPIC),
        error: 'headgate-state has been deleted',
      },
      'a missing ACL': {
        prepare: (instance) =>
          instance.interceptNext('FindCoordinator', async (send) => ({
            ...(await send()),
            errorCode: ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
          })),
        error: 'Write on the transactional ids that start with "headgate-"',
      },
    };
    for (const [name, { error, shardCount, prepare }] of Object.entries(cases)) {
      it(name, async () => {
        await open(0, 1);
        const instance = new KafkaInstance(kafka, shardCount);
        prepare?.(instance);
        expect(String(await rejectionOf(instance.open()))).to.include(error);
        expect(['Metadata', 'DescribeConfigs', 'Fetch', 'FindCoordinator']).to.include.members(
          instance.sent,
        );
      });
    }
  });

  for (const [topic, name, value] of [
    [STATE_TOPIC, 'cleanup.policy', 'compact,delete'],
    [STATE_TOPIC, 'unclean.leader.election.enable', 'true'],
    [JOURNAL_TOPIC, 'cleanup.policy', 'compact'],
  ] as const) {
    it(`refuses a new store whose topic ${topic} has ${name}=${value}`, async () => {
      await open();
      Object.assign(kafka.topics.get(topic)?.configs ?? {}, { [name]: value });
      expect(String(await rejectionOf(open()))).to.include(`it has ${name}=${value}. Set ${name}=`);
    });
  }

  for (const [brokerCount, replicas, minInSync, warnings] of [
    [3, 1, 2, 1],
    [3, 3, 1, 1],
    [3, 3, 2, 0],
    [1, 1, 1, 0],
  ] as const) {
    it(`${warnings ? 'warns about' : 'accepts'} replication factor ${replicas} with min.insync.replicas=${minInSync} in a cluster of ${brokerCount}`, async () => {
      kafka.brokerCount = brokerCount;
      kafka.replicationFactor = replicas;
      kafka.createTopic(STATE_TOPIC, 2, {
        'cleanup.policy': 'compact',
        'min.insync.replicas': String(minInSync),
      });
      kafka.createTopic(JOURNAL_TOPIC, 2);
      expect((await open()).instance.log.texts('warn')).to.have.length(warnings);
    });
  }

  it('ignores surplus partitions only once a claim records the shard count', async () => {
    await open();
    const narrow = () => new KafkaInstance(kafka, 1).open([0]);
    expect(String(await rejectionOf(narrow()))).to.include('it has 2 partitions');
    kafka
      .partition(STATE_TOPIC, 0)
      .commit(CLAIM_KEY, toJson({ format: 1, shards: 1, storeId: 's' }));
    expect((await narrow()).storeId).to.equal('s');
  });

  it('moves group configs with their shard, and rejects changes on the previous owner', async () => {
    const first = await open(1);
    await setOverride(first, 'group', 'g', '1');
    const second = await open();
    const changed: string[] = [];
    second.keyValues.overrides.onChange((_, name) => changed.push(name));
    await loadRecords(second.recordLog, 1);
    expect(changed).to.deep.equal(['g']);
    expect([...second.keyValues.overrides.of('group', 'g')]).to.deep.equal([['setting', '1']]);

    expect(String(await rejectionOf(setOverride(first, 'group', 'g', '2')))).to.include(
      'PRODUCER_FENCED',
    );
    expect(first.lost).to.deep.equal([1]);
    expect(first.keyValues.overrides.names('group')).to.deep.equal([]);
    await setOverride(second, 'group', 'g', null);
    expect((await open(1)).keyValues.overrides.names('group')).to.deep.equal([]);
  });

  it('applies broker configs on every instance, at startup and within 5 s of a change', async () => {
    const owner = await open(0);
    await setOverride(owner, 'broker', '', '1');
    const { keyValues, instance } = await open();
    const current = () => keyValues.overrides.of('broker', '').get('setting') ?? null;
    expect(current()).to.equal('1');
    for (const value of ['2', null]) {
      await setOverride(owner, 'broker', '', value);
      await instance.clock.advance(5_000);
      expect(current()).to.equal(value);
    }
  });

  it('moves the versions of a description with their shard, and refuses one that is too large', async () => {
    kafka.createTopic(STATE_TOPIC, 2, { 'cleanup.policy': 'compact', 'max.message.bytes': '2000' });
    const descriptionsOf = async (...shards: number[]) => {
      const { keyValues, instance } = await open(...shards);
      return new BuiltInStore(keyValues, instance.clock, 2);
    };
    const description = (id: string) => ({ subtopologies: [{ id, nodes: [] }], globalStores: [] });
    const first = await descriptionsOf(1);
    const incompressible = description(randomBytes(4000).toString('hex'));
    expect(String(await rejectionOf(first.setTopology('g', 0, incompressible)))).to.include(
      'max.message.bytes=2000',
    );
    for (const epoch of [1, 2, 3])
      await first.setTopology('g', epoch, description('x'.repeat(8000)));
    const versions = await first.versions('g');
    expect(versions.map(({ version }) => version)).to.deep.equal([2, 3]);
    expect(await (await descriptionsOf(1)).versions('g')).to.deep.equal(versions);
    expect(String(await rejectionOf((await descriptionsOf()).versions('g')))).to.include(
      'does not own shard 1',
    );
  });

  it('rejects arbitrary bytes as a claim, and skips them in the journal', () =>
    fc.assert(
      fc.property(fc.oneof(fc.json(), fc.string()), (text) => {
        expect(() => decodeClaim(Buffer.from(text), STATE_TOPIC, 2)).to.throw(StoreError);
        expect(decodeJournalRecord(Buffer.from('g'), Buffer.from(text))).to.deep.equal({});
      }),
    ));
});
