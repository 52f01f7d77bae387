import { expect } from 'chai';
import type { JournalEntry } from '../../actors/ports.ts';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import { shardFor } from '../../src/admin/dependencies.ts';
import { machineEvents } from '../../src/history/machine-events.ts';
import { stepWaits, waitSentences, withWaits } from '../../src/history/step-waits.ts';
import { packEntry, wordEntry } from '../../src/store/journal/packed-entries.ts';
import { overviewOf } from '../admin/api/api-fixture.ts';
import { joinHeartbeat, someClient } from '../support/actors/harness.ts';
import { SeededRandom } from '../support/seeded-random.ts';
import { RecordedGroup } from './recorded-group.ts';

const UNKNOWN = 'The waits are unknown: entries are missing, or an earlier release wrote them.';

const sentencesOf = (entries: readonly JournalEntry[], incompleteUntilMs: number | null = null) =>
  runToCompletion(stepWaits(entries, incompleteUntilMs)).map(waitSentences);
const latest = ({ entries }: RecordedGroup) => sentencesOf(entries).at(-1);
const numbered = (entries: readonly JournalEntry[]) =>
  entries.map((entry, sequence) => ({ ...entry, sequence }));
const changesOf = ({ entries }: RecordedGroup) =>
  entries.flatMap(({ events = [] }) => events.filter((event) => event.type === 'waitsChanged'));

async function stable(members: number, numWarmupReplicas = 0, followsWaits = true) {
  const group = await RecordedGroup.start({ numWarmupReplicas });
  if (followsWaits) group.followWaits();
  for (let n = 1; n <= members; n++) await group.join(n);
  await group.run(8, { lag: 0 });
  return group;
}

async function drain({ harness }: RecordedGroup, n: number): Promise<void> {
  const selectors = [{ kind: 'processId', value: `p${n}` }] as const;
  const outcome = harness.router.drains.start({ groupId: 'g', selectors });
  await harness.clock.settle();
  expect((await outcome).kind).to.equal('progress');
}

/** Returns the entries as release 0.9.2 would have written them. */
const withoutWaits = (entries: readonly JournalEntry[]) =>
  entries
    .filter(({ cause }) => cause !== 'waits changed')
    .map((entry) => ({
      ...entry,
      events: (entry.events ?? []).filter(({ type }) => type !== 'waitsChanged'),
    }));

