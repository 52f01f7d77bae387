import { expect } from 'chai';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import { formatRebalances } from '../../src/cli/groups/why-summary.ts';
import { entryLines } from '../../src/history/entry-text.ts';
import { rebalanceTimeline } from '../../src/history/rebalances.ts';
import { RecordedGroup } from './recorded-group.ts';

const FAR_BEHIND = 19_000;

async function drainSecond(lag: number, instanceId: string | null = null) {
  const group = await RecordedGroup.start({ numWarmupReplicas: 6 });
  await group.join(1);
  await group.join(2, { instanceId });
  await group.run(20, { lag: 0 });
  const selectors = [{ kind: 'clientId', value: 'orders-2' }] as const;
  await group.harness.settle(group.harness.router.drains.start({ groupId: 'g', selectors }));
  await group.run(20, { lag });
  return group;
}

/** Checks the lines of `groups why`, with and without `--steps`. */
function expectReported({ entries, harness }: RecordedGroup, ...departures: string[]) {
  const timeline = runToCompletion(rebalanceTimeline(entries, harness.clock.nowMs()));
  for (const lines of [formatRebalances(timeline).split('\n'), entries.flatMap(entryLines)]) {
    const found = lines.filter((line) => line.includes('while it was draining'));
    expect(found.map((line) => line.trim())).to.deep.equal(
      departures.map(
        (text) => `${text} while it was draining and still had active tasks: 0_3, 0_4, 0_5`,
      ),
    );
  }
}

describe('groups why, after a draining process has stopped', () => {
  it('names its active tasks, during the rebalance and after it, however many triggers that has', async () => {
    const group = await drainSecond(FAR_BEHIND);
    for (let n = 3; n < 15; n++) await group.join(n);
    await group.stop(2);
    expectReported(group, 'orders-2-t1 left the group');
    await group.run(30, { lag: 0 });
    expectReported(group, 'orders-2-t1 left the group');
  });

  it('names those of a process that was killed', async () => {
    const group = await drainSecond(FAR_BEHIND);
    group.members.delete(2);
    await group.run(50, { lag: FAR_BEHIND });
    expectReported(group, 'orders-2-t1 missed its session timeout (45 s)');
  });

  it('names those of a static member once', async () => {
    const group = await drainSecond(FAR_BEHIND, 'second');
    await group.stop(2, { memberEpoch: -2, instanceId: 'second' });
    await group.run(50, { lag: FAR_BEHIND });
    expectReported(group, 'second left temporarily');
  });

  it('reports neither a finished drain nor a process that was not draining', async () => {
    const group = await drainSecond(0);
    await group.stop(2);
    await group.stop(1);
    expectReported(group);
  });
});
