/**
 * The state machine for a placeholder: the classic-protocol member that a gateway keeps in a group
 * on the upstream cluster, so that it can commit offsets there. See docs/internals/gateway.md#placeholders.
 */

import { setup } from 'xstate';
import { stepWithActions } from './step.ts';
import type { Transition } from './transitions.ts';

export type PlaceholderState =
  /** An earlier process may have left a placeholder in the upstream group. */
  | 'unknown'
  /** This gateway has no placeholder in the upstream group. */
  | 'idle'
  | 'joining'
  | 'joined'
  /** A request failed, so the placeholder may or may not be a member. */
  | 'backingOff'
  | 'leaving'
  /** Another gateway has replaced the placeholder. */
  | 'fenced';

export type PlaceholderEvent =
  | { readonly type: 'JOIN' | 'LEAVE'; readonly mayRetry: boolean }
  | { readonly type: 'JOINED' | 'LEFT' | 'FAILED' | 'MEMBERSHIP_LOST' | 'FENCED' }
  | { readonly type: 'CHECK_FENCE'; readonly mayRetry: boolean; readonly hasMembers: boolean };

/** Executed by `Placeholder`. */
export type PlaceholderAction =
  /** Results in JOINED, FENCED or FAILED. */
  | 'sendJoin'
  /** Results in LEFT, FENCED or FAILED. */
  | 'sendLeave'
  | 'startHeartbeats'
  | 'stopHeartbeats'
  | 'startBackOff'
  | 'resetBackOff'
  | 'startFenceBackOff'
  | 'resetFenceBackOff'
  /** Sends JOIN if the group has members. */
  | 'rejoin';

const JOIN = { target: 'joining', actions: 'sendJoin', description: 'member present' } as const;
const LEAVE = { target: 'leaving', actions: 'sendLeave', description: 'group empty' } as const;
const FAILED = { target: 'backingOff', actions: 'startBackOff', description: 'failed' } as const;
const FENCED = { target: 'fenced', description: 'replaced by another gateway' } as const;

/**
 * The lifecycle of a gateway's placeholder in one upstream group.
 *
 * `idle` and `fenced` ignore LEAVE, because any placeholder in the upstream group then belongs to
 * another gateway. A placeholder stays fenced until this gateway's streams group is empty, so that
 * later members start from the offsets that the other gateway committed.
 *
 * Unlike the shard machine, this one runs as a table. Every stored group has a placeholder, and an
 * actor would add 4 to 6 KB to each. Nor can a request be abandoned, as an invoked promise is when
 * its actor stops: the group's lock must be held until the request ends.
 */
export const placeholderMachine = setup({
  types: {} as { events: PlaceholderEvent },
  actions: {} as Record<PlaceholderAction, () => void>,
  guards: {
    mayRetry: ({ event }) => 'mayRetry' in event && event.mayRetry,
    mayReclaim: ({ event }) => event.type === 'CHECK_FENCE' && event.mayRetry && !event.hasMembers,
  },
}).createMachine({
  id: 'placeholder',
  initial: 'unknown',
  states: {
    unknown: { on: { JOIN, LEAVE } },
    joining: {
      on: {
        JOINED: {
          target: 'joined',
          actions: ['resetBackOff', 'startHeartbeats'],
          description: 'accepted',
        },
        FENCED: { ...FENCED, actions: 'startFenceBackOff' },
        FAILED,
      },
    },
    joined: {
      on: {
        LEAVE: {
          target: 'leaving',
          actions: ['stopHeartbeats', 'sendLeave'],
          description: 'group empty, or OffsetDelete',
        },
        MEMBERSHIP_LOST: {
          target: 'backingOff',
          actions: ['stopHeartbeats', 'rejoin'],
          description: 'membership lost',
        },
        FENCED: { ...FENCED, actions: ['stopHeartbeats', 'startFenceBackOff'] },
      },
    },
    backingOff: {
      on: {
        JOIN: { ...JOIN, guard: 'mayRetry', description: 'retry' },
        LEAVE: { ...LEAVE, guard: 'mayRetry', description: 'retry, group empty' },
      },
    },
    leaving: {
      on: {
        LEFT: {
          target: 'idle',
          actions: ['resetBackOff', 'resetFenceBackOff'],
          description: 'removed',
        },
        FENCED: { ...FENCED, actions: 'startFenceBackOff' },
        FAILED,
      },
    },
    fenced: {
      on: {
        CHECK_FENCE: {
          target: 'idle',
          guard: 'mayReclaim',
          actions: 'resetBackOff',
          description: 'group empty and back-off over',
        },
      },
    },
    idle: { on: { JOIN } },
  },
});

/** Returns the transition for an event, or undefined if the current state does not handle it. */
export function stepPlaceholder(
  current: PlaceholderState,
  event: PlaceholderEvent,
): Transition<PlaceholderState, PlaceholderAction> | undefined {
  return stepWithActions(placeholderMachine, current, event);
}
