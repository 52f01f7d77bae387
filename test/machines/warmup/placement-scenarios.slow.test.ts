import { expect } from 'chai';
import { decideDrain } from '../../../machines/drain/drain.ts';
import type { HeartbeatResponse } from '../../../machines/state/commands.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';
import { PlacementFixture } from '../../support/warmup/placement-fixture.ts';
import { readReports, NOT_STARTED as UNKNOWN } from '../../support/warmup/refiner.ts';

const REGULAR = [5000, 60_000];
const RESTORING = [1000, 500];
const WAIT_MAX_MS = 600_000;

/** A runs both tasks. B joins with the given report, and the target moves 0_1 to it. */
function scaleOut(fixture = new PlacementFixture(), reports = ''): PlacementFixture {
  fixture.start({ A: '0:[0-1]' });
  fixture.targets = { A: '0:[0]', B: '0:[1]' };
  fixture.add('B', reports);
  return fixture;
}
const WARMING = { A: '0:[0-1]|[]|[]', B: '[]|[]|0:[1]' };
const OPENING = { A: '0:[0-1]|[]|[]', B: '[]|0:[1]|[]' };
const MOVED = { A: '0:[0]|[]|[]', B: '0:[1]|[]|[]' };

/** B has a standby of 0_0 with the given report. C joins, and the target moves the standby to it. */
function moveStandby(fixture = new PlacementFixture(), reports = '0_0:90000/90000') {
  fixture.start({ A: '0:[0-1]', B: '[]|0:[0]' });
  fixture.report('B', reports);
  fixture.targets = { A: '0:[0-1]', C: '[]|0:[0]' };
  fixture.add('C');
  return fixture;
}
const KEPT = { A: '0:[0-1]|[]|[]', B: '[]|0:[0]|[]', C: '[]|0:[0]|[]' };
const RELEASED = { ...KEPT, B: '[]|[]|[]' };

function withHeartbeats(heartbeatIntervalMs: number): PlacementFixture {
  const fixture = new PlacementFixture();
  fixture.coordinator.settings = { ...fixture.coordinator.settings, heartbeatIntervalMs };
  return fixture;
}

/** Requires regular intervals, and that idle heartbeats write and measure nothing. */
function expectSettled(fixture: PlacementFixture): void {
  const { coordinator } = fixture;
  const { length } = coordinator.log;
  coordinator.changelogQuery = undefined;
  fixture.wait(60_000);
  for (const name of fixture.names) expect(fixture.intervalsOf(name), name).to.deep.equal(REGULAR);
  const { transient } = coordinator.entry;
  fixture.wait(2 * WAIT_MAX_MS);
  expect(coordinator.entry.transient.cachedRefinement?.index).to.equal(undefined);
  expect(transient.shortIntervalMembers).to.equal(0);
  expect([coordinator.log.length, coordinator.changelogQuery]).to.deep.equal([length, undefined]);
}

describe('a static member that returns', () => {
  /** A runs both tasks, and its successor A2 inherits them. */
  function restart(
    beforeReturn: (fixture: PlacementFixture) => void,
  ): [PlacementFixture, HeartbeatResponse | undefined] {
    const fixture = new PlacementFixture();
    const instance = { instanceId: 'a' };
    fixture.targets = { A: '0:[0-1]' };
    fixture.join('A', { with: instance });
    fixture.add('B');
    fixture.wait(120_000);
    fixture.heartbeat('A', 'told', { with: { ...instance, memberEpoch: -2 } });
    beforeReturn(fixture);
    return [fixture, fixture.join('A2', { processId: 'pA', with: instance })];
  }

  it('reports often although its tasks are unchanged, because its disk may be empty', () => {
    const [fixture] = restart(() => undefined);
    expect(fixture.intervalsOf('A2')).to.deep.equal([5000, 500]);
  });

  it('gets an epoch although it must give up a task for a member that has not been heard', () => {
    const [, response] = restart((fixture) => {
      fixture.coordinator.settings = { ...fixture.coordinator.settings, numWarmupReplicas: 0 };
      fixture.targets = { A: '0:[0]', B: '0:[1]' };
      fixture.join('C');
    });
    expect(response?.memberEpoch).to.be.above(0);
  });
});

