import type { Invariants } from './invariants.ts';
import type { SimulatedTime } from './simulated-time.ts';
import type { StreamThread, Task } from './stream-thread.ts';

/** A tenure lasts from a thread's read of a task's offset until it drops the task or reads again. */
const OFFSETS_PER_TENURE = 1_000_000n;

type Sent = { readonly sequence: number; readonly isFrozen: boolean };
type Grant = Task['opened'] & { readonly thread: StreamThread; readonly partition: number };

/** Checks the history of the committed offsets. Every commit has an offset of its own. */
export class CommitChecker {
  readonly #invariants: Invariants;
  /** The offset that each tenure began by reading. */
  readonly #startOffsets: bigint[] = [];
  readonly #sent = new Map<bigint, Sent>();
  readonly #applied = new Set<bigint>();

  readonly #direct = new Set<bigint>();
  readonly #rewoundGroups = new Set<string>();
  readonly #grants: Grant[] = [];
  readonly #time: SimulatedTime;

  constructor(invariants: Invariants, time: SimulatedTime) {
    this.#invariants = invariants;
    this.#time = time;
  }

  /** Notes that a member has received a task. A classic member's generation is a member epoch too. */
  granted(thread: StreamThread, partition: number): void {
    this.#grants.push({
      thread,
      partition,
      memberEpoch: thread.memberEpoch,
      atMs: this.#time.nowMs,
    });
  }

  /** The broker must accept no direct commit once its task has been granted to another member. */
  acceptedDirectly(
    thread: StreamThread,
    partition: number,
    { opened }: Task,
    offset: bigint,
  ): void {
    this.#direct.add(offset);
    const { groupId } = thread;
    const grant = this.#grants.find(
      (other) =>
        other.thread !== thread &&
        other.thread.groupId === groupId &&
        other.partition === partition &&
        other.atMs > opened.atMs &&
        other.memberEpoch > opened.memberEpoch,
    );
    if (grant === undefined) return;
    const detail = `${thread.name} committed task ${partition} after ${grant.thread.name} got it`;
    this.#invariants.report('commit after a grant', detail, groupId);
  }

  /** Returns the offset from which the new tenure counts its commits. */
  beginTenure(committedOffset: bigint): bigint {
    return BigInt(this.#startOffsets.push(committedOffset)) * OFFSETS_PER_TENURE;
  }

  /**
   * Notes a commit that a shard's owner has validated and sent upstream.
   *
   * @param isFrozen Whether a takeover or a hand-back was in progress.
   */
  sent(offset: bigint, isFrozen: boolean): void {
    this.#sent.set(offset, { sequence: this.#sent.size, isFrozen });
  }

  /** Notes that the group's offsets may be deleted, or set to a value below those of all tenures. */
  rewinding(groupId: string): void {
    this.#rewoundGroups.add(groupId);
  }

  /** A commit must follow the offset that its tenure read, or another commit of that tenure. */
  applied(groupId: string, task: string, previous: bigint, offset: bigint): void {
    this.#applied.add(offset);
    const isRewind = offset < OFFSETS_PER_TENURE || previous < OFFSETS_PER_TENURE;
    if (this.#rewoundGroups.has(groupId) && (isRewind || offset === previous)) return;
    const detail = `offset ${offset} replaced ${previous} in task ${groupId}/${task}`;
    const tenure = offset / OFFSETS_PER_TENURE;
    if (previous / OFFSETS_PER_TENURE === tenure) {
      if (!this.#wasOvertaken(offset, previous)) return;
      // The gateway cannot fence a commit whose outcome is unknown during a takeover or a hand-back.
      if (this.#sent.get(offset)?.isFrozen) this.#invariants.excuse('commitDuringMigration');
      else if (this.#direct.has(previous)) this.#invariants.excuse('overtakenDirectCommit');
      else this.#invariants.report('lost commit', detail, groupId);
    } else if (previous !== this.#startOffsets[Number(tenure) - 1])
      this.#invariants.report('stale commit', detail, groupId);
  }

  acknowledged(offset: bigint): void {
    if (!this.#applied.has(offset))
      this.#invariants.report('lost commit', `offset ${offset} was never stored`);
  }

  /**
   * Whether the gateway sent `offset` before `later`. A commit that was delayed before it reached
   * the gateway can also be overtaken without one.
   */
  #wasOvertaken(offset: bigint, later: bigint): boolean {
    const sent = this.#sent.get(offset);
    if (sent === undefined || offset > later) return false;
    return sent.sequence < (this.#sent.get(later)?.sequence ?? Number.POSITIVE_INFINITY);
  }
}
