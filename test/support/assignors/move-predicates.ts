import type {
  AssignmentMember,
  AssignmentProblem,
  AssignmentResult,
} from '../../../machines/model/assignment.ts';
import {
  DEPARTURE_REASONS,
  type MoveReason,
  PLACEMENT_REASONS,
} from '../../../machines/model/assignment-analysis.ts';
import { taskKey } from '../../../machines/model/task-list.ts';
import type { TaskList, TaskOffset } from '../../../machines/model/tasks.ts';
import type { ExplainedMove } from './analyze.ts';

type DepartureReason = (typeof DEPARTURE_REASONS)[number];
type PlacementReason = (typeof PLACEMENT_REASONS)[number];

type MemberOutcome = {
  readonly member: AssignmentMember;
  readonly assigned: AssignmentResult['members'][number];
};

/**
 * A slow, independent oracle for move reasons, written from the definitions in `DEPARTURE_REASONS`
 * and `PLACEMENT_REASONS`. The problem must have passed through `withoutDuplicateClaims`.
 */
export class MovePredicates {
  readonly #problem: AssignmentProblem;
  readonly #outcomes: readonly MemberOutcome[];
  readonly #kinds = new Map<
    string,
    { readonly subtopologyId: string; readonly stateful: boolean }
  >();
  readonly #keyCache = new WeakMap<TaskList, readonly string[]>();

