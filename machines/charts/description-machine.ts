import { setup } from 'xstate';

export type DescriptionEvent =
  | { readonly type: 'OPERATION_BEGUN' }
  | { readonly type: 'STORED' }
  | { readonly type: 'REFUSED' }
  | { readonly type: 'ERASED' };

/**
 * Planned for KIP-1331 and not yet used by the coordinator: tracks whether a plugin has stored a
 * group's topology description or has permanently rejected it (`refused`). Every operation passes
 * through `uncertain`, so that one interrupted by a crash is not mistaken for a completed one.
 */
export const descriptionMachine = setup({
  types: { events: {} as DescriptionEvent },
}).createMachine({
  id: 'description',
  initial: 'none',
  states: {
    none: { on: { OPERATION_BEGUN: 'uncertain' } },
    uncertain: { on: { STORED: 'stored', REFUSED: 'refused', ERASED: 'none' } },
    stored: { on: { OPERATION_BEGUN: 'uncertain' } },
    refused: { on: { OPERATION_BEGUN: 'uncertain' } },
  },
});
