import { isDeepStrictEqual } from 'node:util';
import { expect } from 'chai';
import { PersistentMap } from '../../../machines/lib/persistent-map.ts';
import {
  type AssignmentProblem,
  type GroupProblem,
  toGroupProblem,
} from '../../../machines/model/assignment.ts';
import { ASSIGNORS } from '../../../machines/model/assignors.ts';
import { BufferPool } from '../../../workers/buffer/buffer-pool.ts';
import {
  type EncodedProblem,
  encodeProblem,
  viewOf,
  writeProblem,
} from '../../../workers/encoding/encode.ts';
import { EncodedGroup } from '../../../workers/encoding/encoded-group.ts';
import { GroupCache, SMALL_GROUPS_MAX } from '../../../workers/encoding/group-cache.ts';
import runAssignment from '../../../workers/thread.ts';
import {
  assignDirectly,
  assignmentMember,
  assignmentProblem,
} from '../../support/assignors/assignment.ts';
import { range } from '../../support/assignors/assignment-measures.ts';
import { AssignmentScenario, SeededRandom } from '../../support/assignors/assignment-scenario.ts';
import { listOf } from '../../support/assignors/keeping-assignor.ts';

/** The input arrays of an encoded problem. */
const INPUTS = [
  'subtopologyStart',
  'stateful',
  'subtopologyOf',
  'processOf',
  'processStart',
  'processMember',
  'indexInProcess',
  'processCapacity',
  'tagValue',
  'tagGroup',
  'isStale',
  'prevActive',
  'heldStart',
  'heldTask',
  'heldStateful',
  'candidateStart',
  'candidateDiskStart',
  'candidateMember',
  'candidateCaughtUp',
  'candidateRole',
  'replicaStart',
  'diskStart',
  'candidateTask',
] as const;

function inputsOf({ workspace, memberIds, numbering, candidateOffset }: EncodedProblem): object {
  const { size, stats } = workspace;
  const arrays = INPUTS.map((name) => [name, Array.from(workspace[name])]);
  return {
    size,
    facts: stats,
    memberIds,
    ids: numbering.subtopologyIds,
    candidateOffset: Array.from(candidateOffset ?? []),
    ...Object.fromEntries(arrays),
  };
}

/** Runs both worker jobs on the buffer. Neither may modify the input arrays. */
function assignAndAnalyze({ workspace: { buffer } }: EncodedProblem): void {
  if (runAssignment({ buffer }).status === 'assigned') runAssignment({ buffer, analyzeOnly: true });
}

/** Converts `next` so that unchanged members keep their identity, as in a live group. */
function withSharedMaps(before: GroupProblem, next: AssignmentProblem): GroupProblem {
  const groupProblem = toGroupProblem(next);
  return {
    ...groupProblem,
    members: shareUnchanged(before.members, groupProblem.members),
    reports: shareUnchanged(before.reports, groupProblem.reports),
  };
}

function shareUnchanged<V extends object>(
  before: PersistentMap<V>,
  after: PersistentMap<V>,
): PersistentMap<V> {
  let map = before;
  for (const [key] of before) if (!after.has(key)) map = map.delete(key);
  for (const [key, value] of after) {
    const previous = before.get(key);
    if (previous === undefined || !isDeepStrictEqual(previous, value)) map = map.set(key, value);
  }
  return map;
}

function writeOnce(group: EncodedGroup, problem: GroupProblem): object {
  group.update(problem);
  group.readMembers();
  const encoded = writeProblem(group, problem, new BufferPool(), true);
  const inputs = inputsOf(encoded);
  encoded.release();
  return inputs;
}