describe('handover of a running task', () => {
  it('waits until the lag is near zero, and then returns to the regular intervals', () => {
    const fixture = scaleOut();
    expect(fixture.intervalsOf('B')).to.deep.equal(RESTORING);
    fixture.takeJournal();
    fixture.report('B', '0_1:81000/90000');
    fixture.report('B', '0_1:89899/90000');
    expect([fixture.tasks(), fixture.intervalsOf('B')]).to.deep.equal([WARMING, [300, 500]]);
    fixture.report('B', '0_1:89900/90000');
    expect(fixture.tasks()).to.deep.equal(MOVED);
    expect(fixture.takeJournal()).to.deep.equal([
      '0_1 can now move from A to B: the replica on that process has caught up (lag 100, acceptable lag 10000)',
    ]);
    fixture.report('B', '');
    expectSettled(fixture);
  });

  it('stops waiting when the lag no longer falls', () => {
    const fixture = scaleOut();
    fixture.report('B', '0_1:85000/90000');
    fixture.report('B', '0_1:85000/91000');
    expect(fixture.tasks(), 'the replica has not had its turn').to.deep.equal(WARMING);
    fixture.report('B', '0_1:87000/92000');
    expect(fixture.tasks()).to.deep.equal(MOVED);
  });

  for (const [intervalMs, jumpMs] of [
    [5_000, 0],
    [5_000, -3_600_000],
    [1_000, 0],
  ] as const) {
    it(`waits for at most 10 s with heartbeats every ${intervalMs} ms if the clock jumps by ${jumpMs} ms`, () => {
      const fixture = scaleOut(withHeartbeats(intervalMs));
      fixture.report('B', '0_1:85000/90000');
      fixture.coordinator.nowMs += jumpMs;
      fixture.settle('A', 'B');
      fixture.wait(9999);
      expect(fixture.tasks()).to.deep.equal(WARMING);
      fixture.wait(1);
      expect(fixture.tasks()).to.deep.equal(MOVED);
    });
  }

  for (const [usesPlacementRules, intervalsMs] of [
    [true, [50, 50, 300]],
    [false, [300, 300, 300]],
  ] as const) {
    it(`gives the receiver intervals of ${intervalsMs} ms if usesPlacementRules is ${usesPlacementRules}`, () => {
      const fixture = scaleOut(new PlacementFixture({ usesPlacementRules }));
      // The holder stays silent, so the task is not released.
      const actual = [0, 9999, 1].map((ms) => {
        fixture.coordinator.advance(ms);
        const options = { with: readReports('0_1:90000/90000') };
        return fixture.heartbeat('B', 'told', options)?.heartbeatIntervalMs;
      });
      expect(actual).to.deep.equal(intervalsMs);
    });
  }

  it('completes although no member may use a short heartbeat interval', () => {
    const fixture = new PlacementFixture();
    fixture.coordinator.mayShortenInterval = false;
    scaleOut(fixture).report('B', '0_1:90000/90000');
    expect([fixture.tasks(), fixture.intervalsOf('B')]).to.deep.equal([WARMING, [5000, 500]]);
    fixture.wait(10_000);
    expect(fixture.tasks()).to.deep.equal(MOVED);
  });

  it('moves at the acceptable lag, with regular intervals, without the placement rules', () => {
    const fixture = scaleOut(new PlacementFixture({ usesPlacementRules: false }));
    expect(fixture.intervalsOf('B')).to.deep.equal(REGULAR);
    fixture.report('B', '0_1:80000/90000');
    expect(fixture.tasks()).to.deep.equal(MOVED);
  });

  it('keeps the regular intervals in a group without warm-ups', () => {
    const fixture = new PlacementFixture();
    fixture.coordinator.settings = { ...fixture.coordinator.settings, numWarmupReplicas: 0 };
    scaleOut(fixture).report('B', '0_1:5/90000');
    expect([fixture.tasks(), fixture.intervalsOf('B')]).to.deep.equal([MOVED, REGULAR]);
  });

  it('keeps the short intervals for a static member that is replaced during its warm-up', () => {
    const fixture = new PlacementFixture().start({ A: '0:[0-1]' });
    fixture.targets = { A: '0:[0]', B: '0:[1]' };
    fixture.add('B', '', { instanceId: 'b' });
    fixture.leave('B', { instanceId: 'b', memberEpoch: -2 });
    fixture.member('B2', 'pB');
    fixture.add('B2', '', { instanceId: 'b' });
    expect(fixture.tasks()).to.deep.equal({ A: WARMING.A, B2: WARMING.B });
    expect(fixture.intervalsOf('B2')).to.deep.equal(RESTORING);
  });
});

