import { restless, sticky } from './assignors.ts';
import { DECISIONS, type Freedoms, type Setup } from './setup.ts';

const NOTHING: Freedoms = {
  leaves: false,
  losses: false,
  lateRequests: false,
  timers: false,
  restarts: false,
  slowRuns: false,
  deletion: false,
  topics: false,
  breaks: false,
  upgrades: false,
};

type Given = Partial<Omit<Setup, 'faults'>> & {
  readonly name: string;
  readonly may: Partial<Freedoms>;
};

function setup({ may, ...given }: Given): Setup {
  return {
    profile: 'kip',
    processes: ['pA', 'pB', 'pC'],
    instances: [null, null, null],
    tasks: [2, 1],
    standbys: 0,
    warmups: 0,
    answersWait: false,
    initialDelay: false,
    assignmentInterval: false,
    opensAtOnce: false,
    startsSettled: false,
    assignor: sticky,
    decisions: DECISIONS,
    ...given,
    faults: { ...NOTHING, ...may },
  };
}

/** A setup with its search bounds for `npm test` (quick) and `npm run test:model` (full). */
export type Plan = {
  readonly setup: Setup;
  readonly quick: Expected;
  readonly whole: Expected;
};

/**
 * The number of states within `depthMax` moves. A change in coordinator behaviour may alter the
 * count. If the change is intended and the invariants hold, update the number.
 */
export type Expected = { readonly depthMax: number; readonly worlds: number };

const TWO = ['pA', 'pB'];
const ANYTHING = { leaves: true, losses: true, timers: true, restarts: true } as const;

/**
 * The setups to check. Enabling every fault at once makes the state space too large, so each setup
 * combines faults that interact and searches as deep as time allows.
 */
