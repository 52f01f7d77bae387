import { expect } from 'chai';
import { decideDrain } from '../../../machines/drain/drain.ts';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { ROLES, type Role } from '../../../machines/model/tasks.ts';
import { standbyWaits } from '../../../src/admin/api/diagnosis/standbys.ts';
import { tasksView } from '../../../src/admin/api/views/tasks.ts';
import { PendingTasks } from '../../../src/admin/pending-tasks.ts';
import { overviewOf } from '../../admin/api/api-fixture.ts';
import { RecordedGroup } from '../../history/recorded-group.ts';

const TASKS = 6;
const CAUGHT_UP = { lag: 0 };
const SETTINGS = {
  takeoverTimeoutMs: 20_000,
  numStandbyReplicas: 1,
  numWarmupReplicas: 2,
};
const CAUSE = 'because a process that has gone may return with its state';

/** Starts a settled group of static members, each on a process of its own. */
async function startGroup(settings: Partial<GroupSettings> = {}, size = 3) {
  const group = await RecordedGroup.start({ ...SETTINGS, ...settings });
  for (let n = 1; n <= size; n++) await group.join(n, { instanceId: `i${n}` });
  await group.run(40, CAUGHT_UP);
  expect(group.live?.offTarget.size).to.equal(0);
  return group;
}

const shutDown = (group: RecordedGroup, n: number) =>
  group.stop(n, { memberEpoch: -2, instanceId: `i${n}` });
const viewOf = (group: RecordedGroup) => group.harness.router.view('g') ?? expect.fail();
const linesOf = (group: RecordedGroup) => group.entries.flatMap(({ because }) => because);

/** Lists what the running members have in the given roles, such as `2 0_3`. */
function copiesOf(group: RecordedGroup, roles: readonly Role[] = ROLES): string[] {
  return [...group.members].flatMap(([n, { assigned }]) =>
    roles.flatMap((role) => taskKeys(assigned[role], TASKS).map((task) => `${n} ${task}`)),
  );
}

async function drain(group: RecordedGroup, n: number): Promise<void> {
  const { harness } = group;
  const request = { groupId: 'g', selectors: [{ kind: 'processId', value: `p${n}` } as const] };
  await harness.settle(
    harness.router.decide('g', 'drain', (entry, context) => decideDrain(entry, request, context)),
  );
}

describe('instances that keep failing in a group with a takeover timeout', () => {
  for (const failing of [[3], [3, 4]]) {
    it(`do not keep the others from building their standbys, if there are ${failing.length}`, async () => {
      const group = await startGroup({}, 2 + failing.length);
      for (let round = 0; round < 2; round++) {
        for (const n of failing) await shutDown(group, n);
        await group.run(round === 0 ? 3 : 6, CAUGHT_UP);
        const standbys = copiesOf(group, ['standby']).length;
        if (round === 0) expect(standbys).to.be.below(TASKS);
        else expect(standbys).to.equal(TASKS);
        for (const n of failing) await group.join(n, { instanceId: `i${n}` });
      }
    });
  }
});

describe('a temporary leave in a group with a takeover timeout', () => {
  it('removes the member, whose tasks go to their standbys', async () => {
    const group = await startGroup();
    await shutDown(group, 3);
    await group.run(3, CAUGHT_UP);
    expect(group.live?.members.size).to.equal(2);
    expect(copiesOf(group, ['active'])).to.have.length(TASKS);
    expect(linesOf(group).join()).to.contain(
      'was removed because the group has a takeover timeout',
    );
  });

  it('lets the member return with its id, as after a poll timeout', async () => {
    const group = await startGroup();
    const member = group.members.get(3) ?? expect.fail();
    await shutDown(group, 3);
    await group.run(3, CAUGHT_UP);
    member.epoch = 0;
    group.members.set(3, member);
    await group.send(3, { instanceId: 'i3' });
    await group.run(30, CAUGHT_UP);
    expect(taskKeys(member.assigned.active, TASKS)).to.have.length(2);
    expect(group.live?.offTarget.size).to.equal(0);
  });

  it('is ignored if it arrives after the member has joined again', async () => {
    const group = await startGroup();
    const member = group.members.get(3) ?? expect.fail();
    member.epoch = 0;
    await group.send(3, { instanceId: 'i3' });
    const leave = { ...member.request('silent'), memberEpoch: -2, instanceId: 'i3' };
    const client = { clientId: 'c', clientHost: '/h', apiVersion: 1, connectionId: 99 };
    await group.harness.heartbeat(leave, client);
    expect(group.live?.members.get(member.memberId)?.memberEpoch).to.be.above(0);
  });

  it('keeps the member during a topology update', async () => {
    const group = await startGroup();
    const { topology } = group.members.get(1) ?? expect.fail();
    await group.join(4, { topology: { ...topology, epoch: topology.epoch + 1 } });
    await shutDown(group, 3);
    expect(group.live?.members.size).to.equal(4);
  });

  it('ends the drain of an instance that restarts', async () => {
    const group = await startGroup();
    await drain(group, 3);
    await group.run(30, CAUGHT_UP);
    await shutDown(group, 3);
    await group.join(3, { instanceId: 'i3' });
    await group.run(30, CAUGHT_UP);
    expect(copiesOf(group, ['active']).filter((copy) => copy.startsWith('3'))).to.have.length(2);
  });
});

