import { setTimeout as sleep } from 'node:timers/promises';
import type { OffsetSource } from '../../src/lag/ports.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { waitFor } from '../support/wait-for.ts';

/** Simulates an input in which 250 records wait in one partition, named as `TOPIC-PARTITION`. */
export function stallingInput(stalled: string) {
  let skippedMs = 0;
  let committed = 750;
  const source: OffsetSource = {
    committedOffsets: async (_, topic, partitions) =>
      partitions.map((partition) => (`${topic}-${partition}` === stalled ? committed : 1_000)),
    logOffsets: async (position, _, partitions) =>
      partitions.map(() => (position === 'start' ? 0 : 1_000)),
    findRecord: async (_, __, offset) => ({ offset, isRecord: true }),
  };
  const clock = {
    ...systemClock,
    nowMs: () => Date.now() + skippedMs,
    monotonicMs: () => systemClock.monotonicMs() + skippedMs,
  };
  /** Lets minutes pass for the sampler and the diagnosis, but not for the members' sessions. */
  async function stall(isShown: () => Promise<boolean>): Promise<void> {
    systemClock.nowMs = () => Date.now() + skippedMs;
    const pause = () => {
      skippedMs += 30_000;
      return sleep(700);
    };
    await waitFor('the stall', isShown, { timeoutMs: 60_000, pause });
  }
  /** Lets more minutes pass, in which the waiting records are slowly committed. */
  const catchUp = (isShown: () => Promise<boolean>): Promise<void> =>
    stall(() => {
      committed += 5;
      return isShown();
    });
  return { lagSimulation: { source, clock }, stall, catchUp };
}

const { nowMs } = systemClock;

/** Call this after a test that has used `stall`. */
export function restoreClock(): void {
  systemClock.nowMs = nowMs;
}
