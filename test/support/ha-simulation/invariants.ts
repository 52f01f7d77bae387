import type { Group } from '../../../machines/model/group.ts';
import { STATIC_LEAVE_EPOCH } from '../../../machines/model/ids.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { type ExceptionId, type Excuses, excuse } from '../exceptions.ts';
import type { SimulatedTime } from './simulated-time.ts';
import type { Trace } from './trace.ts';

export type Violation =
  | 'two shard owners'
  | 'two task owners'
  | 'fenced member'
  | 'removed member'
  | 'late removal'
  | 'paused task'
  | 'lost change'
  | 'stale commit'
  | 'lost commit'
  | 'commit after a grant'
  | 'needless stop'
  | 'ignored loss'
  | 'fatal error'
  | 'no recovery';

type Acknowledgement = {
  readonly groupId: string;
  readonly memberEpoch: number;
  readonly atMs: number;
};

/** Compares what members were told with what instances and brokers do later. */
export class Invariants {
  /** The first violation of each kind. */
  readonly violations = new Map<Violation, string>();
  readonly excuses: Excuses = {};
  /** What led to the first violation. */
  history: readonly string[] = [];
  readonly #time: SimulatedTime;
  readonly #trace: Trace;
  readonly #acknowledged = new Map<string, Acknowledgement>();
  readonly #deletedAtMs = new Map<string, number>();
  readonly #releasedMembers = new Set<string>();
  readonly #removedMembers = new Set<string>();
  /** The members that were removed before a group was deleted, after which its epochs start again. */
  readonly #formerMembers = new Set<string>();

  constructor(time: SimulatedTime, trace: Trace) {
    this.#time = time;
    this.#trace = trace;
  }

  report(violation: Violation, detail: string, groupId?: string): void {
    if (this.violations.size === 0) this.history = this.#trace.format(groupId);
    if (!this.violations.has(violation))
      this.violations.set(violation, `${detail} at ${this.#time.nowMs} ms`);
  }

  excuse(id: ExceptionId): void {
    excuse(this.excuses, id);
  }

  acknowledged(groupId: string, memberId: string, memberEpoch: number, sentAtMs: number): void {
    // A late response may come from a group that has been deleted since.
    if (sentAtMs <= (this.#deletedAtMs.get(groupId) ?? -1)) return;
    this.#formerMembers.delete(memberId);
    this.#acknowledged.set(memberId, { groupId, memberEpoch, atMs: this.#time.nowMs });
  }

  writing(record: GroupRecord): void {
    if (record.type === 'currentAssignment' && record.value === null)
      this.#removedMembers.add(record.memberId);
    if (record.type === 'currentAssignment' && record.value?.memberEpoch === STATIC_LEAVE_EPOCH)
      this.#releasedMembers.add(record.memberId);
    if (record.type === 'groupMetadata' && record.value === null) {
      this.#deletedAtMs.set(record.groupId, this.#time.nowMs);
      for (const [memberId, { groupId }] of this.#acknowledged) {
        if (groupId === record.groupId && this.#removedMembers.has(memberId))
          this.#formerMembers.add(memberId);
      }
    }
  }

  /** After a successful load or write, a group must include what was acknowledged before it began. */
  checkGroup(groupId: string, group: Group | undefined, startedAtMs: number): void {
    for (const [memberId, told] of this.#acknowledged) {
      if (told.groupId !== groupId || told.atMs >= startedAtMs) continue;
      if (this.#formerMembers.has(memberId)) continue;
      const member = group?.members.get(memberId);
      // A successor that inherits a member's tasks starts no epoch.
      const removalEpoch = told.memberEpoch + (this.#releasedMembers.has(memberId) ? 0 : 1);
      // A delayed join can bring a removed member back, without an epoch at first.
      const wasRemoved =
        this.#removedMembers.has(memberId) && (group?.groupEpoch ?? 0) >= removalEpoch;
      const storedEpoch = member?.memberEpoch ?? 0;
      const isIncluded = storedEpoch === 0 ? wasRemoved : storedEpoch >= told.memberEpoch;
      if (!isIncluded)
        this.report('lost change', `epoch ${told.memberEpoch} of ${memberId}`, groupId);
    }
  }
}
