import { expect } from 'chai';
import type { OpenTransaction } from '../../machines/model/changelog-sizes.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { GatewayFixture } from '../support/gateway/gateway-fixture.ts';
import { SHORT_PAUSE, waitFor } from '../support/wait-for.ts';

const HOLDER = 7n;
const STRANGER = 9n;

describe('the open transactions of a measured changelog', () => {
  let fixture: GatewayFixture;
  /** The partition as its leader sees it. `open` has the first offset of each producer's transaction. */
  let log: { highWatermark: bigint; open: Map<bigint, bigint>; errorCode?: number };
  /** What the coordinator knows of the holder's transaction, if it differs from what the leader sees. */
  let registered: { topic: string; partitions: number[] }[] | undefined;
  let denied: ReadonlySet<string>;
  let whilePending: () => void;
  const broker = () => fixture.cluster.broker(1);

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
    fixture.cluster.setTopic('log', 1);
    log = { highWatermark: 500n, open: new Map() };
    registered = undefined;
    denied = new Set();
    whilePending = () => {};
    const errorOf = (api: string, code: number) => (denied.has(api) ? code : ERROR_CODES.NONE);
    broker().on('ListOffsets', ({ topics, isolationLevel }) => {
      const ends = [log.highWatermark, ...(isolationLevel === 1 ? log.open.values() : [])];
      const end = BigInt(Math.min(...ends.map(Number)));
      const offset = topics[0]?.partitions[0]?.timestamp === -2n ? 0n : end;
      const partitions = [{ partitionIndex: 0, offset, errorCode: log.errorCode ?? 0 }];
      return { topics: [{ name: 'log', partitions }] };
    });
    broker().on('DescribeProducers', () => {
      const errorCode = errorOf('DescribeProducers', ERROR_CODES.TOPIC_AUTHORIZATION_FAILED);
      const activeProducers = [HOLDER, STRANGER].map((producerId) => ({
        producerId,
        currentTxnStartOffset: log.open.get(producerId) ?? -1n,
      }));
      const partition = { errorCode, activeProducers: errorCode === 0 ? activeProducers : [] };
      return { topics: [{ name: 'log', partitions: [partition] }] };
    });
    broker().on('DescribeTransactions', ({ transactionalIds: [transactionalId = ''] }) => {
      const code = ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
      const errorCode = errorOf('DescribeTransactions', code);
      if (errorCode === 0 && transactionalId === 'holder') return describeHolder();
      const error = errorCode || ERROR_CODES.TRANSACTIONAL_ID_NOT_FOUND;
      return { transactionStates: [{ transactionalId, errorCode: error }] };
    });
  });
  afterEach(() => fixture.stop());

  /** A coordinator lists the partitions of the current transaction, and none once that has ended. */
  function describeHolder() {
    const topics = registered ?? (log.open.has(HOLDER) ? [{ topic: 'log', partitions: [0] }] : []);
    const transactionState = topics.length > 0 ? 'Ongoing' : 'CompleteCommit';
    return {
      transactionStates: [
        { transactionalId: 'holder', producerId: HOLDER, transactionState, topics },
      ],
    };
  }

  /** @param meanwhile Runs once the measurement has read the log's ends. */
  async function measure(meanwhile = () => {}, isSource = false) {
    const { changelogs } = fixture.running.gateway;
    const before = changelogs.sizesOf('g');
    const requests = broker().requests('ListOffsets').length;
    const partitions = [
      { topic: 'log', partition: 0, writer: 'holder', ...(isSource && { isSource }) },
    ];
    changelogs.measure('g', { partitions, timeoutMs: 2_000, ttlMs: 30_000 });
    await waitFor('the offsets', () => broker().requests('ListOffsets').length >= requests + 3);
    meanwhile();
    await waitFor(
      'the result',
      async () => {
        const isPending = () => changelogs.sizesOf('g').areTransactionsPending === true;
        if (isPending()) whilePending();
        await fixture.clock.advance(isPending() ? 200 : 10);
        return changelogs.sizesOf('g') !== before && !isPending();
      },
      SHORT_PAUSE,
    );
    return changelogs.sizesOf('g').openTransactions ?? [];
  }

  const found = async (meanwhile?: () => void) =>
    (await measure(meanwhile)).map(({ offset, producerId }: OpenTransaction) => [
      offset,
      producerId,
    ]);

  it('are none for a stable log, and for a transaction that ends within a commit interval', async () => {
    expect(await found()).to.deep.equal([]);
    log.open.set(HOLDER, 400n);
    const commit = () =>
      Object.assign(log, { highWatermark: 600n, open: new Map([[HOLDER, 550n]]) });
    expect(await found(commit)).to.deep.equal([]);
    expect(broker().requests('DescribeProducers')).to.deep.equal([]);
  });

  it("omit the holder's transaction, however long it is open", async () => {
    log.open.set(HOLDER, 0n);
    expect([await found(), await found()]).to.deep.equal([[], []]);
  });

  for (const [current, topics] of [
    ['no transaction', []],
    ['a transaction in another partition', [{ topic: 'log', partitions: [1] }]],
    ['a transaction in another topic', [{ topic: 'out', partitions: [0] }]],
  ] satisfies [string, typeof registered][]) {
    it(`include a hanging transaction of the holder's producer, which has ${current}`, async () => {
      log.open.set(HOLDER, 100n);
      registered = topics;
      expect([await found(), await found()]).to.deep.equal(Array(2).fill([[100n, HOLDER]]));
    });
  }

  it("omit the holder's next transaction, after it has committed between the two descriptions", async () => {
    log.open.set(HOLDER, 100n);
    registered = [];
    await found();
    log = { highWatermark: 900n, open: new Map([[HOLDER, 700n]]) };
    expect(await found()).to.deep.equal([]);
  });

  for (const [position, offset] of [
    ['before', 100n],
    ['after', 300n],
  ] as const) {
    it(`include another producer's transaction that began ${position} the holder's`, async () => {
      log.open.set(HOLDER, 200n).set(STRANGER, offset);
      expect(await found()).to.deep.equal([[offset, STRANGER]]);
    });
  }

  for (const api of ['DescribeProducers', 'DescribeTransactions']) {
    it(`include the holder's transaction until it has ended, if ${api} is denied`, async () => {
      denied = new Set([api]);
      log.open.set(HOLDER, 100n);
      expect(await found()).to.have.length(1);
      log = { highWatermark: 900n, open: new Map([[HOLDER, 700n]]) };
      expect(await found()).to.deep.equal([]);
    });
  }

  it('include a transaction whose producers the broker does not describe in time', async () => {
    log.open.set(STRANGER, 100n);
    broker().on('DescribeProducers', () => new Promise(() => {}));
    expect(await found()).to.deep.equal([[100n, undefined]]);
  });

  it("omit the holder's transaction if the broker is slow to describe it, and delay no size", async () => {
    log.open.set(HOLDER, 100n);
    let pending: unknown;
    const answered = new Promise<void>((resolve) => {
      whilePending = () => {
        const { byTopic, openTransactions } = fixture.running.gateway.changelogs.sizesOf('g');
        pending = [byTopic.get('log')?.get(0), openTransactions];
        resolve();
      };
    });
    broker().on('DescribeTransactions', async () => {
      await answered;
      return describeHolder();
    });
    expect(await found()).to.deep.equal([]);
    expect(pending).to.deep.equal([100n, []]);
  });

  it('keep their age, and stay while the partition cannot be measured', async () => {
    log.open.set(STRANGER, 100n);
    const first = await measure();
    expect(first).to.have.length(1);
    expect(await measure()).to.deep.equal(first);
    log.errorCode = ERROR_CODES.NOT_LEADER_OR_FOLLOWER;
    expect(await measure()).to.deep.equal(first);
  });

  it('cost three requests for a hundred groups whose queries are batched', async () => {
    const { changelogs } = fixture.running.gateway;
    const groupIds = Array.from({ length: 100 }, (_, index) => `g${index}`);
    const partitions = [{ topic: 'log', partition: 0 }];
    for (const groupId of groupIds)
      changelogs.measure(groupId, { partitions, timeoutMs: 2_000, ttlMs: 30_000, isBatched: true });
    await waitFor(
      'the results',
      async () => {
        await fixture.clock.advance(5);
        return groupIds.every((id) => changelogs.sizesOf(id).endOffsets?.has('log'));
      },
      SHORT_PAUSE,
    );
    expect(broker().requests('ListOffsets')).to.have.length(3);
  });

  it('are not searched for in a partition that is only sampled', async () => {
    log.open.set(STRANGER, 100n);
    const { changelogs } = fixture.running.gateway;
    const partitions = [{ topic: 'log', partition: 0, isOnlySampled: true }];
    changelogs.measure('g', { partitions, timeoutMs: 2_000, ttlMs: 30_000 });
    const ends = await waitFor('the result', () => changelogs.sizesOf('g').highWatermarks);
    expect(Number(ends.get('log')?.get(0))).to.be.above(100);
    const { byTopic, openTransactions } = changelogs.sizesOf('g');
    expect([byTopic.size, openTransactions]).to.deep.equal([0, []]);
    expect(broker().requests('DescribeProducers')).to.deep.equal([]);
  });

  it('are none in a source topic, which is restored only up to the committed offset', async () => {
    log.open.set(STRANGER, 100n);
    const partitions = [{ partitionIndex: 0, committedOffset: 50n }];
    broker().on('OffsetFetch', () => ({ topics: [{ name: 'log', partitions }] }));
    expect(await measure(undefined, true)).to.deep.equal([]);
    expect(fixture.running.gateway.changelogs.sizesOf('g').endOffsets?.get('log')?.get(0)).to.equal(
      50n,
    );
  });
});
