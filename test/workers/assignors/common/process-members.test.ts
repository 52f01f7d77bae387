import { expect } from 'chai';
import { ProcessMembers } from '../../../../workers/assignors/common/process-members.ts';
import { BufferPool } from '../../../../workers/buffer/buffer-pool.ts';
import { encodeProblem } from '../../../../workers/encoding/encode.ts';
import { assignmentMember, assignmentProblem } from '../../../support/assignors/assignment.ts';
import { fc } from '../../../support/fast-check.ts';

describe('ProcessMembers', () => {
  it('matches a linear scan while task counts increase', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.record({ process: fc.nat({ max: 2 }), count: fc.nat({ max: 6 }) }), {
          minLength: 1,
          maxLength: 9,
        }),
        fc.array(fc.record({ process: fc.nat({ max: 2 }), other: fc.nat({ max: 8 }) }), {
          maxLength: 40,
        }),
        (members, steps) => {
          const problem = assignmentProblem({
            members: members.map(({ process }, m) =>
              assignmentMember(`m${m}`, { processId: `p${process}` }),
            ),
          });
          const { workspace } = encodeProblem(problem, new BufferPool());
          workspace.count.set(members.map(({ count }) => count));
          const processMembers = new ProcessMembers(workspace);
          for (const { process, other } of steps) {
            const own = [...workspace.processOf.keys()].filter(
              (m) => workspace.processOf[m] === process % workspace.size.processes,
            );
            const [least = -1] = own.toSorted(
              (a, b) => (workspace.count[a] ?? 0) - (workspace.count[b] ?? 0) || a - b,
            );
            const actual = processMembers.leastLoaded(process % workspace.size.processes);
            expect(actual).to.equal(least);
            workspace.count[actual] = (workspace.count[actual] ?? 0) + 1;
            // Counts may also increase for members that the query did not return.
            const otherMember = other % members.length;
            workspace.count[otherMember] = (workspace.count[otherMember] ?? 0) + 1;
          }
        },
      ),
      { numRuns: 500 },
    );
  });
});
