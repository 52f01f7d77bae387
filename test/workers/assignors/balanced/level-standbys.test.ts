import { expect } from 'chai';
import { forEachTask, taskKey } from '../../../../machines/model/task-list.ts';
import { problemFromFile } from '../../../../src/problem/problem-file.ts';
import { assignDirectly } from '../../../support/assignors/assignment.ts';
import { forEachState } from '../../../support/assignors/assignment-scenario.ts';

describe('levelStandbys()', () => {
  it('corrects the imbalance that greedy standby placement leaves', () => {
    const problem = problemFromFile({
      cell: 'c',
      assignor: 'balanced',
      configs: { numStandbyReplicas: 1 },
      topology: [{ id: '0', tasks: 3, stateful: true }],
      members: ['a', 'b', 'c'].map((id) => ({ id, process: id })),
    });
    const { members } = assignDirectly(problem);
    const tasks = members.map(({ active, standby }) => [
      active[0]?.partitions,
      standby[0]?.partitions,
    ]);
    // Greedy placement alone would give member a two standbys and member c none.
    expect(tasks).to.deep.equal([
      [[0], [2]],
      [[1], [0]],
      [[2], [1]],
    ]);
  });

  it('leaves no standby move that would improve the balance in random groups', () => {
    let unevenPairs = 0;
    for (let seed = 0; seed < 120; seed++) {
      forEachState(seed, 'small', ({ problem: scenario }) => {
        const problem = { ...scenario, assignor: 'balanced', rackAwareAssignmentTags: [] };
        const { topologyEpoch, subtopologies } = problem;
        const result = assignDirectly(problem);
        if (problem.members.some((m) => m.topologyEpoch !== topologyEpoch)) return result;
        const stateful = new Set(
          subtopologies.flatMap((subtopology) =>
            subtopology.stateful ? [subtopology.subtopologyId] : [],
          ),
        );
        const processes = new Map<
          string,
          { members: number; all: Set<string>; standbys: string[] }
        >();
        problem.members.forEach(({ processId }, m) => {
          const process = processes.get(processId) ?? { members: 0, all: new Set(), standbys: [] };
          processes.set(processId, process);
          process.members++;
          for (const role of ['active', 'standby'] as const) {
            forEachTask(result.members[m]?.[role] ?? [], (subtopologyId, partition) => {
              if (!stateful.has(subtopologyId)) return;
              process.all.add(taskKey(subtopologyId, partition));
              if (role === 'standby') process.standbys.push(taskKey(subtopologyId, partition));
            });
          }
        });
        for (const from of processes.values()) {
          for (const to of processes.values()) {
            const without = (from.all.size - 1) / from.members;
            if (from === to || without < (to.all.size + 1) / to.members) continue;
            expect(from.standbys.filter((task) => !to.all.has(task))).to.deep.equal([]);
            unevenPairs++;
          }
        }
        return result;
      });
    }
    // Make sure that the assertion above ran at least once.
    expect(unevenPairs).to.be.above(0);
  });
});
