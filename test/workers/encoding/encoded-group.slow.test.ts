import { isDeepStrictEqual } from 'node:util';
import { expect } from 'chai';
import type { PersistentMap } from '../../../machines/lib/persistent-map.ts';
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
  'candidateOffset',
  'candidateRole',
  'replicaStart',
  'diskStart',
  'candidateTask',
] as const;

function inputsOf({ workspace, memberIds, numbering }: EncodedProblem): object {
  const { size, stats } = workspace;
  const arrays = INPUTS.map((name) => [name, Array.from(workspace[name])]);
  return {
    size,
    facts: stats,
    memberIds,
    ids: numbering.subtopologyIds,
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
  const encoded = writeProblem(group, problem, new BufferPool());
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
          const incremental = writeProblem(group, problem, buffers);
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
});
