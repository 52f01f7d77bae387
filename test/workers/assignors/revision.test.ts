import { expect } from 'chai';
import type { AssignmentMember, AssignmentProblem } from '../../../machines/model/assignment.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { FlowNetwork } from '../../../workers/assignors/revision/flow-network.ts';
import { solveMinCostFlow } from '../../../workers/assignors/revision/min-cost-flow.ts';
import {
  assignDirectly,
  assignmentMember,
  assignmentProblem,
  tasks,
} from '../../support/assignors/assignment.ts';
import { range } from '../../support/assignors/assignment-measures.ts';

/** A process with one member, and the offsets of its copies of subtopology 0 by partition. */
function pod(name: string, disk: Record<number, bigint>, fields: Partial<AssignmentMember> = {}) {
  const taskOffsets = Object.entries(disk).map(([partition, offset]) => ({
    subtopologyId: '0',
    partition: Number(partition),
    offset,
  }));
  return assignmentMember(name, { processId: name, taskOffsets, ...fields });
}

const group = (assignor: string, taskCount: number, members: AssignmentMember[], stateless = 0) =>
  assignmentProblem({
    assignor,
    subtopologies: [
      { subtopologyId: '0', taskCount, stateful: true },
      { subtopologyId: '1', taskCount: stateless, stateful: false },
    ],
    members,
  });

const activesOf = (problem: AssignmentProblem) =>
  assignDirectly(problem).members.map(({ active }) => taskKeys(active, Infinity).join(' '));

for (const assignor of ['highly_available', 'sticky']) {
  describe(`the revision of ${assignor}`, () => {
    it('leaves a task to the process that has no other copy', () => {
      const members = [pod('a', { 0: 9n, 1: 9n }), pod('b', { 0: 9n })];
      expect(activesOf(group(assignor, 2, members))).to.deep.equal(['0_1', '0_0']);
    });

    it('rounds up the share of the process that has more copies', () => {
      const members = [pod('a', { 0: 9n }), pod('b', { 1: 9n }), pod('c', { 2: 9n, 3: 9n })];
      expect(activesOf(group(assignor, 4, members))).to.deep.equal(['0_0', '0_1', '0_2 0_3']);
    });

    it('gives a task without any copy to the process that has none', () => {
      const members = [pod('a', { 0: 9n, 2: 9n }), pod('b', { 0: 9n }), pod('c', {})];
      expect(activesOf(group(assignor, 3, members))).to.deep.equal(['0_2', '0_0', '0_1']);
    });

    it('restores a task rather than move a running one', () => {
      const members = [pod('a', { 1: 9n }, { active: tasks({ 0: [0] }) }), pod('b', { 0: 9n })];
      expect(activesOf(group(assignor, 2, members))).to.deep.equal(['0_0', '0_1']);
    });

    it('restores a task rather than displace a running stateless one', () => {
      const running = pod('c', { 0: 9n }, { active: tasks({ 1: [0] }) });
      const members = [pod('a', { 0: 9n, 1: 9n }), pod('b', {}), running];
      expect(activesOf(group(assignor, 2, members, 1))).to.deep.equal(['0_0', '0_1', '1_0']);
    });

    it('gives no task to a stale member that has its only copy', () => {
      const stale = pod('c', { 2: 9n }, { topologyEpoch: 0 });
      const members = [pod('a', { 0: 9n, 1: 9n, 3: 9n }), pod('b', { 0: 9n }), stale];
      expect(activesOf(group(assignor, 4, members))).to.deep.equal(['0_1 0_3', '0_0 0_2', '']);
    });

    it('ignores the offsets of unknown tasks', () => {
      const members = [pod('a', { 0: 9n, 1: 9n, 7: 9n }), pod('b', { 0: 9n, 2000000000: 9n })];
      expect(activesOf(group(assignor, 2, members))).to.deep.equal(['0_1', '0_0']);
    });

    it('finds every copy although one process has thousands', () => {
      const disk = (partitions: number[]) => Object.fromEntries(partitions.map((p) => [p, 9n]));
      const members = [pod('a', disk(range(0, 5_999))), pod('b', disk(range(0, 2_999)))];
      expect(assignDirectly(group(assignor, 6_000, members)).members).to.deep.equal([
        { active: tasks({ 0: range(3_000, 5_999) }), standby: [] },
        { active: tasks({ 0: range(0, 2_999) }), standby: [] },
      ]);
    });
  });
}

describe('highly_available in a running group', () => {
  it('does not abandon a warm-up because it is still behind a standby', () => {
    const members = [
      pod('a', { 0: 9n, 2: 90_000n }, { warmup: tasks({ 0: [0] }), standby: tasks({ 0: [2] }) }),
      pod(
        'b',
        { 0: 90_000n, 2: 90_000n },
        { active: tasks({ 0: [1] }), standby: tasks({ 0: [0, 2] }) },
      ),
      pod('c', { 1: 90_000n }, { standby: tasks({ 0: [1] }) }),
    ];
    expect(activesOf(group('highly_available', 3, members))).to.deep.equal(['0_0', '0_1', '0_2']);
  });

  it('does not trade a standby that is behind for a warm-up that is no further', () => {
    const members = [
      pod('a', { 0: 20n }, { standby: tasks({ 0: [0] }) }),
      pod('b', { 0: 9n }, { warmup: tasks({ 0: [0] }) }),
      pod(
        'c',
        { 0: 90_000n, 1: 90_000n },
        { active: tasks({ 0: [2] }), standby: tasks({ 0: [0, 1] }) },
      ),
    ];
    expect(activesOf(group('highly_available', 3, members))).to.deep.equal(['0_0', '0_1', '0_2']);
  });
});

