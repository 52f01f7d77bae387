import { expect } from 'chai';
import { fakeReachability } from '../../support/actors/fake-reachability.ts';
import { findingOf, freeze } from '../../support/actors/takeover-group.ts';
import { type Options, SETTINGS, startGroup, TASKS } from '../../support/actors/threaded-group.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';
import { storeReport } from '../../support/machines/store-reports.ts';

const start = (memberIds?: string[], options: Options = {}) =>
  startGroup(memberIds, { ...options, settings: { defaultTakeoverTimeoutMs: 20_000 } });

type Group = Awaited<ReturnType<typeof start>>;

async function expectWholeSession(group: Group, ...reasons: string[]) {
  await freeze(group, 'a1');
  await group.run(44_900);
  expect(group.removals()).to.deep.equal([]);
  expect(group.refusals()).to.deep.equal(
    reasons.map((reason) => `Process a is overdue but stays, because ${reason}`),
  );
  await group.run(200);
  expect(group.removals()).to.deep.equal([['a1 sessionTimeout']]);
}

describe('the default takeover timeout', () => {
  for (const phaseMs of [0, 1_300, 2_600, 4_900]) {
    it(`moves the tasks after 20 s if the heirs were last heard ${phaseMs} ms earlier`, async () => {
      const survivors = ['b1', 'b2', 'c1', 'c2'];
      const group = await start(['a1', 'a2', ...survivors], { hasThreadIds: true });
      for (const memberId of survivors) await group.heartbeat(memberId);
      await group.run(phaseMs);
      await freeze(group, 'a1', 'a2');
      await group.run(19_900);
      expect(group.removals()).to.deep.equal([]);
      expect(findingOf(group, 'silentMember')?.text).to.contain('if standbys can take over');
      await group.run(700);
      expect(group.removals()).to.deep.equal([['a1 silent', 'a2 silent']]);
      expect(group.activeTasks(...survivors)).to.have.length(TASKS);
      expect([group.aborts.length, group.refusals()]).to.deep.equal([2, []]);
    });
  }

  it('keeps the regular heartbeat interval, and builds new standbys at once', async () => {
    const group = await start();
    expect(group.threadOf('b1').response?.heartbeatIntervalMs).to.equal(5_000);
    await freeze(group, 'a1');
    await group.run(32_000);
    const standbys = ['b1', 'c1'].flatMap((id) =>
      group.threadOf(id).member.assigned.standby.flatMap(({ partitions }) => partitions),
    );
    expect(standbys).to.have.length(TASKS);
  });

  it('spares a process that freezes for 12 s just before a heartbeat', async () => {
    const group = await start();
    const resume = await freeze(group, 'a1');
    await group.run(SETTINGS.heartbeatIntervalMs + 12_000);
    resume();
    await group.run(60_000);
    expect(group.removals()).to.deep.equal([]);
  });

  for (const guarantee of ['at_least_once', 'unreported'] as const) {
    it(`does not apply if the guarantee of all members is ${guarantee}`, async () => {
      const group = await start(undefined, { guarantee });
      await group.changeSettings({ isDisconnectTimeoutSet: true });
      await expectWholeSession(group);
    });

    it(`does not apply if the guarantee of one member is ${guarantee}`, async () => {
      const group = await start();
      group.guarantee = guarantee;
      group.add('d1');
      await group.run(60_000);
      await expectWholeSession(group);
    });
  }

  for (const kind of ['unlogged', 'custom']) {
    it(`does not apply with a store that is ${kind}`, async () => {
      const group = await start();
      group.add('d1', 'd1', { clientTags: storeReport({ counts: kind }, 'exactly_once_v2') });
      await group.run(60_000);
      await expectWholeSession(group);
    });
  }

  it('spares a process with a static member', async () => {
    await expectWholeSession(await start(undefined, { staticId: 'a1' }), 'it has a static member');
  });

  it('lets a static member leave temporarily', async () => {
    const group = await start(undefined, { staticId: 'a1' });
    const tasks = group.activeTasks('a1');
    Object.assign(group.threadOf('a1').fields, { memberEpoch: -2, clientTags: null });
    await freeze(group, 'a1');
    await group.run(39_000);
    expect([group.removals(), group.refusals()]).to.deep.equal([[], []]);
    expect(group.activeTasks('b1', 'c1')).to.have.length(TASKS - tasks.length);
  });

  it('removes a dynamic process beside a static one', async () => {
    const group = await start(undefined, { staticId: 'b1' });
    await freeze(group, 'a1');
    await group.run(20_600);
    expect(group.removals()).to.deep.equal([['a1 silent']]);
  });

  it('spares a process while a standby lags', async () => {
    const group = await start();
    group.lagOf = () => 1_000_000;
    await group.run(6_000);
    const [task] = group.activeTasks('a1');
    await expectWholeSession(group, `task ${task} has no caught-up standby`);
  });

  for (const apiVersion of [0, 1]) {
    it(`diagnoses the lagging standby of a crashed client with heartbeat version ${apiVersion}`, async () => {
      const group = await start();
      group.apiVersion = apiVersion;
      group.lagOf = () => 1_000_000;
      await group.run(6_000);
      const [task] = group.activeTasks('a1');
      await group.heartbeat('a1');
      await group.close('a1');
      for (const ms of [11_000, 7_000, 7_000]) {
        await group.run(ms);
        expect(findingOf(group, 'disconnectedProcess')?.text).to.match(
          new RegExp(
            `stays until its session ends .*, because task ${task} has no caught-up standby`,
          ),
        );
      }
    });
  }

  it('counts from the extension of a session', async () => {
    const group = await start();
    await freeze(group, 'a1');
    for (let extension = 0; extension < 6; extension++) {
      await group.run(5_000);
      group.harness.router.extendSession(GROUP_ID, 'a1');
    }
    await group.run(6_000);
    expect(group.removals()).to.deep.equal([]);
    expect(group.refusals()).to.deep.equal([
      'Process a is overdue but stays, because its session has been extended',
    ]);
    await group.run(14_600);
    expect(group.removals()).to.deep.equal([['a1 silent']]);
  });

  it('spares a process that has not been heard since a disturbance', async () => {
    const reachability = fakeReachability({ msSinceAnyBrokerDown: () => 0 });
    const group = await start(undefined, { overrides: { reachability } });
    await expectWholeSession(group, 'it has not been heard since a broker was unreachable');
  });

  it('spares the processes if most of them fall silent, one after the other', async () => {
    const group = await start();
    await freeze(group, 'a1');
    await group.run(5_000);
    await freeze(group, 'b1');
    await group.run(39_000);
    expect(group.removals()).to.deep.equal([]);
  });

  it('doubles after a false removal', async () => {
    const group = await start();
    const resume = await freeze(group, 'a1');
    await group.run(30_000);
    resume();
    await group.run(60_000);
    expect(findingOf(group, 'falseRemoval')?.text).to.contain('is 40 s instead of 20 s');
    expect(findingOf(group, 'falseRemoval')?.advice).to.contain('streams.takeover.timeout.ms=0');
    await freeze(group, 'a1');
    await group.run(39_900);
    expect(group.removals()).to.deep.equal([['a1 silent']]);
  });
});
