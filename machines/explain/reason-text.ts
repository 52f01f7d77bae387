/** Turns move reasons into text. `machines/model/assignment-analysis.ts` defines each reason. */

import type { MoveReason, PLACEMENT_REASONS } from '../model/assignment-analysis.ts';

/** The values that reason texts refer to. */
export type ReasonContext = {
  /** The new owner. */
  readonly to: string;
  readonly assignor: string;
  /** The per-member quota of stateful active tasks. `activeShare` covers all active tasks. */
  readonly statefulShare: number;
  readonly activeShare: number;
  /** Whether the text is about a single task. */
  readonly isSingular: boolean;
  /** Whether the previous owner is known to have left the group. */
  readonly hasLeft?: boolean;
  /** Whether a member still holds the task, or else the member that it was last planned for. */
  readonly transit?: 'held' | { readonly to: string } | undefined;
};

type Phrases<K extends string> = Readonly<Record<K, (context: ReasonContext) => string>>;

/**
 * Formats a move reason as "why the task left; why it was placed here".
 *
 * The "previous owner" is the member that had the task assigned. During a rebalance, this can
 * differ from its owner in the previous target.
 */
export function reasonText(reason: MoveReason, context: ReasonContext): string {
  const { leaving, landing } = reason;
  const departure = (isUnowned(reason) && transitText(context)) || DEPARTURE_TEXT[leaving](context);
  if (leaving === 'assignor' && landing === 'assignor') return departure;
  return `${departure}; ${PLACEMENT_TEXT[landing](context)}`;
}

/** Whether the task had no owner in the assignor's input. */
export function isUnowned(reason: MoveReason | undefined): boolean {
  return reason?.leaving === 'unowned' || reason?.leaving === 'unheard';
}

function transitText({ transit, isSingular }: ReasonContext): string | undefined {
  if (transit === undefined) return undefined;
  if (transit === 'held') return `${isSingular ? 'it was' : 'they were'} already moving`;
  return `${isSingular ? 'it was still on its' : 'they were still on their'} way to ${transit.to}`;
}

const DEPARTURE_TEXT: Phrases<MoveReason['leaving']> = {
  draining: () => 'the process of the previous owner is draining',
  unheard: ({ isSingular, hasLeft }) =>
    hasLeft === true
      ? 'the previous owner left and no member reported local state'
      : isSingular
        ? 'it had no owner and no member reported local state'
        : 'they had no owner and no member reported local state',
  unowned: ({ isSingular, hasLeft }) =>
    hasLeft === true ? 'the previous owner left' : `${isSingular ? 'it' : 'they'} had no owner`,
  staleOwner: () => 'the previous owner has a stale topology',
  aboveStatefulShare: (context) =>
    `the previous owner exceeded its quota of stateful active tasks (${formatQuota(context.statefulShare)})`,
  aboveShare: (context) =>
    `the previous owner exceeded its quota of active tasks (${formatQuota(context.activeShare)})`,
  processAboveShare: () => 'the process of the previous owner exceeded its task quota',
  aboveSubtopologyShare: () =>
    'the previous owner or its process exceeded its quota for this subtopology',
  ownerFull: (context) =>
    `the previous owner has reached its quota of active tasks (${formatQuota(context.activeShare)})`,
  tooFewCopies: () => 'more standbys were needed',
  copyPromoted: ({ isSingular }) =>
    isSingular ? 'a standby was promoted to active' : 'standbys were promoted to active',
  sameTags: () => 'the previous standby shared a tag value with another replica',
  holderFull: () => 'the previous standby owner has reached its task quota',
  assignor: ({ assignor }) => `reassigned by the ${assignor} assignor`,
};

const PLACEMENT_TEXT: Phrases<(typeof PLACEMENT_REASONS)[number]> = {
  wasActive: ({ to }) => `${to} was the active owner`,
  hadStandby: ({ to, isSingular }) => `${to} had ${isSingular ? 'a standby' : 'standbys'}`,
  hadWarmup: ({ to, isSingular }) => `${to} had ${isSingular ? 'a warm-up' : 'warm-ups'}`,
  claimed: ({ to }) => `${to} was one of several active owners`,
  processHad: ({ to, isSingular }) =>
    `another member in the process of ${to} had ${isSingular ? 'it' : 'them'}`,
  onDisk: ({ to }) => `the process of ${to} has the state on disk`,
  newTags: ({ to }) => `${to} has a tag value that no other replica has`,
  belowShare: ({ to }) => `${to} was below its quota`,
  noOtherProcess: () => 'every other eligible process already has a replica',
  assignor: ({ assignor }) => `placed by the ${assignor} assignor`,
};

/** Shows one decimal place unless the quota is an integer. */
function formatQuota(share: number): string {
  return Number.isInteger(share) ? String(share) : share.toFixed(1);
}
