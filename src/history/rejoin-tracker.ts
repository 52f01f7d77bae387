import type { GroupChange, Log, UnwordedEntry } from '../../actors/ports.ts';
import { hasTemporarilyLeft } from '../../machines/membership/static-member.ts';
import type { Group } from '../../machines/model/group.ts';
import type { Member } from '../../machines/model/member.ts';
import { heldTasks } from './group-history.ts';
import { REPLACEMENT_MS } from './thread-replacements.ts';

const REPEATED_REJOINS = 3;
/** A count survives this long, which covers a thread that keeps exceeding its poll interval. */
const RETENTION_MS = 15 * 60_000;
const QUIET_MIN_MS = 60_000;
const MEMBERS_PER_GROUP_MAX = 200;
const NEWCOMERS_MAX = 1_000;

export const REJOIN_ADVICE =
  "Look in the application's log for an uncaught exception, or an exceeded max.poll.interval.ms or transaction.timeout.ms. With exactly-once, the cause can also be a producer that connects to the brokers without the direct-mode library: its commits must go through Headgate, so bootstrap.servers must name Headgate; main.consumer.bootstrap.servers is not enough.";

/** A member that has lost its active tasks, and has not committed since. */
export type Rejoiner = {
  readonly memberId: string;
  readonly processId: string;
  readonly clientId: string;
  readonly name: string;
  readonly rejoins: number;
  /** Whether it has yet to return from the latest loss. */
  isAway: boolean;
  /** When it last rejoined or, before that, when it first left. */
  readonly atMs: number;
  /** The time between its last two rejoins. */
  readonly periodMs: number;
};

type Newcomer = Pick<Rejoiner, 'memberId' | 'name' | 'atMs'>;

/**
 * Finds the stream threads that keep losing their tasks and rejoining without a commit in between.
 *
 * A fenced thread returns under the same member id, and a failed one is replaced by a thread with
 * another client id, which may join before or after the failed one leaves. After a restart, a new member id has the same client id, which does not count.
 * A member that keeps its tasks is not tracked at all.
 */
export class RejoinTracker {
  readonly #log: Pick<Log, 'warn'>;
  readonly #groups = new Map<string, Map<string, Rejoiner>>();
  /** The latest join of each process that continued no earlier thread. The oldest is first. */
  readonly #newcomers = new Map<string, Newcomer>();

  constructor(log: Pick<Log, 'warn'>) {
    this.#log = log;
  }

  record(entry: UnwordedEntry, { before, after }: GroupChange): void {
    const { groupId, memberId, cause, events = [] } = entry;
    if (after === undefined) this.forget(groupId);
    if (before === undefined || after === undefined) return;
    if (cause === 'join' && memberId !== null) {
      // A static member is not removed when it leaves.
      const previous = before.members.get(memberId);
      if (previous !== undefined && hasTemporarilyLeft(previous)) this.#left(previous, entry);
      const member = after.members.get(memberId);
      if (member !== undefined) this.#joined(member, entry);
      return;
    }
    for (const event of events) {
      const removed = event.type === 'memberRemoved' && before.members.get(event.member.memberId);
      if (!removed) continue;
      this.#left(removed, entry);
      if (cause === 'leave') this.#findReplacement(removed, after, entry);
    }
  }

  committed(groupId: string, memberId: string): void {
    this.#groups.get(groupId)?.delete(memberId);
  }

