import type { MemberRef } from '../../../../machines/explain/events.ts';
import { type MachineEvent, machineEvents } from '../../../history/machine-events.ts';
import { qualify } from '../../../history/member-names.ts';
import { type History, reconstructMoment } from '../../../history/moment.ts';
import { rebalanceTimeline } from '../../../history/rebalances.ts';
import { stepWaits, waitSentences } from '../../../history/step-waits.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import { choice, integer, type QueryValues, text } from '../../parameters.ts';
import type { MachineEventsResponse } from '../types.ts';
import { machineSteps } from './machine-steps.ts';
import { namesOf } from './members.ts';

const EVENTS_MAX = 200;
const FORMER_MEMBERS_MAX = 1_000;
const SAFE_INTEGERS = { minimum: 0, maximum: Number.MAX_SAFE_INTEGER };

export const MACHINE_EVENTS_QUERY = {
  event: integer('The sequence of the selected event', undefined, SAFE_INTEGERS),
  member: text('Only the events of the member with this id'),
  rebalance: integer(
    'Only the events of the rebalance with this startedAtMs',
    undefined,
    SAFE_INTEGERS,
  ),
  machine: choice('Only the events that change the state of this machine', [
    'group',
    'member',
    'migration',
  ]),
};

export type MachineEventsQuery = QueryValues<typeof MACHINE_EVENTS_QUERY>;

type Source = Omit<History, 'events'> & {
  readonly incompleteUntilMs: number | null;
  readonly nowMs: number;
};

/** Lists the events around the selected one, which need not match the filters, with its moment. */
export function* machineEventsView(
  source: Source,
  query: MachineEventsQuery,
): Work<MachineEventsResponse> {
  const { group, entries, incompleteUntilMs } = source;
  const history = { group, entries, events: yield* machineEvents(entries) };
  const matching = history.events.filter(yield* filterOf(source, query));
  const position = matching.findIndex(({ sequence }) => sequence >= (query.event ?? Infinity));
  const lastStart = matching.length - EVENTS_MAX;
  const start = Math.max(
    0,
    position < 0 ? lastStart : Math.min(lastStart, position - EVENTS_MAX / 2),
  );
  const events = matching.slice(start, start + EVENTS_MAX);

  const selected =
    query.event === undefined
      ? null
      : history.events.find(({ sequence }) => sequence === query.event);
  let moment =
    selected === undefined ? null : yield* reconstructMoment(history, selected, query.member);
  if (moment?.accuracy === 'exact' && selected && selected.atMs < (incompleteUntilMs ?? 0))
    moment = { ...moment, accuracy: 'approximate' };
  const index = entries.findIndex(({ sequence }) => sequence === selected?.sequence);
  const entry = entries[index];
  const waits = (yield* stepWaits(entries.slice(0, index + 1), incompleteUntilMs)).at(-1);
  const steps = entry && moment ? machineSteps(entry, moment) : [];
  return {
    events,
    earlier: start,
    later: matching.length - start - events.length,
    firstSequence: matching[0]?.sequence ?? null,
    moment,
    waits: query.event === undefined ? null : waitSentences(waits ?? 'unknown'),
    steps: steps.filter(
      ({ member }) => !member || member.memberId === (query.member ?? member.memberId),
    ),
    members: yield* knownMembers(history),
    incompleteUntilMs,
    earlierReleaseUntilMs: entries.findLast(({ lines }) => lines === undefined)?.atMs ?? null,
  };
}

function* filterOf(
  { entries, nowMs }: Source,
  { member, machine, rebalance: startMs }: MachineEventsQuery,
): Work<(event: MachineEvent) => boolean> {
  const rebalances =
    startMs === undefined
      ? undefined
      : (yield* rebalanceTimeline(entries, nowMs)).filter(
          ({ startedAtMs }) => startedAtMs === startMs,
        );
  return ({ atMs, groupEpoch, members, changes }) =>
    (member === undefined || members.some(({ memberId }) => memberId === member)) &&
    (machine === undefined || changes.some((change) => change.machine === machine)) &&
    (rebalances?.some(
      ({ firstEpoch, lastEpoch, startedAtMs, durationMs }) =>
        groupEpoch >= firstEpoch &&
        groupEpoch <= lastEpoch &&
        atMs >= startedAtMs &&
        atMs <= startedAtMs + durationMs,
    ) ??
      true);
}

/** A restarted member has a new id and its old name, so a former member's name may need a suffix. */
function* knownMembers({ group, events }: History): Work<MemberRef[]> {
  const members = new Map<string, MemberRef>();
  if (group !== undefined) {
    const names = yield* namesOf(group);
    for (const { memberId } of group.members.values()) members.set(memberId, names.refOf(memberId));
  }
  const taken = new Set(Array.from(members.values(), ({ name }) => name));
  const sizeMax = members.size + FORMER_MEMBERS_MAX;
  for (const event of events.toReversed()) {
    for (const member of event.members) {
      if (members.has(member.memberId) || members.size >= sizeMax) continue;
      members.set(member.memberId, taken.has(member.name) ? qualify(member) : member);
      taken.add(member.name);
    }
    yield;
  }
  return [...members.values()];
}
