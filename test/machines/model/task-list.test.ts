import { expect } from 'chai';
import {
  areDisjoint,
  countTasks,
  forEachTask,
  formatTasks,
  hasTask,
  intersectTasks,
  isSubset,
  sameActiveTasks,
  sameTasks,
  subtractTasks,
  taskKey,
  toTaskList,
  unionActiveTasks,
  unionTasks,
  withEpoch,
  withoutEpochs,
} from '../../../machines/model/task-list.ts';
import type { ActiveTaskList, TaskIds, TaskList } from '../../../machines/model/tasks.ts';
import { fc } from '../../support/fast-check.ts';

const rawTasks = fc.array(
  fc.record({
    subtopologyId: fc.constantFrom('0', '1', '10', 'b'),
    partitions: fc.array(fc.nat({ max: 5 }), { maxLength: 5 }),
  }),
  { maxLength: 4 },
);

/** The reference model: a plain set of task ids. */
function names(tasks: readonly TaskIds[]): Set<string> {
  return new Set(
    tasks.flatMap(({ subtopologyId, partitions }) =>
      partitions.map((partition) => taskKey(subtopologyId, partition)),
    ),
  );
}

function checkOrder(tasks: TaskList): void {
  const ids = tasks.map(({ subtopologyId }) => subtopologyId);
  expect(ids).to.deep.equal([...new Set(ids)].sort());
  for (const { partitions } of tasks) {
    expect(partitions).to.deep.equal([...new Set(partitions)].sort((a, b) => a - b));
    expect(partitions).not.to.deep.equal([]);
  }
}

describe('task lists', () => {
  it('are sorted and deduplicated for any input', async () => {
    await fc.assert(
      fc.property(rawTasks, (tasks) => {
        const list = toTaskList(tasks);
        checkOrder(list);
        expect(names(list)).to.deep.equal(names(tasks));
        expect(toTaskList(list)).to.equal(list);
        expect(countTasks(list)).to.equal(names(tasks).size);
      }),
    );
  });

  it('agree with plain sets in every operation', async () => {
    await fc.assert(
      fc.property(rawTasks, rawTasks, (first, other) => {
        const [a, b] = [toTaskList(first), toTaskList(other)];
        const [setA, setB] = [names(a), names(b)];
        const both = [...setA].filter((name) => setB.has(name));
        const results: readonly [TaskList, readonly string[]][] = [
          [intersectTasks(a, b), both],
          [subtractTasks(a, b), [...setA].filter((name) => !setB.has(name))],
          [unionTasks(a, b), [...new Set([...setA, ...setB])]],
        ];
        for (const [list, expected] of results) {
          checkOrder(list);
          expect([...names(list)].sort()).to.deep.equal([...expected].sort());
        }
        expect(areDisjoint(a, b)).to.equal(both.length === 0);
        expect(isSubset(a, b)).to.equal(both.length === setA.size);
        expect(sameTasks(a, b)).to.equal(both.length === setA.size && both.length === setB.size);
        forEachTask(a, (id, partition) => {
          expect(hasTask(b, id, partition)).to.equal(setB.has(taskKey(id, partition)));
        });
      }),
    );
  });

  it('keep the epoch of each active task (REC-5)', async () => {
    const epochsOf = (list: ActiveTaskList) => {
      const epochs = new Map<string, number>();
      forEachTask(list, (id, partition, epoch) => epochs.set(taskKey(id, partition), epoch));
      return epochs;
    };
    await fc.assert(
      fc.property(rawTasks, rawTasks, (first, other) => {
        const old = withEpoch(toTaskList(first), 3);
        const added = withEpoch(subtractTasks(toTaskList(other), old), 7);
        const all = unionActiveTasks(old, added);
        const expected = new Map([...epochsOf(old), ...epochsOf(added)]);
        expect(epochsOf(all)).to.deep.equal(expected);
        const common = intersectTasks(all, added);
        expect(epochsOf(common)).to.deep.equal(epochsOf(added));
        expect(sameActiveTasks(subtractTasks(all, added), old)).to.equal(true);
        expect(withoutEpochs(all)).to.deep.equal(unionTasks(toTaskList(first), toTaskList(other)));
      }),
    );
  });

  it('differ if the same active tasks have different epochs', () => {
    const tasks = toTaskList([{ subtopologyId: '0', partitions: [1] }]);
    expect(sameActiveTasks(withEpoch(tasks, 1), withEpoch(tasks, 2))).to.equal(false);
  });

  it('are formatted up to a limit, with a count of the rest', () => {
    const tasks = toTaskList([{ subtopologyId: '0', partitions: [0, 1, 2, 3] }]);
    expect(formatTasks(tasks, 2)).to.equal('0_0, 0_1 and 2 more');
    expect(formatTasks(tasks)).to.equal('0_0, 0_1, 0_2, 0_3');
  });

  it('are compared in O(n log n) for n subtopologies', () => {
    let reads = 0;
    const buildList = (partition: number) =>
      Array.from({ length: 4_096 }, (_, i) => ({
        get subtopologyId() {
          reads++;
          return String(i).padStart(4, '0');
        },
        partitions: [partition],
      }));
    expect([
      areDisjoint(buildList(0), buildList(1)),
      areDisjoint(buildList(0), buildList(0)),
    ]).to.deep.equal([true, false]);
    // Each binary search takes at most 13 probes, with two reads per probe.
    expect(reads).to.be.below(2 * 4_096 * 30);
  });
});
