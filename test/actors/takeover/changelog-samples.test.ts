import { expect } from 'chai';
import { emptyGroupEntry } from '../../../machines/model/empty.ts';
import type { ChangelogSample } from '../../../machines/model/transient-state.ts';
import type { DecisionContext } from '../../../machines/state/decision.ts';
import { DecisionBuilder } from '../../../machines/state/decision-builder.ts';
import { updateSamples } from '../../../machines/takeover/changelog-samples.ts';
import { measureSilence } from '../../../machines/takeover/process-silence.ts';
import { TASKS, uuidOf } from '../../support/actors/threaded-group.ts';
import { startWriting } from '../../support/actors/writing-group.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';

describe('the samples of the changelogs', () => {
  let writing: Awaited<ReturnType<typeof startWriting>>;

  before(async () => {
    writing = await startWriting();
    await writing.loseZone();
  });

  /** Offers a measurement at each of the times, and returns the times of the resulting samples. */
  function sampledAt(timesMs: readonly number[], partialAtMs?: number): number[] {
    const { harness, changelogs } = writing;
    const { group, transient } = harness.router.view(GROUP_ID) ?? expect.fail();
    const { byTopic } = changelogs.sizesOf();
    let samples: readonly ChangelogSample[] = [];
    for (const nowMs of timesMs) {
      const length = nowMs === partialAtMs ? 1 : TASKS;
      const ends = new Map(Array.from({ length }, (_, partition) => [partition, BigInt(nowMs)]));
      const highWatermarks = new Map([...byTopic.keys()].map((topic) => [topic, ends]));
      const context: Partial<DecisionContext> = {
        settings: harness.settings,
        nowMs,
        changelogSizes: { measuredAtMs: nowMs, byTopic, highWatermarks },
      };
      const entry = { ...emptyGroupEntry(GROUP_ID), group, transient };
      const builder = new DecisionBuilder(entry, context as DecisionContext);
      samples = updateSamples(
        builder,
        [measureSilence(builder, uuidOf('a'), () => 8_000)],
        samples,
      );
    }
    return samples.map(({ atMs }) => atMs);
  }

  it('are the latest three', () => {
    expect(sampledAt([0, 2_000, 4_000, 6_000])).to.deep.equal([2_000, 4_000, 6_000]);
  });

  it('stay 2 s apart, because a measurement that comes sooner replaces the last sample', () => {
    expect(sampledAt([0, 2_000, 4_000, 4_500, 5_000])).to.deep.equal([0, 2_000, 5_000]);
  });

  it('start again after a gap of 5 s', () => {
    expect(sampledAt([0, 2_000, 6_999])).to.deep.equal([0, 2_000, 6_999]);
    expect(sampledAt([0, 2_000, 7_000])).to.deep.equal([7_000]);
  });

  it('ignore a measurement that was requested for only some of the tasks', () => {
    expect(sampledAt([0, 2_000, 2_500, 4_500], 2_500)).to.deep.equal([0, 2_000, 4_500]);
  });
});
