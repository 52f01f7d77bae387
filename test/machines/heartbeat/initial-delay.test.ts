import { expect } from 'chai';
import { GroupFixture, statusesOf } from '../../support/machines/group-fixture.ts';

describe('the initial delay after a wait for the placeholder', () => {
  function delayedGroup(
    initialRebalanceDelayMs: number,
    handoverHeartbeatIntervalMs = 300,
  ): GroupFixture {
    const fixture = new GroupFixture();
    const { coordinator } = fixture;
    coordinator.settings = { ...coordinator.settings, initialRebalanceDelayMs };
    coordinator.coordinatorSettings = {
      ...coordinator.coordinatorSettings,
      handoverHeartbeatIntervalMs,
    };
    return fixture;
  }

  for (const [delayMs, waitedMs, remainingMs, intervalMs] of [
    [3_000, 0, 3_000, 5_000],
    [3_000, 1_000, 2_000, 4_000],
    [3_000, 3_000, 500, 2_000],
    [100, 9_000, 100, 1_000],
  ] as const) {
    it(`has ${remainingMs} of ${delayMs} ms left after ${waitedMs} ms`, () => {
      const fixture = delayedGroup(delayMs);
      expect(fixture.join('A', { with: { waitedMs } })).to.include({
        heartbeatIntervalMs: intervalMs,
      });
      fixture.coordinator.advance(remainingMs - 1);
      expect(statusesOf(fixture.heartbeat('A'))).to.include('ASSIGNMENT_DELAYED');
      fixture.coordinator.advance(1);
      fixture.settle('A');
      expect(fixture.describe()[0]).to.equal('Stable 2/2');
    });
  }

  it('explains why the delay is shorter than its setting', () => {
    const explanation = (waitedMs: number) => {
      const fixture = delayedGroup(3_000);
      const request = { ...fixture.member('A').join(), waitedMs };
      const { because } = fixture.coordinator.heartbeat(request, {
        clientId: 'c',
        clientHost: '/',
        apiVersion: 1,
      });
      return because.find((line) => line.includes('delayed'));
    };
    expect([0, 3_100].map(explanation)).to.deep.equal([
      'The first assignment is delayed by 3000 ms to let more members join',
      'The first assignment is delayed by 500 ms to let more members join: streams.initial.rebalance.delay.ms is 3000, and the join has already waited 3100 ms for the cluster',
    ]);
  });

  it('keeps the heartbeat interval while source topics are missing', () => {
    const fixture = delayedGroup(3_000);
    const { topology } = fixture.member('A').join();
    const subtopologies = (topology?.subtopologies ?? []).map((subtopology) => ({
      ...subtopology,
      sourceTopics: ['missing'],
    }));
    const response = fixture.join('A', {
      with: { waitedMs: 3_000, topology: { epoch: 0, subtopologies } },
    });
    expect(statusesOf(response)).to.include('MISSING_SOURCE_TOPICS');
    expect(response).to.include({ heartbeatIntervalMs: 5_000 });
  });

  it('keeps the heartbeat interval if short intervals are disabled or no delay is running', () => {
    for (const fixture of [delayedGroup(3_000, 0), delayedGroup(0)]) {
      expect(fixture.join('A', { with: { waitedMs: 3_000 } })).to.include({
        heartbeatIntervalMs: 5_000,
      });
    }
  });
});
