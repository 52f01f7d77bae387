/**
 * The state machine for a group's topology description (KIP-1331). When a heartbeat response asks
 * for the description, the client sends ("pushes") it, and the coordinator stores it in a plugin.
 */

import { setup } from 'xstate';

export type DescriptionState = 'none' | 'uncertain' | 'stored' | 'refused';

export type DescriptionEvent = {
  readonly type:
    | 'HEARTBEAT'
    | 'OPERATION_BEGUN'
    | 'STORED'
    | 'FAILED'
    | 'REFUSED'
    | 'ERASED'
    | 'TOO_LARGE'
    | 'INVALIDATED';
  /** Whether the coordinator wants a push and has not yet stored or refused one. */
  readonly isPushPending?: boolean;
};

/** Executed by `sendDescriptionEvent`. The `mark` actions write the group's description epochs. */
export type DescriptionAction =
  'markUncertain' | 'markStored' | 'markRefused' | 'markNone' | 'extendBackoff' | 'clearBackoff';

const SOLICIT = { actions: 'extendBackoff' } as const;
const OPERATION_BEGUN = {
  target: 'uncertain',
  actions: 'markUncertain',
  description: 'push or deletion starts',
} as const;
const TOO_LARGE = {
  target: 'refused',
  actions: ['markRefused', 'clearBackoff'],
  description: 'too large',
} as const;

/**
 * Tracks whether the plugin holds a description of a group's current topology. The group is
 * `uncertain` while a description is being stored or deleted, so that the operation is repeated
 * after a crash. A heartbeat response asks for a push if the current state handles HEARTBEAT.
 */
export const descriptionMachine = setup({
  types: { events: {} as DescriptionEvent },
  guards: { isPushPending: ({ event }) => event.isPushPending === true },
  actions: {} as Record<DescriptionAction, () => void>,
}).createMachine({
  id: 'description',
  initial: 'none',
  states: {
    none: {
      description: 'solicits a push',
      on: { OPERATION_BEGUN, HEARTBEAT: SOLICIT, TOO_LARGE },
    },
    uncertain: {
      description: 'solicits a push',
      on: {
        STORED: {
          target: 'stored',
          actions: ['markStored', 'clearBackoff'],
          description: 'push succeeds',
        },
        REFUSED: { ...TOO_LARGE, description: 'permanent failure' },
        ERASED: {
          target: 'none',
          actions: ['markNone', 'clearBackoff'],
          description: 'deletion succeeds',
        },
        FAILED: { actions: 'extendBackoff', description: 'transient failure' },
        // The group metadata record may still name an earlier topology epoch as stored.
        OPERATION_BEGUN: { actions: 'markUncertain' },
        HEARTBEAT: SOLICIT,
        TOO_LARGE,
      },
    },
    stored: {
      on: {
        OPERATION_BEGUN,
        INVALIDATED: { ...OPERATION_BEGUN, description: 'topology changed or data lost' },
        HEARTBEAT: { ...SOLICIT, guard: 'isPushPending' },
        TOO_LARGE: {
          target: 'refused',
          guard: 'isPushPending',
          actions: ['markUncertain', 'markRefused', 'clearBackoff'],
          description: 'replacement too large',
        },
      },
    },
    refused: {
      on: {
        OPERATION_BEGUN,
        INVALIDATED: { ...OPERATION_BEGUN, description: 'topology changed' },
        HEARTBEAT: { ...SOLICIT, guard: 'isPushPending' },
        TOO_LARGE: { actions: 'clearBackoff' },
      },
    },
  },
});
