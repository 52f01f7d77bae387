import { expect } from 'chai';
import type {
  ClassicAssignment,
  ClassicSubscription,
  ClassicTask,
} from '../../machines/model/classic-metadata.ts';
import { decodeAssignment, encodeAssignment } from '../../src/wire/classic-streams/assignment.ts';
import {
  decodeConsumerSubscription,
  encodeConsumerSubscription,
} from '../../src/wire/classic-streams/consumer-protocol.ts';
import { decodeSubscription } from '../../src/wire/classic-streams/subscription.ts';
import { WireError } from '../../src/wire/wire-error.ts';
import { fc } from '../support/fast-check.ts';
import { subscriptionOf } from '../support/machines/classic-requests.ts';
import { encodeSubscription } from '../support/migration/encode-subscription.ts';
import { times } from '../support/times.ts';
import { readVectors } from './vectors.ts';

type Vector = {
  readonly kind: 'subscription' | 'assignment';
  readonly source: string;
  readonly note: string;
  readonly hex: string;
  readonly json: { readonly userData: { readonly topicDictionary?: unknown } };
};

const vectors = readVectors('classic-streams.jsonl') as unknown as Vector[];
const DECODERS = { subscription: decodeSubscription, assignment: decodeAssignment };
const idOf = ({ subtopologyId, partition }: ClassicTask) => `${subtopologyId}_${partition}`;

/** Converts the fields that the vectors spell differently. */
function inVectorNotation(value: ClassicSubscription | ClassicAssignment): object {
  if ('topics' in value) {
    const { userEndpoint, taskOffsetSums } = value;
    return {
      ...value,
      userEndPoint: userEndpoint === null ? '' : `${userEndpoint.host}:${userEndpoint.port}`,
      taskOffsetSums: taskOffsetSums.map((sum) => ({
        task: idOf(sum),
        offsetSum: String(sum.offset),
        ...(value.version >= 10 && { namedTopology: null }),
      })),
    };
  }
  return {
    ...value,
    activeTasks: value.activeTasks.map(idOf),
    standbyTasks: value.standbyTasks.map((task) => ({
      task: idOf(task),
      partitions: task.partitions,
    })),
    nextRebalanceMs: String(value.nextRebalanceMs),
  };
}

const list = <T>(item: fc.Arbitrary<T>) => fc.array(item, { maxLength: 3 });
const name = fc.constantFrom('a', 'orders.in', 'b-1_c');
const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
const version = fc.integer({ min: 7, max: 11 });
const task = { subtopologyId: fc.nat(9).map(String), partition: fc.nat() };
const byTopic = list(fc.record({ topic: name, partitions: list(fc.nat()) }));
const partitions = list(fc.record({ topic: name, partition: fc.nat() }));
const endpoint = { host: fc.constantFrom('a.example', '::1'), port: fc.nat(65_535) };
const hosts = list(fc.record({ ...endpoint, partitions }));

