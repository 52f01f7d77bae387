/** Gives the journal's events and a shard's transitions one shape for the inspector's parts. */

import type {
  LiveMachine,
  MachineEvent,
  MachineEventsResponse,
  MachineStep,
  Moment,
  StateChange,
} from '../../../admin/api/types.ts';
import { memberStateLabel } from '../../../lib/member-state-labels.ts';
import { formatCount } from '../../lib/format.ts';
import { type Route, setParameters } from '../../lib/route.ts';

const RECENT_CHANGES = 3;

export type TimelineEvent = Pick<MachineEvent, 'sequence' | 'atMs' | 'text' | 'changes'> & {
  readonly groupEpoch?: number;
};

export type Timeline = Pick<MachineEventsResponse, 'earlier' | 'later' | 'firstSequence'> & {
  readonly events: readonly TimelineEvent[];
  /** The sequence in the URL, which changes before its event has loaded. */
  readonly selected: number | undefined;
  readonly select: (sequence: number | undefined) => void;
  /** Whether the URL selects an event that is not retained. */
  readonly isUnknown: boolean;
  /** The event that `states` and `arrows` describe, or undefined for the present. */
  readonly shown: TimelineEvent | undefined;
  readonly states: readonly { readonly state: string | null; readonly label: string }[];
  readonly arrows: readonly StateChange[];
  /** The transitions that `shown` took, in any machine. */
  readonly steps: readonly MachineStep[];
};

export function journalTimeline(
  { name, current }: LiveMachine,
  response: MachineEventsResponse | undefined,
  { event, member }: Route['parameters'],
): Timeline {
  const { events = [], earlier = 0, later = 0, firstSequence = null, moment } = response ?? {};
  const changesOf = ({ changes }: TimelineEvent) =>
    changes.filter(
      (change) =>
        change.machine === name && (!member || (change.member?.memberId ?? member) === member),
    );
  const shown = moment?.event ?? undefined;
  const recent = moment ? events.flatMap(changesOf).slice(-RECENT_CHANGES) : [];
  return {
    events,
    earlier,
    later,
    firstSequence,
    ...selection('event', event),
    isUnknown: Boolean(event) && moment === null,
    shown,
    states: moment ? statesOf(name, moment, member) : event || member ? [] : current,
    arrows: shown ? changesOf(shown) : recent,
    steps: response?.steps ?? [],
  };
}

function statesOf(
  name: LiveMachine['name'],
  moment: Moment,
  member: string | undefined,
): Timeline['states'] {
  if (name === 'group') return [{ state: moment.state, label: `epoch ${moment.groupEpoch}` }];
  if (name === 'migration')
    return [{ state: moment.migrationPhase, label: `epoch ${moment.groupEpoch}` }];
  return moment.memberStates.map(({ state, count }) => ({
    state,
    label: (member && moment.members[0]?.name) || formatCount(count, 'member'),
  }));
}

/** A shard's transitions have no sequence, so each is numbered by its time. */
export function shardTimeline(
  { transitions, current, definition }: LiveMachine,
  { transition }: Route['parameters'],
): Timeline {
  let sequence = 0;
  const events = transitions.map(({ atMs, from, to, cause }): TimelineEvent => {
    sequence = Math.max(sequence + 1, atMs);
    return { sequence, atMs, text: cause, changes: [{ machine: 'shard', member: null, from, to }] };
  });
  const shown = events.find((event) => String(event.sequence) === transition);
  const label = current[0]?.label ?? '';
  return {
    events,
    earlier: 0,
    later: 0,
    firstSequence: events[0]?.sequence ?? null,
    ...selection('transition', shown && transition),
    isUnknown: Boolean(transition) && shown === undefined,
    shown,
    states: shown?.changes.map(({ to }) => ({ state: to, label })) ?? current,
    arrows: (shown ? [shown] : events.slice(-RECENT_CHANGES)).flatMap(({ changes }) => changes),
    // A delay and a sent event can have the same name and target, so both may be listed.
    steps: (shown?.changes ?? []).flatMap((change) =>
      definition
        .filter(
          ({ from, event, to }) =>
            from === change.from && to === change.to && event === shown?.text,
        )
        .map((taken) => ({ ...change, transition: taken })),
    ),
  };
}

function selection(
  parameter: string,
  value: string | undefined,
): Pick<Timeline, 'selected' | 'select'> {
  return {
    selected: value ? Number(value) : undefined,
    select: (sequence) => setParameters({ [parameter]: sequence, part: undefined }),
  };
}

/** Returns the sequences before and after the selection. The present follows the last event. */
export function neighbours({ events, selected = Number.POSITIVE_INFINITY }: Timeline) {
  return {
    previous: events.findLast(({ sequence }) => sequence < selected)?.sequence,
    next: events.find(({ sequence }) => sequence > selected)?.sequence,
  };
}

/** Returns a state's name. A member's state has the Overview's word, then the machine's name. */
export function stateName(machine: StateChange['machine'], state: string | null): string {
  if (state === null) return 'State not recorded';
  const label = machine === 'member' ? memberStateLabel(state) : state;
  return label.toLowerCase() === state.toLowerCase() ? label : `${label} (${state})`;
}
