/**
 * The stored form of the entries in a block. An entry about one member is a tuple of facts, in which
 * that member is named once. Any other entry is stored as it is served. The layout of the tuples is a
 * stored format: add codes, and never change one.
 */

import type { DecisionCause, JournalEntry, UnwordedEntry } from '../../../actors/ports.ts';
import type {
  JournalEvent,
  MemberRef,
  TaskIdsByRole,
  Wait,
  WaitReason,
} from '../../../machines/explain/events.ts';
import type { GroupState } from '../../../machines/model/group.ts';
import { NOTE } from '../../../machines/model/line-facts.ts';
import { factsOf, joinText, type Line, textOf } from '../../../machines/model/member-steps.ts';
import type { Role } from '../../../machines/model/tasks.ts';

type Ids = readonly string[];

/** A string is a note. */
type PackedLine =
  | string
  | readonly [code: 'a' | 'r', role: Role, tasks: Ids, count: number]
  | readonly [code: 'v', role: Role, tasks: Ids, count: number, timeoutMs: number]
  | readonly [code: 'w', processIds: Ids, tasks: Ids, count: number]
  | readonly [code: 'e', memberEpoch: number];

type PackedEvent =
  | readonly [code: 'j', instanceId: string | null, clientId: string, host: string, process: string]
  | readonly [code: 'b']
  | readonly [code: 't', added: TaskIdsByRole, removed: TaskIdsByRole]
  | readonly [code: 's', from: string, to: string]
  | readonly [code: 'm', tasks: Ids, fromId: string, fromName: string, cause: string | null]
  | readonly [code: 'o', event: JournalEvent];

/** Any other wait is stored as it is served. */
type PackedWait =
  | Wait
  | WaitReason
  | readonly [reason: WaitReason, tasks: number | null, ...names: (string | number)[]];

type MemberEntry = readonly [
  atMs: number,
  groupEpoch: number,
  assignmentEpoch: number,
  state: GroupState,
  cause: DecisionCause,
  /** Null in an entry that only has waits. */
  memberId: string | null,
  name: string | null,
  lines: readonly PackedLine[],
  events: readonly PackedEvent[],
  processNames: JournalEntry['processNames'] | null,
  /** The entry's last event. */
  waits?: readonly PackedWait[],
  isSampled?: true,
];

export type PackedEntry = MemberEntry | JournalEntry;

export function wordEntry(entry: UnwordedEntry): JournalEntry {
  return { ...entry, because: entry.because.map(textOf) };
}

export function packEntry(entry: UnwordedEntry): PackedEntry {
  const { memberId, because, lines, events, names } = entry;
  const name = names?.[0]?.name;
  const isAboutMember =
    (memberId !== null || entry.cause === 'waits changed') &&
    events !== undefined &&
    entry.report === undefined &&
    entry.protocol === undefined &&
    (names === undefined || (names.length === 1 && names[0]?.memberId === memberId)) &&
    lines?.length === because.length &&
    because.every((line, index) =>
      typeof line === 'string' ? lines[index] === NOTE : line.memberId === memberId,
    );
  if (!isAboutMember) return wordEntry(entry);
  const member = memberOf(memberId, name);
  const last = events.at(-1);
  const changed = last?.type === 'waitsChanged' ? last : undefined;
  const packed = [
    entry.atMs,
    entry.groupEpoch,
    entry.assignmentEpoch,
    entry.state,
    entry.cause,
    memberId,
    name ?? null,
    because.map(packLine),
    (changed ? events.slice(0, -1) : events).map(
      (event): PackedEvent => packEvent(event, member) ?? ['o', event],
    ),
    entry.processNames ?? null,
  ] as const;
  if (changed === undefined) return packed;
  const waits = changed.waits.map(packWait);
  return changed.isSampled ? [...packed, waits, true] : [...packed, waits];
}

export function unpackEntry(groupId: string, packed: PackedEntry): JournalEntry {
  if ('groupId' in packed) return packed;
  const [atMs, groupEpoch, assignmentEpoch, state, cause, memberId, name, ...rest] = packed;
  const [packedLines, packedEvents, processNames, waits, isSampled] = rest;
  const member = memberOf(memberId, name);
  const lines = packedLines.map((line) => unpackLine(line, member.memberId));
  const events = packedEvents.map((event) => unpackEvent(event, member));
  if (waits !== undefined)
    events.push({
      type: 'waitsChanged',
      waits: waits.map(unpackWait),
      ...(isSampled && { isSampled }),
    });
  return {
    groupId,
    atMs,
    groupEpoch,
    assignmentEpoch,
    state,
    cause,
    memberId,
    because: lines.map(textOf),
    lines: lines.map((line) => (typeof line === 'string' ? NOTE : factsOf(line))),
    ...(name !== null && { names: [member] }),
    ...(processNames && { processNames }),
    events,
  };
}

