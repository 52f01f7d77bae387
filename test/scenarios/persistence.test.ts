import { expect } from 'chai';
import type { RecordLog } from '../../actors/ports.ts';
import { Harness, joinHeartbeat, someClient } from '../support/actors/harness.ts';
import { assignDirectly } from '../support/assignors/assignment.ts';
import { idleHeartbeat } from '../support/machines/idle-heartbeat.ts';
import { FaultyLog } from '../support/store/faulty-log.ts';
import { MemoryLog } from '../support/store/memory-log.ts';
import { ClientGroup } from './client-group.ts';

const RETRIABLE = ['COORDINATOR_LOAD_IN_PROGRESS', 'COORDINATOR_NOT_AVAILABLE', 'NOT_COORDINATOR'];
const noOffsets = { groupId: 'g', memberId: null, memberEpoch: -1, topics: null };

/** A log whose loads block until `open` is called. */
class GatedLog extends MemoryLog {
  #open = () => {};
  readonly #gate = new Promise<void>((resolve) => {
    this.#open = resolve;
  });

  open(): void {
    this.#open();
  }

  override async load(shard: number, onRecord: Parameters<RecordLog['load']>[1]): Promise<void> {
    await this.#gate;
    return super.load(shard, onRecord);
  }
}

/** Simulates a restart by loading a copy of the log into a new coordinator. */
async function restart(memory: MemoryLog, profile: 'kip' | 'kafka'): Promise<Harness> {
  const recordLog = new MemoryLog(memory.batches);
  const restarted = await new Harness({ recordLog, compute: assignDirectly, profile }).start();
  restarted.topics.set('in', 2);
  return restarted;
}