describe('a process that returns with its state on disk', () => {
  const restart = () => scaleOut(new PlacementFixture().enableMeasurements(), '0_1:90000');

  it('opens current state as a standby, and takes over without an end offset', () => {
    const fixture = restart();
    fixture.measure(90_000n);
    expect(fixture.tasks()).to.deep.equal(OPENING);
    fixture.report('B', `0_1:90000/${UNKNOWN}`);
    expect(fixture.tasks()).to.deep.equal(MOVED);
    fixture.report('B', '');
    expectSettled(fixture);
  });

  for (const [what, end] of [
    ['is far behind', 200_000n],
    ['is beyond the end of a recreated changelog', 50_000n],
    ['cannot be compared, because the measurement failed', 'unknown'],
  ] as const) {
    it(`warms up state that ${what}`, () => {
      const fixture = restart();
      fixture.measure(end);
      expect(fixture.tasks()).to.deep.equal(WARMING);
    });
  }

  it('keeps the task running until a slow measurement arrives', () => {
    const fixture = restart();
    fixture.wait(2000);
    expect(fixture.tasks()).to.deep.equal({ ...WARMING, B: '[]|[]|[]' });
    fixture.measure(90_000n, 2000);
    expect(fixture.tasks()).to.deep.equal(OPENING);
  });

  it('does not take over on a stale measurement, and changes nothing while it measures again', () => {
    const fixture = restart();
    fixture.measure(90_000n);
    const { length } = fixture.coordinator.log;
    fixture.wait(8001);
    fixture.report('B', `0_1:90000/${UNKNOWN}`);
    fixture.measure(500_000n);
    expect([fixture.tasks(), fixture.coordinator.log.length]).to.deep.equal([OPENING, length]);
  });

  it('warms up on a standalone coordinator, which knows no end offset', () => {
    expect(scaleOut(undefined, '0_1:90000').tasks()).to.deep.equal(WARMING);
  });
});

describe('a task that is being restored', () => {
  /** A is restoring 0_1, and the assignor wants it there. */
  function restoring(fixture = new PlacementFixture()): PlacementFixture {
    fixture.start({ A: '0:[0-1]' }).report('A', '0_1:1000/90000');
    return fixture;
  }
  const RESCUED = { A: '0:[0]|[]|0:[1]', B: '0:[1]|[]|[]' };

  it('goes to a process that returns with its state, and the assignor runs once more', () => {
    const fixture = restoring();
    expect(fixture.intervalsOf('A')).to.deep.equal(RESTORING);
    const runs = fixture.assignorRuns;
    fixture.add('B', '0_1:90000');
    expect([fixture.tasks(), fixture.assignorRuns - runs]).to.deep.equal([RESCUED, 2]);
    expect(fixture.takeJournal().slice(0, 2)).to.deep.equal([
      '0_1 runs on B, whose process has its most advanced state on disk, instead of waiting for the restoration on A',
      'Tasks that were being restored moved to a better copy',
    ]);
  });

  it('is interrupted only once by plans that repeat the move before the owner has heard of it', () => {
    const fixture = restoring();
    fixture.join('B', { with: readReports('0_1:90000') });
    for (const name of ['C', 'D', 'E']) fixture.join(name);
    fixture.settle(...fixture.names);
    expect(fixture.tasks()['B']).to.equal(RESCUED.B);
  });

  it('stays without the placement rules', () => {
    const fixture = restoring(new PlacementFixture({ usesPlacementRules: false }));
    fixture.add('B', '0_1:90000');
    expect(fixture.tasks()).to.deep.equal({ A: '0:[0-1]|[]|[]', B: '[]|[]|[]' });
  });

  it('stays on an owner that got it because its warm-up timed out', () => {
    const fixture = scaleOut();
    fixture.report('B', '0_1:1000/90000');
    fixture.wait(WAIT_MAX_MS);
    fixture.report('B', '0_1:2000/90000');
    fixture.report('A', '0_1:90000');
    fixture.wait(2 * WAIT_MAX_MS);
    fixture.add('C');
    expect(fixture.tasks()).to.deep.equal({ ...MOVED, C: '[]|[]|[]' });
    expect(fixture.takeJournal().filter((line) => line.includes('runs on'))).to.deep.equal([]);
  });

  it('can go to a better copy again once that restoration has ended', () => {
    const fixture = scaleOut();
    fixture.wait(WAIT_MAX_MS);
    fixture.wait(WAIT_MAX_MS);
    fixture.add('C', '0_1:90000');
    expect(fixture.tasks()['B']).to.equal(MOVED.B);
    fixture.report('B', '0_1:0/90000');
    expect(fixture.tasks()['C']).to.equal('0:[1]|[]|[]');
  });

  it('comes to rest although each member claims state on disk that it then lacks', () => {
    const fixture = restoring();
    fixture.add('B');
    const holder = () => (fixture.tasks()['B']?.startsWith('0:[1]') ? 'B' : 'A');
    const epochs = Array.from({ length: 12 }, () => {
      fixture.report(holder(), '0_1:1000/90000');
      fixture.report(holder() === 'A' ? 'B' : 'A', '0_1:90000');
      fixture.wait(1000);
      return fixture.coordinator.entry.group?.groupEpoch;
    });
    expect([holder(), epochs.at(-1)]).to.deep.equal(['A', epochs[4]]);
  });
});

