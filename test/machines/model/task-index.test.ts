import { expect } from 'chai';
import { TaskIndex } from '../../../machines/model/task-index.ts';

describe('TaskIndex', () => {
  const index = new TaskIndex([
    { subtopologyId: '0', taskCount: 2, stateful: true },
    { subtopologyId: '1', taskCount: 5, stateful: false },
    { subtopologyId: '2', taskCount: 3, stateful: true },
  ]);

  it('treats an empty subtopology id like any other', () => {
    expect(
      new TaskIndex([{ subtopologyId: '', taskCount: 2, stateful: true }]).indexOf('', 1),
    ).to.equal(1);
    expect(new TaskIndex([]).rangeOf('')).to.equal(undefined);
  });

  it('indexes stateful tasks and returns undefined for stateless or unknown ones', () => {
    expect([
      index.indexOf('0', 1),
      index.indexOf('2', 0),
      index.indexOf('2', 2),
      index.count,
    ]).to.deep.equal([1, 2, 4, 5]);
    for (const [subtopologyId, partition] of [
      ['0', -1],
      ['0', 2],
      ['1', 0],
      ['2', -1],
      ['2', 3],
      ['9', 0],
    ] as const) {
      expect(index.indexOf(subtopologyId, partition)).to.equal(undefined);
    }
  });
});
