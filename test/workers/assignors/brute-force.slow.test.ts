import { expect } from 'chai';
import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import { ASSIGNORS } from '../../../machines/model/assignors.ts';
import { hasTask } from '../../../machines/model/task-list.ts';
import {
  assignDirectly,
  assignmentMember,
  assignmentProblem,
  tasks,
} from '../../support/assignors/assignment.ts';
import { spread } from '../../support/assignors/assignment-measures.ts';
import { fc } from '../../support/fast-check.ts';

/** Quality metrics of an assignment. Lower is better. */
type Metrics = {
  /** Spread of stateful actives over members. */
  readonly Q1: number;
  /** Spread of all actives. */
  readonly Q2: number;
  /** The largest avoidable spread of one subtopology's active tasks. */
  readonly Q3: number;
  /** Stateful actives that leave their process. */
  readonly moves: number;
};

/** Up to 6 tasks in two subtopologies, up to 4 members, any owners. */
const tiny = fc
  .record({
    statefulCount: fc.nat({ max: 3 }),
    statelessCount: fc.nat({ max: 3 }),
    processOf: fc.array(fc.nat({ max: 2 }), { minLength: 1, maxLength: 4 }),
    owners: fc.array(fc.nat({ max: 4 }), { minLength: 6, maxLength: 6 }),
    numStandbyReplicas: fc.nat({ max: 1 }),
  })
  .map(({ statefulCount, statelessCount, processOf, owners, numStandbyReplicas }) =>
    assignmentProblem({
      numStandbyReplicas,
      subtopologies: [
        { subtopologyId: 'l', taskCount: statelessCount, stateful: false },
        { subtopologyId: 's', taskCount: statefulCount, stateful: true },
      ],
      members: processOf.map((process, m) =>
        assignmentMember(`m${m}`, {
          processId: `p${process}`,
          active: tasks({
            l: [0, 1, 2].filter((partition) => owners[partition] === m),
            s: [0, 1, 2].filter((partition) => owners[3 + partition] === m),
          }),
        }),
      ),
    }),
  );

const RUNS = 1000;
/** Lexicographic objectives, with the most important metric first. */
const ORDERS = {
  evenness: ['Q1', 'Q2'],
  'evenness, then fewest moves': ['Q1', 'Q2', 'moves'],
  'evenness of each subtopology, then fewest moves': ['Q1', 'Q2', 'Q3', 'moves'],
} as const satisfies Readonly<Record<string, readonly (keyof Metrics)[]>>;
/** Per objective: how many of the sampled problems each assignor solves optimally. */
const BEST: Readonly<Record<string, readonly number[]>> = {
  sticky: [RUNS, 981, 969],
  balanced: [976, 782, 775],
  highly_available: [RUNS, 992, 979],
};

describe('assignors compared with exhaustive search', () => {
  it('find the optimum for the recorded number of problems', async () => {
    const actual = new Map<string, number[]>(ASSIGNORS.map((assignor) => [assignor, [0, 0, 0]]));
    // The recorded numbers belong to this seed.
    for (const problem of await fc.sample(tiny, { seed: 7, numRuns: RUNS })) {
      const all = everyAssignment(problem).map((owners) => measure(problem, owners));
      const best = Object.values(ORDERS).map((order) => all.reduce((a, b) => better(order, a, b)));
      for (const [assignor, counts] of actual) {
        const result = assignDirectly({ ...problem, assignor });
        const metrics = measure(problem, ownersIn(problem, result));
        Object.values(ORDERS).forEach((order, index) => {
          const optimum = best[index];
          if (order.every((name) => metrics[name] === optimum?.[name])) {
            counts[index] = (counts[index] ?? 0) + 1;
          }
        });
      }
    }
    expect(Object.fromEntries(actual)).to.deep.equal(BEST);
  });
});

/** The member index of each task's owner. */
type Owners = readonly number[];

/** Enumerates all active assignments. Standbys are omitted because they never constrain them. */
function everyAssignment({ subtopologies, members }: AssignmentProblem): Owners[] {
  const taskCount = subtopologies.reduce((sum, subtopology) => sum + subtopology.taskCount, 0);
  const choices = Array.from({ length: members.length ** taskCount }, (_, choice) => choice);
  return choices.map((choice) =>
    Array.from(
      { length: taskCount },
      (_, task) => Math.floor(choice / members.length ** task) % members.length,
    ),
  );
}

function tasksOf({ subtopologies }: AssignmentProblem) {
  return subtopologies.flatMap(({ subtopologyId, taskCount, stateful }) =>
    Array.from({ length: taskCount }, (_, partition) => ({ subtopologyId, partition, stateful })),
  );
}

function ownersIn(problem: AssignmentProblem, { members }: AssignmentResult): Owners {
  return tasksOf(problem).map(({ subtopologyId, partition }) =>
    members.findIndex(({ active }) => hasTask(active, subtopologyId, partition)),
  );
}

function measure(problem: AssignmentProblem, owners: Owners): Metrics {
  const { members, subtopologies } = problem;
  const all = tasksOf(problem);
  const spreadOf = (counts: (task: (typeof all)[number]) => boolean): number => {
    const has = members.map(() => 0);
    owners.forEach((owner, index) => {
      const task = all[index];
      if (task !== undefined && counts(task)) has[owner] = (has[owner] ?? 0) + 1;
    });
    return spread(has);
  };
  return {
    Q1: spreadOf(({ stateful }) => stateful),
    Q2: spreadOf(() => true),
    Q3: Math.max(
      0,
      ...subtopologies.map(
        ({ subtopologyId, taskCount }) =>
          spreadOf((task) => task.subtopologyId === subtopologyId) -
          (taskCount % members.length === 0 ? 0 : 1),
      ),
    ),
    moves: all.filter(({ subtopologyId, partition, stateful }, index) => {
      const before = members.find(({ active }) => hasTask(active, subtopologyId, partition));
      const now = members[owners[index] ?? 0];
      return stateful && before !== undefined && before.processId !== now?.processId;
    }).length,
  };
}

/** Returns the lexicographically better metrics. */
function better(order: readonly (keyof Metrics)[], a: Metrics, b: Metrics): Metrics {
  const deciding = order.find((name) => a[name] !== b[name]);
  return deciding === undefined || a[deciding] < b[deciding] ? a : b;
}
