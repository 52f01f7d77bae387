import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import type { RecordLog } from '../../actors/ports.ts';
import { Harness, joinHeartbeat, someClient } from '../support/actors/harness.ts';
import { assignDirectly } from '../support/assignors/assignment.ts';
import { idleHeartbeat } from '../support/machines/idle-heartbeat.ts';

/** Discards all records, so that heap growth can come only from the coordinator. */
const discardingLog: RecordLog = {
  admit: (batch) => batch,
  append: async () => {},
  load: async () => {},
  close: async () => {},
};

setFlagsFromString('--expose-gc');
/** Created once, because each new context would itself grow the heap. */
const collect: () => void = runInNewContext('gc');

function heapBytes(): number {
  collect();
  collect();
  return process.memoryUsage().heapUsed;
}

describe('memory use', () => {
  it('S64 releases the memory of deleted groups and their members', async () => {
    const harness = await new Harness({
      recordLog: discardingLog,
      compute: assignDirectly,
      shardCount: 4,
    }).start();
    harness.topics.set('in', 2);
    const { router } = harness;
    const round = async (name: string, groups: number) => {
      const ids = Array.from({ length: groups }, (_, index) => `${name}-${index}`);
      const heartbeat = (memberEpoch: number) =>
        Promise.all(
          ids.map((id) => router.heartbeat(idleHeartbeat(id, 'A', memberEpoch), someClient)),
        );
      const joins = ids.map((id) => router.heartbeat(joinHeartbeat(id, 'A'), someClient));
      const [joined] = await harness.settle(Promise.all(joins));
      for (let heartbeats = 0; heartbeats < 5; heartbeats++) {
        await harness.settle(heartbeat(joined?.memberEpoch ?? 0));
        await harness.clock.advance(50);
      }
      const left = await harness.settle(heartbeat(-1));
      expect(new Set(left.map(({ error }) => error))).to.deep.equal(new Set(['NONE']));
      const deleted = await harness.settle(router.delete(ids));
      expect(new Set(deleted.map(({ error }) => error))).to.deep.equal(new Set(['NONE']));
      await harness.clock.advance(60_000);
      harness.journal.length = 0;
      harness.drafts.length = 0;
      harness.states.length = 0;
      harness.log.lines.length = 0;
    };
    // Warm up first, because compiling code also grows the heap.
    for (let index = 0; index < 8; index++) await round(`warm-${index}`, 300);
    const before = heapBytes();
    for (let index = 0; index < 6; index++) await round(`round-${index}`, 300);
    const retainedPerGroup = (heapBytes() - before) / 1_800;
    expect(retainedPerGroup, 'bytes retained per deleted group').to.be.below(400);
    expect(router.groupIds()).to.deep.equal([]);
  });
});
