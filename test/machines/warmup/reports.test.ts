import { expect } from 'chai';
import type { RefinerMember } from '../../../machines/model/movement-index.ts';
import { hasTask } from '../../../machines/model/task-list.ts';
import type { TaskOffset } from '../../../machines/model/tasks.ts';
import { sumRestoringLags } from '../../../machines/warmup/reports.ts';
import { fc } from '../../support/fast-check.ts';
import { refinerInput } from '../../support/warmup/refiner.ts';

const NOT_STARTED = 2n ** 63n - 1n;
const LAG = 100n;

const offset = fc.constantFrom(-1n, 0n, 7n, 899n, 900n, 1000n, NOT_STARTED);
const reports = fc.uniqueArray(
  fc.record({
    subtopologyId: fc.constantFrom('0', '1'),
    partition: fc.nat({ max: 4 }),
    offset,
  }),
  { selector: ({ subtopologyId, partition }) => `${subtopologyId}_${partition}` },
);

function memberOf(
  taskOffsets: readonly TaskOffset[],
  taskEndOffsets: readonly TaskOffset[],
): RefinerMember {
  const [member] = refinerInput({ A: { has: '0:[0-3];1:[0]|0:[4]' } }).members;
  if (member === undefined) throw new Error('Expected one member');
  return { ...member, taskOffsets, taskEndOffsets };
}

describe('sumRestoringLags()', () => {
  it('sums the lags of active tasks that have an end offset and exceed the acceptable lag', async () => {
    await fc.assert(
      fc.property(reports, reports, (offsets, ends) => {
        const member = memberOf(offsets, ends);
        let expected = 0n;
        for (const position of offsets) {
          for (const end of ends) {
            if (
              position.subtopologyId !== end.subtopologyId ||
              position.partition !== end.partition
            )
              continue;
            if (!hasTask(member.assigned.active, position.subtopologyId, position.partition))
              continue;
            const isUnknown = end.offset === NOT_STARTED;
            const lag = position.offset === NOT_STARTED ? end.offset : end.offset - position.offset;
            if (!isUnknown && lag > LAG) expected += lag;
          }
        }
        expect(sumRestoringLags(member, LAG)).to.equal(expected);
      }),
    );
  });

  it('reads each reported offset only once', () => {
    let reads = 0;
    const buildList = (from: bigint) =>
      Array.from({ length: 2_000 }, (_, i) => ({
        subtopologyId: '0',
        get partition() {
          reads++;
          return i;
        },
        offset: from,
      }));
    const { assigned, ...member } = memberOf(buildList(0n), buildList(1_000n));
    const partitions = Array.from({ length: 2_000 }, (_, i) => i);
    const active = [{ subtopologyId: '0', partitions }];
    const lag = sumRestoringLags({ ...member, assigned: { ...assigned, active } }, LAG);
    expect([lag, reads]).to.deep.equal([2_000_000n, 4_000]);
  });
});
