import { expect } from 'chai';
import { RESTORING_REPORT_INTERVAL_MS } from '../../../machines/model/timing.ts';
import { PlacementFixture } from '../../support/warmup/placement-fixture.ts';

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
