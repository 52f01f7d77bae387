import { expect } from 'chai';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { FakeChangelogs } from '../../support/actors/fake-changelogs.ts';
import { findingOf, freeze, type Group, start } from '../../support/actors/takeover-group.ts';
import {
  type Options,
  StallingClock,
  startGroup,
  TASKS,
} from '../../support/actors/threaded-group.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';
import { STATEFUL, STATELESS } from '../../support/machines/topology-samples.ts';

async function startWithoutStandbys(options: Options = {}, memberIds?: string[]) {
  const clock = new StallingClock();
  const changelogs = new FakeChangelogs(clock);
  const settings = { numStandbyReplicas: 0, isStandbyOptional: true, ...options.settings } as const;
  const group = await start(memberIds, { clock, overrides: { changelogs }, ...options, settings });
  return Object.assign(group, { changelogs });
}

async function expectStay(group: Group, reason: string) {
  await group.run(22_000);
  expect(group.removals()).to.deep.equal([]);
  expect(group.refusals()).to.deep.equal([`Process a is overdue but stays, because ${reason}`]);
  expect(findingOf(group, 'silentMember')?.text).to.contain(`because ${reason}`);
}

async function leaveTemporarily(group: Group, memberId: string) {
  Object.assign(group.threadOf(memberId).fields, { memberEpoch: -2 });
  await group.heartbeat(memberId);
  await group.close(memberId);
}

