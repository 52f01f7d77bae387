import { expect } from 'chai';
import { countTasks } from '../../../machines/model/task-list.ts';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';

const settings = { numWarmupReplicas: 2, drainWarmupsMax: 20 };

/** Each second, the hung members send a heartbeat without lists, and the others are caught up. */
function runHung(fixture: DrainFixture, seconds: number, ...hung: string[]): void {
  for (let second = 0; second < seconds; second++) {
    fixture.deliver(fixture.coordinator.advance(1_000));
    for (const name of [...fixture.group.members.keys()]) {
      if (hung.includes(name)) fixture.heartbeat(name);
      else fixture.heartbeat(name, 'told', { with: fixture.member(name).offsetReport(0) });
    }
  }
}

describe('an overdue handover', () => {
  it('does not make the heartbeat of each uninvolved member recompute the plan', () => {
    const others = Array.from({ length: 30 }, (_, index) => `M${index}`);
    const fixture = new DrainFixture({ topology: 'T', in: 31, settings }).start('A', ...others);
    fixture.join('B');
    fixture.drain('pA');
    fixture.runWithLag(19_000, 'A', 'B', ...others);
    runHung(fixture, 20, 'A');
    expect(fixture.group.members.get('A')?.state).to.equal('unrevokedTasks');
    const plans = new Set<unknown>();
    fixture.coordinator.onDecision = () =>
      plans.add(fixture.coordinator.entry.transient.cachedRefinement);
    fixture.join('C');
    runHung(fixture, 2, 'A');
    expect(plans.size).to.be.below(10);
  });

  it('copies the state of a hung holder while a member that is not draining hangs too', () => {
    const fixture = new DrainFixture({ topology: 'T', in: 12, settings }).start('A', 'C');
    fixture.join('B');
    fixture.runWithLag(19_000, 'A', 'B', 'C');
    runHung(fixture, 5, 'A', 'C');
    expect(fixture.group.members.get('A')?.state).to.equal('unrevokedTasks');
    fixture.stop('pC');
    runHung(fixture, 50, 'A', 'C');
    const { active = [], warmup = [] } = fixture.group.members.get('B')?.assigned ?? {};
    expect(countTasks(active) + countTasks(warmup)).to.equal(6);
  });

  it('copies the state of another draining member while a hung holder revokes its last tasks', () => {
    const fixture = new DrainFixture({ topology: 'T', in: 4, settings }).start('A', 'C');
    fixture.join('B');
    fixture.drain('pA');
    fixture.drain('pC');
    fixture.runWithLag(19_000, 'A', 'B', 'C');
    runHung(fixture, 55, 'A', 'C');
    expect(fixture.group.members.get('A')?.state).to.equal('unrevokedTasks');
    const { active = [], warmup = [] } = fixture.group.members.get('B')?.assigned ?? {};
    expect(countTasks(active) + countTasks(warmup)).to.equal(4);
  });
});
