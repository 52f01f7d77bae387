import { expect } from 'chai';
import { forEachTask, taskKey } from '../../machines/model/task-list.ts';
import { MemoryLog } from '../support/store/memory-log.ts';
import { ClientGroup } from './client-group.ts';

for (const profile of ['kip', 'kafka'] as const) {
  describe(`placement and statuses, profile ${profile}`, () => {
    it('S10 never gives a process two replicas of a stateful task', async () => {
      const clients = await ClientGroup.open({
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
        const owners = new Map<string, string>();
        for (const name of present) {
          const { running, processId } = clients.member(name);
          const replicas = new Set<string>();
          for (const list of [running.active, running.standby, running.warmup]) {
            forEachTask(list, (id, index) => replicas.add(`${processId} ${taskKey(id, index)}`));
          }
          for (const replica of replicas) {
            expect(
              owners.get(replica),
              `${replica} is on both ${name} and another member`,
            ).to.equal(undefined);
            owners.set(replica, name);
          }
        }
      };
      const join = async (name: string) => {
        await clients.join(name, { processId: processes[name] ?? '' });
        present.add(name);
        check();
      };
      for (const name of ['A1', 'A2', 'B1']) await join(name);
      await clients.settle([...present], check);
      expect(standbysOf(clients, present)).to.equal(4);
      await join('C1');
      await clients.settle([...present], check);
      present.delete('B1');
      await clients.leave('B1');
      await clients.settle([...present], check);
      expect(standbysOf(clients, present)).to.equal(4);
      const active = [...present].flatMap((name) => clients.activeOf(name));
      expect(active.sort()).to.deep.equal(['0_0', '0_1', '0_2', '0_3']);
    });

    it('S21 repeats a topology status for as long as it applies', async () => {
      const recordLog = new MemoryLog();
      const clients = await ClientGroup.open({ recordLog, profile, topology: 'T', partitions: 0 });
      const { topics } = clients.harness;
      const nextStatuses = async () => {
        const { error, statuses } = await clients.heartbeat('A', 'told');
        expect(error).to.equal('NONE');
        return statuses;
      };
      /** The first heartbeat detects the change. All later ones must report the status. */
      const expectRepeatedStatus = async (status: string, topic: string) => {
        await nextStatuses();
        for (let heartbeat = 0; heartbeat < 3; heartbeat++) {
          const statuses = await nextStatuses();
          expect(statuses.map((entry) => entry.status)).to.deep.equal([status]);
          expect(statuses[0]?.detail).to.contain(topic);
        }
      };
      const joined = await clients.join('A');
      expect(joined.statuses.map(({ status }) => status)).to.deep.equal(['MISSING_SOURCE_TOPICS']);
      await expectRepeatedStatus('MISSING_SOURCE_TOPICS', 'in');
      topics.set('in', 2);
      topics.set('app-store-changelog', 0);
      await expectRepeatedStatus('MISSING_INTERNAL_TOPICS', 'app-store-changelog');
      topics.set('app-store-changelog', 3);
      await expectRepeatedStatus('INCORRECTLY_PARTITIONED_TOPICS', 'app-store-changelog');
      topics.set('app-store-changelog', 2);
      await clients.settle(['A']);
      expect(await nextStatuses()).to.deep.equal([]);
      expect(clients.activeOf('A')).to.deep.equal(['0_0', '0_1']);
    });

    it('S21 repeats ASSIGNMENT_DELAYED for as long as it applies', async () => {
      const clients = await ClientGroup.open({
        recordLog: new MemoryLog(),
        profile,
        settings: { initialRebalanceDelayMs: 3000 },
      });
      const statuses = [(await clients.join('A')).statuses];
      for (let heartbeat = 0; heartbeat < 3; heartbeat++)
        statuses.push((await clients.heartbeat('A')).statuses);
      expect(statuses.map((entry) => entry.map(({ status }) => status))).to.deep.equal(
        statuses.map(() => ['ASSIGNMENT_DELAYED']),
      );
      await clients.harness.clock.advance(3000);
      expect((await clients.heartbeat('A')).statuses).to.deep.equal([]);
      expect(clients.activeOf('A')).to.deep.equal(['0_0', '0_1']);
    });

    it('S42 rejects a request for an unknown group or member and creates nothing', async () => {
      const clients = await ClientGroup.open({ recordLog: new MemoryLog(), profile });
      const { harness } = clients;
      await clients.join('A');
      const unknownMember = clients.member('B');
      unknownMember.epoch = 5;
      expect((await clients.heartbeat('B')).error).to.equal('UNKNOWN_MEMBER_ID');
      unknownMember.epoch = 5;
      expect((await clients.heartbeat('B', 'silent', { groupId: 'nowhere' })).error).to.equal(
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

function standbysOf(clients: ClientGroup, names: ReadonlySet<string>): number {
  return [...names]
    .flatMap((name) => clients.member(name).assigned.standby)
    .reduce((sum, { partitions }) => sum + partitions.length, 0);
}
