import type { ShardEnvironment, ShardOptions } from './environment.ts';
import type { ShardWatcher } from './ports.ts';
import { Scheduler } from './runtime/scheduler.ts';
import { Stalls } from './runtime/stalls.ts';
import { ShardActor } from './shard/shard-actor.ts';

/** A load alternates between disk reads and decoding, so a few concurrent loads keep both busy. */
const LOAD_CONCURRENCY = 4;
const IDLE_POLL_INTERVAL_MS = 5;

/** Creates, loads and closes the shards of the process, and notifies them of topic changes. */
export class ShardRegistry {
  readonly all: readonly ShardActor[];
  readonly environment: ShardEnvironment;
  readonly #options: ShardOptions;

  constructor(options: ShardOptions) {
    this.#options = options;
    let incarnations = 0;
    const groupCount = () => this.all.reduce((sum, shard) => sum + shard.groupCount, 0);
    const backlog = new Stalls(options.clock);
    const env: ShardEnvironment = {
      ...options,
      limits: options.groupLimits && { ...options.groupLimits, groupCount },
      scheduler: new Scheduler(options.clock, options.metrics),
      shardWatchers: [options.watcher],
      shortIntervalMembers: { count: 0 },
      nextIncarnation: () => ++incarnations,
      backlog,
      // A backlog delays both a response and the heartbeat that follows it.
      ownDelayMs: (periodMs) =>
        2 * backlog.recentMs(periodMs) + (options.pauses?.recentMs(periodMs) ?? 0),
      creationFailures: (topics) => options.topicCreator.failures(topics, 'unexpired'),
    };
    this.environment = env;
    this.all = Array.from({ length: options.shardCount }, (_, shard) => new ShardActor(shard, env));
    options.topics.onChange((names) => {
      const changed = new Set(names);
      for (const shard of this.all) shard.notify({ kind: 'topicsChanged', names: changed });
    });
  }

  /**
   * Attempts to load every shard once. A shard that fails keeps retrying in the background and does
   * not delay the others. Never rejects.
   */
  async load(): Promise<void> {
    const waiting = [...this.all];
    const loadNext = async (): Promise<void> => {
      for (let shard = waiting.shift(); shard !== undefined; shard = waiting.shift())
        await shard.load();
    };
    await Promise.all(Array.from({ length: LOAD_CONCURRENCY }, loadNext));
  }

  watch(watcher: ShardWatcher): void {
    this.environment.shardWatchers.push(watcher);
  }

  get idle(): boolean {
    return this.all.every((shard) => shard.idle);
  }

  /** Waits up to `graceMs` for queued messages and pending writes, then closes every shard. */
  async close(graceMs: number): Promise<void> {
    await this.drain(this.all, graceMs);
    for (const shard of this.all) shard.close();
  }

  /** Waits up to `graceMs` until these shards have no queued messages and no pending writes. */
  async drain(shards: readonly ShardActor[], graceMs: number): Promise<void> {
    const { clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + graceMs;
    while (shards.some((shard) => !shard.idle) && clock.monotonicMs() < deadlineMs) {
      await new Promise<void>((resolve) => clock.after(IDLE_POLL_INTERVAL_MS, resolve));
    }
  }
}
