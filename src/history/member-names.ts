import type { MemberIdentity, MemberRef } from '../../machines/explain/events.ts';
import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import type { Group } from '../../machines/model/group.ts';
import type { Member } from '../../machines/model/member.ts';
import { PROCESS_UUID, STREAM_THREAD } from '../../machines/model/stream-thread.ts';
import { addCount, ProcessNames, withProcessId } from './process-names.ts';

const UUID = new RegExp(PROCESS_UUID, 'g');
/** A UUID in Kafka's base64 form or standard form. */
const STREAMS_ID = String.raw`[\w-]{22}|[0-9a-f-]{36}`;
/** A client id followed by a UUID. The lookahead spares shorter words the backtracking. */
const CLASSIC_ID = String.raw`(?=[\w.-]{38})\w[\w.-]{0,255}-[0-9a-f-]{36}`;
const GENERATED_ID = new RegExp(
  String.raw`(?<![\w-])(?:${CLASSIC_ID}|${STREAMS_ID})(?![\w-])`,
  'g',
);
const WHOLE_GENERATED_ID = new RegExp(`^(?:${STREAMS_ID}|${CLASSIC_ID})$`);
const UUID_LENGTH = 36;
const NAME_LENGTH_MAX = 48;
const ID_PREFIX_LENGTH = 6;

type Nameable = Pick<Member, 'memberId' | 'instanceId' | 'clientId'> &
  Partial<Pick<Member, 'processId'>>;

type MemberChange = { readonly before: Nameable | undefined; readonly after: Nameable | undefined };

type BaseNames = {
  readonly name: string;
  /** The name with the start of the process id. Only a name from a client id has this form. */
  readonly inProcess: { readonly processId: string; readonly name: string } | undefined;
};

/** Derives short, unique display names for a group's members and processes from the members' ids. */
export class MemberNames {
  #members = PersistentMap.empty<Nameable>();
  /** By member id. Almost every journal entry needs a name, so each is derived only once. */
  readonly #baseNames = new Map<string, BaseNames>();
  /** The number of members with each base name, of either form. */
  readonly #counts = new Map<string, number>();
  readonly #processes = new ProcessNames();

  /**
   * Updates the names for a new set of members, in time proportional to the difference.
   *
   * @param changes That difference, if the caller has it.
   */
  update(members: PersistentMap<Nameable>, changes?: readonly MemberChange[]): this {
    if (changes === undefined)
      this.#members.forEachChange(members, (_, before, after) => this.#replace(before, after));
    else for (const { before, after } of changes) this.#replace(before, after);
    this.#members = members;
    return this;
  }

  get processes(): Pick<ProcessNames, 'has' | 'nameOf'> {
    return this.#processes;
  }

  /**
   * Returns a member's display name, or its id if the member is unknown.
   *
   * If instances share a client id, each member has its process's name, as `svc#3f2a9c1b-t1` has
   * that of `svc#3f2a9c1b`. The member id tells apart only the namesakes within one process.
   */
  nameOf(memberId: string): string {
    const base = this.#baseNames.get(memberId);
    if (base === undefined) return memberId;
    const { inProcess } = base;
    const name =
      inProcess && this.#processes.hasNamesake(inProcess.processId) ? inProcess.name : base.name;
    return this.#counts.get(name) === 1 ? name : qualify({ memberId, name }).name;
  }

  /** Like {@link nameOf}, for a text about a plan that can outlast the member. */
  labelOf(memberId: string): string {
    return this.#baseNames.has(memberId) ? this.nameOf(memberId) : 'a former member';
  }

  refOf(memberId: string): MemberRef {
    return { memberId, name: this.nameOf(memberId) };
  }

  identityOf({ memberId, instanceId, clientId, clientHost, processId }: Member): MemberIdentity {
    return { memberId, name: this.nameOf(memberId), instanceId, clientId, clientHost, processId };
  }

  #replace(before: Nameable | undefined, after: Nameable | undefined): void {
    if (
      before?.clientId === after?.clientId &&
      before?.instanceId === after?.instanceId &&
      before?.processId === after?.processId
    )
      return;
    if (before !== undefined) this.#count(before, -1);
    if (after !== undefined) this.#count(after, 1);
  }

  #count(member: Nameable, delta: 1 | -1): void {
    const name = baseName(member);
    const { memberId, instanceId, processId } = member;
    const inProcess =
      processId !== undefined && instanceId === null && name !== memberId
        ? { processId, name: withProcessId(name, processId) }
        : undefined;
    if (delta === 1) this.#baseNames.set(memberId, { name, inProcess });
    else this.#baseNames.delete(memberId);
    if (processId !== undefined) this.#processes.count(processId, member, name, delta);
    addCount(this.#counts, name, delta);
    addCount(this.#counts, inProcess?.name, delta);
  }
}

export function memberNames({ members }: Pick<Group, 'members'>): MemberNames {
  return new MemberNames().update(members);
}

/** Returns the id and display name of each member, in input order. */
export function nameMembers(members: readonly Nameable[]): MemberRef[] {
  const byId = PersistentMap.from(members.map((member) => [member.memberId, member]));
  const names = new MemberNames().update(byId);
  return members.map(({ memberId }) => names.refOf(memberId));
}

/** Appends the start of the member's UUID, to tell it from another of the same name. */
export function qualify({ memberId, name }: MemberRef): MemberRef {
  const suffix = isGenerated(memberId)
    ? memberId.slice(-UUID_LENGTH).slice(0, ID_PREFIX_LENGTH)
    : memberId;
  return { memberId, name: `${name}#${suffix}` };
}

/** Returns the words of a text that may be generated member ids. */
export function generatedIdsIn(text: string): readonly string[] {
  return text.match(GENERATED_ID) ?? [];
}

/**
 * Replaces member and process ids in a text with display names. Only UUIDs are replaced, because an
 * id such as "1" may also be an ordinary word.
 */
export function withNames(
  text: string,
  members: readonly MemberRef[] = [],
  processNames: Readonly<Record<string, string>> = {},
): string {
  return text.replace(
    GENERATED_ID,
    (id) => members.find(({ memberId }) => memberId === id)?.name ?? processNames[id] ?? id,
  );
}

export function isGenerated(memberId: string): boolean {
  return WHOLE_GENERATED_ID.test(memberId);
}

/** Returns a member's name without the suffixes that tell it from its namesakes. */
export function baseName({ memberId, instanceId, clientId }: Nameable): string {
  const source = instanceId ?? (isGenerated(memberId) ? clientId : '');
  if (source === '') return memberId;
  const name = source.replace(STREAM_THREAD, '-t$1').replace(UUID, '$1');
  // A thread number counts as one digit, so that threads 9 and 10 keep the same part of the name.
  const extraDigits = /-t?\d(\d{0,8})$/.exec(name)?.[1]?.length ?? 0;
  if (name.length - extraDigits <= NAME_LENGTH_MAX) return name;
  // Shorten the middle, because instances of one application differ at the end of their names.
  return `${name.slice(0, NAME_LENGTH_MAX / 3)}…${name.slice(-NAME_LENGTH_MAX / 2 - extraDigits)}`;
}
