import { expect } from 'chai';
import type { PodLogs } from '../../../support/kubernetes/pod-logs.ts';
import { waitFor } from '../../../support/wait-for.ts';

export const APPLICATIONS = ['orders', 'payments'] as const;
const PARTITIONS = 6;
const TIMEOUT_MS = 240_000;

/** A line of PodApplication.java or PodTraffic.java. */
export type PodEvent = { readonly pod: string; readonly atMs: number } & (
  | { readonly type: 'ready' | 'start' }
  | { readonly type: 'stop'; readonly activeTasks: number }
  | { readonly type: 'restore'; readonly partition: string; readonly offset: number }
  | {
      readonly type: 'output';
      readonly key: string;
      readonly offset: number;
      readonly count: number;
      /** The count in the store without a changelog, or 0 without that store. */
      readonly unloggedCount: number;
      readonly inputAtMs: number;
      readonly waitMs: number;
    }
);

/** What the applications have done, according to the logs of their pods. */
export class Progress {
  readonly #logs: PodLogs;
  readonly #events: PodEvent[] = [];
  #linesRead = 0;

  constructor(logs: PodLogs) {
    this.#logs = logs;
  }

  events<Type extends PodEvent['type']>(type: Type, sinceMs = 0): (PodEvent & { type: Type })[] {
    const lines = this.#logs.read();
    for (const { text, ...origin } of lines.slice(this.#linesRead))
      if (text.startsWith('{"type":')) this.#events.push({ ...JSON.parse(text), ...origin });
    this.#linesRead = lines.length;
    return this.#events.filter(
      (event): event is PodEvent & { type: Type } => event.type === type && event.atMs >= sinceMs,
    );
  }

  /** The durations of the successful drains that the library has logged. */
  drainsMs(sinceMs: number): number[] {
    return this.#logs
      .read()
      .filter(({ atMs }) => atMs >= sinceMs)
      .flatMap(({ text }) => /The drain ended after (\d+) ms/.exec(text)?.[1] ?? [])
      .map(Number);
  }

  /**
   * Waits until every task has processed a record that is written from now on, and checks that all
   * output is exact. Returns the longest wait of a record since `sinceMs`.
   */
  async catchUp(application: string, sinceMs: number): Promise<number> {
    const nowMs = Date.now();
    const outputs = () => this.events('output').filter(({ key }) => key.startsWith(application));
    const isCurrent = () => {
      const recent = outputs().filter(({ inputAtMs }) => inputAtMs >= nowMs);
      return new Set(recent.map(({ key }) => key)).size === PARTITIONS;
    };
    await waitFor(`the output of ${application}`, isCurrent, this.waiting(application));
    const counts = new Map<string, number>();
    let waitMsMax = 0;
    for (const { key, offset, count, inputAtMs, waitMs } of outputs()) {
      const seen = counts.get(key) ?? 0;
      expect({ key, offset, count }).to.deep.equal({ key, offset: seen, count: seen + 1 });
      counts.set(key, count);
      if (inputAtMs >= sinceMs) waitMsMax = Math.max(waitMsMax, waitMs);
    }
    return waitMsMax;
  }

  /** Options for a wait that shows the log of these pods if it fails. */
  waiting(podPrefix: string) {
    return {
      timeoutMs: TIMEOUT_MS,
      pause: () => new Promise((resolve) => setTimeout(resolve, 1_000)),
      details: () => this.#logs.tail(podPrefix),
    };
  }
}