export const PLANS: readonly Plan[] = [
  {
    setup: setup({ name: 'three members join', tasks: [2, 2], may: {} }),
    quick: { depthMax: 6, worlds: 360 },
    whole: { depthMax: 60, worlds: 89698 },
  },
  {
    setup: setup({ name: 'three members with common faults', may: ANYTHING }),
    quick: { depthMax: 4, worlds: 625 },
    whole: { depthMax: 7, worlds: 52113 },
  },
  {
    setup: setup({
      name: 'three stable members with common faults',
      startsSettled: true,
      may: ANYTHING,
    }),
    quick: { depthMax: 3, worlds: 681 },
    whole: { depthMax: 6, worlds: 39287 },
  },
  {
    setup: setup({ name: 'messages are lost', opensAtOnce: true, may: { losses: true } }),
    quick: { depthMax: 5, worlds: 651 },
    whole: { depthMax: 9, worlds: 44405 },
  },
  {
    setup: setup({
      name: 'members join and leave, and every assignment moves all tasks',
      assignor: restless,
      may: { leaves: true, timers: true },
    }),
    quick: { depthMax: 5, worlds: 803 },
    whole: { depthMax: 9, worlds: 41370 },
  },
  {
    setup: setup({
      name: 'responses are deferred for slow runs',
      answersWait: true,
      may: { slowRuns: true, leaves: true, losses: true, restarts: true },
    }),
    quick: { depthMax: 4, worlds: 862 },
    whole: { depthMax: 7, worlds: 75232 },
  },
  {
    setup: setup({
      name: 'requests from two members are delayed',
      processes: TWO,
      answersWait: true,
      may: { ...ANYTHING, slowRuns: true, lateRequests: true },
    }),
    quick: { depthMax: 4, worlds: 649 },
    whole: { depthMax: 7, worlds: 44005 },
  },
  {
    setup: setup({
      name: 'two members of one process, standbys',
      processes: ['pA', 'pA', 'pB'],
      tasks: [1, 2],
      standbys: 1,
      assignor: restless,
      may: { leaves: true, losses: true },
    }),
    quick: { depthMax: 4, worlds: 307 },
    whole: { depthMax: 7, worlds: 20494 },
  },
  {
    setup: setup({
      name: 'targets are delayed',
      processes: TWO,
      initialDelay: true,
      assignmentInterval: true,
      may: { leaves: true, timers: true, restarts: true, slowRuns: true },
    }),
    quick: { depthMax: 6, worlds: 954 },
    whole: { depthMax: 12, worlds: 27506 },
  },
  {
    setup: setup({
      name: 'a source topic is deleted and recreated',
      processes: TWO,
      tasks: [2, 2],
      may: { leaves: true, restarts: true, slowRuns: true, topics: true },
    }),
    quick: { depthMax: 5, worlds: 788 },
    whole: { depthMax: 10, worlds: 24830 },
  },
  {
    setup: setup({
      name: 'the group is deleted and recreated',
      processes: TWO,
      answersWait: true,
      may: { leaves: true, lateRequests: true, slowRuns: true, deletion: true },
    }),
    quick: { depthMax: 5, worlds: 946 },
    whole: { depthMax: 8, worlds: 28560 },
  },
  {
    setup: setup({
      name: 'static members leave temporarily and replace each other',
      instances: ['i', 'i', null],
      processes: ['pA', 'pA', 'pC'],
      answersWait: true,
      may: { ...ANYTHING, slowRuns: true, breaks: true },
    }),
    quick: { depthMax: 4, worlds: 888 },
    whole: { depthMax: 7, worlds: 50670 },
  },
  {
    setup: setup({
      name: 'stateful tasks move through warm-ups',
      processes: TWO,
      tasks: [1, 2],
      warmups: 1,
      may: { ...ANYTHING },
    }),
    quick: { depthMax: 5, worlds: 796 },
    whole: { depthMax: 9, worlds: 16934 },
  },
  {
    setup: setup({
      name: 'the coordinator restarts during warm-ups',
      processes: TWO,
      tasks: [1, 2],
      warmups: 1,
      may: { restarts: true },
    }),
    quick: { depthMax: 12, worlds: 817 },
    whole: { depthMax: 60, worlds: 3101 },
  },
  {
    setup: setup({
      name: 'warm-ups and standbys, two members in one process',
      processes: ['pA', 'pA', 'pB'],
      tasks: [1, 2],
      standbys: 1,
      warmups: 2,
      may: { ...ANYTHING, slowRuns: true },
    }),
    quick: { depthMax: 4, worlds: 802 },
    whole: { depthMax: 6, worlds: 13679 },
  },
  {
    setup: setup({
      name: 'members join with the next topology',
      may: { leaves: true, losses: true, timers: true, upgrades: true },
    }),
    quick: { depthMax: 3, worlds: 284 },
    whole: { depthMax: 6, worlds: 31815 },
  },
  {
    setup: setup({
      name: 'kafka profile, static members leave temporarily and replace each other',
      profile: 'kafka',
      instances: ['i', 'i', null],
      processes: ['pA', 'pB', 'pC'],
      may: { ...ANYTHING, breaks: true },
    }),
    quick: { depthMax: 4, worlds: 507 },
    whole: { depthMax: 7, worlds: 20064 },
  },
  {
    setup: setup({
      name: 'kafka profile, three members with common faults',
      profile: 'kafka',
      may: ANYTHING,
    }),
    quick: { depthMax: 4, worlds: 610 },
    whole: { depthMax: 7, worlds: 55211 },
  },
  {
    setup: setup({
      name: 'kafka profile, three stable members with common faults',
      profile: 'kafka',
      startsSettled: true,
      may: ANYTHING,
    }),
    quick: { depthMax: 3, worlds: 583 },
    whole: { depthMax: 6, worlds: 35644 },
  },
  {
    setup: setup({
      name: 'kafka profile, two members in one process, standbys, slow runs',
      profile: 'kafka',
      processes: ['pA', 'pA', 'pB'],
      tasks: [1, 2],
      standbys: 1,
      answersWait: true,
      assignor: restless,
      may: { leaves: true, losses: true, slowRuns: true },
    }),
    quick: { depthMax: 4, worlds: 516 },
    whole: { depthMax: 7, worlds: 31107 },
  },
];

/** The default setup for mutants. */
export const MUTATED: Setup = setup({
  name: 'a fault in a decision',
  processes: TWO,
  may: { ...ANYTHING, slowRuns: true },
});

export const MUTATED_AT_REST: Setup = { ...MUTATED, startsSettled: true };

export const MUTATED_LIVES: Setup = setup({
  name: 'a fault across two incarnations of a group',
  processes: TWO,
  may: { leaves: true, slowRuns: true, deletion: true },
});

/** Clients report exactly what they run, and one request may be delayed. */
export const LATE_REPORT: Setup = setup({
  name: 'a late report',
  processes: TWO,
  opensAtOnce: true,
  may: { lateRequests: true },
});