describe('sticky after a revision', () => {
  it('gives a stateless task to the member that has lost a stateful one', () => {
    const members = [
      pod('a1', { 1: 9n, 2: 9n, 4: 9n, 5: 9n }, { processId: 'a' }),
      pod('a2', { 3: 9n }, { processId: 'a' }),
      pod('b1', { 0: 9n, 2: 9n, 3: 9n }, { processId: 'b' }),
      pod('b2', {}, { processId: 'b' }),
    ];
    expect(activesOf(group('sticky', 6, members, 2))).to.deep.equal([
      '0_1 0_5',
      '0_4 1_0',
      '0_0 0_3',
      '0_2 1_1',
    ]);
  });
});

describe('sticky in a large group', () => {
  /** Each pair of processes has two tasks. In a contested pair, the first placement misses a copy. */
  function restored(pairs: number, contested: number): number {
    const members = range(0, pairs - 1).flatMap((pair) => {
      const [first, second] = [2 * pair, 2 * pair + 1];
      return pair < contested
        ? [pod(`${pair}a`, { [first]: 9n, [second]: 9n }), pod(`${pair}b`, { [first]: 9n })]
        : [pod(`${pair}a`, { [first]: 9n }), pod(`${pair}b`, { [second]: 9n })];
    });
    const actives = activesOf(group('sticky', 2 * pairs, members));
    return members.filter(
      ({ taskOffsets }, m) => !taskOffsets.some(({ partition }) => actives[m] === `0_${partition}`),
    ).length;
  }

  it('searches only if over 1% of the tasks would be restored', () => {
    expect([restored(500, 1), restored(600, 12), restored(600, 13)]).to.deep.equal([0, 12, 0]);
  });
});

describe('highly_available at a start', () => {
  it('evens out a subtopology although that saves no restoration', () => {
    const problem = assignmentProblem({
      assignor: 'highly_available',
      subtopologies: [
        { subtopologyId: '0', taskCount: 1, stateful: true },
        { subtopologyId: '1', taskCount: 2, stateful: true },
      ],
      members: [pod('a', {}), pod('b', { 0: 9n })],
    });
    expect(activesOf(problem)).to.deep.equal(['1_1', '0_0 1_0']);
  });

  const withOlderCopy = (offset: bigint) =>
    group('highly_available', 3, [
      pod('a', { 0: 90_000n, 2: offset }),
      pod('b', { 1: 9n, 2: 90_000n }),
    ]);

  it('prefers the latest copy to one that is behind by more than the acceptable lag', () => {
    expect(activesOf(withOlderCopy(79_999n))).to.deep.equal(['0_0', '0_1 0_2']);
    expect(activesOf(withOlderCopy(80_000n))).to.deep.equal(['0_0 0_2', '0_1']);
  });

  it('finds the copies of many small subtopologies, where only some processes get a cell', () => {
    const ids = range(100, 300).map(String);
    const copies = (subtopologyId: string, partitions: number[]) =>
      partitions.map((partition) => ({ subtopologyId, partition, offset: 9n }));
    const problem = assignmentProblem({
      assignor: 'highly_available',
      subtopologies: ids.map((subtopologyId) => ({ subtopologyId, taskCount: 2, stateful: true })),
      members: ids.flatMap((id) => [
        pod(`${id}a`, {}, { taskOffsets: copies(id, [0, 1]) }),
        pod(`${id}b`, {}, { taskOffsets: copies(id, [0]) }),
      ]),
    });
    expect(activesOf(problem)).to.deep.equal(ids.flatMap((id) => [`${id}_1`, `${id}_0`]));
  });
});

describe('solveMinCostFlow()', () => {
  /** A row of arcs that cost 1 each, with a supply at its start. Each arc takes a round to open. */
  function row(arcs: number): FlowNetwork {
    const network = new FlowNetwork(arcs + 1, arcs);
    for (const node of range(0, arcs)) {
      network.addNode();
      if (node > 0) network.addArc(node - 1, node, 1, 1);
    }
    network.addSupply(0, 1);
    network.addSupply(arcs, -1);
    return network;
  }

  it('writes the flow that meets the demand', () => {
    const network = row(3);
    expect(solveMinCostFlow(network)).to.equal(true);
    expect([...network.flow]).to.deep.equal([1, 1, 1]);
  });

  it('gives up on a network that would take quadratic time', () => {
    expect(solveMinCostFlow(row(5_000))).to.equal(false);
  });

  it('rejects a demand that no supply can reach', () => {
    const network = row(3);
    network.capacity[1] = 0;
    expect(() => solveMinCostFlow(network)).to.throw('No supply can reach a demand');
  });
});
