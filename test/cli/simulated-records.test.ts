import { expect } from 'chai';
import { SimulatedRecords } from '../../src/cli/demo/simulated-records.ts';

describe('SimulatedRecords', () => {
  it('lets the lag of a task grow while no member runs it, and shrink afterwards', async () => {
    const records = new SimulatedRecords([{ groupId: 'g', partitions: 1, topics: ['in'] }]);
    const lagAfter = async (ticks: number, runningTasks: string[]) => {
      for (let tick = 0; tick < ticks; tick++) records.tick({ g: runningTasks });
      const [end] = await records.logOffsets('end', 'in', [0]);
      const [committed] = await records.committedOffsets('g', 'in', [0]);
      return Number(end) - Number(committed);
    };
    const lags = [await lagAfter(20, []), await lagAfter(1, ['0_0']), await lagAfter(9, ['0_0'])];
    expect(lags).to.deep.equal([1_000, 650, 50]);
  });
});