  uncommitted(groupId: string): readonly Readonly<Rejoiner>[] {
    return [...(this.#groups.get(groupId)?.values() ?? [])];
  }

  forget(groupId: string): void {
    this.#groups.delete(groupId);
  }

  /** Returns the members that are still rejoining at their usual rate, and drops old counts. */
  repeated(groupId: string, nowMs: number): readonly Readonly<Rejoiner>[] {
    const members = this.#groups.get(groupId);
    if (members === undefined) return [];
    for (const { memberId, atMs } of members.values())
      if (nowMs - atMs > RETENTION_MS) members.delete(memberId);
    if (members.size === 0) this.forget(groupId);
    return [...members.values()].filter(
      ({ rejoins, atMs, periodMs }) =>
        rejoins >= REPEATED_REJOINS && nowMs - atMs <= Math.max(QUIET_MIN_MS, 2 * periodMs),
    );
  }

  #left(member: Member, { groupId, atMs }: UnwordedEntry): void {
    if (member.classic !== undefined || heldTasks(member, 'active').length === 0) return;
    const { memberId, processId, clientId } = member;
    const members = this.#groups.get(groupId) ?? new Map<string, Rejoiner>();
    this.#groups.set(groupId, members);
    const known = members.get(memberId);
    if (known !== undefined) {
      known.isAway = true;
      return;
    }
    const name = memberId;
    members.set(memberId, {
      memberId,
      processId,
      clientId,
      name,
      rejoins: 0,
      isAway: true,
      atMs,
      periodMs: 0,
    });
    if (members.size <= MEMBERS_PER_GROUP_MAX) return;
    // The oldest member that never returned has most likely stopped for good.
    const oldest = [...members.values()].find(({ rejoins }) => rejoins === 0);
    members.delete(oldest?.memberId ?? memberId);
  }

  #joined(member: Member, { groupId, atMs, names }: UnwordedEntry): void {
    const { memberId, processId, clientId } = member;
    const members = this.#groups.get(groupId);
    const away = [...(members?.values() ?? [])].filter(
      (other) => other.isAway && other.processId === processId,
    );
    const previous =
      members?.get(memberId) ?? away.find((other) => other.clientId === clientId) ?? away.at(-1);
    const name = names?.find((named) => named.memberId === memberId)?.name ?? memberId;
    const key = `${processId} ${groupId}`;
    this.#newcomers.delete(key);
    if (previous?.isAway) this.#continue(groupId, previous, member, name, atMs);
    // A replacement reuses the client id of the last thread but one, and so can look like a restart.
    if (!members?.has(memberId)) this.#newcomers.set(key, { memberId, name, atMs });
    // V8 skips a map's deleted entries one by one, so the oldest are removed in batches.
    if (this.#newcomers.size <= NEWCOMERS_MAX) return;
    for (const oldest of [...this.#newcomers.keys()].slice(0, NEWCOMERS_MAX / 4))
      this.#newcomers.delete(oldest);
  }

  #findReplacement(failed: Member, { members }: Group, { groupId, atMs }: UnwordedEntry): void {
    const key = `${failed.processId} ${groupId}`;
    const newcomer = this.#newcomers.get(key);
    const member = newcomer && members.get(newcomer.memberId);
    const previous = this.#groups.get(groupId)?.get(failed.memberId);
    if (!member || !previous?.isAway || atMs - newcomer.atMs > REPLACEMENT_MS) return;
    this.#newcomers.delete(key);
    this.#continue(groupId, previous, member, newcomer.name, atMs);
  }

  /** Passes the count of a thread that has lost its tasks to the member that continues it. */
  #continue(groupId: string, previous: Rejoiner, member: Member, name: string, atMs: number): void {
    const { memberId, processId, clientId } = member;
    const members = this.#groups.get(groupId);
    if (members === undefined) return;
    members.delete(previous.memberId);
    if (previous.memberId !== memberId && previous.clientId === clientId) return;
    const rejoins = previous.rejoins + 1;
    const periodMs = atMs - previous.atMs;
    members.set(memberId, {
      memberId,
      processId,
      clientId,
      name,
      rejoins,
      isAway: false,
      atMs,
      periodMs,
    });
    if (rejoins % REPEATED_REJOINS !== 0) return;
    this.#log.warn(
      { groupId, member: name, memberId, processId, rejoins, advice: REJOIN_ADVICE },
      'A process is fenced repeatedly',
    );
  }
}
