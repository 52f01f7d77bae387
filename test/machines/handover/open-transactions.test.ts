import { expect } from 'chai';
import { decideDrain } from '../../../machines/drain/drain.ts';
import { describeHold } from '../../../machines/handover/describe-hold.ts';
import { handoversOf } from '../../../machines/handover/handovers.ts';
import { drainProgress } from '../../support/machines/drain-progress.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';
import { PlacementFixture } from '../../support/warmup/placement-fixture.ts';

const CAUSE =
  'the open transaction of producer 9 at offset 40 in partition 1 of app-store-changelog';

function viewOf({ coordinator }: PlacementFixture) {
  const { group = expect.fail('No group'), transient } = coordinator.entry;
  return { group, transient, context: coordinator.context() };
}

const statesOf = (fixture: PlacementFixture) =>
  handoversOf(viewOf(fixture)).map(({ task, state, hold }) => [
    task,
    state,
    hold && describeHold(hold),
  ]);

/** Lets a measurement expire and the next one succeed, a few times. */
function remeasure(
  fixture: PlacementFixture,
  end: bigint,
  blocked: readonly number[],
  times = 3,
): void {
  for (let round = 0; round < times; round++) {
    fixture.wait(10_000);
    if (fixture.coordinator.changelogQuery !== undefined) fixture.measure(end, 0, blocked);
  }
}

function scaleOut(targets: Record<string, string>): PlacementFixture {
  const fixture = new PlacementFixture().start({ A: '0:[0-1]' }).enableMeasurements();
  fixture.targets = targets;
  return fixture;
}

describe("a running task with another producer's open transaction in its changelog", () => {
  it('stays although it seems small, while the other task of its holder moves', () => {
    const fixture = scaleOut({ A: '[]', B: '0:[0-1]' });
    fixture.add('B');
    fixture.measure(40n, 0, [1]);
    remeasure(fixture, 40n, [1]);
    expect(fixture.tasks()).to.deep.equal({ A: '0:[1]|[]|[]', B: '0:[0]|[]|[]' });
    expect(viewOf(fixture).group.state).to.equal('Stable');
    expect(statesOf(fixture)).to.deep.equal([
      ['0_1', 'staged', `${CAUSE} would block the restoration`],
    ]);
    expect(fixture.takeJournal()).to.include(`0_1 stays with A until ${CAUSE} has ended`);
    remeasure(fixture, 40n, []);
    expect(fixture.tasks()).to.deep.equal({ A: '[]|[]|[]', B: '0:[0-1]|[]|[]' });
  });

  it('outlasts warmup.wait.max.ms, and keeps its replica without a warm-up slot', () => {
    const fixture = scaleOut({ A: '0:[0]', B: '0:[1]' });
    fixture.coordinator.coordinatorSettings = {
      ...fixture.coordinator.coordinatorSettings,
      warmupWaitMaxMs: 20_000,
    };
    fixture.add('B');
    fixture.measure(50_000n, 0, [1]);
    expect(fixture.tasks()['B']).to.equal('[]|[]|0:[1]');
    remeasure(fixture, 50_000n, [1], 10);
    expect(fixture.tasks()).to.deep.equal({ A: '0:[0-1]|[]|[]', B: '[]|0:[1]|[]' });
    remeasure(fixture, 50_000n, []);
    expect(fixture.tasks()['B']).to.equal('0:[1]|[]|[]');
  });

  it('stays for a client that reports no offsets, and after a failover', () => {
    const fixture = scaleOut({ A: '0:[0]', B: '0:[1]' });
    const { coordinator } = fixture;
    const heartbeat = coordinator.heartbeat.bind(coordinator);
    coordinator.heartbeat = (request, client) => heartbeat(request, { ...client, apiVersion: 0 });
    fixture.add('B');
    remeasure(fixture, 50_000n, [1]);
    coordinator.failOver();
    fixture.enableMeasurements();
    remeasure(fixture, 50_000n, [1]);
    expect(fixture.tasks()['B']).to.equal('[]|[]|[]');
    remeasure(fixture, 50_000n, []);
    expect(fixture.tasks()['B']).to.equal('0:[1]|[]|[]');
  });

  it('does not go to a caught-up standby in a drain, which names the transaction', () => {
    const fixture = new PlacementFixture()
      .start({ A: '0:[0-1]', B: '[]|0:[1]', C: '[]' })
      .enableMeasurements();
    const { coordinator } = fixture;
    fixture.report('B', '0_1:50000/50000');
    fixture.targets = { B: '0:[0]|0:[1]', C: '0:[1]' };
    const request = { groupId: GROUP_ID, selectors: [{ kind: 'processId', value: 'pA' }] } as const;
    coordinator.execute(decideDrain(coordinator.existingEntry, request, coordinator.context()));
    remeasure(fixture, 50_000n, [1]);
    expect(fixture.tasks()['A']).to.equal('0:[0-1]|[]|[]');
    const view = viewOf(fixture);
    const waits = drainProgress(view, {}, view.context).processes[0]?.tasks ?? [];
    expect(waits.map(({ task, hold }) => [task, hold?.reason])).to.deep.equal([
      ['0_0', undefined],
      ['0_1', 'transactionOpen'],
    ]);
    remeasure(fixture, 50_000n, []);
    expect(fixture.tasks()['B']).to.match(/^0:\[1\]\|/);
  });

  it('stays without a cause in the journal while the brokers have not named the producer', () => {
    const fixture = scaleOut({ A: '0:[0]', B: '0:[1]' });
    fixture.add('B');
    fixture.measure(40n, 0, 'pending');
    expect(fixture.tasks()['A']).to.equal('0:[0-1]|[]|[]');
    expect(fixture.takeJournal().join()).to.not.include('transaction');
    remeasure(fixture, 40n, []);
    expect(fixture.tasks()).to.deep.equal({ A: '0:[0]|[]|[]', B: '0:[1]|[]|[]' });
  });

  it('moves once its holder has left, because it is no longer running', () => {
    const fixture = scaleOut({ A: '0:[0]', B: '0:[1]' });
    fixture.add('B');
    remeasure(fixture, 40n, [1]);
    fixture.leave('A');
    fixture.wait(10_000);
    expect(fixture.tasks()).to.deep.equal({ B: '0:[0-1]|[]|[]' });
  });
});
