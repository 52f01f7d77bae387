import type {
  DEPARTURE_REASONS,
  MoveReason,
  PLACEMENT_REASONS,
} from '../model/assignment-analysis.ts';

/** What the words of a reason need beside it. */
export type ReasonContext = {
  /** Who has the task now. */
  readonly to: string;
  readonly assignor: string;
  /** Even shares of a member: of actives with state, and of all actives. */
  readonly statefulShare: number;
  readonly activeShare: number;
  /** One task is spoken of. */
  readonly isSingular: boolean;
  /** Its owner is known to have left. */
  readonly hasLeft?: boolean;
};

type Phrases<K extends string> = Readonly<Record<K, (context: ReasonContext) => string>>;

/** A reason in words that follow the names of the tasks and where they go. */
export function reasonText({ leaving, landing }: MoveReason, context: ReasonContext): string {
  const departure = DEPARTURE_TEXT[leaving](context);
  if (leaving === 'assignor' && landing === 'assignor') return departure;
  return `${departure}; ${PLACEMENT_TEXT[landing](context)}`;
}

const DEPARTURE_TEXT: Phrases<(typeof DEPARTURE_REASONS)[number]> = {
  unheard: ({ isSingular, hasLeft }) =>
    hasLeft === true
      ? 'its owner left, and no member reports state of it'
      : isSingular
        ? 'no member was assigned it, or reports state of it'
        : 'no member was assigned them, or reports state of them',
  unowned: ({ isSingular, hasLeft }) =>
    hasLeft === true ? 'its owner left' : `no member was assigned ${isSingular ? 'it' : 'them'}`,
  staleOwner: (context) => `${owner(context)} has an older topology`,
  aboveStatefulShare: (context) =>
    `${owner(context)} had more than an even share of tasks with state (${shareText(context.statefulShare)})`,
  aboveShare: (context) =>
    `${owner(context)} had more than an even share of tasks (${shareText(context.activeShare)})`,
  processAboveShare: (context) => `the process of ${owner(context)} had more than an even share`,
  aboveSubtopologyShare: (context) =>
    `${owner(context)} had more than an even share of the subtopology`,
  ownerFull: (context) =>
    `${owner(context)} has an even share (${shareText(context.activeShare)}) without ${context.isSingular ? 'it' : 'them'}`,
  tooFewCopies: () => 'there were too few standbys',
  copyPromoted: ({ isSingular }) =>
    isSingular ? 'a process with a standby runs it now' : 'processes with standbys run them now',
  sameTags: () => 'a standby was no different from the other copies by its tags',
  holderFull: ({ isSingular }) =>
    `who had a standby has an even share of all tasks without ${isSingular ? 'it' : 'them'}`,
  assignor: ({ assignor, isSingular }) => `${assignor} placed ${isSingular ? 'it' : 'them'} anew`,
};

const PLACEMENT_TEXT: Phrases<(typeof PLACEMENT_REASONS)[number]> = {
  wasActive: ({ to, isSingular }) => `${to} had ${isSingular ? 'it' : 'them'} as active`,
  hadStandby: ({ to, isSingular }) => `${to} had ${isSingular ? 'a standby' : 'standbys'}`,
  hadWarmup: ({ to, isSingular }) => `${to} had ${isSingular ? 'a warm-up' : 'warm-ups'}`,
  claimed: ({ to, isSingular }) => `${to} says that it had ${isSingular ? 'it' : 'them'}`,
  processHad: ({ to, isSingular }) => `the process of ${to} had ${isSingular ? 'it' : 'them'}`,
  onDisk: ({ to, isSingular }) =>
    `the process of ${to} has ${isSingular ? 'its' : 'their'} state on disk`,
  newTags: ({ to }) => `${to} has a tag value that no other copy has`,
  belowShare: ({ to, isSingular }) => `${to} needs ${isSingular ? 'it' : 'them'} for an even share`,
  noOtherProcess: () => 'every process has a copy',
  assignor: ({ assignor, isSingular }) => `${assignor} placed ${isSingular ? 'it' : 'them'}`,
};

/** By the assignment that is in force; by the last target another member may have been meant. */
function owner({ isSingular }: ReasonContext): string {
  return isSingular ? 'its owner' : 'their owner';
}

/** With one decimal where it is not whole. */
function shareText(share: number): string {
  return Number.isInteger(share) ? String(share) : share.toFixed(1);
}
