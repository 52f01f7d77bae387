import { expect } from 'chai';
import type { TopicProblem } from '../../../src/store/kafka/topic-monitor.ts';
import { UpstreamError } from '../../../src/upstream/upstream-error.ts';
import type { RequestOf } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { FakeKafka } from '../../support/fake-kafka/fake-kafka.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { batchOf } from '../../support/store/group-records.ts';
import {
  JOURNAL_TOPIC,
  KafkaInstance,
  loadRecords,
  STATE_TOPIC,
  targetRecords,
} from '../../support/store/kafka-instance.ts';
import { waitFor } from '../../support/wait-for.ts';

type NewTopic = RequestOf<'CreateTopics'>['topics'][number];

const CHECK_MS = 10_000;

describe("the Kafka store's topics", () => {
  let kafka: FakeKafka;
  beforeEach(() => {
    kafka = new FakeKafka();
    kafka.brokerCount = 3;
    kafka.replicationFactor = 3;
  });
  const open = (...shards: number[]) => new KafkaInstance(kafka).open(shards);
  const configsOf = (topic: string) => kafka.topics.get(topic)?.configs ?? {};
  const problemsOf = ({ health }: Awaited<ReturnType<typeof open>>) =>
    health.topics.flatMap(({ topic, problems }) => problems.map((problem) => [topic, problem]));
  const override = (name: string, respond: (body: never) => object | undefined): void => {
    const handle = kafka.handle.bind(kafka);
    kafka.handle = (api, body) =>
      ((api === name ? respond(body as never) : undefined) as never) ?? handle(api, body);
  };

  const changes: [topic: string, config: string, value: string, problem?: TopicProblem][] = [
    [STATE_TOPIC, 'cleanup.policy', 'delete'],
    [STATE_TOPIC, 'unclean.leader.election.enable', 'true'],
    [STATE_TOPIC, 'max.message.bytes', '2000'],
    [STATE_TOPIC, 'min.insync.replicas', '3'],
    [STATE_TOPIC, 'min.insync.replicas', '1', 'replication'],
    [JOURNAL_TOPIC, 'cleanup.policy', 'compact'],
    [JOURNAL_TOPIC, 'max.message.bytes', '2000'],
  ];
  for (const [topic, name, value, problem = name] of changes) {
    it(`report ${name}=${value} on ${topic} while it lasts, and stay in use`, async () => {
      const owner = await open(0, 1);
      const before = { ...configsOf(topic) };
      configsOf(topic)[name] = value;
      await owner.instance.clock.advance(3 * CHECK_MS);
      expect(problemsOf(owner)).to.deep.equal([[topic, problem]]);
      const warnings = owner.instance.log.texts('warn');
      expect(warnings.map((text) => text.includes(topic))).to.deep.equal([true]);
      const records = targetRecords(50, 10);
      await owner.recordLog.append([batchOf(1, ...records)]);
      expect(await loadRecords((await open()).recordLog, 1)).to.deep.equal(records);
      Object.assign(configsOf(topic), before);
      await owner.instance.clock.advance(CHECK_MS);
      expect(problemsOf(owner)).to.deep.equal([]);
    });
  }

  it('report that they are deleted, and that the state topic is created again', async () => {
    const store = await open();
    kafka.topics.clear();
    await store.instance.clock.advance(CHECK_MS);
    await waitFor('both problems', () => problemsOf(store).length >= 2, {
      pause: () => store.instance.clock.settle(),
    });
    expect(problemsOf(store)).to.deep.equal([
      [STATE_TOPIC, 'deleted'],
      [JOURNAL_TOPIC, 'deleted'],
    ]);
    await open();
    await store.instance.clock.advance(CHECK_MS);
    expect(problemsOf(store)).to.deep.equal([[STATE_TOPIC, 'recreated']]);
    expect(store.instance.log.texts('warn').join()).to.include('journal was created again');
  });

  it('report a lost right to describe their configs, and stay in use', async () => {
    await open(0);
    override('DescribeConfigs', () => ({
      results: [{ errorCode: ERROR_CODES.TOPIC_AUTHORIZATION_FAILED }],
    }));
    expect(problemsOf(await open(0, 1))).to.deep.equal([
      [STATE_TOPIC, 'access'],
      [JOURNAL_TOPIC, 'access'],
    ]);
  });

  it('are created although the first request times out', async () => {
    const instance = new KafkaInstance(kafka);
    let requestCount = 0;
    override('CreateTopics', () => {
      if (requestCount++ > 0) return undefined;
      instance.clock.pause(30_000);
      throw new UpstreamError('timeout', 'timed out');
    });
    await instance.open();
    expect([...kafka.topics.keys()]).to.have.members([STATE_TOPIC, JOURNAL_TOPIC]);
  });

  it("take their timestamps from the broker, so that an instance's clock cannot fail a write", async () => {
    await open(0);
    for (const topic of [STATE_TOPIC, JOURNAL_TOPIC])
      expect(configsOf(topic)).to.include({ 'message.timestamp.type': 'LogAppendTime' });
  });

  it('cannot be used without transactions, and the error names the local store', async () => {
    override('InitProducerId', () => {
      throw new UpstreamError('unsupported', 'Cannot send InitProducerId upstream');
    });
    expect(String(await rejectionOf(open(0)))).to.match(
      /InitProducerId.*single instance with store=level/,
    );
  });

  describe('under a policy', () => {
    const rejectIf = (isRejected: (topic: NewTopic) => boolean) =>
      override('CreateTopics', ({ topics }: RequestOf<'CreateTopics'>) => {
        const error = { errorCode: ERROR_CODES.POLICY_VIOLATION, errorMessage: 'Ask the admins' };
        return topics.some(isRejected) ? { topics: [error] } : undefined;
      });
    const tuning = ['min.insync.replicas', 'segment.ms', 'segment.bytes'];
    const kept = (topic: string) => tuning.filter((name) => name in configsOf(topic));

    it('omit only the configs that it rejects', async () => {
      const forbidden = ['segment.bytes', 'unclean.leader.election.enable', 'compression.type'];
      rejectIf(({ configs }) => configs.some(({ name }) => forbidden.includes(name)));
      await open(0);
      for (const topic of [STATE_TOPIC, JOURNAL_TOPIC])
        expect(kept(topic)).to.deep.equal(['min.insync.replicas', 'segment.ms']);
    });

    it("take the broker's replication factor if it rejects others", async () => {
      rejectIf(({ replicationFactor }) => replicationFactor !== -1);
      await open(0);
      expect(kept(STATE_TOPIC)).to.deep.equal(['segment.ms', 'segment.bytes']);
    });

    it('are left to the operator if it rejects everything', async () => {
      rejectIf(() => true);
      expect(String(await rejectionOf(open()))).to.include(
        '(POLICY_VIOLATION: Ask the admins). For a new store, lower offsets.topic.num.partitions if the cluster limits partitions, or change ha.name if it has a naming rule. Otherwise, create the topic yourself with 2 partitions and cleanup.policy=compact',
      );
    });

    it('are reported with the configs that they lack', async () => {
      rejectIf(({ configs }) => configs.some(({ name }) => name.startsWith('retention.')));
      expect((await open(0)).instance.log.texts('warn')).to.deep.equal([
        `The topic ${JOURNAL_TOPIC} has the broker's defaults for retention.ms, retention.bytes, because the cluster rejects Headgate's values (POLICY_VIOLATION: Ask the admins). Set the closest values that it allows. See "Topics" in docs/reference/gateway.md.`,
      ]);
    });

    it('are requested only once if their partition count is invalid', async () => {
      let requestCount = 0;
      override('CreateTopics', () => {
        requestCount++;
        return {
          topics: [{ errorCode: ERROR_CODES.INVALID_PARTITIONS, errorMessage: 'Too many' }],
        };
      });
      expect(String(await rejectionOf(open()))).to.match(
        /Too many.*lower offsets\.topic\.num\.partitions/,
      );
      expect(requestCount).to.equal(1);
    });
  });
});
