import { expect } from 'chai';
import { assignAndAnalyze } from '../../support/assignors/analyze.ts';
import { assignmentMember, assignmentProblem, tasks } from '../../support/assignors/assignment.ts';

describe('computeQualityMetrics()', () => {
  it('measures an assignment in which a member rejoins with state on disk', () => {
    const { quality } = assignAndAnalyze(
      assignmentProblem({
        subtopologies: [
          { subtopologyId: '0', taskCount: 4, stateful: true },
          { subtopologyId: '1', taskCount: 2, stateful: false },
        ],
        numStandbyReplicas: 1,
        rackAwareAssignmentTags: ['zone', 'nobody'],
        members: [
          assignmentMember('A', {
            processId: 'P1',
            clientTags: [{ key: 'zone', value: 'a' }],
            active: tasks({ 0: [0, 1, 2, 3], 1: [0, 1] }),
          }),
          assignmentMember('B', {
            processId: 'P2',
            clientTags: [{ key: 'zone', value: 'b' }],
            taskOffsets: [{ subtopologyId: '0', partition: 3, offset: 5n }],
          }),
        ],
      }),
    );
    expect(quality).to.deep.equal({
      tasks: 6,
      statefulTasks: 4,
      sharers: 2,
      unassigned: 0,
      statefulSpread: 0,
      activeSpread: 0,
      loadSpread: 0,
      held: 6,
      moved: 3,
      leastMoved: 3,
      statefulHeld: 4,
      statefulMoved: 2,
      leastStatefulMoved: 2,
      copiesBuilt: 4,
      copiesHeld: 0,
      copiesKept: 0,
      statesOnDisk: 1,
      statesReused: 1,
      tagDiversity: [
        { tag: 'zone', diversity: 1 },
        { tag: 'nobody', diversity: null },
      ],
    });
  });
});
