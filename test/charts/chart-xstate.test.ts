import { expect } from 'chai';
import { type AnyStateMachine, createActor, createMachine, fromPromise, waitFor } from 'xstate';
import { type Chart, charts } from '../../machines/charts/index.ts';
import { readChartModel } from '../../src/charts/chart-model.ts';
import { visualize } from '../../src/cli/visualize.ts';

async function exported(name: Chart['name']): Promise<AnyStateMachine> {
  let text = '';
  const out = (chunk: string) => {
    text += chunk;
  };
  const io = { out, err: expect.fail } as unknown as Parameters<typeof visualize>[2];
  await visualize(name, { format: 'xstate', admin: { host: '127.0.0.1', port: 0 } }, io);
  return createMachine(JSON.parse(text));
}

describe('visualize --format xstate', () => {
  for (const chart of charts) {
    it(`exports the states and transitions of the ${chart.name} machine`, async () => {
      const machine = await exported(chart.name);
      expect(readChartModel({ ...chart, machine })).to.deep.equal(readChartModel(chart));
    });
  }

  it('exports a machine that runs its invoked and delayed transitions', async () => {
    let loads = 0;
    const load = fromPromise(async () => {
      if (++loads === 1) throw new Error('The first load fails');
    });
    const actor = createActor(
      (await exported('shard')).provide({
        actors: { load },
        guards: { isShared: () => false },
        delays: { retryDelay: 0 },
      }),
    );
    const states: unknown[] = [];
    actor.subscribe(({ value }) => states.push(value));
    actor.start().send({ type: 'LOAD' });
    await waitFor(actor, ({ value }) => value === 'active');
    expect(states).to.deep.equal(['initial', 'loading', 'failed', 'loading', 'active']);
  });
});