/** An entry without a member has no line or event that would refer to one. */
function memberOf(memberId: string | null, name: string | null | undefined): MemberRef {
  return { memberId: memberId ?? '', name: name ?? memberId ?? '' };
}

/** The number of other members follows the names. */
function packWait(wait: Wait | WaitReason): PackedWait {
  if (typeof wait === 'string') return wait;
  const { reason, tasks = null, names = [], others, cause } = wait;
  if (cause !== undefined) return wait;
  return others === undefined ? [reason, tasks, ...names] : [reason, tasks, ...names, others];
}

function unpackWait(packed: PackedWait): Wait | WaitReason {
  if (typeof packed === 'string' || 'reason' in packed) return packed;
  const [reason, tasks, ...rest] = packed;
  const names = rest.filter((item) => typeof item === 'string');
  const others = rest.find((item) => typeof item === 'number');
  return {
    reason,
    ...(names.length > 0 && { names }),
    ...(others !== undefined && { others }),
    ...(tasks !== null && { tasks }),
  };
}

function packLine(line: Line): PackedLine {
  if (typeof line === 'string') return line;
  if (line.type === 'reconciled') return ['e', line.memberEpoch];
  const { tasks, count } = line;
  if (line.type === 'waiting') return ['w', line.processIds, tasks, count];
  if (line.type === 'revoking') return ['v', line.role, tasks, count, line.timeoutMs];
  return [line.type === 'assigned' ? 'a' : 'r', line.role, tasks, count];
}

function unpackLine(line: PackedLine, memberId: string): Line {
  if (typeof line === 'string') return line;
  if (line[0] === 'e') return { type: 'reconciled', memberId, memberEpoch: line[1] };
  const [tasks, count] = [line[2], line[3]];
  if (line[0] === 'w') return { type: 'waiting', memberId, processIds: line[1], tasks, count };
  const role = line[1];
  if (line[0] === 'v')
    return { type: 'revoking', memberId, role, tasks, count, timeoutMs: line[4] };
  return { type: line[0] === 'a' ? 'assigned' : 'revoked', memberId, role, tasks, count };
}

/** Returns undefined for an event that has no short form. */
function packEvent(event: JournalEvent, member: MemberRef): PackedEvent | undefined {
  const isOwn = ({ memberId, name }: MemberRef): boolean =>
    memberId === member.memberId && name === member.name;
  if ('member' in event && !isOwn(event.member)) return undefined;
  switch (event.type) {
    case 'memberJoined': {
      const { instanceId, clientId, clientHost, processId } = event.member;
      return ['j', instanceId, clientId, clientHost, processId];
    }
    case 'epochBumped': {
      const { kind, memberId, text } = event.trigger;
      const isJoin = kind === 'joined' && memberId === member.memberId;
      return isJoin && text === joinText(member.name) ? ['b'] : undefined;
    }
    case 'tasksChanged':
      return ['t', event.added, event.removed];
    case 'memberStateChanged':
      return ['s', event.from, event.to];
    case 'tasksMoved': {
      const { tasks, from, to, cause } = event;
      return isOwn(to) ? ['m', tasks, from.memberId, from.name, cause] : undefined;
    }
    default:
      return undefined;
  }
}

function unpackEvent(event: PackedEvent, member: MemberRef): JournalEvent {
  switch (event[0]) {
    case 'j': {
      const [, instanceId, clientId, clientHost, processId] = event;
      const identity = { ...member, instanceId, clientId, clientHost, processId };
      return { type: 'memberJoined', member: identity };
    }
    case 'b': {
      const { memberId, name } = member;
      return { type: 'epochBumped', trigger: { kind: 'joined', memberId, text: joinText(name) } };
    }
    case 't':
      return { type: 'tasksChanged', member, added: event[1], removed: event[2] };
    case 's':
      return { type: 'memberStateChanged', member, from: event[1], to: event[2] };
    case 'm': {
      const [, tasks, memberId, name, cause] = event;
      return { type: 'tasksMoved', tasks, from: { memberId, name }, to: member, cause };
    }
    default:
      return event[1];
  }
}