describe('EncodedGroup', () => {
  for (const placeAsKafka of [false, true]) {
    it(`encodes incrementally with the same result as from scratch${placeAsKafka ? ', with placeAsKafka' : ''}`, () => {
      for (let seed = 0; seed < 60; seed++) {
        const scenario = new AssignmentScenario(seed, 'small');
        const assignor = placeAsKafka ? 'sticky' : (ASSIGNORS[seed % ASSIGNORS.length] ?? 'sticky');
        const request = { assignor, placeAsKafka };
        let problem = toGroupProblem({ ...scenario.problem, ...request });
        const group = new EncodedGroup(viewOf(problem));
        const buffers = new BufferPool();
        for (let round = 0; round < 6; round++) {
          group.update(problem);
          while (!group.readMembers(7));
          if (seed % 2 === 0) group.updateIndex();
          const incremental = writeProblem(group, problem, buffers, true);
          const fromScratch = encodeProblem({ ...scenario.problem, ...request }, buffers);
          expect(inputsOf(incremental)).to.deep.equal(
            inputsOf(fromScratch),
            `seed ${seed}, round ${round}`,
          );
          assignAndAnalyze(incremental);
          expect(inputsOf(incremental)).to.deep.equal(
            inputsOf(fromScratch),
            `seed ${seed}, after ${round}`,
          );
          // Skip some releases, as happens when a thread is terminated.
          if (seed % 3 > 0 || round % 3 > 0) incremental.release();
          buffers.release(fromScratch.workspace.buffer);
          if (round % 2 === 0) scenario.apply(assignDirectly(scenario.problem));
          scenario.change();
          problem = withSharedMaps(problem, { ...scenario.problem, ...request });
        }
      }
    });
  }

  it('keeps the lists by member consistent with the lists by task, even with duplicate claims', () => {
    for (let seed = 0; seed < 60; seed++) {
      const scenario = new AssignmentScenario(seed, 'small');
      for (let round = 0; round < 4; round++) {
        const { workspace } = encodeProblem(scenario.problem, new BufferPool());
        const { size, stats, prevActive, candidateStart, candidateDiskStart, candidateMember } =
          workspace;
        const tasks = range(0, size.tasks - 1);
        const members = range(0, size.members - 1);
        const isCandidate = (m: number, from: number | undefined, to: number | undefined) =>
          candidateMember.subarray(from, to).includes(m);
        const rows = (start: Int32Array, list: Int32Array) =>
          members.map((m) => [...list.subarray(start[m], start[m + 1])]);
        expect(rows(workspace.heldStart, workspace.heldTask)).to.deep.equal(
          members.map((m) => tasks.filter((t) => prevActive[t] === m)),
        );
        expect([...workspace.heldStateful]).to.deep.equal(
          members.map(
            (m) =>
              tasks.filter(
                (t) =>
                  prevActive[t] === m && workspace.stateful[workspace.subtopologyOf[t] ?? 0] === 1,
              ).length,
          ),
        );
        expect(rows(workspace.replicaStart, workspace.candidateTask)).to.deep.equal(
          members.map((m) =>
            tasks.filter((t) => isCandidate(m, candidateStart[t], candidateDiskStart[t])),
          ),
        );
        expect(rows(workspace.diskStart, workspace.candidateTask)).to.deep.equal(
          members.map((m) =>
            tasks.filter((t) => isCandidate(m, candidateDiskStart[t], candidateStart[t + 1])),
          ),
        );
        expect(workspace.replicaStart[size.members]).to.equal(stats.replicaCandidates);
        scenario.apply(assignDirectly(scenario.problem));
        scenario.change();
      }
    }
  });

  it('patches a sequence of changes to active tasks, replicas and state on disk (S12)', () => {
    for (let seed = 0; seed < 40; seed++) {
      const random = new SeededRandom(seed);
      const partition = () => random.between(0, 59);
      const tasks = (max: number) =>
        listOf(
          Array.from({ length: random.between(0, max) }, () => ({
            subtopologyId: random.pick(['0', '1', '2']),
            partition: partition(),
          })),
        );
      const sum = () => random.pick([0n, 5n, 5n, 7n, 2n ** 60n, 2n ** 60n + 1n, 2n ** 63n - 1n]);
      const member = (memberId: string) =>
        assignmentMember(memberId, {
          processId: `p${random.between(0, 4)}`,
          active: tasks(4),
          standby: tasks(3),
          warmup: tasks(1),
          taskOffsets: Array.from({ length: random.between(0, 5) }, () => ({
            subtopologyId: random.pick(['0', '1']),
            partition: partition(),
            offset: sum(),
          })),
          taskEndOffsets: [],
        });
      const subtopologies = ['0', '1', '2'].map((subtopologyId) => ({
        subtopologyId,
        taskCount: 60,
        stateful: subtopologyId !== '2',
      }));
      let members = Array.from({ length: 12 }, (_, i) => member(`m${10 + i}`));
      let problem = toGroupProblem(assignmentProblem({ subtopologies, members }));
      const group = new EncodedGroup(viewOf(problem));
      for (let step = 0; step < 40; step++) {
        const next = assignmentProblem({ subtopologies, members });
        problem = withSharedMaps(problem, next);
        const incremental = writeOnce(group, problem);
        expect(incremental).to.deep.equal(
          inputsOf(encodeProblem(next, new BufferPool())),
          `seed ${seed}, step ${step}`,
        );
        const memberId = `m${10 + random.between(0, 19)}`;
        members = members.filter((entry) => entry.memberId !== memberId);
        if (random.between(0, 2) > 0) members = [...members, member(memberId)];
      }
    }
  });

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
