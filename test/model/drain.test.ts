import { expect } from 'chai';
import { isDrainingReceiverBusy } from '../../machines/assignment/assignment-run.ts';
import { hasTask, selectTasks } from '../../machines/model/task-list.ts';
import { type Excuses, excuse } from '../support/exceptions.ts';
import { IS_EXTENDED } from '../support/extended.ts';
import { DrainFixture } from '../support/machines/drain-fixture.ts';
import { SeededRandom } from '../support/seeded-random.ts';
import { isReplay, seeds } from '../support/seeds.ts';
import { times } from '../support/times.ts';

const TASKS = 6;
const FAR_BEHIND = 19_000;
/** A holder keeps a task until the next target, which waits for that task's draining receiver. */
const HELD_HANDOVER_SEED = 939;
const HANDOVER_WAIT_MS = 15_000;

/** Whether a due target waits for a marked receiver, and another member still runs that receiver's task. */
function isHandoverHeld({ group, coordinator }: DrainFixture): boolean {
  const { entry, settings, nowMs } = coordinator;
  const isKeptFrom = (receiverId: string) => {
    const slice = entry.transient.intermediate?.refinement.slices.get(receiverId);
    const granted = (slice ?? group.targets.get(receiverId))?.active ?? [];
    return [...group.members.values()].some(
      ({ memberId, assigned }) =>
        memberId !== receiverId &&
        selectTasks(granted, (id, partition) => hasTask(assigned.active, id, partition)).length > 0,
    );
  };
  return (
    group.groupEpoch > group.assignmentEpoch &&
    isDrainingReceiverBusy(group, entry.transient, settings, nowMs) &&
    [...group.drainMarks.keys()].some(isKeptFrom)
  );
}

describe('a drain', () => {
  it('gives no task to a process that was reported safe, in random histories', () => {
    const names = ['A', 'B', 'C', 'D'];
    let safeCount = 0;
    const excuses: Excuses = {};
    const known = isReplay ? [] : [HELD_HANDOVER_SEED];
    for (const seed of new Set([...seeds(IS_EXTENDED ? 400 : 40), ...known])) {
      const random = new SeededRandom(seed);
      const pick = <T>(items: readonly T[]) => items[random.below(items.length)] as T;
      const drainWarmupsMax = [20, 3, 2][seed % 3] as number;
      const settings = { numWarmupReplicas: 2, drainWarmupsMax, numStandbyReplicas: seed % 2 };
      const fixture = new DrainFixture({ in: TASKS, topology: 'T', settings }).start(...names);
      const { coordinator } = fixture;
      const safe = new Set<string>();
      coordinator.holdRuns = true;
      for (let step = 0; step < 150; step++) {
        const name = pick(names);
        const roll = random.below(100);
        if (roll < 8) fixture.drain(`p${name}`);
        else if (roll < 10) fixture.undrain(`p${name}`);
        else if (roll < 12 && fixture.group.members.size > 1) fixture.leave(name);
        else if (roll < 14) coordinator.failOver();
        else if (roll < 35) fixture.deliver(coordinator.release());
        else {
          const report = fixture.member(name).offsetReport(pick([0, 0, FAR_BEHIND]));
          fixture.heartbeat(name, pick(['told', 'told', 'all'] as const), { with: report });
        }
        expect(fixture.group.holders.warmup.size, `seed ${seed}, step ${step}`).to.be.at.most(
          drainWarmupsMax,
        );
        for (const { processId, assigned } of fixture.group.members.values()) {
          if (!fixture.draining.includes(processId)) safe.delete(processId);
          else if (fixture.progress(processId).state === 'safe') safe.add(processId);
          if (!safe.has(processId)) continue;
          safeCount++;
          expect(Object.values(assigned).flat(), `seed ${seed}, step ${step}`).to.deep.equal([]);
        }
        for (const id of safe) if (!fixture.draining.includes(id)) safe.delete(id);
      }
      coordinator.holdRuns = false;
      while (coordinator.heldRuns.length > 0) fixture.deliver(coordinator.release());
      fixture.run(...names);
      expect(fixture.group.holders.active.size, `seed ${seed}`).to.equal(TASKS);
      if (isHandoverHeld(fixture)) {
        excuse(excuses, 'heldHandover');
        fixture.advance(HANDOVER_WAIT_MS, 'told', ...names);
        fixture.run(...names);
        expect(fixture.group.holders.active.size, `seed ${seed}`).to.equal(TASKS);
      }
      for (const processId of fixture.draining)
        expect(fixture.progress(processId).state, `seed ${seed}`).to.equal('safe');
    }
    if (isReplay) return;
    expect(safeCount).to.be.above(100);
    expect(excuses.heldHandover).to.be.within(1, Math.ceil(times(1)));
  });
});
