import { expect } from 'chai';
import { editProblem } from '../../src/problem/edit-problem.ts';
import type { ProblemFile } from '../../src/problem/problem-file.ts';
import { ProblemFileError } from '../../src/problem/validators.ts';

const PROBLEM: ProblemFile = {
  cell: 'orders',
  configs: { placeAsKafka: true },
  topology: [
    { id: '0', tasks: 4, stateful: true },
    { id: '1', tasks: 2 },
  ],
  members: [
    {
      id: 'a',
      process: 'p',
      tags: { zone: 'z' },
      active: { '0': [0, 3], '1': [1] },
      standby: { '0': [2] },
      offsets: { '0': { '2': 5, '3': 6 } },
      target: { active: { '0': [3] } },
    },
    { id: 'b', process: 'q', active: { '0': [1] } },
    { id: 'c', process: 'q' },
  ],
};

function errorMessageOf(work: () => unknown): string {
  try {
    work();
  } catch (error) {
    if (error instanceof ProblemFileError) return error.message;
    throw error;
  }
  return 'none';
}

describe('editProblem()', () => {
  it('returns an equal problem when there are no edits', () => {
    expect(editProblem(PROBLEM, {})).to.deep.equal(PROBLEM);
  });

  it('changes the assignor and its settings', () => {
    const edited = editProblem(PROBLEM, {
      assignor: 'balanced',
      standbys: 2,
      tags: ['zone'],
      lag: 0,
    });
    expect(edited).to.deep.equal({
      ...PROBLEM,
      assignor: 'balanced',
      configs: {
        placeAsKafka: true,
        numStandbyReplicas: 2,
        rackAwareAssignmentTags: ['zone'],
        acceptableRecoveryLag: 0,
      },
    });
  });

  it('removes members and processes, and lists the members as departed', () => {
    const edited = editProblem(PROBLEM, { removeMembers: ['a'], removeProcesses: ['q'] });
    expect(edited.members).to.deep.equal([]);
    expect(edited.departed).to.deep.equal([
      { id: 'b', process: 'q', active: { '0': [1] } },
      { id: 'c', process: 'q' },
      {
        id: 'a',
        process: 'p',
        active: { '0': [0, 3], '1': [1] },
        standby: { '0': [2] },
      },
    ]);
  });

  it('adds members, generating missing ids and inheriting the tags of their process', () => {
    const edited = editProblem(PROBLEM, {
      addMembers: [
        {},
        {},
        { id: 'd', tags: { zone: 'y' } },
        { process: 'p' },
        { id: 'e', process: 'q' },
        { id: 'f', process: 'p', tags: { zone: 'y' } },
      ],
    });
    expect(edited.members.slice(3)).to.deep.equal([
      { id: 'member-new', process: 'process-of-member-new' },
      { id: 'member-new-2', process: 'process-of-member-new-2' },
      { id: 'd', process: 'process-of-d', tags: { zone: 'y' } },
      { id: 'member-new-3', process: 'p', tags: { zone: 'z' } },
      { id: 'e', process: 'q' },
      { id: 'f', process: 'p', tags: { zone: 'y' } },
    ]);
  });

  it('applies removals before additions, so that a member can be replaced', () => {
    const edited = editProblem(PROBLEM, {
      removeMembers: ['b'],
      addMembers: [{ id: 'b', process: 'r' }],
    });
    expect(edited.members.at(-1)).to.deep.equal({ id: 'b', process: 'r' });
  });

  it('drops the assignments and offsets of removed tasks', () => {
    const edited = editProblem(PROBLEM, { tasks: [{ id: '0', tasks: 3 }] });
    expect(edited.topology[0]).to.deep.equal({ id: '0', tasks: 3, stateful: true });
    expect(edited.members[0]).to.deep.equal({
      id: 'a',
      process: 'p',
      tags: { zone: 'z' },
      active: { '0': [0], '1': [1] },
      standby: { '0': [2] },
      offsets: { '0': { '2': 5 } },
      target: { active: { '0': [] } },
    });
    expect(editProblem(PROBLEM, { tasks: [{ id: '1', tasks: 9 }] }).topology[1]?.tasks).to.equal(9);
  });

  it('rejects unknown ids, duplicate members and invalid values', () => {
    const messages = [
      { removeMembers: ['x'] },
      { removeProcesses: ['x'] },
      { addMembers: [{ id: 'a' }] },
      { tasks: [{ id: 'x', tasks: 1 }] },
      { standbys: -1 },
      { lag: 'ten' },
    ].map((edits) => errorMessageOf(() => editProblem(PROBLEM, edits)));
    expect(messages).to.deep.equal([
      'Cannot remove member "x": it is not in the problem',
      'Cannot remove process "x": it is not in the problem',
      'Cannot add member "a": it is already in the problem',
      'Cannot change tasks: the problem has no subtopology "x"',
      'configs.numStandbyReplicas is -1, expected an integer from 0 to 100',
      'configs.acceptableRecoveryLag is "ten", expected an integer from 0 to 9223372036854775807 (as a string if above 9007199254740991)',
    ]);
  });
});
