import { expect } from 'chai';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import { RESTORING_REPORT_INTERVAL_MS } from '../../../machines/model/timing.ts';
import type { InMemoryCoordinator } from '../../support/machines/in-memory-coordinator.ts';
import { PlacementFixture } from '../../support/warmup/placement-fixture.ts';

describe('the heartbeat interval after a plain stop', () => {
  /** Returns the intervals of the stopped member's successor and of C, at once and after each second. */
  function intervalsAfterStop(change: (coordinator: InMemoryCoordinator) => void = () => {}) {
    const fixture = new PlacementFixture().start({ A: '0:[0]', B: '[]', C: '0:[1]' });
    fixture.wait(60_000);
    change(fixture.coordinator);
    fixture.targets = { B: '0:[0]', C: '0:[1]' };
    fixture.leave('A');
    return [0, 1_000, 1_000].map((ms) => {
      fixture.coordinator.advance(ms);
      fixture.settle('B', 'C');
      expect(fixture.coordinator.entry.transient.shortIntervalMembers).to.equal(0);
      return ['B', 'C'].map((name) => fixture.intervalsOf(name)[0]).join();
    });
  }
  const REGULAR = ['5000,5000', '5000,5000', '5000,5000'];

  it('is one second for two seconds, only for the member with new active tasks', () => {
    expect(intervalsAfterStop()).to.deep.equal(['1000,5000', '1000,5000', '5000,5000']);
  });

  it('stays regular in the profile kafka', () => {
    const intervals = intervalsAfterStop((coordinator) => {
      coordinator.behaviour = resolveBehaviour('kafka');
    });
    expect(intervals).to.deep.equal(REGULAR);
  });

  it('stays regular without a handover interval', () => {
    const intervals = intervalsAfterStop((coordinator) => {
      const { coordinatorSettings } = coordinator;
      coordinator.coordinatorSettings = { ...coordinatorSettings, handoverHeartbeatIntervalMs: 0 };
    });
    expect(intervals).to.deep.equal(REGULAR);
  });
});

describe('the task offset interval', () => {
  it('stays short until a restoration has ended, although its lag is acceptable before that', () => {
    const fixture = new PlacementFixture().start({ A: '0:[0]', B: '0:[1]' });
    const regularMs = fixture.coordinator.settings.taskOffsetIntervalMs;
    fixture.wait(2 * regularMs);
    const intervals = ['0_0:100/90000', '0_0:89990/90000', '0_0:90000/90000'].map((report) => {
      fixture.report('A', report);
      return fixture.intervalsOf('A')[1];
    });
    expect(intervals).to.deep.equal([
      RESTORING_REPORT_INTERVAL_MS,
      RESTORING_REPORT_INTERVAL_MS,
      regularMs,
    ]);
  });

  it('is short for a member whose standby may have to take over from a restoring member', () => {
    const fixture = new PlacementFixture().start({ A: '0:[0]', B: '[]|0:[0]', C: '0:[1]' });
    const regularMs = fixture.coordinator.settings.taskOffsetIntervalMs;
    const intervals = () => ['B', 'C'].map((name) => fixture.intervalsOf(name)[1]);
    fixture.wait(2 * regularMs);
    expect(intervals()).to.deep.equal([regularMs, regularMs]);
    fixture.report('A', '0_0:100/90000');
    expect(intervals()).to.deep.equal([RESTORING_REPORT_INTERVAL_MS, regularMs]);
  });
});
