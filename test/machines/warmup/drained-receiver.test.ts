import { expect } from 'chai';
import { decideDrain } from '../../../machines/drain/drain.ts';
import { PlacementFixture } from '../../support/warmup/placement-fixture.ts';
import { readReports } from '../../support/warmup/refiner.ts';

describe('a receiver that is drained during its handover', () => {
  it('takes over the task before the assignor runs again', () => {
    const fixture = new PlacementFixture().start({ A: '0:[0-1]' });
    const { coordinator } = fixture;
    fixture.targets = { A: '0:[0]', B: '0:[1]' };
    fixture.add('B');
    fixture.wait(10_000);
    for (let count = 0; count < 3; count++)
      fixture.heartbeat('B', 'told', { with: readReports('0_1:90000/90000') });
    fixture.heartbeat('A', 'told');
    expect(fixture.tasks()).to.deep.equal({ A: '0:[0]|[]|[]', B: '[]|[]|0:[1]' });

    const { assignorRuns } = fixture;
    const request = { groupId: 'g', selectors: [{ kind: 'processId', value: 'pB' }] } as const;
    coordinator.execute(decideDrain(coordinator.existingEntry, request, coordinator.context()));
    fixture.heartbeat('A', 'told');
    fixture.heartbeat('B', 'told');
    expect(fixture.assignorRuns).to.equal(assignorRuns);
    expect(fixture.tasks()).to.deep.equal({ A: '0:[0]|[]|[]', B: '0:[1]|[]|[]' });
    fixture.settle('A', 'B');
    expect(fixture.assignorRuns).to.equal(assignorRuns + 1);
  });

  it("delays the next target, and a departed receiver's own task, for at most 15 s if the holder keeps both moves", () => {
    const fixture = new PlacementFixture({}, 3).start({ A: '0:[0-1]', C: '0:[2]' });
    const { coordinator } = fixture;
    fixture.targets = { A: '[]', B: '0:[0]', C: '0:[1-2]' };
    fixture.join('B');
    for (let count = 0; count < 3; count++) {
      fixture.heartbeat('B', 'told', { with: readReports('0_0:90000/90000') });
      fixture.heartbeat('C', 'told', { with: readReports('0_1:90000/90000') });
    }
    // One plan grants both moves, because the holder reaches the warm-ups' epoch after both reports.
    for (const name of ['A', 'B']) fixture.heartbeat(name, 'told');
    const request = { groupId: 'g', selectors: [{ kind: 'processId', value: 'pB' }] } as const;
    coordinator.execute(decideDrain(coordinator.existingEntry, request, coordinator.context()));
    fixture.targets = { A: '0:[0-2]' };
    fixture.leave('C');

    fixture.wait(14_000);
    expect(fixture.tasks()).to.deep.equal({ A: '0:[0-1]|[]|[]', B: '[]|[]|0:[0]' });
    fixture.wait(1000);
    expect(fixture.tasks()).to.deep.equal({ A: '0:[0-2]|[]|[]', B: '[]|[]|[]' });
  });
});
