import { expect } from 'chai';
import { overviewOf } from './api-fixture.ts';
import { ObservedGroup, pass } from './diagnosis-fixture.ts';

const FAILING = '"orders-2" at 192.0.2.2 keeps failing';

async function crash(observed: ObservedGroup, times: number, join = {}): Promise<void> {
  for (let run = 0; run < times; run++) {
    await pass(observed, 20, 0);
    observed.group.members.delete(2);
    await pass(observed, 10, 0);
    await observed.group.join(2, join);
  }
}

describe('the diagnosis of an instance that keeps failing', () => {
  for (const [title, join] of Object.entries({
    dynamic: {},
    static: { instanceId: 'orders-2-1' },
  })) {
    it(`names a ${title} instance in a crash loop first, until it is repaired`, async () => {
      const observed = await ObservedGroup.start([{}, join], { numStandbyReplicas: 1 });
      await crash(observed, 5, join);
      expect(observed.findings[0]).to.contain(
        `warning failingInstance: ${FAILING}: it has restarted`,
      );
      expect(overviewOf(observed.group, observed.views).verdict).to.equal('Degraded');
      await pass(observed, 130, 0);
      expect(observed.findings).to.deep.equal([]);
    });
  }

  it('ignores orderly restarts of a static instance', async () => {
    const join = { instanceId: 'orders-2-1' };
    const observed = await ObservedGroup.start([{}, join]);
    for (let run = 0; run < 6; run++) {
      await observed.group.stop(2, { ...join, memberEpoch: -2 });
      await observed.group.join(2, join);
      await pass(observed, 10, 0);
    }
    expect(observed.findings).to.deep.equal([]);
  });

  it('ignores the crashes during an outage of the brokers', async () => {
    const observed = await ObservedGroup.start([{}, {}]);
    observed.restart({ outage: () => ({ endedMsAgo: 1_000, isLockedOut: false }) });
    await crash(observed, 5);
    expect(observed.findings.join()).to.not.contain('failingInstance');
  });

  it('leaves the headline to a restart loop that spares no instance', async () => {
    const observed = await ObservedGroup.start([]);
    await observed.group.join(2);
    observed.setLag({ 0: ['stalled', 70] });
    await crash(observed, 7);
    await pass(observed, 20, 0);
    observed.group.members.clear();
    await pass(observed, 15);
    expect(observed.findings.map((finding) => finding.split(':')[0])).to.deep.equal([
      'warning stalledTask',
      'warning failingInstance',
      'warning silentMember',
    ]);
  });

  for (const joinsFirst of [false, true]) {
    it(`moves no task after warmup.wait.max.ms to threads whose replacements join ${joinsFirst ? 'first' : 'later'}`, async () => {
      const observed = await ObservedGroup.start([{}], { numWarmupReplicas: 2 });
      const { group } = observed;
      for (let run = 0; run < 70; run++) {
        const [next, failed] = run % 2 === 0 ? [2, 3] : [3, 2];
        group.clientIds.set(next, `orders-2-StreamThread-${next}-consumer`);
        if (run > 0 && !joinsFirst) await group.stop(failed);
        await group.join(next, { processId: 'p2' });
        if (run > 0 && joinsFirst) await group.stop(failed);
        await pass(observed, 10, 50_000);
      }
      expect(group.moves).to.deep.equal([]);
      expect(observed.findings[0]).to.contain('its threads have been replaced');
    });
  }

  for (const change of ['leaves', 'drains']) {
    it(`no longer advises a stop once the other instance ${change}`, async () => {
      const observed = await ObservedGroup.start([{}, {}], { numWarmupReplicas: 2 });
      const { group } = observed;
      await crash(observed, 5);
      expect(observed.advice[0]).to.contain('stop it');
      const selectors = [{ kind: 'clientId', value: 'orders-1' }] as const;
      if (change === 'leaves') await group.stop(1);
      else void group.harness.router.drains.start({ groupId: 'g', selectors });
      await group.run(1, { lag: 0 });
      expect(observed.advice[0]).to.contain('No other instance');
    });
  }

  it('escapes and shortens the client id', async () => {
    const observed = await ObservedGroup.start([{}, {}]);
    observed.group.clientIds.set(2, `\n${'x'.repeat(400)}-StreamThread-1-consumer`);
    await crash(observed, 5);
    expect(observed.findings[0]).to.match(/^warning failingInstance: "[^\n]{90,110}" at/);
  });

  for (const isStatic of [false, true]) {
    it(`names ${isStatic ? 'static' : 'dynamic'} threads that fail on each warm-up, also in a drain`, async () => {
      const observed = await ObservedGroup.start([{}], { numWarmupReplicas: 2 });
      const { group } = observed;
      for (let run = 0; run < 5; run++) {
        const thread = 1 + (run % 2);
        const instanceId = isStatic ? `orders-2-${thread}` : null;
        group.clientIds.set(2, `orders-2-StreamThread-${thread}-consumer`);
        await group.join(2, { instanceId });
        await group.run(3, { lag: 50_000 });
        if (run < 4) await group.stop(2, { instanceId, memberEpoch: isStatic ? -2 : -1 });
        expect(observed.findings.join()).to.not.match(/id\dx{10}/);
      }
      expect(observed.findings[0]).to.equal(
        `warning failingInstance: ${FAILING}: its threads have been replaced at least 4 times in 12 s`,
      );
      const selectors = [{ kind: 'clientId', value: 'orders-1' }] as const;
      void group.harness.router.drains.start({ groupId: 'g', selectors });
      await group.run(3, { lag: 50_000 });
      const [drain] = overviewOf(group, observed.views).drains;
      expect(drain?.waitingFor[0]?.reason).to.contain(`; ${FAILING}, so read its log`);
    });
  }
});
