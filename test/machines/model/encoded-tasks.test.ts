import { expect } from 'chai';
import {
  EncodedTargets,
  EncodedTasks,
  type TaskNumbering,
} from '../../../machines/model/encoded-tasks.ts';
import { countTasksIn, sameTasksByRole } from '../../../machines/model/task-list.ts';
import type { TasksByRole } from '../../../machines/model/tasks.ts';
import { TaskNumbers } from '../../../workers/encoding/task-numbers.ts';
import { listOf } from '../../support/assignors/keeping-assignor.ts';
import { fc } from '../../support/fast-check.ts';

const IDS = ['0', '1', '10'];

/** Numbers three subtopologies with `taskCount` tasks each. */
function numberingOf(taskCount: number): TaskNumbering {
  return new TaskNumbers(
    IDS.map((subtopologyId) => ({ subtopologyId, taskCount, stateful: true })),
  );
}

/** Encodes a target in the second row, so that it does not start at index 0. */
function encoded(numbering: TaskNumbering, active: number[], standby: number[]): EncodedTasks {
  const list = (taskNumbers: number[]) => ({
    start: Int32Array.of(0, 2, 2 + taskNumbers.length),
    tasks: Int32Array.of(0, 1, ...taskNumbers),
  });
  return new EncodedTasks(new EncodedTargets(numbering, list(active), list(standby)), 1);
}

/** Builds the same target as plain lists. */
function plain(taskCount: number, active: number[], standby: number[]): TasksByRole {
  const list = (taskNumbers: number[]) =>
    listOf(
      taskNumbers.map((task) => ({
        subtopologyId: IDS[Math.floor(task / taskCount)] ?? '',
        partition: task % taskCount,
      })),
    );
  return { active: list(active), standby: list(standby), warmup: [] };
}

const taskNumbers = fc
  .uniqueArray(fc.nat({ max: 8 }), { maxLength: 5 })
  .map((tasks) => tasks.sort((a, b) => a - b));

describe('EncodedTasks', () => {
  it('behaves like plain lists when read, serialized, counted or detached', async () => {
    await fc.assert(
      fc.property(taskNumbers, taskNumbers, (active, standby) => {
        const tasks = encoded(numberingOf(3), active, standby);
        const expected = plain(3, active, standby);
        expect({
          active: tasks.active,
          standby: tasks.standby,
          warmup: tasks.warmup,
        }).to.deep.equal(expected);
        expect(JSON.parse(JSON.stringify(tasks))).to.deep.equal(expected);
        expect([countTasksIn(tasks, 'active'), countTasksIn(expected, 'active')]).to.deep.equal(
          Array(2).fill(active.length),
        );
        const { active: first } = tasks;
        tasks.detach();
        expect(tasks.active).to.equal(first);
        expect(tasks.standby).to.deep.equal(expected.standby);
      }),
    );
  });

  it('compares by tasks against any numbering and against plain lists', async () => {
    const numbering = numberingOf(3);
    await fc.assert(
      fc.property(
        taskNumbers,
        taskNumbers,
        taskNumbers,
        taskNumbers,
        fc.boolean(),
        (active, standby, other, otherStandby, equal) => {
          const a = encoded(numbering, active, standby);
          const comparison = [equal ? active : other, equal ? standby : otherStandby] as const;
          const isSame =
            String(comparison[0]) === String(active) && String(comparison[1]) === String(standby);
          const all = [
            encoded(numbering, ...comparison),
            encoded(numberingOf(3), ...comparison),
            plain(3, ...comparison),
          ];
          for (const b of all) {
            expect(sameTasksByRole(a, b)).to.equal(isSame);
            expect(sameTasksByRole(b, a)).to.equal(isSame);
          }
          // With more tasks per subtopology, the same number denotes a different task.
          const grown = numberingOf(9);
          expect(sameTasksByRole(a, encoded(grown, active, standby))).to.equal(
            [...active, ...standby].every((task) => task < 3),
          );
          expect(
            sameTasksByRole({ ...plain(3, active, standby), warmup: plain(3, [0], []).active }, a),
          ).to.equal(false);
        },
      ),
    );
  });
});