describe('the waits of a rebalance', () => {
  it('follow each decision of a scale-out, and end with it', async () => {
    const group = await stable(1);
    const start = group.entries.length;
    await group.join(2);
    await group.run(4);
    expect(sentencesOf(group.entries).slice(start)).to.deep.equal([
      ['Waiting for the next target assignment.'],
      [
        'Waiting for the next heartbeat of orders-1-t1 to deliver the assignment.',
        'orders-2-t1 waits to receive 3 tasks.',
      ],
      ['Waiting for orders-1-t1 to revoke 3 tasks.', 'orders-2-t1 waits to receive 3 tasks.'],
      ['Waiting for the next heartbeat of orders-2-t1 to deliver the assignment.'],
      ['Nothing waits any more.'],
    ]);
  });

  it('follow a decision that changes no record, such as the end of the initial delay', async () => {
    const group = await RecordedGroup.start({ initialRebalanceDelayMs: 3_000 });
    group.followWaits();
    await group.join(1);
    expect(latest(group)).to.deep.equal(['Waiting for more members to join.']);
    await group.run(5);
    const index = group.entries.findIndex(({ cause }) => cause === 'initial delay over');
    expect(sentencesOf(group.entries)[index]).to.deep.equal([
      'Waiting for the next target assignment.',
    ]);
  });

  it('name a silent receiver in the words of the live diagnosis, not the holder', async () => {
    const group = await stable(1);
    await group.join(2);
    const receiver = group.members.get(2) ?? expect.fail();
    group.members.delete(2);
    await group.harness.clock.advance(8_000);
    await group.run(1);
    const hold =
      '3 tasks are held, because orders-2-t1 is to receive a task, but is busy or silent';
    expect(latest(group)?.[0]).to.equal(`${hold}.`);
    expect(overviewOf(group).diagnosis.findings.map(({ text }) => text)).to.include(hold);

    await group.run(15);
    const silence = 'orders-2-t1 has missed a heartbeat and holds 0 active tasks';
    expect(latest(group)).to.deep.equal([`${silence}.`]);
    expect(group.entries.at(-1)).to.include({ cause: 'waits changed', memberId: null });
    expect(runToCompletion(machineEvents(numbered(group.entries))).at(-1)?.text).to.equal(silence);

    group.members.set(2, receiver);
    await group.run(6);
    expect(latest(group)).to.deep.equal(['Nothing waits any more.']);
  });

  it('name the hold that each heartbeat meets, although a late receiver is live in between', async () => {
    const group = await stable(1);
    await group.join(2);
    const { clock } = group.harness;
    const held =
      '3 tasks are held, because orders-2-t1 is to receive a task, but is busy or silent.';
    await group.send(2, {});
    await clock.advance(3_000);
    expect(latest(group)?.[0]).to.equal(
      'Waiting for the next heartbeat of orders-1-t1 to deliver the assignment.',
    );
    await group.send(1, {});
    expect(latest(group)?.[0]).to.equal(held);
    const { length } = group.entries;
    for (let round = 0; round < 5; round++) {
      await group.send(2, {});
      await clock.advance(3_000);
      await group.send(1, {});
    }
    expect(group.entries).to.have.length(length);
    await group.send(2, {});
    await group.send(1, {});
    expect(latest(group)?.[0]).to.equal('Waiting for orders-1-t1 to revoke 3 tasks.');
  });

  it("keep a hold while another group's write is in flight", async () => {
    const group = await stable(1);
    await group.join(2);
    const { clock, router, shards } = group.harness;
    await clock.advance(3_000);
    const neighbour = ['h', 'i', 'j'].find(
      (groupId) => shardFor(groupId, shards.all) === shardFor('g', shards.all),
    );
    group.log.append = () => Promise.withResolvers<void>().promise;
    void router.heartbeat(joinHeartbeat(neighbour ?? expect.fail(), 'A'), someClient);
    await clock.settle();
    await group.send(1, {});
    await clock.advance(1_000);
    expect(latest(group)?.[0]).to.match(/^3 tasks are held/);
  });

  it('drop the hold of a member that falls silent, until its next heartbeat meets it again', async () => {
    const group = await stable(1);
    await group.join(2);
    await group.harness.clock.advance(3_000);
    await group.send(1, {});
    const held = latest(group);
    for (let round = 0; round < 4; round++) {
      await group.send(2, {});
      await group.harness.clock.advance(3_000);
    }
    expect(latest(group)?.[0]).to.match(/^orders-1-t1 has missed a heartbeat/);
    expect(latest(group)?.join()).not.to.contain('held');
    await group.send(1, {});
    expect(latest(group)?.[0]).to.equal(held?.[0]);
  });

  it('name a heartbeat that was sent before the member knew its epoch', async () => {
    const group = await stable(1);
    await group.join(2);
    await group.run(4);
    const member = group.live?.members.get(group.members.get(1)?.memberId ?? '');
    await group.stop(2);
    await group.harness.clock.advance(2_000);
    await group.send(1, { memberEpoch: member?.previousMemberEpoch ?? 0 }, 'repeated');
    expect(latest(group)).to.deep.equal(['Waiting for orders-1-t1 to confirm its epoch.']);
  });

  for (const seed of [1, 2, 3, 4, 5])
    it(`never await the next heartbeat of a member beyond it (seed ${seed})`, async () => {
      const random = new SeededRandom(seed);
      const group = await stable(3, 2);
      let steps = 0;
      for (let round = 0; round < 600; round++) {
        const numbers = [...group.members.keys()];
        const n = numbers[random.below(numbers.length)] as number;
        if (round % 100 === 0) await group.join(4 + round / 100);
        else if (round % 100 === 50) await group.stop(n);
        else {
          const awaited = new RegExp(`next heartbeat of [^.]*orders-${n}\\b`);
          const { length } = group.entries;
          const isAwaited = awaited.test(latest(group)?.join() ?? '');
          await group.send(n, group.members.get(n)?.offsetReport(0) ?? {});
          if (isAwaited) expect(group.entries.length, `round ${round}`).to.be.above(length);
          steps += Number(isAwaited);
        }
        await group.harness.clock.advance(random.below(1_500));
      }
      expect(steps).to.be.above(5);
    });

  it('name a warm-up, whose heartbeats and progress write nothing', async () => {
    const group = await stable(1, 2);
    await group.join(2);
    await group.run(5, { lag: 900_000 });
    expect(latest(group)).to.deep.equal([
      '2 tasks are warming up on orders-2-t1.',
      '1 task is waiting for a warm-up slot.',
    ]);
    const { length } = group.entries;
    for (let lag = 800_000; lag > 100_000; lag -= 100_000) await group.run(5, { lag });
    expect(group.entries).to.have.length(length);
  });

  it('do not count the members that only have to reach the new epoch', async () => {
    const group = await stable(12);
    await group.join(13);
    const { length } = group.entries;
    for (let n = 1; n <= 11; n++) {
      await group.send(n, {});
      await group.harness.clock.advance(600);
    }
    expect(sentencesOf(group.entries).slice(length)).to.deep.equal([
      ['Waiting for the next heartbeat of orders-12 to deliver the assignment.'],
    ]);
  });

  it('are not looked for in a group that is not rebalancing', async () => {
    const group = await stable(0, 0, false);
    let searches = 0;
    group.recorder.followWaits({
      clock: group.harness.clock,
      view: (groupId) => group.harness.router.view(groupId),
      *find() {
        yield void searches++;
        return [];
      },
    });
    await group.join(1);
    await group.run(3);
    expect(searches).to.be.above(0);
    searches = 0;
    await group.run(30);
    expect(searches).to.equal(0);
  });

  it('are recorded ever more rarely if they keep changing without a decision', async () => {
    const group = await stable(1, 0, false);
    let tasks = 0;
    group.recorder.followWaits({
      clock: group.harness.clock,
      view: (groupId) => group.harness.router.view(groupId),
      *find() {
        yield;
        return [{ reason: 'noRoom', tasks: ++tasks }];
      },
    });
    await group.join(2);
    for (let second = 0; second < 600; second++) {
      await group.harness.clock.advance(1_000);
      // Neither member reconciles, because neither reports its tasks.
      for (const n of [1, 2]) await group.send(n, {}, 'silent');
    }
    expect(changesOf(group).length).to.be.within(30, 150);
    expect(changesOf(group).at(-1)).to.include({ isSampled: true });
  });

  it('are sampled and summarized in a large group', async () => {
    const group = await stable(40);
    const before = changesOf(group).length;
    await group.stop(40);
    for (const n of [1, 2, 3]) await group.send(n, {});
    await group.harness.clock.advance(2_000);
    expect(latest(group)).to.deep.equal([
      'Waiting for heartbeats of the members that have yet to reach the new epoch.',
      'These waits are sampled, so they can lag behind this step.',
    ]);
    await group.run(4);
    expect(changesOf(group).length - before).to.be.at.most(5);
  });

  it('are unknown in the entries of an earlier release, also after those of this one', async () => {
    const group = await stable(1);
    await group.join(2);
    await group.run(4);
    const old = withoutWaits(group.entries.slice(-6));
    const start = group.entries.findLastIndex(({ events }) =>
      events?.some(({ type }) => type === 'rebalanceStarted'),
    );
    const rebalance = withoutWaits(group.entries.slice(start));
    const interrupted = group.entries.slice(0, start + 2);
    const eventless = old.map(({ events: _, ...entry }) => entry);
    for (const later of [rebalance, eventless]) {
      const sentences = sentencesOf([...interrupted, ...later]).slice(interrupted.length);
      expect(sentences).to.deep.equal(later.map(() => [UNKNOWN]));
    }
  });

  it('are unknown where entries were pruned, and are not carried past them', async () => {
    const group = await stable(1, 2);
    await group.join(2);
    await group.run(5, { lag: 900_000 });
    const last = group.entries.at(-1) ?? expect.fail();
    const entries = [...group.entries, { ...last, atMs: last.atMs + 1, events: [] }];
    expect(sentencesOf(entries).at(-1)).to.deep.equal(latest(group));
    expect(sentencesOf(entries, last.atMs).slice(-2)).to.deep.equal([[UNKNOWN], [UNKNOWN]]);
    const change = { type: 'waitsChanged', waits: ['warmup'] } as const;
    expect(sentencesOf([{ ...last, events: [change] }])).to.deep.equal([[UNKNOWN]]);
    const all = numbered(entries);
    const [page] = runToCompletion(withWaits(all.slice(-1), all, null));
    expect(page?.waits).to.deep.equal(latest(group));
  });

  it('are not carried past the entries that a crash of Headgate has lost', async () => {
    const group = await stable(1);
    await group.join(2);
    await group.run(1);
    const { length } = group.entries;
    expect(latest(group)?.[0]).to.equal('Waiting for orders-1-t1 to revoke 3 tasks.');
    await group.run(3);
    group.entries.length = length;
    await group.reload();
    await group.run(30, { lag: 0 });
    group.recorder.recordStop();
    expect(group.entries.at(-1)).to.include({ cause: 'coordinator stopped', state: 'Stable' });
    expect(latest(group)).to.deep.equal([UNKNOWN]);
  });

  it('follow the decisions that are committed while Headgate stops, without a poll', async () => {
    const group = await stable(1);
    await group.join(2);
    group.recorder.close();
    await group.run(1);
    expect(latest(group)?.[0]).to.equal('Waiting for orders-1-t1 to revoke 3 tasks.');
    const { length } = group.entries;
    await group.harness.clock.advance(20_000);
    expect(group.entries).to.have.length(length);
  });

  it('are no longer looked for if the last entry was written after the shard had moved', async () => {
    const group = await stable(1, 0, false);
    let polls = 0;
    group.recorder.followWaits({
      clock: group.harness.clock,
      view: () => void polls++,
      *find() {
        yield;
        return [];
      },
    });
    await group.join(2);
    await group.harness.clock.advance(10_000);
    expect(polls).to.equal(1);
  });

  it('cost an entry none of its other events if they cannot be found', async () => {
    async function scaleOut(isBroken: boolean) {
      const group = await stable(1, 0, false);
      const warnings: string[] = [];
      group.onWarning = (_, text) => warnings.push(text);
      if (isBroken) {
        group.recorder.followWaits({
          clock: group.harness.clock,
          view: (groupId) => group.harness.router.view(groupId),
          find: () => expect.fail('a fault in the diagnosis'),
        });
      }
      await group.join(2);
      const sentences = latest(group);
      await group.run(4);
      return { entries: withoutWaits(group.entries), sentences, warnings: [...new Set(warnings)] };
    }
    expect(await scaleOut(true)).to.deep.equal({
      entries: (await scaleOut(false)).entries,
      sentences: ['Waiting for heartbeats of the members that have yet to reach the new epoch.'],
      warnings: ['Failed to find the waits of a rebalance'],
    });
  });

  it('add at most a quarter to the journal of a rollout, in either store', async () => {
    async function rollout(followsWaits: boolean) {
      const group = await RecordedGroup.start({ numWarmupReplicas: 2, numStandbyReplicas: 1 });
      if (followsWaits) group.followWaits();
      // Long names make the waits large.
      for (const n of [1, 2, 3, 4, 5, 6])
        group.clientIds.set(
          n,
          `fraud-detection-scoring-service-orders-${n}-StreamThread-1-consumer`,
        );
      for (const n of [1, 2, 3]) await group.join(n);
      await group.run(20, { lag: 0 });
      const start = group.written.length;
      for (const n of [1, 2, 3]) {
        await group.join(n + 3);
        await group.run(5, { lag: 900_000 });
        await drain(group, n);
        await group.run(5, { lag: 900_000 });
        await group.run(15, { lag: 0 });
        await group.stop(n);
        await group.run(5, { lag: 0 });
      }
      const entries = group.written.slice(start);
      return [packEntry, wordEntry].map((store) => JSON.stringify(entries.map(store)).length);
    }
    const [before, after] = [await rollout(false), await rollout(true)];
    for (const [index, bytes] of after.entries())
      expect(bytes / (before[index] ?? 0)).to.be.within(1.01, 1.25);
  });
});
