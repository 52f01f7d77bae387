import { createMachine } from 'xstate';
import { stepWithActions, type Transition } from './step.ts';

export type ShardState = 'initial' | 'loading' | 'active' | 'failed' | 'unloaded' | 'closed';

export type ShardEvent =
  | { readonly type: 'LOAD' }
  | { readonly type: 'LOADED' }
  | { readonly type: 'LOAD_FAILED' }
  | { readonly type: 'UNLOAD' }
  | { readonly type: 'CLOSE' };

/** Executed by `ShardActor`. */
export type ShardAction =
  /** Starts another load after an exponential back-off. */
  | 'scheduleRetry'
  | 'cancelRetry'
  /** Stops the timers of all groups and members. */
  | 'clearTimers'
  /** Responds to queued and deferred requests with NOT_COORDINATOR. */
  | 'rejectRequests'
  /** Forgets all groups and pending writes, and notifies the watchers. */
  | 'dropGroups';

const UNLOAD = { target: 'unloaded', description: 'not owned' } as const;
const CLOSE = { target: 'closed', description: 'shutdown' } as const;

/**
 * The lifecycle of a shard, which is the equivalent of a `__consumer_offsets` partition. A shard
 * serves requests only while it is active. A failed load is retried until it succeeds or the shard
 * is closed. Shards are unloaded only when several instances share them
 * (see docs/high-availability.md).
 */
export const shardMachine = createMachine({
  types: {} as { events: ShardEvent; actions: { type: ShardAction } },
  id: 'shard',
  initial: 'initial',
  states: {
    initial: { on: { LOAD: { target: 'loading', description: 'startup' }, UNLOAD, CLOSE } },
    loading: {
      on: {
        LOADED: { target: 'active', description: 'all records replayed' },
        LOAD_FAILED: {
          target: 'failed',
          actions: ['clearTimers', 'scheduleRetry'],
          description: 'read error or invalid record',
        },
        UNLOAD: { ...UNLOAD, actions: 'dropGroups' },
        CLOSE,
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
      on: {
        LOAD: { target: 'loading', actions: 'cancelRetry', description: 'retry after back-off' },
        UNLOAD: { ...UNLOAD, actions: ['cancelRetry', 'dropGroups'] },
        CLOSE: { ...CLOSE, actions: 'cancelRetry' },
      },
    },
    unloaded: { on: { LOAD: { target: 'loading', description: 'owned, lease renewed' }, CLOSE } },
    closed: { type: 'final' },
  },
});

/** Returns the transition for an event, or undefined if the current state does not handle it. */
export function stepShard(
  current: ShardState,
  event: ShardEvent,
): Transition<ShardState, ShardAction> | undefined {
  return stepWithActions(shardMachine, current, event);
}
