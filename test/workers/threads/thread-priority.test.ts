import { readdirSync, readFileSync } from 'node:fs';
import { constants, getPriority } from 'node:os';
import { expect } from 'chai';
import { toGroupProblem } from '../../../machines/model/assignment.ts';
import { AssignorPool } from '../../../workers/pool.ts';
import { THREAD_NICENESS } from '../../../workers/threads/thread-priority.ts';
import { assignmentMember, assignmentProblem } from '../../support/assignors/assignment.ts';

/** Reads the nice value of each thread in this process, by thread id. */
function nicenessOfThreads(): ReadonlyMap<string, number> {
  return new Map(
    readdirSync('/proc/self/task').map((id) => {
      const stat = readFileSync(`/proc/self/task/${id}/stat`, 'utf8');
      // The thread name is in parentheses and may contain spaces. The nice value is the 17th field
      // after it.
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      return [id, Number(fields[16])];
    }),
  );
}

describe('lowerThreadPriority()', () => {
  it('lowers the priority of the worker thread only', async function () {
    const canLower = getPriority() + THREAD_NICENESS <= constants.priority.PRIORITY_LOW;
    if (process.platform !== 'linux' || !canLower) this.skip();
    const before = nicenessOfThreads();
    const pool = new AssignorPool({ threads: 1, queueMax: 1, log: { warn: () => {} } });
    try {
      const problem = assignmentProblem({
        subtopologies: [{ subtopologyId: '0', taskCount: 1, stateful: false }],
        members: [assignmentMember('a')],
      });
      await pool.assign(toGroupProblem(problem), { deadlineMs: 15_000 });
      const lowered = [...nicenessOfThreads()].filter(
        ([id, nice]) => nice !== (before.get(id) ?? getPriority()),
      );
      expect(lowered.map(([, nice]) => nice)).to.deep.equal([getPriority() + THREAD_NICENESS]);
    } finally {
      await pool.close();
    }
  });
});
