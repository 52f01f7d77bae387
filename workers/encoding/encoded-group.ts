import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import type {
  AssignableMember,
  AssignmentRequest,
  GroupProblem,
  TaskReports,
} from '../../machines/model/assignment.ts';
import { invariant } from '../../machines/model/errors.ts';
import type { TasksByRole } from '../../machines/model/tasks.ts';
import type { BufferPool } from '../buffer/buffer-pool.ts';
import {
  at,
  isSet,
  type ProblemSizes,
  type ProblemStats,
  type Workspace,
} from '../buffer/layout.ts';
import { type BufferLease, GroupBuffer } from './group-buffer.ts';
import type { MemberEntry, ProcessEntry } from './member-entry.ts';
import { type MemberChange, MemberReader, type MemberTasks } from './member-tasks.ts';
import { OrderedSet } from './ordered-set.ts';
import type { ProblemView } from './problem-view.ts';
import { StateByTask } from './state-by-task.ts';
import { TaskNumbers } from './task-numbers.ts';
import { encodeTags, writeProcesses } from './write-processes.ts';

type EncodeRequest = AssignmentRequest & Pick<GroupProblem, 'assignToStaleMembers'>;

/** Estimates of heap usage, measured with thousands of groups. */
const GROUP_BYTES = 6_000;
const MEMBER_BYTES = 1_500;
const TASK_BYTES = 48;
const REPLICA_BYTES = 32;

const NO_REPORTS: TaskReports = { taskOffsets: [], taskEndOffsets: [] };

/**
 * Encodes one group's assignment problem incrementally, from one run to the next.
 *
 * Call {@link update} with the new problem, {@link readMembers} until it returns true, and then
 * {@link write}. Diffing the group's persistent maps finds the changed members, and only those are
 * read again. Writing takes time linear in the number of tasks, members and candidates.
 *
 * The output depends only on the latest problem, never on earlier ones.
 */
export class EncodedGroup {
  readonly #view: ProblemView;
  #numbers = new TaskNumbers([]);
  #reader = new MemberReader(this.#numbers);
  #acceptableRecoveryLag = 0n;
  #members: PersistentMap<AssignableMember> = PersistentMap.empty();
  #reports: PersistentMap<TaskReports> = PersistentMap.empty();
  #targets: PersistentMap<TasksByRole> = PersistentMap.empty();
  readonly #entries = new Map<string, MemberEntry>();
  readonly #processes = new Map<string, ProcessEntry>();
  readonly #memberOrder: OrderedSet<MemberEntry>;
  readonly #processOrder: OrderedSet<ProcessEntry>;
  #unread: MemberEntry[] = [];
  /** Members that were added, removed or invalidated since `#state` was last updated. */
  #changed = new Set<MemberEntry>();
  #state: StateByTask;
  readonly #buffer = new GroupBuffer();
  /** The members that `#state` reflects, and their tasks, by member number. */
  #indexedMembers: readonly MemberEntry[] = [];
  #memberTasks: MemberTasks[] = [];
  /** The cached value of {@link installed}, or undefined if it must be rebuilt. */
  #installed: readonly (TasksByRole | undefined)[] | undefined;
  /** The number of members at each topology epoch. */
  readonly #topologyEpochs = new Map<number, number>();

