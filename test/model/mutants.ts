import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import type { Group } from '../../machines/model/group.ts';
import { type Behaviour, resolveBehaviour } from '../../machines/model/profile.ts';
import { forEachTask, taskKey } from '../../machines/model/task-list.ts';
import {
  BUSY_THREADS,
  DEAD_RECEIVER,
  FAILOVER,
  LATE_HEARTBEAT,
  LOST_EPOCHS,
  LOST_PROMOTION,
  REPEATED_HEARTBEAT,
} from './budgets.ts';
import { ADDED_UP, DELETION_MUTANT_SETUP, MUTANT_SETUP, STABLE_MUTANT_SETUP } from './plans.ts';
import { DECISIONS, type Decisions, type Setup } from './setup.ts';

/** A deliberately injected bug that the model check must detect. */
export type Mutant = {
  readonly fault: string;
  readonly decisions: Decisions;
  /** A setup with enough faults to expose the bug. */
  readonly setup: Setup;
  /** Matches the violation that the explorer reports. */
  readonly expectedFailure: RegExp;
};

/** Returns a heartbeat decision that sees a falsified holder index. */
function withHolders(holdersOf: (group: Group) => Group['holders']): Decisions['heartbeat'] {
  return (entry, ...rest) => {
    if (entry?.group === undefined) return DECISIONS.heartbeat(entry, ...rest);
    const group = { ...entry.group, holders: holdersOf(entry.group) };
    return DECISIONS.heartbeat({ ...entry, group }, ...rest);
  };
}

const NO_HOLDERS: Group['holders'] = {
  active: PersistentMap.empty(),
  standby: PersistentMap.empty(),
  warmup: PersistentMap.empty(),
};

/** Returns the holder index without the active tasks that are pending revocation. */
function assignedOnly({ holders, members }: Group): Group['holders'] {
  let { active } = holders;
  for (const { pendingRevocation } of members.values()) {
    forEachTask(pendingRevocation.active, (subtopologyId, partition) => {
      active = active.delete(taskKey(subtopologyId, partition));
    });
  }
  return { ...holders, active };
}

/** Returns the decisions with a rule of the `kafka` profile for heartbeats. */
function withBehaviour(flags: Partial<Behaviour>): Decisions {
  const behaviour = { ...resolveBehaviour('kip'), ...flags };
  return {
    ...DECISIONS,
    heartbeat: (entry, request, client, context) =>
      DECISIONS.heartbeat(entry, request, client, { ...context, behaviour }),
  };
}

const INTOLERANT = withBehaviour({ toleratesLateRequests: false });

const trustingHeartbeat: Decisions['heartbeat'] = (entry, request, ...rest) => {
  if (entry === undefined) return DECISIONS.heartbeat(entry, request, ...rest);
  const heard = {
    epoch: Number.POSITIVE_INFINITY,
    atMs: Number.POSITIVE_INFINITY,
    intervalMs: 0,
    isNewcomer: false,
    holds: [],
  };
  let { members } = entry.transient;
  for (const [memberId, member] of entry.transient.members) {
    if (memberId !== request.memberId) members = members.set(memberId, { ...member, heard });
  }
  return DECISIONS.heartbeat(
    { ...entry, transient: { ...entry.transient, members } },
    request,
    ...rest,
  );
};

