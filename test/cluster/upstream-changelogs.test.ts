import { expect } from 'chai';
import { NOT_MEASURED } from '../../machines/model/changelog-sizes.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { GatewayFixture } from '../support/gateway/gateway-fixture.ts';
import { SHORT_PAUSE, waitFor } from '../support/wait-for.ts';

type Listed = { readonly offset: bigint; readonly errorCode?: number };

describe('UpstreamChangelogs', () => {
  let fixture: GatewayFixture;
  const latest = () => fixture.running.gateway.changelogs.sizesOf('g');
  const requests = () => fixture.cluster.broker(1).requests('ListOffsets');

  /** Scripts the start and end offset of each partition. */
  function respondWith(...logs: (readonly [Listed, Listed])[]): void {
    fixture.cluster.broker(1).on('ListOffsets', ({ topics }) => ({
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex, timestamp }) => ({
          partitionIndex,
          ...logs[partitionIndex]?.[timestamp === -2n ? 0 : 1],
        })),
      })),
    }));
  }

  async function measure(...indexes: number[]) {
    const partitions = indexes.map((partition) => ({ topic: 'log', partition }));
    fixture.running.gateway.changelogs.measure('g', { partitions, timeoutMs: 200, ttlMs: 300 });
    const sizes = await waitFor('the sizes', async () => latest().byTopic.get('log'));
    return [...sizes.values()];
  }

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
    fixture.cluster.setTopic('log', 4);
  });
  afterEach(() => fixture.stop());

  it('reads end offsets, and leaves that of a failing partition unknown', async () => {
    const denied = { offset: -1n, errorCode: ERROR_CODES.TOPIC_AUTHORIZATION_FAILED };
    respondWith([{ offset: 5n }, { offset: 12n }], [denied, denied]);
    const partitions = [0, 1].map((partition) => ({ topic: 'log', partition }));
    const endOf = await fixture.running.gateway.changelogs.endOffsets('g', {
      partitions,
      timeoutMs: 200,
    });
    expect(partitions.map(endOf)).to.deep.equal([12n, undefined]);
  });

  it('subtracts the start offset from the end offset, and expires the result', async () => {
    respondWith([{ offset: 0n }, { offset: 0n }], [{ offset: 90_000n }, { offset: 90_007n }]);
    expect(await measure(0, 1)).to.deep.equal([0n, 7n]);
    await fixture.clock.advance(300);
    expect(latest()).to.equal(NOT_MEASURED);
  });

  it('ends a changelog at its last stable offset, which is as far as a replica reads', async () => {
    respondWith([{ offset: 0n }, { offset: 1n }]);
    await measure(0);
    expect(requests().map(({ isolationLevel }) => isolationLevel)).to.deep.equal([1, 0, 1]);
  });

  it('publishes the high watermark beyond an open transaction', async () => {
    fixture.cluster.broker(1).on('DescribeProducers', () => ({ topics: [] }));
    fixture.cluster.broker(1).on('ListOffsets', ({ isolationLevel }) => ({
      topics: [
        {
          name: 'log',
          partitions: [{ partitionIndex: 0, offset: isolationLevel === 1 ? 5n : 9n }],
        },
      ],
    }));
    const query = { partitions: [{ topic: 'log', partition: 0 }], timeoutMs: 9_000, ttlMs: 9_000 };
    fixture.running.gateway.changelogs.measure('g', query);
    // The result waits for the search for the transaction's owner, which needs the clock.
    await waitFor(
      'the sizes',
      async () => {
        await fixture.clock.advance(20);
        return latest().byTopic.get('log');
      },
      SHORT_PAUSE,
    );
    const { endOffsets, highWatermarks } = latest();
    expect([endOffsets, highWatermarks].map((ends) => ends?.get('log')?.get(0))).to.deep.equal([
      5n,
      9n,
    ]);
  });

  it('ends a source topic at the committed offset, also if retention has passed it', async () => {
    const log = [{ offset: 20_000n }, { offset: 90_000n }] as const;
    respondWith(log, log, log, log);
    const commits = [50_000n, 15_000n, -1n];
    fixture.cluster.broker(1).on('OffsetFetch', ({ topics }) => ({
      topics:
        topics?.map(({ name, partitionIndexes }) => ({
          name,
          partitions: partitionIndexes.map((partitionIndex) => ({
            partitionIndex,
            committedOffset: commits[partitionIndex] ?? -1n,
            errorCode: partitionIndex === 3 ? ERROR_CODES.TOPIC_AUTHORIZATION_FAILED : 0,
          })),
        })) ?? [],
    }));
    const partitions = [0, 1, 2, 3].map(
      (partition) => ({ topic: 'log', partition, isSource: true }) as const,
    );
    fixture.running.gateway.changelogs.measure('g', { partitions, timeoutMs: 200, ttlMs: 300 });
    const sizes = await waitFor('the sizes', async () => latest().byTopic.get('log'));
    expect([...sizes.values()]).to.deep.equal([30_000n, 0n, 0n, 'unknown']);
    expect([...(latest().endOffsets?.get('log')?.values() ?? [])]).to.deep.equal([
      50_000n,
      15_000n,
      0n,
    ]);
  });

  it('runs one measurement per group, and asks for each partition once', async () => {
    respondWith([{ offset: 0n }, { offset: 1n }]);
    await Promise.all([measure(0, 0), measure(0)]);
    expect(requests().map(({ topics }) => topics[0]?.partitions.length)).to.deep.equal([1, 1, 1]);
  });

  it('reports errors, missing offsets, truncation and missing leaders as unknown, and warns once', async () => {
    respondWith(
      [{ offset: 0n }, { offset: 0n, errorCode: ERROR_CODES.TOPIC_AUTHORIZATION_FAILED }],
      [{ offset: -1n }, { offset: -1n }],
      [{ offset: 5n }, { offset: 4n }],
      [{ offset: 0n }, { offset: 3n }],
    );
    expect(await measure(0, 1, 2, 3, 4)).to.deep.equal([
      'unknown',
      'unknown',
      'unknown',
      3n,
      'unknown',
    ]);
    expect(fixture.running.log.texts('warn')).to.deep.equal([
      'Cannot read the size of a changelog, so its task needs a warm-up',
    ]);
  });

  it('gives up on a hung leader, and dates the result from the start', async () => {
    fixture.cluster.broker(1).on('ListOffsets', () => new Promise(() => undefined));
    const startedMs = fixture.clock.nowMs();
    const sizes = measure(0);
    await waitFor('the request', async () => requests()[0]);
    await fixture.clock.advance(200);
    expect(await sizes).to.deep.equal(['unknown']);
    expect(latest().measuredAtMs).to.equal(startedMs);
  });
});
