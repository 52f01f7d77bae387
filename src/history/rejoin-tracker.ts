import type { GroupChange, Log, UnwordedEntry } from '../../actors/ports.ts';
import { hasTemporarilyLeft } from '../../machines/membership/static-member.ts';
import type { Group } from '../../machines/model/group.ts';
import type { Member } from '../../machines/model/member.ts';
import { heldTasks } from './group-history.ts';
import { RepeatedFailures, type ThreadFailures } from './repeated-failures.ts';
import { REPLACEMENT_MS } from './thread-replacements.ts';

const REPEATED_REJOINS = 3;
/** A count survives this long, which covers a thread that keeps exceeding its poll interval. */
const RETENTION_MS = 15 * 60_000;
const MEMBERS_PER_GROUP_MAX = 200;
const NEWCOMERS_MAX = 1_000;

export const REJOIN_ADVICE =
  "Look in the application's log for an uncaught exception, or an exceeded max.poll.interval.ms or transaction.timeout.ms. With exactly-once, the cause can also be a producer that connects to the brokers without the direct-mode library: its commits must go through Headgate, so bootstrap.servers must name Headgate; main.consumer.bootstrap.servers is not enough.";

/**
 * A member that has lost its active tasks, and has not committed since. Each rejoin counts as a failure.
 * Until the first rejoin, `atMs` is when the member left.
 */
export type Rejoiner = ThreadFailures & {
  readonly processId: string;
  /** Whether the member has yet to return from the latest loss. */
  isAway: boolean;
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
  readonly #groups = new Map<string, RepeatedFailures<Rejoiner>>();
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
    this.#groups.get(groupId)?.forget(memberId);
  }

  uncommitted(groupId: string): readonly Readonly<Rejoiner>[] {
    return [...(this.#groups.get(groupId)?.threads.values() ?? [])];
  }

  forget(groupId: string): void {
    this.#groups.delete(groupId);
  }

  /** Returns the members that are still rejoining at their usual rate, and drops old counts. */
  repeated(groupId: string, nowMs: number): readonly Readonly<Rejoiner>[] {
    const members = this.#groups.get(groupId);
    if (members === undefined) return [];
    for (const [memberId, { atMs }] of members.threads)
      if (nowMs - atMs > RETENTION_MS) members.forget(memberId);
    if (members.threads.size === 0) this.forget(groupId);
    return members.recurring(REPEATED_REJOINS, nowMs);
  }

  #left(member: Member, { groupId, atMs }: UnwordedEntry): void {
    if (member.classic !== undefined || heldTasks(member, 'active').length === 0) return;
    const { memberId, processId, clientId } = member;
    const members = this.#groups.get(groupId) ?? new RepeatedFailures(MEMBERS_PER_GROUP_MAX);
    this.#groups.set(groupId, members);
    const known = members.threads.get(memberId);
    if (known !== undefined) {
      known.isAway = true;
      return;
    }
    const identity = { memberId, processId, clientId, name: memberId };
    members.record(memberId, { ...identity, count: 0, isAway: true, atMs, periodMs: 0 });
  }

  #joined(member: Member, { groupId, atMs, names }: UnwordedEntry): void {
    const { memberId, processId } = member;
    const members = this.#groups.get(groupId);
    members?.succeed([[memberId, member]], (gone) => gone.isAway && gone.processId === processId);
    const previous = members?.threads.get(memberId);
    const name = names?.find((named) => named.memberId === memberId)?.name ?? memberId;
    const key = `${processId} ${groupId}`;
    this.#newcomers.delete(key);
    if (previous?.isAway) this.#continue(groupId, memberId, member, name, atMs);
    // A replacement reuses the client id of the last thread but one, and so can look like a restart.
    if (!members?.threads.has(memberId)) this.#newcomers.set(key, { memberId, name, atMs });
    // V8 skips a map's deleted entries one by one, so the oldest are removed in batches.
    if (this.#newcomers.size <= NEWCOMERS_MAX) return;
    for (const oldest of [...this.#newcomers.keys()].slice(0, NEWCOMERS_MAX / 4))
      this.#newcomers.delete(oldest);
  }

  #findReplacement(failed: Member, { members }: Group, { groupId, atMs }: UnwordedEntry): void {
    const key = `${failed.processId} ${groupId}`;
    const newcomer = this.#newcomers.get(key);
    const member = newcomer && members.get(newcomer.memberId);
    const previous = this.#groups.get(groupId)?.threads.get(failed.memberId);
    if (!member || !previous?.isAway || atMs - newcomer.atMs > REPLACEMENT_MS) return;
    this.#newcomers.delete(key);
    this.#continue(groupId, failed.memberId, member, newcomer.name, atMs);
  }

  /** Counts a rejoin of the thread under `key`, which `member` continues. A restart ends the count. */
  #continue(groupId: string, key: string, member: Member, name: string, atMs: number): void {
    const { memberId, processId, clientId } = member;
    const members = this.#groups.get(groupId);
    const previous = members?.threads.get(key);
    if (members === undefined || previous === undefined) return;
    members.forget(key);
    if (previous.memberId !== memberId && previous.clientId === clientId) return;
    const rejoins = previous.count + 1;
    const periodMs = atMs - previous.atMs;
    const identity = { memberId, processId, clientId, name };
    members.record(memberId, { ...identity, count: rejoins, isAway: false, atMs, periodMs });
    if (rejoins % REPEATED_REJOINS !== 0) return;
    this.#log.warn(
      { groupId, member: name, memberId, processId, rejoins, advice: REJOIN_ADVICE },
      'A process is fenced repeatedly',
    );
  }
}
