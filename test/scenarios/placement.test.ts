import { expect } from 'chai';
import { forEachTask, taskKey } from '../../machines/model/task-list.ts';
import { MemoryLog } from '../support/store/memory-log.ts';
import { ClientGroup } from './client-group.ts';

for (const profile of ['kip', 'kafka'] as const) {
  describe(`placement and statuses, profile ${profile}`, () => {
    it('S10 never gives a process two replicas of a stateful task', async () => {
      const troupe = await ClientGroup.open({
        recordLog: new MemoryLog(),
        profile,
        topology: 'T',
        partitions: 4,
        settings: { numStandbyReplicas: 1 },
      });
      const processes: Readonly<Record<string, string>> = {
        A1: 'P1',
        A2: 'P1',
        B1: 'P2',
        C1: 'P3',
      };
      const present = new Set<string>();
      const check = () => {
        const copies = new Map<string, string>();
        for (const name of present) {
          const { running: runs, processId } = troupe.member(name);
          const mine = new Set<string>();
          for (const list of [runs.active, runs.standby, runs.warmup]) {
            forEachTask(list, (id, at) => mine.add(`${processId} ${taskKey(id, at)}`));
          }
          for (const copy of mine) {
            expect(copies.get(copy), `${copy} is on both ${name} and another member`).to.equal(
              undefined,
            );
            copies.set(copy, name);
          }
        }
      };
      const join = async (name: string) => {
        await troupe.join(name, { processId: processes[name] ?? '' });
        present.add(name);
        check();
      };
      for (const name of ['A1', 'A2', 'B1']) await join(name);
      await troupe.settle([...present], check);
      expect(standbysOf(troupe, present)).to.equal(4);
      await join('C1');
      await troupe.settle([...present], check);
      present.delete('B1');
      await troupe.leave('B1');
      await troupe.settle([...present], check);
      expect(standbysOf(troupe, present)).to.equal(4);
      const active = [...present].flatMap((name) => troupe.activeOf(name));
      expect(active.sort()).to.deep.equal(['0_0', '0_1', '0_2', '0_3']);
    });

    it('S21 repeats a topology status for as long as it applies', async () => {
      const recordLog = new MemoryLog();
      const troupe = await ClientGroup.open({ recordLog, profile, topology: 'T', partitions: 0 });
      const { topics } = troupe.harness;
      const told = async () => {
        const { error, statuses } = await troupe.beat('A', 'told');
        expect(error).to.equal('NONE');
        return statuses;
      };
      /** The first heartbeat detects the change. All later ones must report the status. */
      const expectEachBeat = async (status: string, named: string) => {
        await told();
        for (let beat = 0; beat < 3; beat++) {
          const statuses = await told();
          expect(statuses.map((each) => each.status)).to.deep.equal([status]);
          expect(statuses[0]?.detail).to.contain(named);
        }
      };
      const joined = await troupe.join('A');
      expect(joined.statuses.map(({ status }) => status)).to.deep.equal(['MISSING_SOURCE_TOPICS']);
      await expectEachBeat('MISSING_SOURCE_TOPICS', 'in');
      topics.set('in', 2);
      topics.set('app-store-changelog', 0);
      await expectEachBeat('MISSING_INTERNAL_TOPICS', 'app-store-changelog');
      topics.set('app-store-changelog', 3);
      await expectEachBeat('INCORRECTLY_PARTITIONED_TOPICS', 'app-store-changelog');
      topics.set('app-store-changelog', 2);
      await troupe.settle(['A']);
      expect(await told()).to.deep.equal([]);
      expect(troupe.activeOf('A')).to.deep.equal(['0_0', '0_1']);
    });

    it('S21 repeats ASSIGNMENT_DELAYED for as long as it applies', async () => {
      const troupe = await ClientGroup.open({
        recordLog: new MemoryLog(),
        profile,
        settings: { initialRebalanceDelayMs: 3000 },
      });
      const statuses = [(await troupe.join('A')).statuses];
      for (let beat = 0; beat < 3; beat++) statuses.push((await troupe.beat('A')).statuses);
      expect(statuses.map((each) => each.map(({ status }) => status))).to.deep.equal(
        statuses.map(() => ['ASSIGNMENT_DELAYED']),
      );
      await troupe.harness.clock.advance(3000);
      expect((await troupe.beat('A')).statuses).to.deep.equal([]);
      expect(troupe.activeOf('A')).to.deep.equal(['0_0', '0_1']);
    });

    it('S42 rejects a request for an unknown group or member and creates nothing', async () => {
      const troupe = await ClientGroup.open({ recordLog: new MemoryLog(), profile });
      const { harness } = troupe;
      await troupe.join('A');
      const stranger = troupe.member('B');
      stranger.epoch = 5;
      expect((await troupe.beat('B')).error).to.equal('UNKNOWN_MEMBER_ID');
      stranger.epoch = 5;
      expect((await troupe.beat('B', 'silent', { groupId: 'nowhere' })).error).to.equal(
        'GROUP_ID_NOT_FOUND',
      );
      const described = await harness.settle(harness.router.describe(['', 'nowhere']));
      expect(described.map(({ error }) => error)).to.deep.equal([
        'INVALID_GROUP_ID',
        'GROUP_ID_NOT_FOUND',
      ]);
      const listed = await harness.settle(harness.router.list({ states: [], types: [] }));
      expect(listed.groups.map(({ groupId }) => groupId)).to.deep.equal(['g']);
    });
  });
}

function standbysOf(troupe: ClientGroup, names: ReadonlySet<string>): number {
  return [...names]
    .flatMap((name) => troupe.member(name).assigned.standby)
    .reduce((sum, { partitions }) => sum + partitions.length, 0);
}
