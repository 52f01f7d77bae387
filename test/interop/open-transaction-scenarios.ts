import { expect } from 'chai';
import type { DrainResponse } from '../../src/admin/api/types.ts';
import { LATEST, READ_COMMITTED, READ_UNCOMMITTED } from '../../src/wire/messages/list-offsets.ts';
import { readJournal } from '../support/kafka/lag-api.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';
import { type Application, EXACTLY_ONCE } from './lag/application.ts';
import type { Scenario } from './lag/scenarios.ts';

const WAIT = { timeoutMs: 240_000 };

/** Starts `a` with two stateful tasks, and leaves its input running once both write to their changelog. */
async function start(app: Application, config: object): Promise<void> {
  await app.createTopics({ [app.input]: 2, [app.output]: 1 });
  await app.start('a', { shape: 'keyed', config });
  await app.running();
  await app.feed(20);
  await waitFor(
    'both tasks to run',
    async () => (await endsOf(app, READ_UNCOMMITTED)).every((end) => end > 0n),
    WAIT,
  );
}

async function endsOf({ rig, id }: Application, isolationLevel: number): Promise<bigint[]> {
  const client = await WireClient.connect(Number(rig.broker.split(':')[1]));
  const partitions = [0, 1].map((partitionIndex) => ({ partitionIndex, timestamp: LATEST }));
  const request = {
    replicaId: -1,
    isolationLevel,
    topics: [{ name: `${id}-counts-changelog`, partitions }],
  };
  const { topics } = await client.call('ListOffsets', 2, request).finally(() => client.destroy());
  return topics.flatMap((topic) => topic.partitions.map(({ offset }) => offset));
}

/** Starts or continues the drain of `a`. */
async function drain({ rig, id }: Application): Promise<DrainResponse> {
  const response = await fetch(`http://${rig.admin}/groups/${id}/drain`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ clientIds: [`${id}-a`] }),
  });
  return (await response.json()) as DrainResponse;
}

async function startSecond(app: Application, config: object): Promise<void> {
  await app.start('b', { shape: 'keyed', config });
  await app.overview('two members', ({ members }) => members === 2);
}

export const OPEN_TRANSACTION_SCENARIOS: readonly Scenario[] = [
  {
    id: 'foreign-transaction',
    title: "keeps a task running while another producer's transaction is open in its changelog",
    async run(app) {
      await start(app, EXACTLY_ONCE);
      const changelog = `${app.id}-counts-changelog`;
      await app.produce(1, { topic: changelog, partition: 0, transaction: app.id, open: true });
      // The acceptable lag is 10,000 records.
      await app.produce(20_000, { partition: 0, keys: 20_000 });
      await startSecond(app, EXACTLY_ONCE);
      await drain(app);
      const { text, tasks, advice } = await app.warns('blockedMove');
      expect(advice).to.include(`find-hanging --topic ${changelog} --max-transaction-timeout 1`);
      const cause = `the open transaction of producer \\d+ at offset \\d+ in partition 0 of ${changelog}`;
      expect(text).to.match(new RegExp(cause));
      expect(tasks).to.deep.equal(['0_0']);
      const { safe, processes } = await drain(app);
      expect(safe).to.equal(false);
      const waits = processes[0]?.waitingFor.filter(({ role }) => role === 'active') ?? [];
      expect(waits.map(({ task, hold }) => [task, hold?.reason])).to.deep.equal([
        ['0_0', 'transactionOpen'],
      ]);
      expect(waits[0]?.reason).to.match(new RegExp(`^held, because ${cause}`));
      await app.feed(0);
      await app.produce(100, { partition: 0 });
      const producedAtMs = Date.now();
      await app.lag(
        'the new records to be processed',
        ({ total, measuredAtMs }) => total.records === 0 && (measuredAtMs ?? 0) > producedAtMs,
      );

      await app.rig.client.call('commitTransaction', { transaction: app.id });
      await waitFor('the drain', async () => (await drain(app)).safe, WAIT);
    },
  },
  {
    id: 'own-transaction',
    title: 'moves a task whose holder does not commit its own transaction before the revocation',
    async run(app) {
      const config = {
        ...EXACTLY_ONCE,
        'commit.interval.ms': 800_000,
        'producer.transaction.timeout.ms': 900_000,
        'statestore.cache.max.bytes': 0,
      };
      await start(app, config);
      await app.produce(20_000, { keys: 20_000 });
      expect(await endsOf(app, READ_COMMITTED)).to.deep.equal([0n, 0n]);
      await startSecond(app, config);
      await waitFor('the drain', async () => (await drain(app)).safe, WAIT);
      const text = JSON.stringify(await readJournal(app.rig.admin, app.id));
      expect(text).to.include('drain');
      expect(text.match(/[^"]*open transaction[^"]*/g) ?? []).to.deep.equal([]);
    },
  },
];
