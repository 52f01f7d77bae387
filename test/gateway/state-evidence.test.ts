import { expect } from 'chai';
import { StateEvidence, type StateEvidenceDependencies } from '../../src/gateway/state-evidence.ts';
import { topologyOf } from '../support/machines/group-fixture.ts';
import { GuardedGroup } from '../support/machines/guarded-group.ts';
import { GROUP_ID } from '../support/machines/in-memory-coordinator.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';

/** Returns a function that reports the group as a new owner's shard does, and whether that stored a stop. */
function watch({ coordinator }: GuardedGroup): () => Promise<boolean> {
  let isStored = false;
  const recordStop = async () => {
    isStored = true;
    return 'NONE';
  };
  const evidence = new StateEvidence({
    coordinator: () => ({ view: () => coordinator.entry, knownTopics: { recordStop } }),
    upstream: { withCoordinator: async () => ({ errorCode: 0, topics: [] }) },
    topics: { view: () => coordinator.context().topics, ensureCurrent: async () => true },
    behaviour: coordinator.behaviour,
    clock: new ManualClock(),
    log: new RecordingLogger(),
  } as unknown as StateEvidenceDependencies);
  return async () => {
    isStored = false;
    evidence.groupChanged(GROUP_ID, coordinator.entry.group?.state ?? 'Dead');
    await evidence.pendingStop(GROUP_ID);
    return isStored;
  };
}

describe('StateEvidence', () => {
  it('stores the offsets again after a join and a leave that share one write', async () => {
    const group = new GuardedGroup();
    group.run(topologyOf('T'), 'A');
    group.stop();
    const report = watch(group);
    expect(await report()).to.equal(false);
    group.start('B', topologyOf('T'));
    group.leave('B');
    expect([await report(), await report()]).to.deep.equal([true, false]);
  });

  it('keeps the first offsets of a stop, so that a repeated attempt hides no reset', () => {
    const group = new GuardedGroup();
    group.run(topologyOf('T'), 'A');
    group.stop();
    const stored = () => group.coordinator.entry.group?.knownTopics.offsetsAtStop;
    const first = stored();
    group.reset('in', 2n);
    group.stop();
    expect([first?.length, stored()]).to.deep.equal([1, first]);
  });

  for (const hasLoss of [true, false]) {
    it(`${hasLoss ? 'stores' : 'does not trust'} the offsets of a group that it loads empty, ${hasLoss ? 'with' : 'without'} a loss`, async () => {
      const group = new GuardedGroup();
      group.run(topologyOf('T'), 'A');
      if (hasLoss) group.delete('app-store-changelog');
      group.heartbeat('A');
      group.leave('A');
      group.coordinator.failOver();
      expect(await watch(group)()).to.equal(hasLoss);
    });
  }
});
