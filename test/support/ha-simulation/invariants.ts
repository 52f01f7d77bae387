import type { Group } from '../../../machines/model/group.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import type { SimulatedTime } from './simulated-time.ts';

export type Violation =
  | 'two shard owners'
  | 'two task owners'
  | 'lost change'
  | 'stale commit'
  | 'no recovery';

/** A committed offset encodes the member epoch at which the committer received the task. */
export const OFFSETS_PER_EPOCH = 1_000_000n;

type Acknowledgement = {
  readonly groupId: string;
  readonly memberEpoch: number;
  readonly atMs: number;
};

/** Compares what members were told with what instances and brokers do later. */
export class Invariants {
  /** The first violation of each kind. */
  readonly violations = new Map<Violation, string>();
  readonly #time: SimulatedTime;
  readonly #acknowledged = new Map<string, Acknowledgement>();
  readonly #removedMembers = new Set<string>();
  /** The epoch of the latest owner that has read each task's offset. */
  readonly #readerEpochs = new Map<string, number>();

  constructor(time: SimulatedTime) {
    this.#time = time;
  }

  report(violation: Violation, detail: string): void {
    if (!this.violations.has(violation))
      this.violations.set(violation, `${detail} at ${this.#time.nowMs} ms`);
  }

  acknowledged(groupId: string, memberId: string, memberEpoch: number): void {
    this.#acknowledged.set(memberId, { groupId, memberEpoch, atMs: this.#time.nowMs });
  }

  writing(record: GroupRecord): void {
    if (record.type === 'currentAssignment' && record.value === null)
      this.#removedMembers.add(record.memberId);
  }

  /** After a successful load or write, a group must include what was acknowledged before it began. */
  checkGroup(groupId: string, group: Group | undefined, startedAtMs: number): void {
    for (const [memberId, told] of this.#acknowledged) {
      if (told.groupId !== groupId || told.atMs >= startedAtMs) continue;
      const member = group?.members.get(memberId);
      // A delayed join can bring a removed member back, without an epoch at first.
      const wasRemoved =
        this.#removedMembers.has(memberId) && (group?.groupEpoch ?? 0) > told.memberEpoch;
      const storedEpoch = member?.memberEpoch ?? 0;
      const isIncluded = storedEpoch === 0 ? wasRemoved : storedEpoch >= told.memberEpoch;
      if (!isIncluded) this.report('lost change', `epoch ${told.memberEpoch} of ${memberId}`);
    }
  }

  offsetRead(task: string, ownerEpoch: number): void {
    this.#readerEpochs.set(task, Math.max(ownerEpoch, this.#readerEpochs.get(task) ?? 0));
  }

  offsetChanged(task: string, offset: bigint): void {
    if (offset / OFFSETS_PER_EPOCH < (this.#readerEpochs.get(task) ?? 0))
      this.report('stale commit', `offset ${offset} of task ${task}`);
  }
}
