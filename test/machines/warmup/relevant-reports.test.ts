import { expect } from 'chai';
import type { TaskOffset } from '../../../machines/model/tasks.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { isReportRelevant, type Reporter } from '../../../machines/warmup/relevant-reports.ts';
import { GroupFixture } from '../../support/machines/group-fixture.ts';
import { readReports, refinedSoundly, refinerInput } from '../../support/warmup/refiner.ts';

const of = (partition: number): readonly TaskOffset[] => [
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
    const { state: basis } = refinedSoundly(input);
    if (basis === undefined) throw new Error('Expected a movement');
    const counts = (memberId: string, change: Partial<Reporter>) => {
      const before = input.members.find((each) => each.memberId === memberId);
      if (before === undefined) throw new Error(`Unknown member ${memberId}`);
      return isReportRelevant(basis.index, before, { ...before, ...change }, 100n);
    };
    const restores = (partition: number) => readReports(`0_${partition}:0/5000`);
    expect([
      counts('A', restores(1)),
      counts('B', { taskOffsets: of(1) }),
      counts('B', restores(1)),
      counts('B', restores(2)),
      counts('B', { reportsOffsets: 'no' }),
    ]).to.deep.equal([true, true, true, true, true]);
    expect([
      counts('A', { taskOffsets: of(1) }),
      counts('A', restores(0)),
      counts('A', { reportsOffsets: 'no' }),
      counts('B', restores(0)),
      counts('B', readReports('0_2:4950/5000')),
    ]).to.deep.equal([false, false, false, false, false]);
  });
});

describe('the cached refinement', () => {
  it('is updated only after a relevant report', () => {
    const stage = new GroupFixture({ in: 4, topology: 'T' });
    const { coordinator } = stage;
    coordinator.settings = { ...coordinator.settings, numWarmupReplicas: 2 };
    stage.join('A');
    stage.settle('A');
    stage.join('B');
    stage.settle('A', 'B');
    const derived = () => coordinator.slot.transient.cachedRefinement;
    const isKeptAfter = (memberId: string, said: Partial<HeartbeatRequest>) => {
      stage.beat('A');
      const before = derived();
      stage.beat(memberId, 'silent', { with: said });
      return derived() === before;
    };
    expect(stage.member('B').told.warmup).to.deep.equal([
      { subtopologyId: '0', partitions: [2, 3] },
    ]);
    const left = (partition: number) => ({ taskOffsets: of(partition) });
    const restores = (partition: number) => readReports(`0_${partition}:0/50000`);
    expect([
      isKeptAfter('A', left(0)),
      isKeptAfter('A', restores(0)),
      isKeptAfter('B', left(0)),
      // The holder's offsets are irrelevant while it is running the task.
      isKeptAfter('A', left(2)),
      isKeptAfter('A', left(0)),
    ]).to.deep.equal([true, true, true, true, true]);
    expect([
      isKeptAfter('B', left(2)),
      isKeptAfter('B', { taskOffsets: [{ subtopologyId: '0', partition: 2, offset: 1n }] }),
      isKeptAfter('A', restores(2)),
    ]).to.deep.equal([false, false, false]);
  });
});
