import { expect } from 'chai';
import { PersistentMap } from '../../../machines/lib/persistent-map.ts';
import { type GroupProblem, toGroupProblem } from '../../../machines/model/assignment.ts';
import { BufferPool } from '../../../workers/buffer/buffer-pool.ts';
import { encodeProblem, viewOf } from '../../../workers/encoding/encode.ts';
import { EncodedGroup } from '../../../workers/encoding/encoded-group.ts';
import { GroupCache, SMALL_GROUPS_MAX } from '../../../workers/encoding/group-cache.ts';
import { assignmentMember, assignmentProblem } from '../../support/assignors/assignment.ts';

describe('EncodedGroup', () => {
  it('reads a member again only when its tasks or offsets change', () => {
    const members = ['a', 'b', 'c'].map((memberId) =>
      assignmentMember(memberId, { active: [{ subtopologyId: '0', partitions: [0] }] }),
    );
    const problem = toGroupProblem(
      assignmentProblem({
        subtopologies: [{ subtopologyId: '0', taskCount: 3, stateful: true }],
        members,
      }),
    );
    let reads = 0;
    const view = viewOf(problem);
    const group = new EncodedGroup({
      ...view,
      read: (...args) => {
        reads++;
        return view.read(...args);
      },
    });
    const readsOf = (next: GroupProblem): number => {
      reads = 0;
      group.update(next);
      group.readMembers();
      return reads;
    };
    const a = problem.members.get('a');
    if (a === undefined) throw new Error('no member');
    const moved = {
      ...problem,
      members: problem.members.set('a', { ...a, assigned: { ...a.assigned } }),
    };
    const renamed = { ...moved, members: moved.members.set('a', { ...a, rackId: 'r' }) };
    const taskOffsets = [{ subtopologyId: '0', partition: 1, offset: 5n }];
    const reported = {
      ...renamed,
      reports: renamed.reports.set('b', { taskOffsets, taskEndOffsets: [] }),
    };
    const left = { ...reported, members: reported.members.delete('c') };
    expect(
      [problem, problem, moved, { ...renamed, numStandbyReplicas: 1 }, reported, left].map(readsOf),
    ).to.deep.equal([3, 0, 1, 1, 1, 0]);
  });
});

describe('a member with 60,000 tasks', () => {
  const taskCount = 60_000;
  const sums = (offset: bigint) =>
    Array.from({ length: taskCount }, (_, partition) => ({
      subtopologyId: '0',
      partition,
      offset,
    }));
  const partitions = Array.from({ length: taskCount }, (_, partition) => partition);
  const cases = [
    ['offset sums above 2^53', { taskOffsets: sums(2n ** 60n) }],
    ['restoration not started', { taskOffsets: sums(2n ** 63n - 1n) }],
    [
      'active tasks that another member also claims',
      { active: [{ subtopologyId: '0', partitions }] },
    ],
  ] as const;
  for (const [name, overrides] of cases) {
    it(`is encoded in linear time: ${name}`, () => {
      const problem = assignmentProblem({
        subtopologies: [{ subtopologyId: '0', taskCount, stateful: true }],
        members: [
          assignmentMember('a', { active: [{ subtopologyId: '0', partitions }] }),
          assignmentMember('b', overrides),
        ],
      });
      const { workspace } = encodeProblem(problem, new BufferPool());
      expect(workspace.size.candidates).to.equal(taskCount);
    }).timeout(10_000);
  }
});

describe('GroupCache', () => {
  const problemOf = (groupId: string, taskCount: number, members = 1) =>
    toGroupProblem(
      assignmentProblem({
        groupId,
        subtopologies: [{ subtopologyId: '0', taskCount, stateful: false }],
        members: Array.from({ length: members }, (_, index) => assignmentMember(`m${index}`)),
      }),
    );

  it('evicts the least recently used groups above the memory limit', () => {
    const groups = new GroupCache(new BufferPool(), { bytesMax: 28_000 });
    for (const groupId of ['g', 'h', 'i']) groups.prepare(problemOf(groupId, 40));
    expect(groups.groupIds).to.deep.equal(['h', 'i']);
    groups.prepare(problemOf('h', 40));
    groups.prepare(problemOf('g', 1));
    groups.prepare(problemOf('j', 40));
    expect(groups.groupIds).to.deep.equal(['h', 'g', 'j']);
    groups.prepare(problemOf('k', 1000));
    expect(groups.groupIds).to.deep.equal([]);
  });

  it('keeps only the small groups that ran last', async () => {
    const groups = new GroupCache(new BufferPool());
    (await groups.encode(problemOf('large', 40, 300))).release();
    const smallIds = Array.from({ length: SMALL_GROUPS_MAX + 2 }, (_, index) => `small-${index}`);
    for (const groupId of smallIds) (await groups.encode(problemOf(groupId, 4))).release();
    expect(groups.groupIds).to.deep.equal(['large', ...smallIds.slice(2)]);
  });

  it('does not cache a forgotten group again when its pending run finishes', async () => {
    const groups = new GroupCache(new BufferPool());
    for (const groupId of ['g', 'h']) groups.prepare(problemOf(groupId, 40));
    const running = groups.encode(problemOf('h', 40, 300));
    groups.forget('g');
    groups.forget('h');
    expect(groups.groupIds).to.deep.equal([]);
    (await running).release();
    expect(groups.groupIds).to.deep.equal([]);
    (await groups.encode(problemOf('h', 40))).release();
    expect(groups.groupIds).to.deep.equal(['h']);
  });

  it('yields to the event loop while encoding a new or large group', async () => {
    const groups = new GroupCache(new BufferPool());
    const countYields = async (problem: GroupProblem) => {
      let yields = 0;
      let next = setImmediate(function count() {
        yields++;
        next = setImmediate(count);
      });
      await groups.encode(problem);
      clearImmediate(next);
      return yields;
    };
    expect(await countYields(problemOf('g', 40))).to.equal(4);
    expect(await countYields(problemOf('g', 41))).to.equal(0);
    expect(await countYields(problemOf('g', 41, 200))).to.equal(2);
  });

  it('counts buffers towards the memory limit, including those in use', async () => {
    const groups = new GroupCache(new BufferPool(), { bytesMax: 12 << 20 });
    const encoded = [];
    for (const groupId of ['g', 'h', 'i', 'j']) {
      encoded.push(await groups.encode(problemOf(groupId, 20_000)));
    }
    expect(groups.groupIds).to.deep.equal(['h', 'i', 'j']);
    for (const entry of encoded) entry.release();
    await groups.encode(problemOf('k', 20_000));
    expect(groups.groupIds).to.deep.equal(['i', 'j', 'k']);
  });

  it('encodes concurrent problems of one group independently', async () => {
    const groups = new GroupCache(new BufferPool());
    const many = Array.from({ length: 3 }, (_, i) => problemOf('g', 6000 + i));
    const busy = many.map((problem) =>
      groups.encode({
        ...problem,
        members: PersistentMap.from(
          Array.from({ length: 6000 }, (_, m) => {
            const memberId = `m${m}`;
            return [
              memberId,
              { ...assignmentMember(memberId), assigned: { active: [], standby: [], warmup: [] } },
            ];
          }),
        ),
      }),
    );
    groups.prepare(problemOf('g', 1));
    const sizes = (await Promise.all(busy)).map(({ workspace }) => [
      workspace.size.tasks,
      workspace.size.members,
    ]);
    expect(sizes).to.deep.equal([6000, 6001, 6002].map((tasks) => [tasks, 6000]));
  });
});
