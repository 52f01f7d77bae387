/**
 * Finds the transitions that a decision took. The journal records states and causes, which together
 * determine the XState event, and with it the guard and the actions.
 */

import type { DecisionCause, JournalEntry } from '../../../../actors/ports.ts';
import { charts } from '../../../../machines/charts/index.ts';
import type {
  EarlyRemovalEvent,
  RemovalEvent,
} from '../../../../machines/charts/member-machine.ts';
import { type DefinedTransition, definitionOf } from '../../../charts/chart-definition.ts';
import { readChartModel } from '../../../charts/chart-model.ts';
import type { StateChange } from '../../../history/machine-events.ts';
import type { Moment } from '../../../history/moment.ts';

export type MachineStep = StateChange & {
  /** Null if the member was created, or was deleted together with its group. */
  readonly transition: DefinedTransition | null;
};

const DEFINITIONS = new Map(
  charts.map((chart) => [chart.name, definitionOf(readChartModel(chart))]),
);

/** The event with which each kind of decision removes a member. */
const REMOVAL_EVENTS: Partial<Record<DecisionCause, (RemovalEvent | EarlyRemovalEvent)['type']>> = {
  join: 'REPLACED',
  leave: 'LEAVE',
  heartbeat: 'FENCED',
  migration: 'FENCED',
  'session expired': 'SESSION_EXPIRED',
  'process restarted': 'SESSION_EXPIRED',
  'connection closed': 'DISCONNECTED',
  'process silent': 'SILENT',
  'rebalance timed out': 'REBALANCE_TIMEOUT',
};

/** Returns the steps of the entry that `moment` follows, the group's first. */
export function machineSteps(entry: JournalEntry, { event, members }: Moment): MachineStep[] {
  if (entry.cause === 'waits changed') return [];
  const changes = event?.changes ?? [];
  const { state } = entry;
  // A new group passes through its initial state within the decision that creates it.
  const before = changes.find(({ machine }) => machine === 'group') ?? { from: state };
  const group = {
    machine: 'group',
    member: null,
    from: before.from ?? 'Empty',
    to: state,
  } as const;
  const steps = [
    // A group's members are deleted before it is.
    toStep(group, ({ from }) => from === (state === 'Dead' ? 'Empty' : group.from)),
  ];
  for (const change of changes) {
    if (change.machine === 'member') steps.push(memberStep(change, entry));
    if (change.machine === 'migration')
      steps.push(toStep(change, ({ from }) => from === change.from));
  }
  // A heartbeat can change a member's tasks and leave its state as it is.
  for (const { memberId, name, state: to, added, removed } of members) {
    const change = changes.find(({ member }) => member?.memberId === memberId);
    const isKept = change === undefined || (change.from === null && change.to === 'stable');
    // A temporary leave or a rejoin can take tasks away without an event.
    const mayRelease = entry.cause !== 'leave' && entry.cause !== 'join';
    const hasChanged = Object.keys({ ...added, ...(mayRelease && removed) }).length > 0;
    if (to !== null && isKept && hasChanged && !inheritsTasks(memberId, entry))
      steps.push(
        memberStep({ machine: 'member', member: { memberId, name }, from: to, to }, entry),
      );
  }
  return steps;
}

function memberStep(change: StateChange, entry: JournalEntry): MachineStep {
  if (change.to === 'removed') {
    // The deletion of a group takes its members with it.
    const type = entry.state === 'Dead' ? undefined : REMOVAL_EVENTS[entry.cause];
    return toStep(change, ({ from, event }) => event === type && from === (change.from ?? from));
  }
  if (inheritsTasks(change.member?.memberId, entry))
    return { ...change, from: null, transition: null };
  return toStep(
    change,
    ({ from, event, actions }) =>
      from === change.from && event === 'HEARTBEAT' && actions.length > 0,
  );
}

/** Whether the member starts with the state and tasks of a static member or of a classic group. */
function inheritsTasks(
  memberId: string | undefined,
  { cause, events = [] }: JournalEntry,
): boolean {
  if (cause === 'migration') return true;
  const instanceId = events
    .filter((event) => event.type === 'memberJoined')
    .find(({ member }) => member.memberId === memberId)?.member.instanceId;
  return (
    typeof instanceId === 'string' &&
    events.some((event) => event.type === 'memberRemoved' && event.member.instanceId === instanceId)
  );
}

function toStep(
  change: StateChange,
  matches: (transition: DefinedTransition) => boolean,
): MachineStep {
  const transition = DEFINITIONS.get(change.machine)?.find(
    (candidate) => candidate.to === change.to && matches(candidate),
  );
  return { ...change, transition: transition ?? null };
}
