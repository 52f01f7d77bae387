import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Timeline } from '../../../src/history/timeline/types.ts';
import { waitFor } from '../wait-for.ts';
import { INSTANCE_HOSTS, type InstanceSet } from './instance-set.ts';

const [FIRST, SECOND] = INSTANCE_HOSTS;
const WAIT = { timeoutMs: 120_000, pause: () => sleep(250) };

type Series = {
  readonly groupId: string;
  /** The start of the timeline's period. */
  readonly sinceMs: number;
  /** For how long the only instance stays down. */
  readonly downtimeMs: number;
  /** Checks the application after each interruption. */
  readonly afterEach?: (readTimeline: () => Promise<Timeline>) => Promise<void>;
};

/**
 * Interrupts a group's coordinator with a SIGTERM, a kill and a failover. Only the first instance may run
 * at the start. Expects the final timeline to mark each interruption, and to draw none as active.
 */
export async function expectRestartsOnTimeline(
  instances: InstanceSet,
  { groupId, sinceMs, downtimeMs, afterEach }: Series,
): Promise<void> {
  const path = `/api/timeline?group=${groupId}&from=${sinceMs}`;
  // The route fails while the group has no coordinator.
  const readTimeline = () =>
    waitFor('the timeline', () => instances.get<Timeline>(path).catch(() => undefined), WAIT);
  const outages: { readonly downMs: number; readonly backMs: number }[] = [];

  async function interrupt(host: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await instances.stop(host, signal);
    const downMs = Date.now();
    if (instances.hosts.length === 0) {
      await sleep(downtimeMs);
      await instances.start(host);
    }
    const runsAgain = async () => {
      const { rows } = await readTimeline();
      const latest = rows.map(({ parts }) => parts.findLast(({ kind }) => kind === 'active'));
      return rows.length > 0 && latest.every((part) => part && part.startMs > downMs);
    };
    await waitFor(`the tasks to be active after ${signal}`, runsAgain, WAIT);
    outages.push({ downMs, backMs: Date.now() });
    await afterEach?.(readTimeline);
  }

  await interrupt(FIRST, 'SIGTERM');
  await interrupt(FIRST, 'SIGKILL');
  // The group's shard can move to the second instance, which is a further load.
  await instances.start(SECOND);
  await interrupt((await instances.locate(groupId)).owner, 'SIGKILL');

  const { marks, rows } = await readTimeline();
  const active = rows.flatMap(({ parts }) => parts).filter(({ kind }) => kind === 'active');
  for (const [index, { downMs, backMs }] of outages.entries()) {
    const load =
      marks.find(({ kind, atMs }) => kind === 'load' && atMs > downMs && atMs < backMs) ??
      expect.fail(`Interruption ${index + 1} has no mark among ${JSON.stringify(marks)}`);
    const covering = active.filter(({ startMs, endMs }) => startMs <= load.atMs && endMs > downMs);
    expect(covering, `the active parts during interruption ${index + 1}`).to.deep.equal([]);
  }
}
