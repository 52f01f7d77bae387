import { expect } from 'chai';
import type { AdminDependencies } from '../../src/admin/dependencies.ts';
import { HandoverTrails } from '../../src/cli/demo/handover-trails.ts';
import { RecordedGroup } from '../history/recorded-group.ts';

const TASKS = ['0_0', '0_1', '0_2', '0_3', '0_4', '0_5'];
const STATES = ['running', 'staged', 'granted', 'revoking', 'released', 'opening', 'running'];
const ARROWS = STATES.slice(1).map((to, index) => ({ from: `${STATES[index]}`, to, cause: to }));

/** Returns a stable group of one member, and functions that let its tasks' trails follow it. */
async function observedGroup(numWarmupReplicas: number) {
  const group = await RecordedGroup.start({ numWarmupReplicas });
  const { clock, router, routerOptions } = group.harness;
  const coordinator = { view: () => router.view('g') };
  const dependencies = { ...routerOptions, clock, coordinator } as unknown as AdminDependencies;
  const trails = new HandoverTrails({ title: '', states: [], arrows: ARROWS });
  await group.join(1);
  await group.run(3);
  trails.observe(TASKS, dependencies);
  return {
    group,
    /** Lets these members send a heartbeat each second. */
    async run(seconds: number, numbers: readonly number[], lag?: number) {
      for (let second = 0; second < seconds; second++) {
        for (const n of numbers) await group.send(n, group.members.get(n)?.offsetReport(lag) ?? {});
        trails.observe(TASKS, dependencies);
        await clock.advance(1_000);
      }
    },
    /** Returns the distinct holds of the tasks' steps into this state. */
    holdsIn(state: string) {
      const steps = TASKS.flatMap((task) => trails.of(task, 0).steps);
      const holds = steps.filter(({ to }) => to === state).map(({ hold }) => hold);
      return [...new Set(holds)].map((hold) => hold?.replace(/id(\d)x+/g, 'member $1'));
    },
  };
}

describe('HandoverTrails', () => {
  it('credits a hold of a staged task only with the time after its warm-up', async () => {
    const { group, run, holdsIn } = await observedGroup(6);
    await group.join(2);
    // Member 1 does not reach the new epoch, which would hold the tasks if they were warm.
    await run(12, [2], 15_000);
    expect(holdsIn('staged')).to.deep.equal([undefined]);
    await run(3, [2], 0);
    await run(3, [1, 2], 0);
    expect(holdsIn('staged')).to.deep.equal([
      'the next plan waits for member 1 to reconcile (3.0 s)',
    ]);
  });

  it('credits a hold of a granted task only from the heartbeat that met it', async () => {
    const { group, run, holdsIn } = await observedGroup(0);
    await group.join(2);
    await run(6, []);
    expect(holdsIn('granted')).to.deep.equal([undefined]);
    await run(2, [1]);
    await run(2, [2, 1]);
    expect(holdsIn('granted')).to.deep.equal([
      'member 2 is to receive a task, but is busy or silent (2.0 s)',
    ]);
  });
});