describe('a standby that the target moves', () => {
  it('is kept until its replacement has caught up', () => {
    const fixture = moveStandby();
    fixture.report('C', '0_0:79999/90000');
    expect([fixture.tasks(), fixture.intervalsOf('C')]).to.deep.equal([KEPT, [5000, 500]]);
    fixture.report('C', '0_0:80000/90000');
    expect(fixture.tasks()).to.deep.equal(RELEASED);
    expect(fixture.takeJournal()).to.deep.equal([
      'standby 0_0 is kept on B until the replica on C has caught up',
      'standby 0_0 is no longer needed on B',
    ]);
    fixture.report('B', '0_0:90000');
    expectSettled(fixture);
  });

  it('is released by the report of its replacement, which may be behind again a moment later', () => {
    const fixture = moveStandby();
    fixture.heartbeat('C', 'told', { with: readReports('0_0:90000/90000') });
    fixture.report('C', '0_0:90000/200000');
    expect(fixture.takeJournal()).to.include('standby 0_0 is no longer needed on B');
  });

  it('has its replacement report often while it is new or behind', () => {
    const fixture = moveStandby();
    fixture.report('C', '0_0:90000/90000');
    expect(fixture.intervalsOf('C')).to.deep.equal([5000, 500]);
    fixture.wait(60_000);
    expect(fixture.intervalsOf('C')).to.deep.equal(REGULAR);
    fixture.report('C', '0_0:90000/200000');
    expect(fixture.intervalsOf('C')).to.deep.equal([5000, 500]);
  });

  it('is released at once without the placement rules', () => {
    const fixture = moveStandby(new PlacementFixture({ usesPlacementRules: false }));
    expect(fixture.tasks()).to.deep.equal(RELEASED);
  });

  it('is released when its replacement has made no progress for the longest wait', () => {
    const fixture = moveStandby();
    fixture.report('C', '0_0:1000/90000');
    fixture.wait(WAIT_MAX_MS - 1);
    fixture.report('C', '0_0:20000/90000');
    fixture.wait(WAIT_MAX_MS - 1);
    expect(fixture.tasks()).to.deep.equal(KEPT);
    fixture.wait(1);
    expect(fixture.tasks()).to.deep.equal(RELEASED);
    expect(fixture.takeJournal().at(-1)).to.equal(
      'standby 0_0 is no longer kept on B: the replica on C made too little progress in 600000 ms',
    );
  });

  it('is kept across a failover', () => {
    const fixture = moveStandby();
    fixture.coordinator.failOver();
    fixture.settle('A', 'B', 'C');
    expect(fixture.tasks()).to.deep.equal(KEPT);
    fixture.report('C', '0_0:90000/90000');
    expect(fixture.tasks()).to.deep.equal(RELEASED);
  });

  it('is released, and the group settles, although the changelog is empty', () => {
    const fixture = moveStandby(undefined, `0_0:0/${UNKNOWN}`);
    expect(fixture.tasks()).to.deep.equal(KEPT);
    fixture.report('C', `0_0:0/${UNKNOWN}`);
    expect(fixture.tasks()).to.deep.equal(RELEASED);
    fixture.report('B', '');
    fixture.wait(60_000);
    expect(fixture.intervalsOf('C'), 'the lag is still unknown').to.deep.equal([5000, 500]);
    fixture.report('C', '0_0:1/0');
    expectSettled(fixture);
  });

  it('is kept while a replacement without an end offset gains on it', () => {
    const fixture = moveStandby(undefined, `0_0:90000/${UNKNOWN}`);
    for (const offset of [20_000, 40_000, 60_000]) {
      fixture.report('C', `0_0:${offset}/${UNKNOWN}`);
      fixture.wait(WAIT_MAX_MS / 2);
    }
    expect(fixture.tasks()).to.deep.equal(KEPT);
  });

  it('is kept while its replacement gains on the measured end, however close it was to the standby', () => {
    const fixture = moveStandby(new PlacementFixture().enableMeasurements(), '');
    for (const offset of [600_000, 700_000, 800_000]) {
      fixture.report('B', `0_0:${offset + 20_000}/${UNKNOWN}`);
      fixture.report('C', `0_0:${offset}/${UNKNOWN}`);
      fixture.measure(1_000_000n);
      fixture.wait(WAIT_MAX_MS / 2);
    }
    expect(fixture.tasks()).to.deep.equal(KEPT);
  });

  it('is reported often until its lag is known, however late it starts', () => {
    const fixture = new PlacementFixture().start({ A: '0:[0-1]', B: '[]|0:[0]' });
    fixture.wait(90_000);
    fixture.report('B', `0_0:0/${UNKNOWN}`);
    expect(fixture.intervalsOf('B')).to.deep.equal([5000, 500]);
    fixture.report('B', '0_0:90000/90000');
    expect(fixture.intervalsOf('B')).to.deep.equal(REGULAR);
  });

  it('is not dropped on a report that predates the target', () => {
    const fixture = new PlacementFixture().start({ A: '0:[0-1]', B: '[]|0:[0]' });
    fixture.report('B', '0_0:100/90000');
    fixture.wait(1000);
    fixture.targets = { A: '0:[0-1]', C: '[]|0:[0]' };
    fixture.add('C');
    expect(fixture.tasks()).to.deep.equal(KEPT);
    fixture.report('B', '0_0:200/90000');
    expect(fixture.tasks()).to.deep.equal(RELEASED);
  });

  for (const intervalMs of [5_000, 1_000]) {
    const dueMs = 15_000;
    it(`is kept on the former owner for ${dueMs} ms without a report, with heartbeats every ${intervalMs} ms`, () => {
      const fixture = withHeartbeats(intervalMs).start({
        A: '0:[0-1]',
        B: '[]|0:[1]',
      });
      fixture.report('A', '');
      fixture.report('B', '0_1:90000/90000');
      fixture.targets = { A: '0:[0]', B: '0:[1]', C: '[]|0:[1]' };
      fixture.add('C');
      fixture.report('B', '');
      fixture.wait(dueMs - 1);
      expect(fixture.tasks()).to.deep.equal({ ...MOVED, A: '0:[0]|0:[1]|[]', C: '[]|0:[1]|[]' });
      fixture.wait(1);
      expect(fixture.tasks()).to.deep.equal({ ...MOVED, C: '[]|0:[1]|[]' });
    });
  }
});

