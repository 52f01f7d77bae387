import { expect } from 'chai';
import { Harness, joinHeartbeat, someClient } from '../support/actors/harness.ts';
import { assignDirectly } from '../support/assignors/assignment.ts';
import { idleHeartbeat } from '../support/machines/idle-heartbeat.ts';
import { MemoryLog } from '../support/store/memory-log.ts';
import { ClientGroup } from './client-group.ts';

const ALL_FOUR = ['0_0', '0_1', '0_2', '0_3'];
/** Longer than either profile defers a response while the assignor runs. */
const WAIT_MS = 10_100;

for (const profile of ['kip', 'kafka'] as const) {
  describe(`asynchronous work, profile ${profile}`, () => {
    it('S62 drops a member that left while the assignor was running from its result', async () => {
      const memory = new MemoryLog();
      const clients = await ClientGroup.open({ recordLog: memory, profile, partitions: 4 });
      const { harness } = clients;
      await clients.join('A');
      await clients.settle(['A']);
      harness.assignor.hold();
      const joining = clients.startJoin('B');
      await harness.clock.settle();
      expect((await clients.leave('B')).error).to.equal('NONE');
      harness.assignor.release();
      await harness.settle(joining);
      await clients.settle(['A']);
      expect(clients.activeOf('A')).to.deep.equal(ALL_FOUR);
      const [live] = await harness.settle(harness.router.describe(['g']));
      expect([live?.groupState, live?.members.map(({ memberId }) => memberId)]).to.deep.equal([
        'Stable',
        ['A'],
      ]);
      const written = memory.batches.flatMap(({ records }) => records);
      const recordsOfB = written.filter(
        (record) => 'memberId' in record && record.memberId === 'B',
      );
      expect(recordsOfB.at(-1)?.value, "B's last record is a tombstone").to.equal(null);

      const again = await new Harness({
        recordLog: memory,
        compute: assignDirectly,
        profile,
      }).start();
      again.topics.set('in', 4);
      expect((await again.settle(again.router.describe(['g'])))[0]).to.deep.equal(live);
    });

    it('S63 does not apply an assignment to a recreated group with the same id', async () => {
      const recordLog = new MemoryLog();
      const clients = await ClientGroup.open({ recordLog, profile, partitions: 4 });
      const { harness } = clients;
      harness.assignor.hold();
      const joining = clients.startJoin('A');
      await harness.clock.advance(WAIT_MS);
      expect((await harness.settle(joining)).error).to.equal('NONE');
      await clients.leave('A');
      const [deleted] = await harness.settle(harness.router.delete(['g']));
      expect(deleted?.error).to.equal('NONE');
      const again = clients.startJoin('Z');
      await harness.clock.settle();
      expect(harness.assignor.waiting, 'the old job does not block the new one').to.equal(2);
      harness.assignor.release();
      expect((await harness.settle(again)).error).to.equal('NONE');
      await clients.settle(['Z']);
      expect(clients.activeOf('Z')).to.deep.equal(ALL_FOUR);
      expect([...(harness.router.view('g')?.group.targets.keys() ?? [])]).to.deep.equal(['Z']);
    });

    it('S63 drops an assignment started before a reload, and retries after a thread failure', async () => {
      const memory = new MemoryLog();
      const clients = await ClientGroup.open({ recordLog: memory, profile, partitions: 4 });
      const old = clients.harness;
      old.assignor.hold();
      void clients.startJoin('A');
      await old.clock.settle();
      for (const shard of old.shards.all) shard.close();
      const harness = await new Harness({
        recordLog: memory,
        compute: assignDirectly,
        profile,
      }).start();
      harness.topics.set('in', 4);
      harness.assignor.failNext(new Error('the thread ended'));
      clients.harness = harness;
      const first = await clients.join('A');
      expect([first.error, first.activeTasks]).to.deep.equal(['NONE', []]);
      const { length } = memory.batches;
      old.assignor.release();
      await old.clock.settle();
      expect(memory.batches.length, 'the old job writes nothing').to.equal(length);
      await clients.settle(['A']);
      expect(clients.activeOf('A')).to.deep.equal(ALL_FOUR);
    });

    it("S65 serves other heartbeats while a large group's assignment is running", async () => {
      const recordLog = new MemoryLog();
      const clients = await ClientGroup.open({
        recordLog,
        profile,
        partitions: 100,
        shardCount: 1,
      });
      const { harness } = clients;
      const { router } = harness;
      const small = Array.from({ length: 20 }, (_, index) => `small-${index}`);
      const epochs = await harness.settle(
        Promise.all(
          small.map((groupId) => router.heartbeat(joinHeartbeat(groupId, 'A'), someClient)),
        ),
      );
      const large = Array.from({ length: 300 }, (_, index) => joinHeartbeat('large', `m${index}`));
      const joined = await harness.settle(
        Promise.all(large.map((join) => router.heartbeat(join, someClient))),
      );
      harness.assignor.hold();
      const waiting = router.heartbeat(joinHeartbeat('large', 'one-more'), someClient);
      await harness.clock.settle();
      expect(harness.assignor.waiting).to.equal(1);
      const heartbeats = await harness.settle(
        Promise.all(
          small.map((groupId, index) =>
            router.heartbeat(
              idleHeartbeat(groupId, 'A', epochs[index]?.memberEpoch ?? 0),
              someClient,
            ),
          ),
        ),
      );
      expect(heartbeats.map(({ error }) => error)).to.deep.equal(small.map(() => 'NONE'));
      const other = idleHeartbeat('large', 'm7', joined[7]?.memberEpoch ?? 0);
      const others = await harness.heartbeat(other);
      expect(others.error, 'other members of the large group are served too').to.equal('NONE');
      harness.assignor.release();
      expect((await harness.settle(waiting)).error).to.equal('NONE');
    });
  });
}
