import { expect } from 'chai';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import { DrainFixture } from '../../support/machines/drain-fixture.ts';

const FAR_BEHIND = 19_000;

/** A task of A is warming up on B. Q, which has an endpoint, and C have no part in that move. */
function moving(): DrainFixture {
  const fixture = new DrainFixture({ topology: 'T', in: 3, settings: { numWarmupReplicas: 2 } });
  const { coordinator } = fixture;
  coordinator.coordinatorSettings = {
    ...coordinator.coordinatorSettings,
    handoverHeartbeatIntervalMs: 300,
  };
  fixture.join('Q', { with: { userEndpoint: { host: 'q', port: 1 } } });
  fixture.start('A', 'C').run(...'ACQ');
  fixture.join('B', { with: { userEndpoint: { host: 'b', port: 1 } } });
  fixture.drain('pA');
  return fixture.runWithLag(FAR_BEHIND, ...'ABCQ');
}

function intervalOf(fixture: DrainFixture, name: string): number | undefined {
  return fixture.heartbeat(name)?.heartbeatIntervalMs;
}

describe('a member that serves interactive queries', () => {
  it('sends a heartbeat every second until it has heard of the last move', () => {
    const fixture = moving();
    expect([intervalOf(fixture, 'Q'), intervalOf(fixture, 'C')]).to.deep.equal([1_000, 5_000]);
    const response = fixture.run(...'ABC').heartbeat('Q');
    expect(response?.heartbeatIntervalMs).to.equal(5_000);
    expect(response?.partitionsByUserEndpoint?.[0]?.activePartitions).to.have.length(1);
  });

  it('does not count toward handover.members.max, and slows down at that limit', () => {
    const fixture = moving();
    expect(fixture.coordinator.entry.transient.shortIntervalMembers, 'only B').to.equal(1);
    fixture.coordinator.mayShortenInterval = false;
    expect([intervalOf(fixture, 'Q'), intervalOf(fixture, 'B')]).to.deep.equal([5_000, 1_000]);
  });

  it('keeps to a handover interval that is off or longer', () => {
    const fixture = moving();
    const { coordinator } = fixture;
    const intervals = [0, 2_000, 9_000].map((handoverHeartbeatIntervalMs) => {
      coordinator.coordinatorSettings = {
        ...coordinator.coordinatorSettings,
        handoverHeartbeatIntervalMs,
      };
      return intervalOf(fixture, 'Q');
    });
    expect(intervals).to.deep.equal([5_000, 2_000, 5_000]);
  });

  it('keeps the regular interval in the profile kafka', () => {
    const fixture = moving();
    fixture.coordinator.behaviour = { ...resolveBehaviour('kafka'), drains: true };
    expect(intervalOf(fixture, 'Q')).to.equal(5_000);
  });
});
