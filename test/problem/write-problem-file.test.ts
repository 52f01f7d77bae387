import { expect } from 'chai';
import { problemFromFile } from '../../src/problem/problem-file.ts';
import { parseProblemFile } from '../../src/problem/read-problem-file.ts';
import { serializeProblem } from '../../src/problem/write-problem-file.ts';
import {
  assignDirectly,
  assignmentMember,
  assignmentProblem,
  tasks,
} from '../support/assignors/assignment.ts';
import { stringifyProblem } from '../support/assignors/stringify-problem.ts';
import { fc } from '../support/fast-check.ts';

const problem = assignmentProblem({
  groupId: 'orders',
  topologyEpoch: 3,
  subtopologies: [
    { subtopologyId: '0', taskCount: 2, stateful: true },
    { subtopologyId: '1', taskCount: 1, stateful: false },
  ],
  members: [
    assignmentMember('a', {
      instanceId: 'i',
      rackId: 'r',
      clientTags: [{ key: 'zone', value: 'z1' }],
      topologyEpoch: 3,
      active: tasks({ '0': [0, 2], '1': [0], '9': [0] }),
      taskOffsets: [
        { subtopologyId: '0', partition: 1, offset: 2n ** 63n - 1n },
        { subtopologyId: '0', partition: 0, offset: -1n },
        { subtopologyId: '9', partition: 0, offset: 5n },
      ],
    }),
    assignmentMember('b', { processId: 'P2', standby: tasks({ '0': [1] }), topologyEpoch: 2 }),
  ],
  numStandbyReplicas: 1,
  acceptableRecoveryLag: 2n ** 53n,
  rackAwareAssignmentTags: ['zone'],
  placeAsKafka: true,
});

describe('stringifyProblem()', () => {
  it('writes the assignor input and its metadata on one line', () => {
    const text = stringifyProblem(problem, {
      epoch: 7,
      assignmentEpoch: 6,
      dump: { at: '1970-01-01T00:00:00.000Z', why: 'asked' },
      targetOf: (memberId) =>
        memberId === 'a'
          ? { active: tasks({ '0': [0, 1], '9': [1] }), standby: [], warmup: [] }
          : undefined,
    });
    expect(text).to.match(/^[^\n]+\n$/);
    expect(JSON.parse(text)).to.deep.equal({
      cell: 'orders',
      assignor: 'sticky',
      dump: { at: '1970-01-01T00:00:00.000Z', why: 'asked' },
      group: { id: 'orders', epoch: 7, assignmentEpoch: 6, topologyEpoch: 3 },
      configs: {
        numStandbyReplicas: 1,
        rackAwareAssignmentTags: ['zone'],
        acceptableRecoveryLag: '9007199254740992',
        placeAsKafka: true,
      },
      topology: [
        { id: '0', tasks: 2, stateful: true },
        { id: '1', tasks: 1, stateful: false },
      ],
      members: [
        {
          id: 'a',
          process: 'P1',
          instance: 'i',
          rack: 'r',
          tags: { zone: 'z1' },
          active: { '0': [0], '1': [0] },
          offsets: { '0': { '1': '9223372036854775807' } },
          target: { active: { '0': [0, 1] } },
        },
        { id: 'b', process: 'P2', stale: true, standby: { '0': [1] } },
      ],
    });
  });

  it('yields one chunk per member', () => {
    const chunks = [...serializeProblem(problem)];
    expect(chunks.length).to.equal(4);
    expect(chunks[2]).to.match(/^,\{"id":"b",.*\}$/);
  });

  it('round-trips to the same assignment for arbitrary reported offsets', async () => {
    const sum = fc.constantFrom(-(2n ** 63n), -1n, 0n, 1n, 9_999n, 2n ** 63n - 1n);
    const report = fc.record({
      subtopologyId: fc.constantFrom('0', '1', 'gone'),
      partition: fc.nat({ max: 3 }),
      offset: sum,
    });
    const reports = fc.uniqueArray(report, {
      maxLength: 6,
      selector: ({ subtopologyId, partition }) => `${subtopologyId}_${partition}`,
    });
    const member = fc.record({ taskOffsets: reports, taskEndOffsets: reports });
    await fc.assert(
      fc.property(fc.array(member, { minLength: 1, maxLength: 4 }), (reported) => {
        const input = {
          ...problem,
          placeAsKafka: false,
          assignor: 'highly_available',
          members: reported.map((member, index) =>
            assignmentMember(`m${index}`, { ...member, processId: `p${index}`, topologyEpoch: 3 }),
          ),
        };
        const restored = problemFromFile(parseProblemFile(stringifyProblem(input)));
        expect(assignDirectly(restored)).to.deep.equal(assignDirectly(input));
      }),
    );
  });
});