describe('new replicas in a group with a takeover timeout', () => {
  /** Returns the group 5 s after a shutdown, and the copies that the others had before it. */
  async function afterShutdown(settings?: Partial<GroupSettings>, size = 3) {
    const group = await startGroup(settings, size);
    await shutDown(group, size);
    const before = copiesOf(group);
    await group.run(5, CAUGHT_UP);
    return { group, before };
  }
  const expectAllStandbys = (group: RecordedGroup) =>
    expect(copiesOf(group, ['standby'])).to.have.length(TASKS);

  for (const [size, numWarmupReplicas] of [
    [3, 2],
    [4, 2],
    [6, 2],
    [3, 0],
  ] as const) {
    it(`wait for a session, without epochs, with ${size} processes and ${numWarmupReplicas} warm-ups`, async () => {
      const { group, before } = await afterShutdown({ numWarmupReplicas }, size);
      const epoch = group.live?.groupEpoch;
      await group.run(39, CAUGHT_UP);
      expect(before).to.include.members(copiesOf(group, ['standby', 'warmup']));
      expect(copiesOf(group, ['active'])).to.have.length(TASKS);
      expect(group.live?.groupEpoch).to.equal(epoch);
      await group.run(20, CAUGHT_UP);
      expectAllStandbys(group);
      expect(group.live?.offTarget.size).to.equal(0);
      expect(linesOf(group).join()).to.contain('New replicas no longer wait');
    });
  }

  it('wait for a process that was removed for its silence', async () => {
    const group = await startGroup();
    group.members.delete(3);
    const before = copiesOf(group);
    await group.run(60, CAUGHT_UP);
    expect(copiesOf(group, ['active'])).to.have.length(TASKS);
    expect(before).to.include.members(copiesOf(group));
    await group.run(25, CAUGHT_UP);
    expectAllStandbys(group);
  });

  it('include warm-ups, whose tasks run on their standbys meanwhile', async () => {
    const { group } = await afterShutdown();
    const view = viewOf(group);
    const { staged } = new PendingTasks(view.group, view.transient);
    expect(staged.map(({ warming }) => warming)).to.deep.equal(['deferred']);
    expect(view.transient.shortIntervalMembers).to.equal(0);
  });

  it('do not count as stalled, so the standbys that they replace are kept', async () => {
    const group = await startGroup({}, 2);
    const before = copiesOf(group);
    // The assignment interval keeps the first newcomer without a target until the second has left.
    group.harness.settings = { ...group.harness.settings, assignmentIntervalMs: 45_000 };
    await group.join(3);
    await group.join(4);
    await group.stop(4);
    await group.run(40, CAUGHT_UP);
    expect(copiesOf(group)).to.have.members(before);
    const { keptStandbys, standbyWaits } =
      viewOf(group).transient.cachedRefinement?.refinement ?? expect.fail();
    expect(keptStandbys).to.not.deep.equal([]);
    expect(standbyWaits.size).to.equal(0);
    await group.run(40, CAUGHT_UP);
    expect(group.live?.offTarget.size).to.equal(0);
  });

  it('start on a process that reports state on disk', async () => {
    const { group, before } = await afterShutdown();
    const member = group.members.get(1) ?? expect.fail();
    const { standby } = group.live?.targets.get(member.memberId) ?? expect.fail();
    const partition = standby[0]?.partitions.find((p) => !before.includes(`1 0_${p}`)) ?? -1;
    const report = member.offsetReport(0);
    const onDisk = { subtopologyId: '0', partition, offset: 5n };
    await group.send(1, { ...report, taskOffsets: [...(report.taskOffsets ?? []), onDisk] });
    await group.run(3, CAUGHT_UP);
    expect(copiesOf(group)).to.have.members([...before, `1 0_${partition}`]);
  });

  it('start on a process that returns without its disk, even if it is the only place', async () => {
    const { group } = await afterShutdown({}, 2);
    expect(linesOf(group).join()).to.not.contain(CAUSE);
    await group.join(2, { instanceId: 'i2' });
    await group.run(20, CAUGHT_UP);
    expectAllStandbys(group);
  });

  const endings: Record<string, (group: RecordedGroup) => unknown> = {
    'a member joins': (group) => group.join(5),
    'a process drains': (group) => drain(group, 1),
    'the timeout is switched off': ({ harness }) => {
      harness.settings = { ...harness.settings, takeoverTimeoutMs: 0 };
    },
    'the group is loaded': async ({ harness }) => {
      for (const shard of harness.shards.all) shard.unload();
      await harness.shards.load();
    },
  };
  for (const [event, end] of Object.entries(endings)) {
    it(`start when ${event}`, async () => {
      const { group } = await afterShutdown({}, 4);
      expect(copiesOf(group, ['standby'])).to.have.length.below(TASKS);
      await end(group);
      await group.run(25, CAUGHT_UP);
      expectAllStandbys(group);
    });
  }

  it('do not wait for a drained process, or without the timeout', async () => {
    const drained = await startGroup();
    await drain(drained, 3);
    const plain = await startGroup({ takeoverTimeoutMs: 0 });
    for (const group of [drained, plain]) {
      await group.stop(3);
      await group.run(10, CAUGHT_UP);
      expectAllStandbys(group);
    }
  });

  it('do not wait for a member whose session has expired', async () => {
    const group = await startGroup();
    const lagging = { lag: 15_000 };
    await group.run(1, lagging);
    group.members.delete(3);
    await group.run(44, lagging);
    expect(group.live?.members.size).to.equal(3);
    await group.run(15, CAUGHT_UP);
    expectAllStandbys(group);
  });

  it('do not wait for a process whose next run has already joined', async () => {
    const group = await startGroup();
    await group.join(4, { processId: 'p3' });
    await shutDown(group, 3);
    await group.run(20, CAUGHT_UP);
    expectAllStandbys(group);
  });

  it('are explained in the journal, the diagnosis and the views of tasks', async () => {
    const { group } = await afterShutdown();
    const lines = linesOf(group).filter((line) => line.includes(CAUSE));
    expect(lines).to.have.length(1);
    expect(lines[0]).to.match(/(0_\d,? ){4}get no new replica for 44 s or until a member joins/);
    const { severity, headline, findings } = overviewOf(group).diagnosis;
    expect([severity, headline]).to.deep.equal([
      'info',
      `Stable: 4 tasks get no new standby or warm-up for another 40 s, ${CAUSE}.`,
    ]);
    const { clock, settings } = group.harness;
    expect(findings.map(({ deadlineAtMs }) => deadlineAtMs)).to.deep.equal([
      clock.nowMs() + 40_000,
    ]);

    const view = viewOf(group);
    const { tasks } = runToCompletion(tasksView(view, settings));
    const deferred = tasks.filter(({ isDeferred }) => isDeferred).map(({ task }) => task);
    expect(deferred).to.deep.equal(findings[0]?.tasks);
    const pending = new PendingTasks(view.group, view.transient);
    const waits = [...view.group.members.values()].flatMap((member) => pending.forMember(member));
    expect([...new Set(waits.map(({ task, isDeferred }) => isDeferred && task))]).to.have.members(
      deferred,
    );
    // Otherwise the new standbys would count as stalled from their start.
    expect(runToCompletion(standbyWaits(view, settings, undefined, 0))).to.equal(undefined);
  });
});
