import { expect } from 'chai';
import { SimulatedRecords } from '../../src/cli/demo/simulated-records.ts';
import type { ScriptedMember } from '../../src/client/member.ts';

describe('SimulatedRecords', () => {
  it('lets the lag of a task grow while no member runs it, and shrink afterwards', async () => {
    const records = new SimulatedRecords([{ groupId: 'g', partitions: 1, topics: ['in'] }]);
    const activeTasks = [{ subtopologyId: '0', partitions: [0] }];
    const owner = { owned: { activeTasks } } as unknown as ScriptedMember;
    const lagAfter = async (ticks: number, members: ScriptedMember[]) => {
      for (let tick = 0; tick < ticks; tick++) records.tick({ g: members });
      const [end] = await records.logOffsets('end', 'in', [0]);
      const [committed] = await records.committedOffsets('g', 'in', [0]);
      return Number(end) - Number(committed);
    };
    const lags = [await lagAfter(20, []), await lagAfter(1, [owner]), await lagAfter(9, [owner])];
    expect(lags).to.deep.equal([1_000, 650, 50]);
  });
});
