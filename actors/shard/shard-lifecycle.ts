import { type Actor, createActor, type InspectionEvent, isMachineSnapshot, waitFor } from 'xstate';
import {
  type LoadFailure,
  type LoadResult,
  type LoadSignal,
  type LoadSuccess,
  type ShardEffect,
  type ShardEvent,
  type ShardState,
  shardMachine,
} from '../../machines/charts/shard-machine.ts';
import { readTransition } from '../../machines/charts/transitions.ts';
import type { ShardOptions } from '../environment.ts';

const HISTORY_MAX = 20;
const FAILURE_LOG_INTERVAL_MS = 60_000;

/** What the shard machine asks of its shard. */
export type ShardOperations = {
  readonly load: (signal: LoadSignal) => Promise<LoadResult>;
  /** Queues the work that waited for the load, and notifies the watchers. */
  readonly startServing: (success: LoadSuccess) => void;
  /** Stops the timers of all groups and members. */
  readonly clearTimers: () => void;
  /** Responds to queued and deferred requests with NOT_COORDINATOR. */
  readonly rejectRequests: () => void;
  /** Forgets all groups and pending writes, and notifies the watchers. */
  readonly dropGroups: () => void;
};

type LifecycleEnvironment = Pick<ShardOptions, 'clock' | 'lease' | 'log'>;

export type RecordedTransition = {
  readonly atMs: number;
  readonly from: string;
  readonly to: string;
  /** The name of the event. */
  readonly cause: string;
};

/** Runs the shard machine of one shard as an XState actor on the `Clock` port, and executes its effects. */
export class ShardLifecycle {
  readonly #shard: number;
  readonly #env: LifecycleEnvironment;
  readonly #operations: ShardOperations;
  readonly #actor: Actor<typeof shardMachine>;
  #state: ShardState = 'initial';
  #history: readonly RecordedTransition[] = [];
  #failureLoggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(shard: number, env: LifecycleEnvironment, operations: ShardOperations) {
    this.#shard = shard;
    this.#env = env;
    this.#operations = operations;
    this.#actor = createActor(shardMachine, {
      input: { load: operations.load, isShared: env.lease !== undefined },
      clock: {
        setTimeout: (callback, delayMs) => env.clock.after(delayMs, callback),
        clearTimeout: (cancel: () => void) => cancel(),
      },
      inspect: (event) => this.#record(event),
    });
    this.#actor.on('*', (effect) => {
      // Emitted events are delivered before the subscription gets the snapshot.
      this.#state = this.#actor.getSnapshot().value;
      this.#execute(effect);
    });
    this.#actor.subscribe({
      next: ({ value }) => {
        this.#state = value;
      },
      error: (cause) => this.#closeAfterError(cause),
    });
    this.#actor.start();
  }

  /** A copy of the snapshot's value, because every request reads it. */
  get state(): ShardState {
    return this.#state;
  }

  /** The latest transitions, oldest first. */
  get history(): readonly RecordedTransition[] {
    return this.#history;
  }

  send(event: ShardEvent): void {
    this.#actor.send(event);
  }

  /** Resolves when the current load, if any, has succeeded, failed or been cancelled. */
  async loadEnded(): Promise<void> {
    // The wait rejects if the actor stops on an error, which the subscription has logged.
    await waitFor(this.#actor, (snapshot) => !snapshot.matches('loading')).catch(() => {});
  }

  /** Never throws, because XState would report the error as an uncaught exception. */
  #execute(effect: ShardEffect): void {
    try {
      if (effect.type === 'logFailure') this.#logFailure(effect);
      else if (effect.type === 'startServing') this.#operations.startServing(effect);
      else this.#operations[effect.type]();
    } catch (cause) {
      const fields = { err: cause, shard: this.#shard, action: effect.type };
      this.#env.log.error(fields, 'Shard action failed');
    }
  }

  /** An error inside the machine stops its actor, which then ignores UNLOAD. The shard must not serve. */
  #closeAfterError(cause: unknown): void {
    const fields = { err: cause, shard: this.#shard };
    this.#env.log.error(fields, 'Shard lifecycle stopped; restart this instance');
    this.#state = 'closed';
    for (const type of ['clearTimers', 'rejectRequests', 'dropGroups'] as const)
      this.#execute({ type });
  }

  /** XState reports a microstep before it commits the snapshot, so `#state` is still the source. */
  #record(step: InspectionEvent): void {
    if (step.type !== '@xstate.microstep' || !isMachineSnapshot(step.snapshot)) return;
    const { value } = step.snapshot;
    const taken = shardMachine.states[this.#state]?.transitions
      .get(step.event.type)
      ?.map(readTransition)
      .find(({ to }) => to === value);
    if (taken === undefined) return;
    const { from, to, event: cause } = taken;
    const recorded = { atMs: this.#env.clock.nowMs(), from, to, cause };
    this.#history = [...this.#history, recorded].slice(-HISTORY_MAX);
  }

  #logFailure({ cause, failures, retryInMs }: LoadFailure): void {
    const nowMs = this.#env.clock.monotonicMs();
    if (nowMs - this.#failureLoggedAtMs < FAILURE_LOG_INTERVAL_MS) return;
    this.#failureLoggedAtMs = nowMs;
    this.#env.log.error(
      { shard: this.#shard, err: cause, failures, retryInMs },
      'Failed to load shard; retrying',
    );
  }
}