  constructor(view: ProblemView) {
    this.#view = view;
    this.#memberOrder = new OrderedSet(view.order);
    this.#processOrder = new OrderedSet(view.order);
    this.#state = this.#newState();
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  /** Member ids, indexed by member number. */
  get memberIds(): readonly string[] {
    return this.#memberOrder.ids;
  }

  /** Each member's current target assignment, indexed by member number. */
  get installed(): readonly (TasksByRole | undefined)[] {
    return this.#installed ?? [];
  }

  get numbers(): TaskNumbers {
    return this.#numbers;
  }

  /** Estimated memory usage, excluding the persistent maps that it references. */
  get bytes(): number {
    const replicas = this.#state.ownedCount + this.#state.candidateCount;
    return (
      GROUP_BYTES +
      this.#entries.size * MEMBER_BYTES +
      this.#numbers.count * TASK_BYTES +
      replicas * REPLICA_BYTES +
      this.#state.bytes +
      this.#buffer.bytes
    );
  }

  /**
   * Records the differences from the previous problem, and queues changed members for
   * {@link readMembers}.
   */
  update(problem: GroupProblem): void {
    const isSameTopology = this.#numbers.matches(problem.subtopologies);
    if (!isSameTopology) {
      this.#numbers = new TaskNumbers(problem.subtopologies);
      this.#reader = new MemberReader(this.#numbers);
      this.#state = this.#newState();
      for (const entry of this.#indexedMembers) entry.indexedTasks = undefined;
    }
    if (!isSameTopology || this.#acceptableRecoveryLag !== problem.acceptableRecoveryLag) {
      this.#acceptableRecoveryLag = problem.acceptableRecoveryLag;
      this.#unread = [];
      for (const entry of this.#entries.values()) this.#invalidate(entry);
    }
    this.#members.forEachChange(problem.members, (memberId, before, after) => {
      this.#updateMember(memberId, before, after, problem);
    });
    this.#members = problem.members;
    this.#reports.forEachChange(problem.reports, (memberId, _, after) => {
      const entry = this.#entries.get(memberId);
      if (entry !== undefined) this.#updateReports(entry, after ?? NO_REPORTS);
    });
    this.#reports = problem.reports;
    this.#targets.forEachChange(problem.targets, (memberId, _, after) => {
      const entry = this.#entries.get(memberId);
      if (entry === undefined) return;
      entry.target = after;
      this.#installed = undefined;
    });
    this.#targets = problem.targets;
  }

  /**
   * Converts the tasks and offsets of changed members to task numbers.
   *
   * @param budget The approximate number of members and tasks to process in this call.
   * @returns Whether all members have been read.
   */
  readMembers(budget = Infinity): boolean {
    let remaining = budget;
    while (remaining > 0) {
      const entry = this.#unread.pop();
      if (entry === undefined) break;
      if (entry.tasks !== undefined || this.#entries.get(entry.id) !== entry) continue;
      entry.tasks = this.#view.read(
        this.#reader,
        entry.member,
        entry.reports,
        this.#acceptableRecoveryLag,
      );
      remaining -= 1 + entry.tasks.active.length + entry.tasks.tasks.length;
    }
    return this.#unread.length === 0;
  }

  /**
   * Performs the most expensive part of {@link write} in advance, so that the caller can yield in
   * between. All members must have been read.
   */
  updateIndex(): void {
    this.#updateState(this.#memberOrder.items);
  }

  /**
   * Writes the problem to a buffer that the caller must release. All members must have been read.
   */
  write(request: EncodeRequest, algorithm: number, buffers: BufferPool): BufferLease {
    const members = this.#memberOrder.items;
    const processes =
      this.#view.orderProcesses?.(members.map(({ process }) => process)) ??
      this.#processOrder.items;
    const { rackAwareAssignmentTags } = request;
    const tags = encodeTags(members, processes, rackAwareAssignmentTags);
    this.#updateState(members);
    this.#installed ??= members.map(({ target }) => target);
    const stale = request.assignToStaleMembers
      ? 0
      : members.length - (this.#topologyEpochs.get(request.topologyEpoch) ?? 0);
    const size: ProblemSizes = {
      subtopologies: this.#numbers.subtopologyIds.length,
      tasks: this.#numbers.count,
      members: members.length,
      processes: processes.length,
      numStandbyReplicas: request.numStandbyReplicas,
      standbysPerTask: Math.max(0, Math.min(request.numStandbyReplicas, processes.length - 1)),
      tagKeys: rackAwareAssignmentTags.length,
      tagGroups: tags.groupCount,
      candidates: this.#state.candidateCount,
    };
    const stats: ProblemStats = {
      algorithm,
      heldTasks: this.#state.ownedCount,
      replicaCandidates: this.#state.replicaCount,
      staleMembers: stale,
      acceptableRecoveryLag: Math.min(Number(this.#acceptableRecoveryLag), 2 ** 31 - 1),
    };
    const lease = this.#buffer.acquire(size, stats, buffers);
    const { workspace } = lease;
    workspace.subtopologyStart.set(this.#numbers.base);
    workspace.subtopologyOf.set(this.#numbers.subtopologyOf);
    workspace.stateful.set(this.#numbers.stateful);
    this.#state.writeTo(workspace);
    workspace.isStale.fill(0);
    if (stale > 0) markStaleMembers(workspace, members, request.topologyEpoch);
    workspace.tagValue.set(tags.values);
    if (tags.groups === undefined) workspace.tagGroup.fill(0);
    else workspace.tagGroup.set(tags.groups);
    writeProcesses(workspace, members, processes, this.#view);
    return lease;
  }

  #updateMember(
    memberId: string,
    before: AssignableMember | undefined,
    after: AssignableMember | undefined,
    { reports, targets }: GroupProblem,
  ): void {
    const entry = this.#entries.get(memberId);
    if (before?.topologyEpoch !== after?.topologyEpoch) {
      this.#countEpoch(before?.topologyEpoch, -1);
      this.#countEpoch(after?.topologyEpoch, 1);
    }
    if (after === undefined) {
      if (entry === undefined) return;
      this.#entries.delete(memberId);
      this.#memberOrder.remove(entry);
      this.#changed.add(entry);
      this.#leaveProcess(entry.process);
      return;
    }
    if (entry === undefined) {
      const process = this.#joinProcess(after.processId);
      const added: MemberEntry = {
        id: memberId,
        member: after,
        reports: reports.get(memberId) ?? NO_REPORTS,
        tasks: undefined,
        process,
        number: -1,
        indexedTasks: undefined,
        target: targets.get(memberId),
      };
      this.#entries.set(memberId, added);
      this.#memberOrder.add(added);
      this.#invalidate(added);
      return;
    }
    entry.member = after;
    if (entry.process.id !== after.processId) {
      this.#leaveProcess(entry.process);
      entry.process = this.#joinProcess(after.processId);
    }
    if (before?.assigned !== after.assigned) this.#invalidate(entry);
  }

  #updateReports(entry: MemberEntry, reports: TaskReports): void {
    const { taskOffsets, taskEndOffsets } = entry.reports;
    const hasChanged =
      taskOffsets !== reports.taskOffsets || taskEndOffsets !== reports.taskEndOffsets;
    entry.reports = reports;
    if (hasChanged) this.#invalidate(entry);
  }

  #countEpoch(topologyEpoch: number | undefined, delta: 1 | -1): void {
    if (topologyEpoch === undefined) return;
    const count = (this.#topologyEpochs.get(topologyEpoch) ?? 0) + delta;
    if (count > 0) this.#topologyEpochs.set(topologyEpoch, count);
    else this.#topologyEpochs.delete(topologyEpoch);
  }

  #joinProcess(id: string): ProcessEntry {
    let process = this.#processes.get(id);
    if (process === undefined) {
      process = { id, number: 0, memberCount: 0 };
      this.#processes.set(id, process);
      this.#processOrder.add(process);
    }
    process.memberCount++;
    return process;
  }

  #leaveProcess(process: ProcessEntry): void {
    process.memberCount--;
    if (process.memberCount > 0) return;
    this.#processes.delete(process.id);
    this.#processOrder.remove(process);
  }

  #invalidate(entry: MemberEntry): void {
    entry.tasks = undefined;
    this.#unread.push(entry);
    this.#changed.add(entry);
  }

  #newState(): StateByTask {
    const { stateful, subtopologyOf, count } = this.#numbers;
    return new StateByTask(count, {
      isStateful: (task) => isSet(stateful, at(subtopologyOf, task)),
      firstClaimWins: this.#view.firstClaimWins,
      notStartedScore: this.#view.notStartedScore,
      withLostClaims: (memberTasks, member, tasks) => {
        const { reports } = this.#memberOrder.items[member] as MemberEntry;
        return this.#reader.withLostClaims(
          memberTasks,
          tasks,
          reports,
          this.#acceptableRecoveryLag,
        );
      },
    });
  }

  #updateState(members: readonly MemberEntry[]): void {
    const changed = [...this.#changed].map((entry) => ({
      entry,
      before: entry.indexedTasks,
      beforeNumber: entry.number,
    }));
    const renumbered = members === this.#indexedMembers ? undefined : this.#renumber(members);
    const changes = changed.map(({ entry, before, beforeNumber }): MemberChange => {
      const after = entry.number === -1 ? undefined : tasksOf(entry);
      entry.indexedTasks = after;
      return { before, beforeNumber, after, afterNumber: entry.number };
    });
    this.#changed = new Set();
    if (renumbered !== undefined) {
      this.#memberTasks = members.map(tasksOf);
    } else {
      for (const { after, afterNumber } of changes) {
        if (after) this.#memberTasks[afterNumber] = after;
      }
    }
    this.#indexedMembers = members;
    this.#state.update(this.#memberTasks, changes, renumbered);
  }

  /**
   * Assigns member numbers.
   *
   * @returns A mapping from old to new numbers (-1 for a removed member), or undefined if every
   *   previous member keeps its number.
   */
  #renumber(members: readonly MemberEntry[]): Int32Array | undefined {
    this.#installed = undefined;
    const before = this.#indexedMembers;
    for (let m = 0; m < before.length; m++) (before[m] as MemberEntry).number = -1;
    for (let m = 0; m < members.length; m++) (members[m] as MemberEntry).number = m;
    let isSame = true;
    const renumbered = new Int32Array(before.length);
    for (let m = 0; m < before.length; m++) {
      const { number } = before[m] as MemberEntry;
      renumbered[m] = number;
      isSame &&= number === m;
    }
    return isSame ? undefined : renumbered;
  }
}

function tasksOf({ tasks }: MemberEntry): MemberTasks {
  invariant(tasks !== undefined, 'every member is read before the problem is written');
  return tasks;
}

/** Marks the members with a stale topology epoch, which must not receive new tasks. */
function markStaleMembers(
  { isStale }: Workspace,
  members: readonly MemberEntry[],
  topologyEpoch: number,
): void {
  for (let m = 0; m < members.length; m++) {
    if ((members[m] as MemberEntry).member.topologyEpoch !== topologyEpoch) isStale[m] = 1;
  }
}
