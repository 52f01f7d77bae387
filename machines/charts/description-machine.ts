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
  /** Whether a push has been requested and has not concluded. */
  readonly isPushPending?: boolean;
};

/** Executed by `sendDescriptionEvent`. The `mark` actions write the group's description epochs. */
export type DescriptionAction =
  | 'markUncertain'
  | 'markStored'
  | 'markRefused'
  | 'markNone'
  | 'extendBackoff'
  | 'clearBackoff';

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
 * Tracks whether the plugin holds a description of a group's current topology (KIP-1331). Every
 * plugin operation passes through `uncertain`, so that one interrupted by a crash is repeated. A
 * heartbeat solicits a push if the state handles HEARTBEAT.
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
        // The record may still name an earlier topology epoch.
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