describe('a group that requires no standby for a takeover', () => {
  for (const [kind, topology] of [
    ['stateless', STATELESS],
    ['stateful', STATEFUL],
  ] as const) {
    for (const isStatic of [false, true]) {
      it(`moves the ${kind} tasks of silent ${isStatic ? 'static' : 'dynamic'} members at the timeout`, async () => {
        const group = await startWithoutStandbys({ topology, isStatic }, ['a1', 'a2', 'b1', 'c1']);
        await freeze(group, 'a1', 'a2');
        await group.run(3_900);
        expect(group.removals()).to.deep.equal([]);
        await group.run(200);
        expect(group.removals()).to.deep.equal([['a1 silent', 'a2 silent']]);
        await group.run(1_500);
        expect(group.activeTasks('b1', 'c1')).to.have.length(TASKS);
        expect(group.harness.router.view(GROUP_ID)?.transient.returnAwaitedSinceMs).to.equal(
          undefined,
        );
      });
    }

    it(`moves the ${kind} tasks of a crashed process at a shorter disconnect timeout`, async () => {
      const group = await startWithoutStandbys({ topology });
      await group.changeSettings({ takeoverTimeoutMs: 20_000 });
      await group.close('a1');
      expect(findingOf(group, 'disconnectedProcess')?.text).to.contain('it is removed in 10 s');
      await group.run(10_100);
      expect(group.removals()).to.deep.equal([['a1 disconnected']]);
    });

    it(`keeps a process with ${kind} tasks after a disturbance`, async () => {
      const group = await startWithoutStandbys({ topology });
      const { queries } = group.changelogs;
      await freeze(group, 'a1');
      await group.reconnect('b1');
      await expectStay(
        group,
        'it has not been heard since a member reconnected, and it has no task with a standby, so the changelogs cannot show a failure',
      );
      expect(group.changelogs.queries).to.equal(queries);
    });

    it(`keeps a client of heartbeat version 0 with ${kind} tasks`, async () => {
      const group = await startWithoutStandbys({ topology });
      group.apiVersion = 0;
      await group.heartbeat('a1');
      const reason =
        topology === STATELESS
          ? 'its active tasks are all stateless'
          : `task ${group.activeTasks('a1')[0]} has no caught-up standby`;
      await group.close('a1');
      await group.run(22_000);
      expect(group.removals()).to.deep.equal([]);
      expect(group.refusals()).to.deep.equal([
        'Process a is overdue but stays, because its client may be older than 4.4',
        `Process a has disconnected but stays, because ${reason}, and its client may be older than 4.4`,
      ]);
    });
  }

  for (const [title, size] of [
    ['span many offsets', 1_000_000_000n],
    ['cannot be measured', 'unknown'],
  ] as const) {
    it(`moves tasks whose changelogs ${title}, and measures nothing to decide that`, async () => {
      const group = await startWithoutStandbys({}, ['a1', 'a2', 'b1', 'c1']);
      const { queries } = group.changelogs;
      group.changelogs.sizeOf = () => size;
      await freeze(group, 'a1', 'a2');
      await group.run(3_900);
      expect([group.removals(), group.changelogs.queries]).to.deep.equal([[], queries]);
      await group.run(1_700);
      expect(group.removals()).to.deep.equal([['a1 silent', 'a2 silent']]);
      expect(group.activeTasks('b1', 'c1')).to.have.length(TASKS);
    });
  }

  it('moves tasks while the measurement of their standbys hangs', async () => {
    const group = await startWithoutStandbys({ settings: { numStandbyReplicas: 1 } });
    group.changelogs.isHung = true;
    await freeze(group, 'a1');
    await group.run(5_600);
    expect(group.activeTasks('b1', 'c1')).to.have.length(TASKS);
  });

  it('moves stateful tasks in standalone mode, which measures nothing', async () => {
    const group = await startWithoutStandbys({ overrides: {} });
    await freeze(group, 'a1');
    await group.run(5_600);
    expect(group.activeTasks('b1', 'c1')).to.have.length(TASKS);
  });

  it('gives tasks to their surviving standbys although another task has lost its standby', async () => {
    const memberIds = ['a1', 'b1', 'c1', 'd1', 'e1'];
    const options = { settings: { numStandbyReplicas: 1 }, overrides: {} };
    const group = await startWithoutStandbys(options, memberIds);
    const standbyOf = (task = '') =>
      memberIds.find((id) =>
        taskKeys(group.threadOf(id).member.assigned.standby, TASKS).includes(task),
      ) ?? expect.fail();
    const failed = ['a1', standbyOf(group.activeTasks('a1')[0])];
    const promotions = group
      .activeTasks(...failed)
      .map((task) => [task, standbyOf(task)] as const)
      .filter(([, heir]) => !failed.includes(heir));
    await freeze(group, ...failed);
    await group.run(4_600);
    expect(group.removals()).to.deep.equal([failed.map((id) => `${id} silent`)]);
    expect(promotions).not.to.have.length(0);
    for (const [task, heir] of promotions) expect(group.activeTasks(heir)).to.include(task);
  });

  it('keeps a process if the only other one has just left temporarily', async () => {
    const group = await startWithoutStandbys({ topology: STATELESS, isStatic: true }, ['a1', 'b1']);
    await freeze(group, 'a1');
    await group.run(3_500);
    await leaveTemporarily(group, 'b1');
    await group.run(10_000);
    expect(group.removals()).to.deep.equal([]);
    expect(group.refusals()[0]).to.contain('because no other process can take its tasks');
  });

  it('lets a static member keep its tasks while it restarts', async () => {
    const group = await startWithoutStandbys({ isStatic: true });
    const tasks = group.activeTasks('a1');
    await leaveTemporarily(group, 'a1');
    await group.expectNoRemoval();
    group.add('a2', 'a1', { instanceId: 'a1' });
    await group.run(1_000);
    expect(group.activeTasks('a2')).to.deep.equal(tasks);
  });

  it('keeps a crashed stateless process during a topology update', async () => {
    const group = await startWithoutStandbys({ topology: STATELESS });
    group.topology = { ...STATELESS, epoch: 1 };
    group.add('d1');
    await group.run(5_000);
    await group.close('a1');
    await group.expectNoRemoval('its active tasks are all stateless');
  });
});

describe('the advice about a dead stateless process', () => {
  it('names both takeover configs, and no standby', async () => {
    const group = await startGroup(undefined, { topology: STATELESS });
    await group.close('a1');
    group.silence('b1');
    await group.run(11_000);
    for (const kind of ['disconnectedProcess', 'silentMember'])
      expect(findingOf(group, kind)?.advice)
        .to.contain('streams.takeover.timeout.ms=4000 and streams.takeover.standby.required=false')
        .and.not.contain('With a standby');
  });
});
