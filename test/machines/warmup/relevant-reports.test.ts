import { expect } from 'chai';
import type { TaskOffset } from '../../../machines/model/tasks.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { isReportRelevant, type Reporter } from '../../../machines/warmup/relevant-reports.ts';
import { GroupFixture } from '../../support/machines/group-fixture.ts';
import { readReports, refinerInput, refineWithState } from '../../support/warmup/refiner.ts';

const zeroOffset = (partition: number): readonly TaskOffset[] => [
  { subtopologyId: '0', partition, offset: 0n },
];

describe('isReportRelevant() (WU-2)', () => {
  it('accepts reports about moving tasks or the restoring lag of a target owner', () => {
    const input = refinerInput(
      {
        A: { has: '0:[0-1]', target: '0:[0]' },
        B: { has: '0:[2]', target: '0:[1-2]' },
      },
      { subtopologies: [{ subtopologyId: '0', taskCount: 3, stateful: true }] },
    );
    const { state } = refineWithState(input);
    if (state === undefined) throw new Error('Expected a movement');
    const isRelevant = (memberId: string, change: Partial<Reporter>) => {
      const before = input.members.find((member) => member.memberId === memberId);
      if (before === undefined) throw new Error(`Unknown member ${memberId}`);
      return isReportRelevant(state.index, before, { ...before, ...change }, 100n);
    };
    const restores = (partition: number) => readReports(`0_${partition}:0/5000`);
    expect([
      isRelevant('A', restores(1)),
      isRelevant('B', { taskOffsets: zeroOffset(1) }),
      isRelevant('B', restores(1)),
      isRelevant('B', restores(2)),
      isRelevant('B', { reportsOffsets: 'no' }),
    ]).to.deep.equal([true, true, true, true, true]);
    expect([
      isRelevant('A', { taskOffsets: zeroOffset(1) }),
      isRelevant('A', restores(0)),
      isRelevant('A', { reportsOffsets: 'no' }),
      isRelevant('B', restores(0)),
      isRelevant('B', readReports('0_2:4950/5000')),
    ]).to.deep.equal([false, false, false, false, false]);
  });
});

describe('the cached refinement', () => {
  it('is updated only after a relevant report', () => {
    const fixture = new GroupFixture({ in: 4, topology: 'T' });
    const { coordinator } = fixture;
    coordinator.settings = { ...coordinator.settings, numWarmupReplicas: 2 };
    fixture.join('A');
    fixture.settle('A');
    fixture.join('B');
    fixture.settle('A', 'B');
    const cached = () => coordinator.entry.transient.cachedRefinement;
    const isCachedAfter = (memberId: string, fields: Partial<HeartbeatRequest>) => {
      fixture.heartbeat('A');
      const before = cached();
      fixture.heartbeat(memberId, 'silent', { with: fields });
      return cached() === before;
    };
    expect(fixture.member('B').assigned.warmup).to.deep.equal([
      { subtopologyId: '0', partitions: [2, 3] },
    ]);
    const offsetOnly = (partition: number) => ({ taskOffsets: zeroOffset(partition) });
    const restores = (partition: number) => readReports(`0_${partition}:0/50000`);
    expect([
      isCachedAfter('A', offsetOnly(0)),
      isCachedAfter('A', restores(0)),
      isCachedAfter('B', offsetOnly(0)),
      // The holder's offsets are irrelevant while it is running the task.
      isCachedAfter('A', offsetOnly(2)),
      isCachedAfter('A', offsetOnly(0)),
    ]).to.deep.equal([true, true, true, true, true]);
    expect([
      isCachedAfter('B', offsetOnly(2)),
      isCachedAfter('B', { taskOffsets: [{ subtopologyId: '0', partition: 2, offset: 1n }] }),
      isCachedAfter('A', restores(2)),
    ]).to.deep.equal([false, false, false]);
  });
});