for (const profile of ['kip', 'kafka'] as const) {
  describe(`persistence and replay, profile ${profile}`, () => {
    async function stableGroup() {
      const memory = new MemoryLog();
      const log = new FaultyLog(memory);
      const clients = await ClientGroup.open({ recordLog: log, profile });
      await clients.join('A');
      await clients.settle(['A']);
      const describeGroup = async () =>
        (await clients.harness.settle(clients.harness.router.describe(['g'])))[0];
      return { troupe: clients, log, memory, described: describeGroup };
    }

    it('S35 rolls back a join if the append fails', async () => {
      const { troupe: clients, log, memory, described: describeGroup } = await stableGroup();
      const { harness } = clients;
      const before = await describeGroup();
      const endpointEpoch = (await clients.heartbeat('A')).endpointInformationEpoch;
      log.failAppend(log.appendCount + 1);
      const withEndpoint = { userEndpoint: { host: 'b', port: 1 } };
      expect(RETRIABLE).to.include((await clients.join('B', { with: withEndpoint })).error);
      expect(await describeGroup()).to.deep.equal(before);
      const heartbeat = await clients.heartbeat('A');
      expect([heartbeat.error, heartbeat.endpointInformationEpoch]).to.deep.equal([
        'NONE',
        endpointEpoch,
      ]);
      const journaled = harness.journal.length;
      for (let waited = 0; waited < 60_000; waited += 20_000) {
        await harness.clock.advance(20_000);
        expect((await clients.heartbeat('A')).error).to.equal('NONE');
      }
      expect(harness.journal.slice(journaled), 'no session expired').to.deep.equal([]);

      expect((await clients.join('B')).error).to.equal('NONE');
      const live = await describeGroup();
      expect(live?.members.map(({ memberId }) => memberId)).to.deep.equal(['A', 'B']);
      const restarted = await restart(memory, profile);
      const [replayed] = await restarted.settle(restarted.router.describe(['g']));
      expect(replayed).to.deep.equal(live);
    });

    for (const shutdownApplication of [false, true]) {
      const description = shutdownApplication ? 'a leave with ShutdownApplication' : 'a leave';
      it(`S35 rolls back ${description} if the append fails`, async () => {
        const { troupe: clients, log, memory, described: describeGroup } = await stableGroup();
        await clients.join('B');
        await clients.settle(['A', 'B']);
        const before = await describeGroup();
        const { epoch } = clients.member('A');
        log.failAppend(log.appendCount + 1);
        const rejected = await clients.harness.heartbeat({
          ...idleHeartbeat('g', 'A', -1),
          shutdownApplication,
        });
        expect(RETRIABLE).to.include(rejected.error);
        expect(await describeGroup()).to.deep.equal(before);
        const heartbeats = [await clients.heartbeat('A'), await clients.heartbeat('B')];
        expect(
          heartbeats.map(({ error, statuses, memberEpoch }) => ({ error, statuses, memberEpoch })),
        ).to.deep.equal(
          ['A', 'B'].map(() => ({ error: 'NONE', statuses: [], memberEpoch: epoch })),
        );
        const restarted = await restart(memory, profile);
        expect((await restarted.settle(restarted.router.describe(['g'])))[0]).to.deep.equal(before);
      });
    }

    it('S36 serves requests only after the shard has loaded (REQ-5)', async () => {
      const { memory, described: describeGroup } = await stableGroup();
      const log = new GatedLog(memory.batches);
      const harness = new Harness({ recordLog: log, compute: assignDirectly, profile });
      harness.topics.set('in', 2);
      const loading = harness.start();
      const { router } = harness;
      const errors = [
        (await harness.heartbeat(joinHeartbeat('g', 'new'))).error,
        (await harness.heartbeat(idleHeartbeat('g', 'A', 2))).error,
        (await harness.settle(router.describe(['g'])))[0]?.error,
        (await harness.settle(router.list({ states: [], types: [] }))).error,
        (await harness.settle(router.fetchOffsets(noOffsets, { stable: false }))).error,
        (await harness.settle(router.delete(['g'])))[0]?.error,
      ];
      expect(errors).to.deep.equal(errors.map(() => 'COORDINATOR_LOAD_IN_PROGRESS'));
      log.open();
      await loading;
      expect((await harness.settle(router.describe(['g'])))[0]).to.deep.equal(
        await describeGroup(),
      );
    });

    it('S36 returns NOT_COORDINATOR and writes nothing after the shard closes (REQ-5, LOAD-4)', async () => {
      const { troupe: clients, log } = await stableGroup();
      const { harness } = clients;
      harness.assignor.hold();
      const joining = clients.startJoin('B');
      await harness.clock.settle();
      for (const shard of harness.shards.all) shard.close();
      expect((await harness.settle(joining)).error).to.equal('NOT_COORDINATOR');
      expect((await clients.heartbeat('A')).error).to.equal('NOT_COORDINATOR');
      const { appendCount } = log;
      harness.assignor.release();
      await harness.clock.advance(120_000);
      expect(log.appendCount).to.equal(appendCount);
    });

    it('S55 does not count a group whose first join could not be written', async () => {
      const { troupe: clients, log } = await stableGroup();
      const { router } = clients.harness;
      const counts = () => {
        const shards = router.shards();
        return {
          groups: shards.reduce((sum, { groups }) => sum + groups, 0),
          stable: shards.reduce((sum, { groupsByState }) => sum + groupsByState.Stable, 0),
          members: shards.reduce((sum, { members }) => sum + members, 0),
        };
      };
      const before = counts();
      log.failAppend(log.appendCount + 1);
      const rejected = await clients.join('Z', { groupId: 'ghost' });
      expect(RETRIABLE).to.include(rejected.error);
      expect(counts()).to.deep.equal(before);
      const { groups } = await clients.harness.settle(router.list({ states: [], types: [] }));
      expect(groups.map(({ groupId }) => groupId)).to.deep.equal(['g']);
      expect((await clients.join('Z', { groupId: 'ghost' })).error).to.equal('NONE');
      expect(counts()).to.deep.equal({
        groups: before.groups + 1,
        stable: before.stable + 1,
        members: before.members + 1,
      });
    });

    it('S47 fails a stable offset fetch with NOT_COORDINATOR if the log stalls', async () => {
      const { troupe: clients, log } = await stableGroup();
      const { harness } = clients;
      log.hold();
      void clients.startJoin('B');
      await harness.clock.settle();
      const stable = harness.router.fetchOffsets(noOffsets, { stable: true });
      const plain = await harness.settle(harness.router.fetchOffsets(noOffsets, { stable: false }));
      expect(plain.error).to.equal('NONE');
      await harness.clock.advance(5_100);
      expect((await harness.settle(stable)).error).to.equal('NOT_COORDINATOR');
      log.release();
      await harness.clock.settle();
    });
  });
}

describe('COORDINATOR_LOAD_IN_PROGRESS', () => {
  it('is also returned by shards that are queued for loading', async () => {
    const log = new GatedLog();
    const harness = new Harness({ recordLog: log, compute: assignDirectly, shardCount: 12 });
    const loading = harness.start();
    const groups = Array.from({ length: 40 }, (_, index) => `g${index}`);
    const early = await Promise.all(
      groups.map((id) => harness.router.heartbeat(joinHeartbeat(id, 'A'), someClient)),
    );
    expect(new Set(early.map(({ error }) => error))).to.deep.equal(
      new Set(['COORDINATOR_LOAD_IN_PROGRESS']),
    );
    log.open();
    await loading;
    const late = groups.map((id) => harness.router.heartbeat(joinHeartbeat(id, 'A'), someClient));
    const responses = await harness.settle(Promise.all(late));
    expect(new Set(responses.map(({ error }) => error))).to.deep.equal(new Set(['NONE']));
  });
});
