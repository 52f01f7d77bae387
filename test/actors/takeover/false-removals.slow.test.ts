import { expect } from 'chai';
import { findingOf, freeze, type Group, start } from '../../support/actors/takeover-group.ts';
import { TASKS } from '../../support/actors/threaded-group.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';

/** Silences the members beyond the timeout. Returns whether they were removed, and lets them return. */
async function pause(group: Group, memberIds = ['a1'], durationMs = 4_600): Promise<boolean> {
  const { length } = group.removals();
  const thaw = await freeze(group, ...memberIds);
  await group.run(durationMs);
  const isRemoved = group.removals().length > length;
  if (isRemoved) for (const memberId of memberIds) group.add(memberId);
  else thaw();
  await group.run(8_000);
  return isRemoved;
}

async function afterFalseRemoval(): Promise<Group> {
  const group = await start();
  expect(await pause(group)).to.equal(true);
  return group;
}

describe('a process that returns after its removal for silence', function () {
  this.timeout(20_000);

  for (const isStatic of [false, true]) {
    it(`is removed only once, with ${isStatic ? 'static' : 'dynamic'} members`, async () => {
      const group = await start(['a1', 'a2', 'b1', 'b2', 'c1', 'c2'], { isStatic });
      for (let round = 0; round < 3; round++) await pause(group, ['a1', 'a2']);
      expect(group.removals()).to.deep.equal([['a1 silent', 'a2 silent']]);
      expect(group.refusals()).to.deep.equal([]);
      const lines = group.entries.flatMap(({ because }) => because);
      expect(lines.filter((line) => line.endsWith('takeover timeout of 8000 ms'))).to.have.length(
        2,
      );
      await freeze(group, 'a1', 'a2');
      await group.run(5_000);
      expect(findingOf(group, 'silentMember')?.text).to.contain('the first is removed in 3 s');
    });

    it(`has the group's timeout again after a restart, with ${isStatic ? 'static' : 'dynamic'} members`, async () => {
      const group = await start(undefined, { isStatic });
      await pause(group);
      await group.close('a1');
      group.add('a2', 'a1', isStatic ? { instanceId: 'a1' } : {});
      await group.run(8_000);
      expect(findingOf(group, 'falseRemoval')).to.equal(undefined);
      expect(await pause(group, ['a2'])).to.equal(true);
    });
  }

  it('loses its tasks at twice the timeout if it then fails for good', async () => {
    const group = await afterFalseRemoval();
    await freeze(group, 'a1');
    await group.run(7_900);
    expect(group.removals()).to.have.length(1);
    await group.run(600);
    expect(group.activeTasks('b1', 'c1')).to.have.length(TASKS);
    expect(group.entries.flatMap(({ because }) => because).join()).to.contain('silent for 8000 ms');
    expect(JSON.stringify(group.events())).to.contain('silent for its takeover timeout (8 s)');
  });

  it('doubles its timeout with each return, up to the session timeout', async () => {
    const group = await afterFalseRemoval();
    for (const timeoutMs of [8_000, 16_000, 32_000]) {
      expect(findingOf(group, 'falseRemoval')?.text).to.contain(
        `is ${timeoutMs / 1_000} s instead of 4 s`,
      );
      expect(await pause(group, ['a1'], timeoutMs - 200)).to.equal(false);
      expect(await pause(group, ['a1'], timeoutMs + 100)).to.equal(true);
    }
    expect(findingOf(group, 'falseRemoval')?.text).to.contain('is 45 s instead of 4 s');
  });

  it("keeps its timeout if the group's is raised to less than it has already exceeded", async () => {
    const group = await afterFalseRemoval();
    expect(await pause(group, ['a1'], 9_000)).to.equal(true);
    await group.changeSettings({ takeoverTimeoutMs: 6_000 });
    expect(await pause(group, ['a1'], 9_000)).to.equal(false);
  });

  it('does not hide the earlier removal of another process from the diagnosis', async () => {
    const group = await start(['a1', 'b1', 'c1', 'd1', 'e1']);
    await pause(group);
    await freeze(group, 'a1');
    await group.run(500);
    await freeze(group, 'b1');
    await group.run(3_500);
    expect(findingOf(group, 'silentMember')?.remainingMs).to.equal(500);
  });

  it('does not raise the timeout of the other processes', async () => {
    const group = await afterFalseRemoval();
    expect([await pause(group, ['b1']), await pause(group)]).to.deep.equal([true, false]);
  });

  it('keeps its timeout if its thread leaves and joins again, as it does after a refused commit', async () => {
    const group = await afterFalseRemoval();
    Object.assign(group.threadOf('a1').fields, { memberEpoch: -1 });
    await group.heartbeat('a1');
    expect(group.removals().at(-1)).to.deep.equal(['a1 left']);
    group.add('a1');
    await group.run(8_000);
    expect(await pause(group)).to.equal(false);
  });

  it('keeps its timeout until it has not been overdue for ten minutes', async () => {
    const group = await afterFalseRemoval();
    const wait = async (ms: number) => {
      group.clock.wallStepMs += ms;
      await group.run(4_000);
    };
    await wait(570_000);
    await pause(group, ['a1'], 2_700);
    await wait(570_000);
    expect(await pause(group)).to.equal(false);
    await wait(590_000);
    expect(findingOf(group, 'falseRemoval')).to.equal(undefined);
    expect([await pause(group), await pause(group)]).to.deep.equal([true, false]);
  });

  it('is diagnosed until the timeout is raised, which then applies', async () => {
    const group = await afterFalseRemoval();
    const finding = findingOf(group, 'falseRemoval');
    expect(finding?.severity).to.equal('warning');
    expect(finding?.advice).to.contain('Raise streams.takeover.timeout.ms');
    await group.changeSettings({ takeoverTimeoutMs: 8_000 });
    expect(findingOf(group, 'falseRemoval')).to.equal(undefined);
    expect([await pause(group), await pause(group, ['a1'], 8_600)]).to.deep.equal([false, true]);
  });

  it('is not diagnosed once the timeout is off', async () => {
    const group = await afterFalseRemoval();
    await group.changeSettings({ takeoverTimeoutMs: 0 });
    expect(findingOf(group, 'falseRemoval')).to.equal(undefined);
  });

  it('is removed after the disconnect timeout if it crashes and that is shorter', async () => {
    const group = await afterFalseRemoval();
    await pause(group, ['a1'], 9_000);
    await group.close('a1');
    await group.run(10_600);
    expect(group.removals()).to.deep.equal([['a1 silent'], ['a1 silent'], ['a1 disconnected']]);
  });

  it('is remembered while the ids of many dead processes are forgotten', async () => {
    const group = await afterFalseRemoval();
    group.lagOf = () => 1_000_000;
    const memberIds = Array.from({ length: 8 }, (_, index) => `d${index}`);
    for (let round = 0; round < 8; round++) {
      for (const memberId of memberIds) group.add(memberId + round);
      await freeze(group, ...memberIds.map((memberId) => memberId + round));
      await group.run(4_600);
    }
    expect(group.removals().flat()).to.have.length(65);
    const { transient } = group.harness.router.view(GROUP_ID) ?? expect.fail();
    expect(transient.silentRemovals?.size).to.be.below(32);
    expect(findingOf(group, 'falseRemoval')?.members?.map((m) => m.memberId)).to.deep.equal(['a1']);
  });
});