  constructor(problem: AssignmentProblem, result: AssignmentResult) {
    this.#problem = problem;
    this.#outcomes = problem.members.map((member, i) => ({
      member,
      assigned: result.members[i] ?? { active: [], standby: [] },
    }));
    for (const { subtopologyId, taskCount, stateful } of problem.subtopologies) {
      for (let partition = 0; partition < taskCount; partition++) {
        this.#kinds.set(taskKey(subtopologyId, partition), { subtopologyId, stateful });
      }
    }
  }

  /** Lists every task that is new to its member, formatted as `active 0_1 A`. */
  expectedMoves(): string[] {
    const moves = this.#outcomes.flatMap(({ member, assigned }) => [
      ...this.#taskKeys(assigned.active)
        .filter((task) => !this.#taskKeys(member.active).includes(task))
        .map((task) => `active ${task} ${member.memberId}`),
      ...this.#taskKeys(assigned.standby)
        .filter((task) => !this.#taskKeys(member.standby).includes(task))
        .map((task) => `standby ${task} ${member.memberId}`),
    ]);
    return moves.sort();
  }

  /** Returns the first departure reason and the first placement reason that apply to the move. */
  reasonFor({ task, role, to }: Omit<ExplainedMove, 'why'>): Partial<MoveReason> {
    const receiver = this.#outcomes.find(({ member }) => member.memberId === to);
    const leaving = DEPARTURE_REASONS.find((reason) =>
      role === 'active'
        ? this.#isActiveDeparture(task, reason)
        : receiver !== undefined && this.#isStandbyDeparture(task, receiver, reason),
    );
    const landing = PLACEMENT_REASONS.find((reason) =>
      this.#isPlacement(task, role, receiver, reason),
    );
    return { ...(leaving && { leaving }), ...(landing && { landing }) };
  }

  #isActiveDeparture(task: string, leaving: DepartureReason): boolean {
    const holder = this.#problem.members.find(({ active }) =>
      this.#taskKeys(active).includes(task),
    );
    const { subtopologyId, stateful } = this.#kind(task);
    if (holder === undefined) {
      const hasKnownState = this.#problem.members.some((member) => this.#hasState(member, task));
      return leaving === (stateful && !hasKnownState ? 'unheard' : 'unowned');
    }
    const process = this.#problem.members.filter(
      (candidate) => candidate.processId === holder.processId,
    );
    const participants = process.filter((candidate) => this.#participates(candidate)).length;
    const held = (
      members: readonly AssignmentMember[],
      predicate: (task: string) => boolean,
    ): number => members.flatMap(({ active }) => this.#taskKeys(active).filter(predicate)).length;
    const all = (predicate: (task: string) => boolean): number =>
      [...this.#kinds.keys()].filter(predicate).length;
    const isAbove = (
      members: readonly AssignmentMember[],
      shares: number,
      predicate: (task: string) => boolean,
    ): boolean => {
      const count = held(members, predicate);
      return count > 1 && count * this.#participantCount() > all(predicate) * shares;
    };
    const any = (): boolean => true;
    const isStateful = (key: string): boolean => this.#kind(key).stateful;
    const inSubtopology = (key: string): boolean => this.#kind(key).subtopologyId === subtopologyId;
    switch (leaving) {
      case 'staleOwner':
        return this.#isStale(holder);
      case 'aboveStatefulShare':
        return stateful && isAbove([holder], 1, isStateful);
      case 'aboveShare':
        return isAbove([holder], 1, any);
      case 'processAboveShare':
        return (
          isAbove(process, participants, any) ||
          (stateful && isAbove(process, participants, isStateful))
        );
      case 'aboveSubtopologyShare':
        return isAbove([holder], 1, inSubtopology) || isAbove(process, participants, inSubtopology);
      case 'ownerFull': {
        const assigned = this.#outcomes.find(({ member }) => member === holder)?.assigned;
        return (
          (this.#taskKeys(assigned?.active ?? []).length + 1) * this.#participantCount() >
          this.#kinds.size
        );
      }
      default:
        return leaving === 'assignor';
    }
  }

  #isStandbyDeparture(task: string, receiver: MemberOutcome, leaving: DepartureReason): boolean {
    const holders = this.#outcomes.filter(({ member }) =>
      this.#taskKeys(member.standby).includes(task),
    );
    const now = this.#outcomes.filter(({ assigned }) =>
      this.#taskKeys(assigned.standby).includes(task),
    );
    const former = holders.filter((candidate) => !now.includes(candidate));
    const owner = this.#ownerOf(task);
    switch (leaving) {
      case 'tooFewCopies':
        return holders.length < now.length;
      case 'copyPromoted':
        return former.some(({ member }) => member.processId === owner?.member.processId);
      case 'sameTags':
        return former.some(({ member }) => {
          const others = [owner, ...now].filter(
            (candidate) => candidate !== undefined && candidate !== receiver,
          );
          return this.#problem.rackAwareAssignmentTags.some((tag) => {
            const isNew = (candidate: AssignmentMember): boolean =>
              this.#tag(candidate, tag) !== undefined &&
              others.every((other) => this.#tag(other?.member, tag) !== this.#tag(candidate, tag));
            return isNew(receiver.member) && !isNew(member);
          });
        });
      case 'holderFull':
        return former.some((candidate) => this.#countTasks(candidate) + 1 > this.#taskShare());
      default:
        return leaving === 'assignor';
    }
  }

  #isPlacement(
    task: string,
    role: ExplainedMove['role'],
    receiver: MemberOutcome | undefined,
    landing: PlacementReason,
  ): boolean {
    if (receiver === undefined) return false;
    const { member, assigned } = receiver;
    const siblings = this.#problem.members.filter(
      (candidate) => candidate.processId === member.processId && candidate !== member,
    );
    const holds = (candidate: AssignmentMember): boolean =>
      [candidate.active, candidate.standby, candidate.warmup].some((list) =>
        this.#taskKeys(list).includes(task),
      );
    const { stateful } = this.#kind(task);
    switch (landing) {
      case 'wasActive':
        return role === 'standby' && this.#taskKeys(member.active).includes(task);
      case 'hadStandby':
        return role === 'active' && this.#taskKeys(member.standby).includes(task);
      case 'hadWarmup':
        return this.#taskKeys(member.warmup).includes(task);
      case 'processHad':
        return siblings.some(holds);
      case 'onDisk':
        return (
          stateful &&
          !holds(member) &&
          [member, ...siblings].some((candidate) => reports(candidate, task))
        );
      case 'newTags': {
        const others = [this.#ownerOf(task), ...this.#outcomes].filter(
          (candidate) =>
            candidate !== undefined &&
            candidate !== receiver &&
            (candidate === this.#ownerOf(task) ||
              this.#taskKeys(candidate.assigned.standby).includes(task)),
        );
        return (
          role === 'standby' &&
          this.#problem.rackAwareAssignmentTags.some(
            (tag) =>
              this.#tag(member, tag) !== undefined &&
              others.every((other) => this.#tag(other?.member, tag) !== this.#tag(member, tag)),
          )
        );
      }
      case 'belowShare': {
        if (role === 'standby') return this.#countTasks(receiver) - 1 < this.#taskShare();
        const counted = this.#taskKeys(assigned.active).filter(
          (key) => !stateful || this.#kind(key).stateful,
        );
        const all = [...this.#kinds.values()].filter((kind) => !stateful || kind.stateful);
        return (counted.length - 1) * this.#participantCount() < all.length;
      }
      case 'noOtherProcess': {
        const eligible = this.#problem.members.filter((candidate) => !this.#isStale(candidate));
        return (
          role === 'standby' &&
          eligible.every((candidate) =>
            this.#outcomes.some(
              (other) =>
                other.member.processId === candidate.processId &&
                this.#taskKeys([...other.assigned.active, ...other.assigned.standby]).includes(
                  task,
                ),
            ),
          )
        );
      }
      default:
        return landing === 'assignor';
    }
  }

  #taskKeys(list: TaskList): readonly string[] {
    const keys = this.#keyCache.get(list) ?? this.#computeTaskKeys(list);
    this.#keyCache.set(list, keys);
    return keys;
  }

  #computeTaskKeys(list: TaskList): readonly string[] {
    return list
      .flatMap(({ subtopologyId, partitions }) =>
        partitions.map((partition) => taskKey(subtopologyId, partition)),
      )
      .filter((task) => this.#kinds.has(task));
  }

  #kind(task: string) {
    return this.#kinds.get(task) ?? { subtopologyId: '', stateful: false };
  }

  #ownerOf(task: string): MemberOutcome | undefined {
    return this.#outcomes.find(({ assigned }) => this.#taskKeys(assigned.active).includes(task));
  }

  #hasState(member: AssignmentMember, task: string): boolean {
    return (
      this.#taskKeys([...member.standby, ...member.warmup]).includes(task) || reports(member, task)
    );
  }

  #isStale(member: AssignmentMember): boolean {
    return member.topologyEpoch !== this.#problem.topologyEpoch;
  }

  #participates(member: AssignmentMember): boolean {
    const after = this.#outcomes.find((outcome) => outcome.member === member);
    return !this.#isStale(member) || this.#taskKeys(after?.assigned.active ?? []).length > 0;
  }

  #participantCount(): number {
    return this.#problem.members.filter((member) => this.#participates(member)).length;
  }

  #countTasks({ assigned }: MemberOutcome): number {
    return this.#taskKeys([...assigned.active, ...assigned.standby]).length;
  }

  #taskShare(): number {
    return (
      this.#outcomes.reduce((sum, outcome) => sum + this.#countTasks(outcome), 0) /
      this.#participantCount()
    );
  }

  /** A process uses the tags of its member with the lowest id. */
  #tag(member: AssignmentMember | undefined, tag: string): string | undefined {
    const [first] = this.#problem.members
      .filter(({ processId }) => processId === member?.processId)
      .toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1));
    return first?.clientTags.find(({ key }) => key === tag)?.value;
  }
}

function reports({ taskOffsets }: AssignmentMember, task: string): boolean {
  return taskOffsets.some(
    (report: TaskOffset) => taskKey(report.subtopologyId, report.partition) === task,
  );
}
