import type { MemberIdentity } from '../../machines/explain/events.ts';
import { putLast } from '../../machines/lib/put-last.ts';
import { STREAM_THREAD } from '../../machines/model/stream-thread.ts';

/** A failing thread starts its replacement, and leaves once it has closed its tasks. */
export const REPLACEMENT_MS = 30_000;
const PROCESSES_MAX = 50;
const LEAVES_MAX = 256;

type Leave = {
  readonly memberId: string;
  readonly thread: string;
  readonly joinedAtMs: number;
  readonly atMs: number;
  /** Whether a thread had just joined, which is then the replacement. */
  readonly followsJoin: boolean;
};

type Process = {
  /** The leaves that no join has followed yet. */
  leaves: Leave[];
  isEmpty: boolean;
  joinedAtMs: number;
  countedAtMs: number;
};

/**
 * Tells a replaced stream thread from a restart, although both show as leaves and joins. In a restart,
 * all threads of the process leave, and the same thread numbers return. A replacement joins a process
 * that still has members, or under another number.
 */
export class ThreadReplacements {
  /** The process with the latest leave is last. */
  readonly #processes = new Map<string, Process>();

  get size(): number {
    return this.#processes.size;
  }

  left(member: MemberIdentity, joinedAtMs: number, atMs: number, isLast: boolean): void {
    const { memberId, processId } = member;
    const thread = threadOf(member);
    if (thread === undefined) return;
    const process = this.#processes.get(processId) ?? {
      leaves: [],
      isEmpty: false,
      joinedAtMs: Number.NEGATIVE_INFINITY,
      countedAtMs: Number.NEGATIVE_INFINITY,
    };
    const followsJoin = !isLast && atMs - process.joinedAtMs <= REPLACEMENT_MS;
    process.leaves.push({ memberId, thread, joinedAtMs, atMs, followsJoin });
    if (process.leaves.length > LEAVES_MAX) process.leaves.shift();
    process.isEmpty = isLast;
    putLast(this.#processes, processId, process, PROCESSES_MAX);
  }

  /** Records a join, and returns whether it shows a replacement. Threads that fail together count once. */
  isReplacement(member: MemberIdentity, atMs: number): boolean {
    const process = this.#processes.get(member.processId);
    if (process === undefined) return false;
    const { leaves, isEmpty, countedAtMs } = process;
    process.leaves = [];
    process.isEmpty = false;
    process.joinedAtMs = atMs;
    const leave = leaves.at(-1);
    // A thread that has exceeded its poll interval returns under its member id.
    if (leave === undefined || leaves.some(({ memberId }) => memberId === member.memberId))
      return false;
    if (isEmpty && leaves.some(({ thread }) => thread === threadOf(member))) return false;
    if (!leave.followsJoin && atMs - leave.atMs > REPLACEMENT_MS) return false;
    if (leave.joinedAtMs < countedAtMs && atMs - countedAtMs <= REPLACEMENT_MS) return false;
    process.countedAtMs = atMs;
    return true;
  }
}

function threadOf({ clientId }: MemberIdentity): string | undefined {
  return STREAM_THREAD.exec(clientId)?.[1];
}
