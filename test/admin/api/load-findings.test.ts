import { expect } from 'chai';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { noLag } from '../../lag/no-lag.ts';
import { ObservedGroup } from './diagnosis-fixture.ts';

/** Two members with three tasks each. `rates` lists the first member's tasks, then the second's. */
async function start(settings: Partial<GroupSettings> = {}) {
  const observed = await ObservedGroup.start([{}, {}], { numWarmupReplicas: 2, ...settings });
  const { group } = observed;
  await group.run(6, { lag: 0 });
  const tasks = [...group.members.values()].flatMap(({ assigned }) => taskKeys(assigned.active, 6));
  const run = async (seconds: number, rates: readonly (number | null)[]) => {
    for (let passed = 0; passed < seconds; passed += 5) {
      observed.setLag({ 0: ['keepingUp', 0] });
      const [row = expect.fail()] = observed.lag.sample('g')?.tasks ?? [];
      const rows = tasks.map((task, index) => ({ ...row, task, inputRate: rates[index] ?? null }));
      const inputRate = rows.reduce((sum, each) => sum + (each.inputRate ?? 0), 0);
      observed.setLag({}, { inputRate, tasks: rows });
      await group.harness.clock.advance(4_000);
      await group.run(1, { lag: 0 });
    }
    return observed.findings;
  };
  return { observed, run };
}

const SKEWED = [200, 200, 20, 20, 20, 20];

describe('diagnosis of the load', () => {
  it('suggests balancing for a lasting skew, until it is turned on', async () => {
    const { observed, run } = await start();
    expect(await run(50, SKEWED)).to.deep.equal([]);
    expect(await run(40, SKEWED)).to.deep.equal([
      'info skewedLoad: the load is uneven: the input of orders-1-t1 was 420 records/s and that of orders-2-t1 60 records/s, against a mean of 240 records/s',
    ]);
    const { harness } = observed.group;
    harness.settings = { ...harness.settings, loadWindowMs: 600_000 };
    expect(observed.findings).to.deep.equal([]);
  });

  for (const [title, rates, settings] of [
    ['one dominant task', [900, 20, 20, 20, 20, 20], {}],
    ['a tiny load', [4, 4, 0, 1, 1, 1], {}],
    ['an unknown rate', [200, 200, 20, 20, 20, null], {}],
    ['the balanced assignor', SKEWED, { assignorName: 'balanced', assignorSelected: true }],
  ] as const) {
    it(`suggests nothing for ${title}`, async () => {
      const { run } = await start(settings);
      expect(await run(90, rates)).to.deep.equal([]);
    });
  }

  it('says why the setting has no effect', async () => {
    const settings = { loadWindowMs: 30_000, assignorName: 'balanced', assignorSelected: true };
    const prefix = 'info loadBalancingBlocked: streams.load.window.ms has no effect, because';
    expect(await (await start(settings)).run(15, SKEWED)).to.deep.equal([
      `${prefix} the assignor balanced could undo the moves`,
    ]);
    const { observed, run } = await start({ loadWindowMs: 30_000 });
    observed.restart({ lag: noLag() });
    expect(await run(15, SKEWED)).to.deep.equal([`${prefix} lag is not sampled`]);
  });
});