describe('classic Kafka Streams metadata', () => {
  for (const [index, { kind, source, note, hex, json }] of vectors.entries()) {
    it(`matches ${kind} vector ${index}: ${note}`, () => {
      const bytes = Buffer.from(hex, 'hex');
      const decoded = DECODERS[kind](bytes);
      const {
        userData: { topicDictionary: _, ...inner },
        ...outer
      } = json;
      expect(inVectorNotation(decoded)).to.deep.include({
        ...outer,
        ...inner,
        consumerVersion: bytes.readInt16BE(),
      });
      const encoded = 'topics' in decoded ? encodeSubscription(decoded) : encodeAssignment(decoded);
      expect([encoded.length, DECODERS[kind](encoded)]).to.deep.equal([bytes.length, decoded]);
      // Kafka numbers the topics of an assignment in hash order, so its bytes can differ from ours.
      if (kind === 'subscription' || source === 'assignments-by-server')
        expect(encoded.toString('hex')).to.equal(hex);
    });
  }

  it('preserves every subscription field that the versions have', async () => {
    const subscriptions = fc.record({
      consumerVersion: fc.nat(3),
      topics: list(name),
      ownedPartitions: byTopic,
      generationId: fc.integer(),
      rackId: fc.option(name),
      version,
      latestSupportedVersion: fc.nat(),
      processId: fc.uuid(),
      userEndpoint: fc.option(fc.record(endpoint)),
      taskOffsetSums: list(fc.record({ ...task, offset: int64 })).map((sums) =>
        sums.toSorted((a, b) => Number(a.subtopologyId) - Number(b.subtopologyId)),
      ),
      uniqueField: fc.integer({ min: -128, max: 127 }),
      errorCode: fc.integer(),
      clientTags: list(fc.record({ key: name, value: fc.constantFrom('', 'zürich', '東京🗼') })),
    });
    const property = fc.property(subscriptions, (value) => {
      expect(decodeSubscription(encodeSubscription(value))).to.deep.equal({
        ...value,
        ...(value.consumerVersion < 1 && { ownedPartitions: [] }),
        ...(value.consumerVersion < 2 && { generationId: -1 }),
        ...(value.consumerVersion < 3 && { rackId: null }),
        ...(value.version < 8 && { uniqueField: 0 }),
        ...(value.version < 9 && { errorCode: 0 }),
        ...(value.version < 11 && { clientTags: [] }),
      });
    });
    await fc.assert(property, { numRuns: times(100) });
  });

  it('preserves every assignment field', async () => {
    const assignments = fc.record({
      consumerVersion: fc.nat(3),
      assignedPartitions: byTopic,
      version,
      commonlySupportedVersion: version,
      activeTasks: list(fc.record(task)),
      standbyTasks: list(fc.record({ ...task, partitions })),
      activeByHost: hosts,
      standbyByHost: hosts,
      errorCode: fc.integer(),
      nextRebalanceMs: int64,
    });
    const property = fc.property(assignments, (value) => {
      expect(decodeAssignment(encodeAssignment(value))).to.deep.equal(value);
    });
    await fc.assert(property, { numRuns: times(100) });
  });

  it('either rejects corrupted bytes with a WireError or decodes a value that can be encoded', async () => {
    const edits = list(fc.tuple(fc.nat(), fc.oneof(fc.nat(255), fc.constantFrom(0x7f, 0xff))));
    const outcomes = new Set<string>();
    const property = fc.property(
      fc.constantFrom(...vectors),
      edits,
      fc.option(fc.nat(), { freq: 2 }),
      ({ kind, hex }, changes, cut) => {
        const bytes = Buffer.from(hex, 'hex');
        for (const [position, byte] of changes) bytes[position % bytes.length] = byte;
        let decoded: ClassicSubscription | ClassicAssignment;
        try {
          decoded = DECODERS[kind](cut === null ? bytes : bytes.subarray(0, cut % bytes.length));
        } catch (error) {
          expect(error).to.be.instanceOf(WireError);
          outcomes.add('rejected');
          return;
        }
        DECODERS[kind](
          'topics' in decoded ? encodeSubscription(decoded) : encodeAssignment(decoded),
        );
        outcomes.add('decoded');
      },
    );
    await fc.assert(property, { numRuns: times(1_500) });
    expect(outcomes.size).to.equal(2);
  });

  it('says why it rejects a subscription', () => {
    const taskOffsetSums = [{ subtopologyId: '0', partition: 0, offset: 0n }];
    const valid = decodeConsumerSubscription(
      encodeSubscription(subscriptionOf({ taskOffsetSums })),
    );
    const decode = (userData: Buffer | null) => () =>
      decodeSubscription(encodeConsumerSubscription({ ...valid, userData }));
    expect(decode(null)).to.throw('metadata is missing');
    expect(decode(Buffer.of(0, 0, 0, 6))).to.throw('version 6 is not supported, expected 7 to 11');
    expect(decode(Buffer.of(0, 0, 0, 12))).to.throw('version 12 is not supported');
    const named = valid.userData?.toString('hex').replace('ffff', '000161') ?? '';
    expect(decode(Buffer.from(named, 'hex'))).to.throw('Named topologies');
    const badPort = encodeSubscription(
      subscriptionOf({ userEndpoint: { host: 'a', port: 70_000 } }),
    );
    expect(() => decodeSubscription(badPort)).to.throw('application.server must be host:port');
  });
});
