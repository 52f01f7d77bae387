import { expect } from 'chai';
import { UnwrittenInputs } from '../../src/gateway/unwritten-inputs.ts';
import type { OffsetSource } from '../../src/lag/ports.ts';
import { topologyOf } from '../support/machines/group-fixture.ts';
import { GuardedGroup } from '../support/machines/guarded-group.ts';
import { GROUP_ID } from '../support/machines/in-memory-coordinator.ts';
import { ManualClock } from '../support/manual-clock.ts';

/** The interval for one input with two partitions. */
const INTERVAL_MS = 510;
const UNAVAILABLE = { reason: 'The partition has no leader' };

describe('UnwrittenInputs', () => {
  let clock: ManualClock;
  let group: GuardedGroup;
  let inputs: UnwrittenInputs;
  let topicId: string | undefined;
  let ends: ReturnType<OffsetSource['logOffsets']>;
  let isDisputed: () => Promise<boolean>;
  let measured: string[];
  let unwritten: ReadonlySet<string | undefined>;

  beforeEach(() => {
    [clock, group, measured, unwritten] = [new ManualClock(), new GuardedGroup(), [], new Set()];
    isDisputed = async () => false;
    group.run(topologyOf('T'), 'A');
    topicId = group.ids.get('in');
    inputs = new UnwrittenInputs({
      coordinator: () => ({
        view() {
          const { group: stored, transient } = group.coordinator.entry;
          return stored && { group: stored, transient };
        },
      }),
      topics: {
        view: () => group.coordinator.context().topics,
        isDisputed: () => isDisputed(),
        setUnwritten: (topicIds) => {
          unwritten = topicIds;
        },
      },
      offsetSource: {
        logOffsets: (_position, topic) => {
          measured.push(topic);
          return ends;
        },
      },
      clock,
    });
    inputs.groupChanged(GROUP_ID);
    inputs.start();
  });

  /** Returns whether the input's first id counts as unwritten after one measurement. */
  async function measure(...offsets: Awaited<typeof ends>): Promise<boolean> {
    ends = Promise.resolve(offsets);
    await clock.advance(INTERVAL_MS);
    return unwritten.has(topicId);
  }

  it('measures an input until one partition has a record', async () => {
    const verdicts = [await measure(0, 0), await measure(0, 0), await measure(0, 1)];
    expect([...verdicts, await measure(0, 0)]).to.deep.equal([true, true, false, false]);
    expect(measured).to.deep.equal(['in', 'in', 'in']);
  });

  it('does not count an input while a partition cannot be measured', async () => {
    const verdicts = [await measure(0, 0), await measure(0, UNAVAILABLE), await measure(0, 0)];
    expect(verdicts).to.deep.equal([true, false, true]);
  });

  it('does not count an input whose measurement hangs', async () => {
    await measure(0, 0);
    ends = new Promise(() => {});
    await clock.advance(3_000);
    expect([unwritten.has(topicId), await measure(0, 0)]).to.deep.equal([false, true]);
  });

  it('does not count an input whose id cannot be checked after a change', async () => {
    await measure(0, 0);
    isDisputed = () => Promise.reject(new Error('No broker answers'));
    expect(await measure(1, 0)).to.equal(false);
  });

  it('keeps the verdict through a deletion, and the records of a new topic whose id is not seen yet', async () => {
    await measure(0, 0);
    isDisputed = async () => true;
    expect([await measure(UNAVAILABLE, UNAVAILABLE), await measure(5, 0)]).to.deep.equal([
      true,
      true,
    ]);
    isDisputed = async () => {
      group.create('in');
      return false;
    };
    expect([await measure(5, 0), await measure(5, 0)]).to.deep.equal([true, true]);
  });

  it('does not take an empty new topic for the one that it has replaced', async () => {
    isDisputed = async () => true;
    expect(await measure(0, 0)).to.equal(false);
  });

  const ENDS: Record<string, () => void> = {
    'its group has stopped': () => {
      group.stop();
      inputs.groupChanged(GROUP_ID);
    },
    'its shard was unloaded': () => inputs.shardUnloaded(0, [GROUP_ID]),
    'the gateway has closed': () => inputs.stop(),
  };
  for (const [title, end] of Object.entries(ENDS)) {
    it(`does not measure an input after ${title}`, async () => {
      await measure(0, 0);
      end();
      await measure(0, 0);
      expect(measured).to.deep.equal(['in']);
    });
  }
});
