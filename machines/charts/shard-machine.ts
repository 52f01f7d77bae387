import { assign, emit, fromPromise, type StateValueFrom, setup } from 'xstate';
import { backOffMs } from '../lib/back-off.ts';
import type { TransitionMeta } from './transitions.ts';

export type ShardState = StateValueFrom<typeof shardMachine>;

export type ShardEvent = { readonly type: 'LOAD' | 'UNLOAD' | 'CLOSE' };

type ShardInput = {
  /** Replays the log and installs its groups. Must change nothing once the signal is aborted. */
  readonly load: (signal: LoadSignal) => Promise<LoadResult>;
  /** Whether other instances share the shard's log. */
  readonly isShared: boolean;
};

type ShardContext = ShardInput & {
  /** The number of failed loads since the last successful one. */
  readonly failures: number;
};

/** The part of `AbortSignal` that a load needs. This layer compiles without that type. */
export type LoadSignal = { throwIfAborted(): void };

/** The output of a successful load. */
export type LoadResult = {
  readonly durationMs: number;
  /** For each group id with drain marks in the log, the ids of the marked members that are absent. */
  readonly orphanedMarks: ReadonlyMap<string, readonly string[]>;
};

export type LoadSuccess = LoadResult & { readonly failures: number };
export type LoadFailure = {
  readonly cause: unknown;
  readonly failures: number;
  readonly retryInMs: number;
};

/** The events that the machine emits, for its shard to execute. */
export type ShardEffect =
  | ({ readonly type: 'startServing' } & LoadSuccess)
  | ({ readonly type: 'logFailure' } & LoadFailure)
  | { readonly type: 'clearTimers' }
  | { readonly type: 'rejectRequests' }
  | { readonly type: 'dropGroups' };

/** The delay is bounded but the number of attempts is not, because no other node serves the groups. */
function retryDelayMs({ failures }: ShardContext): number {
  return backOffMs({ firstMs: 1_000, maxMs: 30_000 }, failures - 1);
}

const UNLOAD = { target: 'unloaded', description: 'not owned' } as const;
const CLOSE = { target: 'closed', description: 'shutdown' } as const;

/**
 * The lifecycle of a shard, which is the equivalent of a `__consumer_offsets` partition. A shard
 * serves requests only while it is active. A failed load is retried until it succeeds or the shard
 * is closed. Shards are unloaded only when several instances share them
 * (see docs/internals/high-availability.md).
 *
 * Each shard runs this machine as an actor (see `ShardLifecycle`). The load arrives as input, because
 * `provide` would copy the machine for every shard. Side effects are emitted, because XState delivers
 * emitted events after it has committed the snapshot, so that a watcher sees the new state.
 */
export const shardMachine = setup({
  types: {
    input: {} as ShardInput,
    context: {} as ShardContext,
    events: {} as ShardEvent,
    emitted: {} as ShardEffect,
    transitionMeta: {} as TransitionMeta,
  },
  actors: {
    load: fromPromise<LoadResult, ShardInput>(async ({ input, signal }) => input.load(signal)),
  },
  guards: {
    isShared: ({ context }) => context.isShared,
  },
  delays: {
    retryDelay: ({ context }) => retryDelayMs(context),
  },
  actions: {
    countFailure: assign({ failures: ({ context }) => context.failures + 1 }),
    resetFailures: assign({ failures: 0 }),
    startServing: emit(({ context }, result: LoadResult) => ({
      type: 'startServing' as const,
      ...result,
      failures: context.failures,
    })),
    logFailure: emit(({ context }, { cause }: { cause: unknown }) => ({
      type: 'logFailure' as const,
      cause,
      failures: context.failures,
      retryInMs: retryDelayMs(context),
    })),
    clearTimers: emit({ type: 'clearTimers' }),
    rejectRequests: emit({ type: 'rejectRequests' }),
    dropGroups: emit({ type: 'dropGroups' }),
  },
}).createMachine({
  id: 'shard',
  context: ({ input }) => ({ ...input, failures: 0 }),
  initial: 'initial',
  states: {
    initial: { on: { LOAD: { target: 'loading', description: 'startup' }, UNLOAD, CLOSE } },
    loading: {
      invoke: {
        src: 'load',
        input: ({ context }) => context,
        onDone: {
          target: 'active',
          actions: [{ type: 'startServing', params: ({ event }) => event.output }, 'resetFailures'],
          description: 'all records replayed',
          meta: { event: 'LOADED' },
        },
        onError: {
          target: 'failed',
          actions: [
            'clearTimers',
            'countFailure',
            { type: 'logFailure', params: ({ event }) => ({ cause: event.error }) },
          ],
          description: 'read error or invalid record',
          meta: { event: 'LOAD_FAILED' },
        },
      },
      on: {
        // The load may have started the timers just before its result arrives.
        UNLOAD: { ...UNLOAD, actions: ['clearTimers', 'dropGroups'] },
        CLOSE: { ...CLOSE, actions: 'clearTimers' },
      },
    },
    active: {
      on: {
        UNLOAD: {
          target: 'unloaded',
          actions: ['clearTimers', 'rejectRequests', 'dropGroups'],
          description: 'not owned, or write failed',
        },
        CLOSE: { ...CLOSE, actions: ['clearTimers', 'rejectRequests'] },
      },
    },
    failed: {
      after: {
        retryDelay: [
          {
            // Loading a shared log fences its writer, so that load waits for the next lease renewal.
            guard: 'isShared',
            target: 'unloaded',
            actions: 'dropGroups',
            description: 'the log is shared',
            meta: { event: 'UNLOAD' },
          },
          { target: 'loading', description: 'retry after back-off', meta: { event: 'LOAD' } },
        ],
      },
      on: { UNLOAD: { ...UNLOAD, actions: 'dropGroups' }, CLOSE },
    },
    unloaded: { on: { LOAD: { target: 'loading', description: 'owned, lease renewed' }, CLOSE } },
    closed: { type: 'final' },
  },
});