/** Each mutant simulates a plausible one-line mistake in the production decisions. */
export const MUTANTS: readonly Mutant[] = [
  ...[LATE_HEARTBEAT, LOST_PROMOTION, LOST_EPOCHS, REPEATED_HEARTBEAT].map((setup) => ({
    fault: `a live member is fenced after ${setup.name}`,
    decisions: INTOLERANT,
    setup,
    expectedFailure: /live member . (was removed|got FENCED_MEMBER_EPOCH)/,
  })),
  {
    fault: 'the outdated report of a busy thread counts as a revocation',
    decisions: INTOLERANT,
    setup: BUSY_THREADS,
    expectedFailure: /two members run|safe to stop, but has a task/,
  },
  {
    fault: 'a member with tasks gets ASSIGNMENT_DELAYED',
    decisions: withBehaviour({ delaysMembersWithTasks: true }),
    setup: LOST_PROMOTION,
    expectedFailure: /ASSIGNMENT_DELAYED pauses/,
  },
  {
    fault: 'a task is revoked for a receiver that has sent no heartbeat in the epoch',
    decisions: { ...DECISIONS, heartbeat: trustingHeartbeat },
    setup: DEAD_RECEIVER,
    expectedFailure: /which is dead/,
  },
  {
    fault: 'a task is assigned while another member holds it',
    decisions: { ...DECISIONS, heartbeat: withHolders(() => NO_HOLDERS) },
    setup: BUSY_THREADS,
    expectedFailure: /several active owners|granted another member's active task/,
  },
  {
    fault: 'a task is assigned while it is pending revocation',
    decisions: { ...DECISIONS, heartbeat: withHolders(assignedOnly) },
    setup: BUSY_THREADS,
    expectedFailure: /several active owners|granted another member's active task/,
  },
  {
    fault: 'null task lists are treated as empty',
    decisions: {
      ...DECISIONS,
      heartbeat: (entry, request, ...rest) => {
        const { activeTasks, standbyTasks, warmupTasks } = request;
        const lists = {
          activeTasks: activeTasks ?? [],
          standbyTasks: standbyTasks ?? [],
          warmupTasks: warmupTasks ?? [],
        };
        return DECISIONS.heartbeat(entry, { ...request, ...lists }, ...rest);
      },
    },
    setup: BUSY_THREADS,
    expectedFailure: /Quiescent, but the group is Reconciling/,
  },
  {
    fault: 'a member is removed without a new group epoch',
    decisions: {
      ...DECISIONS,
      sessionExpired: (...args) => {
        const decision = DECISIONS.sessionExpired(...args);
        const wasLast = decision?.records.some(({ type }) => type === 'targetMetadata');
        if (decision === undefined || wasLast) return decision;
        return {
          ...decision,
          records: decision.records.filter(({ type }) => type !== 'groupMetadata'),
        };
      },
    },
    setup: STABLE_MUTANT_SETUP,
    expectedFailure: /Quiescent, but a task has no owner/,
  },
  {
    fault: 'the timers of a removed member are not cancelled',
    decisions: {
      ...DECISIONS,
      heartbeat: (...args) => {
        const decision = DECISIONS.heartbeat(...args);
        return {
          ...decision,
          effects: decision.effects.filter(({ type }) => type !== 'cancelMember'),
        };
      },
    },
    setup: MUTANT_SETUP,
    expectedFailure: /session timers are armed for/,
  },
  {
    fault: 'a load arms no rebalance timers',
    decisions: {
      ...DECISIONS,
      loaded: (...args) => DECISIONS.loaded(...args).filter(({ type }) => type !== 'armRebalance'),
    },
    setup: FAILOVER,
    expectedFailure: /its rebalance timer is for/,
  },
  {
    fault: 'a stale assignor result is accepted as current',
    decisions: {
      ...DECISIONS,
      runFinished: (entry, outcome, ...rest) => {
        const { incarnation, run } = entry?.transient ?? {};
        const { incarnation: outcomeIncarnation, run: outcomeRun } = outcome;
        const tags = {
          incarnation: incarnation ?? outcomeIncarnation,
          run: run?.run ?? outcomeRun,
        };
        return DECISIONS.runFinished(entry, { ...outcome, ...tags }, ...rest);
      },
    },
    setup: DELETION_MUTANT_SETUP,
    expectedFailure: /Quiescent, but a task has no owner/,
  },
  {
    fault: 'a topology update is compared only with the latest topology',
    decisions: {
      ...DECISIONS,
      heartbeat: (entry, ...rest) => {
        if (!entry?.group?.topology?.epoch) return DECISIONS.heartbeat(entry, ...rest);
        const otherTopologies = [{ ...entry.group.topology, epoch: 0 }];
        return DECISIONS.heartbeat(
          { ...entry, group: { ...entry.group, otherTopologies } },
          ...rest,
        );
      },
    },
    setup: { ...ADDED_UP, faults: { ...ADDED_UP.faults, restarts: false } },
    expectedFailure: /Invariant A: in2 has two readers/,
  },
  {
    fault: 'a failed run is never retried',
    decisions: {
      ...DECISIONS,
      runFinished: (entry, outcome, ...rest) => {
        const decision = DECISIONS.runFinished(entry, outcome, ...rest);
        const run = entry?.transient.run;
        if (outcome.kind === 'assigned' || run === undefined) return decision;
        return { ...decision, transient: { ...decision.transient, run } };
      },
    },
    setup: MUTANT_SETUP,
    expectedFailure: /Quiescent, but the group is Assigning/,
  },
];
