import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import type { Group } from '../../machines/model/group.ts';
import { forEachTask, taskKey } from '../../machines/model/task-list.ts';
import { DECISIONS, type Decisions, type Setup } from './setup.ts';
import { MUTATED, MUTATED_AT_REST, MUTATED_LIVES } from './worlds.ts';

/** A deliberately injected bug that the model check must detect. */
export type Mutant = {
  readonly fault: string;
  readonly decisions: Decisions;
  /** A setup with enough faults to expose the bug. */
  readonly setup: Setup;
  /** Matches the violation that the explorer reports. */
  readonly noticed: RegExp;
};

/** Returns a heartbeat decision that sees a falsified holder index. */
function withHolders(holdersOf: (group: Group) => Group['holders']): Decisions['heartbeat'] {
  return (slot, ...rest) => {
    if (slot?.group === undefined) return DECISIONS.heartbeat(slot, ...rest);
    const group = { ...slot.group, holders: holdersOf(slot.group) };
    return DECISIONS.heartbeat({ ...slot, group }, ...rest);
  };
}

const NOBODY: Group['holders'] = {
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

/** Each mutant simulates a plausible one-line mistake in the production decisions. */
export const MUTANTS: readonly Mutant[] = [
  {
    fault: 'a task is assigned while another member holds it',
    decisions: { ...DECISIONS, heartbeat: withHolders(() => NOBODY) },
    setup: MUTATED,
    noticed: /several active owners|granted another member's active task/,
  },
  {
    fault: 'a task is assigned while it is pending revocation',
    decisions: { ...DECISIONS, heartbeat: withHolders(assignedOnly) },
    setup: MUTATED,
    noticed: /several active owners|granted another member's active task/,
  },
  {
    fault: 'null task lists are treated as empty',
    decisions: {
      ...DECISIONS,
      heartbeat: (slot, request, ...rest) => {
        const { activeTasks, standbyTasks, warmupTasks } = request;
        const lists = {
          activeTasks: activeTasks ?? [],
          standbyTasks: standbyTasks ?? [],
          warmupTasks: warmupTasks ?? [],
        };
        return DECISIONS.heartbeat(slot, { ...request, ...lists }, ...rest);
      },
    },
    setup: MUTATED,
    noticed: /granted another member's active task/,
  },
  {
    fault: 'a member is removed without a new group epoch',
    decisions: {
      ...DECISIONS,
      sessionExpired: (...given) => {
        const decision = DECISIONS.sessionExpired(...given);
        const wasLast = decision?.records.some(({ type }) => type === 'targetMetadata');
        if (decision === undefined || wasLast) return decision;
        return {
          ...decision,
          records: decision.records.filter(({ type }) => type !== 'groupMetadata'),
        };
      },
    },
    setup: MUTATED_AT_REST,
    noticed: /Quiescent, but a task has no owner/,
  },
  {
    fault: 'the timers of a removed member are not cancelled',
    decisions: {
      ...DECISIONS,
      heartbeat: (...given) => {
        const decision = DECISIONS.heartbeat(...given);
        return {
          ...decision,
          effects: decision.effects.filter(({ type }) => type !== 'cancelMember'),
        };
      },
    },
    setup: MUTATED,
    noticed: /session timers are armed for/,
  },
  {
    fault: 'a load arms no rebalance timers',
    decisions: {
      ...DECISIONS,
      loaded: (...given) =>
        DECISIONS.loaded(...given).filter(({ type }) => type !== 'armRebalance'),
    },
    setup: MUTATED,
    noticed: /its rebalance timer is for/,
  },
  {
    fault: 'a stale assignor result is accepted as current',
    decisions: {
      ...DECISIONS,
      runOver: (slot, outcome, ...rest) => {
        const { incarnation, run } = slot?.transient ?? {};
        const { incarnation: life, run: number } = outcome;
        const tags = { incarnation: incarnation ?? life, run: run?.run ?? number };
        return DECISIONS.runOver(slot, { ...outcome, ...tags }, ...rest);
      },
    },
    setup: MUTATED_LIVES,
    noticed: /Quiescent, but a task has no owner/,
  },
  {
    fault: 'a failed run is never retried',
    decisions: {
      ...DECISIONS,
      runOver: (slot, outcome, ...rest) => {
        const decision = DECISIONS.runOver(slot, outcome, ...rest);
        const run = slot?.transient.run;
        if (outcome.kind === 'assigned' || run === undefined) return decision;
        return { ...decision, transient: { ...decision.transient, run } };
      },
    },
    setup: MUTATED,
    noticed: /Quiescent, but the group is Assigning/,
  },
];
