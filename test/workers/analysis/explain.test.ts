import { expect } from 'chai';
import type { AssignmentMember, AssignmentProblem } from '../../../machines/model/assignment.ts';
import { assignAndAnalyze } from '../../support/assignors/analyze.ts';
import { assignmentMember, assignmentProblem, tasks } from '../../support/assignors/assignment.ts';

describe('move reasons', () => {
  const stateful = (taskCount: number, subtopologyId = '0') => ({
    subtopologyId,
    taskCount,
    stateful: true,
  });
  const stateless = (taskCount: number, subtopologyId = '1') => ({
    subtopologyId,
    taskCount,
    stateful: false,
  });
  const onDisk = (...partitions: readonly number[]) => ({
    taskOffsets: partitions.map((partition) => ({ subtopologyId: '0', partition, offset: 7n })),
  });
  const zone = (value: string) => ({ clientTags: [{ key: 'zone', value }] });

  /** Formats each move as `active 0_1 to A: departure, placement`, in task order. */
  function reasons(
    members: readonly AssignmentMember[],
    overrides: Partial<AssignmentProblem>,
  ): readonly string[] {
    return assignAndAnalyze(assignmentProblem({ members, ...overrides })).moves.map(
      ({ role, task, to, why }) => `${role} ${task} to ${to}: ${why.leaving}, ${why.landing}`,
    );
  }

  it('reports unheard for a stateful task with no known state, and otherwise unowned', () => {
    const members = [assignmentMember('A', { processId: 'P1', ...onDisk(0) })];
    expect(reasons(members, { subtopologies: [stateful(2), stateless(1)] })).to.deep.equal([
      'active 0_0 to A: unowned, onDisk',
      'active 0_1 to A: unheard, belowShare',
      'active 1_0 to A: unowned, belowShare',
    ]);
  });

  it('reports aboveStatefulShare and aboveShare when a member joins', () => {
    const members = [
      assignmentMember('A', { processId: 'P1', active: tasks({ 0: [0, 1, 2, 3], 1: [0, 1] }) }),
      assignmentMember('B', { processId: 'P2' }),
    ];
    expect(reasons(members, { subtopologies: [stateful(4), stateless(2)] })).to.deep.equal([
      'active 0_2 to B: aboveStatefulShare, belowShare',
      'active 0_3 to B: aboveStatefulShare, belowShare',
      'active 1_1 to B: aboveShare, belowShare',
    ]);
  });

  it('reports onDisk for a restarted process and processHad for a sibling', () => {
    const members = [
      assignmentMember('A', { processId: 'P1', active: tasks({ 0: [0, 1, 2, 3] }) }),
      assignmentMember('B', { processId: 'P2', ...onDisk(0, 1) }),
    ];
    expect(reasons(members, { subtopologies: [stateful(4)] })).to.deep.equal([
      'active 0_0 to B: aboveStatefulShare, onDisk',
      'active 0_1 to B: aboveStatefulShare, onDisk',
    ]);
    const siblings = members.map((member) => ({ ...member, processId: 'P1', taskOffsets: [] }));
    expect(reasons(siblings, { subtopologies: [stateful(4)] })).to.deep.equal([
      'active 0_2 to B: aboveStatefulShare, processHad',
      'active 0_3 to B: aboveStatefulShare, processHad',
    ]);
  });

  it('reports the previous role when a replica is promoted or demoted', () => {
    const members = [
      assignmentMember('A', { processId: 'P1', active: tasks({ 0: [0, 1, 2, 3] }) }),
      assignmentMember('B', { processId: 'P2', standby: tasks({ 0: [0, 1] }) }),
      assignmentMember('C', { processId: 'P3', warmup: tasks({ 0: [2] }) }),
    ];
    const overrides = { subtopologies: [stateful(4)], numStandbyReplicas: 1 };
    expect(reasons(members.slice(1), { ...overrides, numStandbyReplicas: 0 })).to.deep.equal([
      'active 0_0 to B: unowned, hadStandby',
      'active 0_1 to B: unowned, hadStandby',
      'active 0_2 to C: unowned, hadWarmup',
      'active 0_3 to C: unheard, belowShare',
    ]);
    expect(reasons(members.slice(0, 2), overrides)).to.deep.equal([
      'active 0_0 to B: aboveStatefulShare, hadStandby',
      'standby 0_0 to A: copyPromoted, wasActive',
      'active 0_1 to B: aboveStatefulShare, hadStandby',
      'standby 0_1 to A: copyPromoted, wasActive',
      'standby 0_2 to B: tooFewCopies, belowShare',
      'standby 0_3 to B: tooFewCopies, belowShare',
    ]);
  });

  it('reports sameTags and newTags when a standby moves to another zone', () => {
    const members = [
      assignmentMember('A', { processId: 'P1', ...zone('a'), active: tasks({ 0: [0] }) }),
      assignmentMember('B', { processId: 'P2', ...zone('a'), standby: tasks({ 0: [0] }) }),
      assignmentMember('C', { processId: 'P3', ...zone('b') }),
    ];
    expect(
      reasons(members, {
        subtopologies: [stateful(1)],
        numStandbyReplicas: 1,
        rackAwareAssignmentTags: ['zone'],
      }),
    ).to.deep.equal(['standby 0_0 to C: sameTags, newTags']);
  });

  it('reports staleOwner when a stale member exceeds its share', () => {
    const members = [
      assignmentMember('A', { processId: 'P1', topologyEpoch: 0, active: tasks({ 1: [0, 1, 2] }) }),
      assignmentMember('B', { processId: 'P2' }),
    ];
    expect(reasons(members, { subtopologies: [stateless(3)] })).to.deep.equal([
      'active 1_2 to B: staleOwner, belowShare',
    ]);
  });

  it('reports claimed when two members claim the active task', () => {
    const members = [
      assignmentMember('A', { processId: 'P1', active: tasks({ 0: [0, 1] }) }),
      assignmentMember('B', { processId: 'P2', active: tasks({ 0: [1] }) }),
    ];
    expect(reasons(members, { subtopologies: [stateful(2)] })).to.deep.equal([
      'active 0_1 to B: aboveStatefulShare, claimed',
    ]);
  });

  it('reports noOtherProcess when a small process must hold every task', () => {
    const members = ['A', 'B', 'C', 'D'].map((memberId) =>
      assignmentMember(memberId, { processId: memberId === 'D' ? 'small' : 'big' }),
    );
    const reported = reasons(members, { subtopologies: [stateful(4)], numStandbyReplicas: 1 });
    expect(reported).to.deep.equal([
      'active 0_0 to A: unheard, belowShare',
      'standby 0_0 to D: tooFewCopies, noOtherProcess',
      'active 0_1 to D: unheard, belowShare',
      'standby 0_1 to A: tooFewCopies, belowShare',
      'active 0_2 to B: unheard, belowShare',
      'standby 0_2 to D: tooFewCopies, noOtherProcess',
      'active 0_3 to C: unheard, belowShare',
      'standby 0_3 to D: tooFewCopies, noOtherProcess',
    ]);
  });
});