describe('the tasks of a draining process', () => {
  function drainA(fixture: PlacementFixture, targets: Record<string, string>): void {
    const { coordinator } = fixture;
    const request = { groupId: GROUP_ID, selectors: [{ kind: 'processId', value: 'pA' }] } as const;
    fixture.targets = targets;
    coordinator.execute(decideDrain(coordinator.entry, request, coordinator.context()));
  }

  it('get a warm-up slot first, and wait for it without a time limit', () => {
    const fixture = new PlacementFixture().start({ A: '0:[1]', B: '0:[0]', C: '[]' });
    fixture.coordinator.settings = { ...fixture.coordinator.settings, numWarmupReplicas: 1 };
    drainA(fixture, { C: '0:[0-1]' });
    fixture.wait(2 * WAIT_MAX_MS);
    expect(fixture.tasks()).to.deep.equal({ A: '0:[1]|[]|[]', B: '0:[0]|[]|[]', C: '[]|[]|0:[1]' });
  });

  it('keep running until their receiver has heard of the epoch', () => {
    const fixture = new PlacementFixture().start({ A: '0:[1]', B: '0:[0]|0:[1]', C: '[]' });
    fixture.report('B', '0_1:90000/90000');
    drainA(fixture, { B: '0:[0]', C: '0:[1]' });
    fixture.settle('A');
    fixture.coordinator.advance(30_000);
    fixture.settle('A');
    expect([fixture.tasks()['A'], fixture.intervalsOf('A')[0]]).to.deep.equal(['0:[1]|[]|[]', 300]);
    fixture.heartbeat('B', 'told');
    fixture.settle('A');
    expect(fixture.tasks()['A']).to.equal('[]|[]|[]');
  });
});
