import type { GroupResult } from '../../machines/model/assignment.ts';
import type {
  AssignmentAnalysis,
  MoveReason,
  MoveReasons,
} from '../../machines/model/assignment-analysis.ts';
import { byCodeUnits } from '../../machines/model/ids.ts';
import { forEachTask, taskKey } from '../../machines/model/task-list.ts';
import type { TaskList } from '../../machines/model/tasks.ts';
import { type ProblemFile, taskListOf } from './problem-file.ts';

/** A task that a result puts elsewhere. */
export type Move = {
  /** As people write it, `0_2`. */
  readonly task: string;
  readonly role: 'active' | 'standby';
  /** Who has it; null: nobody has. */
  readonly from: string | null;
  /** The one who has it left before. */
  readonly hasLeft: boolean;
  /** Who is to have it; null: nobody is. */
  readonly to: string | null;
  /** Null: nobody is to have it, or whoever assigned did not look back. */
  readonly reason: MoveReason | null;
  /** Why nobody is to have it; null: somebody is, or it cannot be said. */
  readonly dropped: DropReason | null;
  /** Who is to have it is so by the target that was kept with the problem. */
  readonly isUnderWay: boolean;
};

/**
 * Of an active task: `heldTwice` several members have it. Of a standby: `runsThere` its process is to have the task in another
 * role, or with another member; `stateless` the task has no state; `enoughCopies` there are as many standbys as there are to be;
 * `tooFewProcesses` there are not, since every process has a copy.
 */
export type DropReason =
  | 'heldTwice'
  | 'runsThere'
  | 'stateless'
  | 'enoughCopies'
  | 'tooFewProcesses';

/**
 * What a result changes of what members have, in the order of tasks, an active before its copies. Copies that go and
 * copies that come are put together in the order of members' ids; who left gives last. Warm-ups are no matter of a result.
 */
export function findMoves(
  problem: ProblemFile,
  { memberIds, targets }: Pick<GroupResult, 'memberIds' | 'targets'>,
  analysis?: AssignmentAnalysis,
): readonly Move[] {
  const ownersAfter = (role: Move['role']) =>
    indexOwners(memberIds.map((id, index) => [id, targets.at(index)?.[role] ?? []]));
  const result = { active: ownersAfter('active'), standby: ownersAfter('standby') };
  const explainDrop = createDropExplainer(problem, result);
  const moves = (['active', 'standby'] as const).flatMap((role) => {
    const before = indexOwners(
      problem.members.map((member) => [member.id, taskListOf(member[role])]),
    );
    const departed = indexOwners(
      (problem.departed ?? []).map((member) => [member.id, taskListOf(member[role])]),
    );
    const planned = indexOwners(
      problem.members.map((member) => [member.id, taskListOf(member.target?.[role])]),
    );
    const after = result[role];
    return [...new Map([...before, ...departed, ...after]).values()].flatMap((owners) => {
      const { task, subtopologyId, partition } = owners;
      const oldOwners = before.get(task)?.memberIds ?? [];
      const newOwners = after.get(task)?.memberIds ?? [];
      const added = newOwners.filter((id) => !oldOwners.includes(id));
      const removed = oldOwners.filter((id) => !newOwners.includes(id));
      const sources = [
        ...removed.map((from) => ({ from, hasLeft: false })),
        ...(departed.get(task)?.memberIds ?? []).map((from) => ({ from, hasLeft: true })),
      ];
      return Array.from({ length: Math.max(sources.length, added.length) }, (_, index) => {
        const source = sources[index] ?? { from: null, hasLeft: false };
        const to = added[index] ?? null;
        const reason = reasonOf(analysis?.reasons, { role, to, subtopologyId, partition });
        const dropped =
          to === null ? explainDrop({ task, subtopologyId, role, from: source.from }) : null;
        const isUnderWay = to !== null && planned.get(task)?.memberIds.includes(to) === true;
        const move = { task, role, ...source, to, reason, dropped, isUnderWay };
        return { subtopologyId, partition, move };
      });
    });
  });
  // The order of roles is kept.
  return sortByTask(moves).map(({ move }) => move);
}

type TaskId = { readonly subtopologyId: string; readonly partition: number };

function sortByTask<T extends TaskId>(items: readonly T[]): readonly T[] {
  return items.toSorted(
    (a, b) => byCodeUnits(a.subtopologyId, b.subtopologyId) || a.partition - b.partition,
  );
}

/** Active tasks that several members have, in the order of tasks; the members by id. */
export function contestedActives({
  members,
}: ProblemFile): readonly { readonly task: string; readonly memberIds: readonly string[] }[] {
  const ownersByTask = indexOwners(members.map(({ id, active }) => [id, taskListOf(active)]));
  return sortByTask([...ownersByTask.values()].filter(({ memberIds }) => memberIds.length > 1)).map(
    ({ task, memberIds }) => ({
      task,
      memberIds,
    }),
  );
}

function createDropExplainer(
  { configs, topology, members, departed = [] }: ProblemFile,
  result: Readonly<Record<Move['role'], ReadonlyMap<string, TaskOwners>>>,
): (
  dropped: Pick<TaskOwners, 'task' | 'subtopologyId'> & Pick<Move, 'role' | 'from'>,
) => DropReason | null {
  const processes = new Map([...departed, ...members].map(({ id, process }) => [id, process]));
  const statefulIds = new Set(topology.filter(({ stateful }) => stateful).map(({ id }) => id));
  return ({ task, subtopologyId, role, from }) => {
    const owners = result.active.get(task)?.memberIds ?? [];
    if (role === 'active') return owners.length > 0 ? 'heldTwice' : null;
    const standbys = result.standby.get(task)?.memberIds ?? [];
    const process = processes.get(from ?? '');
    if ([...owners, ...standbys].some((id) => processes.get(id) === process)) return 'runsThere';
    if (!statefulIds.has(subtopologyId)) return 'stateless';
    if (standbys.length >= (configs?.numStandbyReplicas ?? 0)) return 'enoughCopies';
    const replicaProcesses = new Set([...owners, ...standbys].map((id) => processes.get(id)));
    const isOnEveryProcess = members.every((member) => replicaProcesses.has(member.process));
    return isOnEveryProcess ? 'tooFewProcesses' : null;
  };
}

function reasonOf(
  reasons: MoveReasons | undefined,
  { role, to, subtopologyId, partition }: Pick<Move, 'role' | 'to'> & TaskId,
): MoveReason | null {
  if (reasons === undefined || to === null) return null;
  const reasonByPartition =
    role === 'active' ? reasons.forActives(subtopologyId) : reasons.forStandbys(to, subtopologyId);
  return reasonByPartition(partition) ?? null;
}

type TaskOwners = TaskId & { readonly task: string; readonly memberIds: string[] };

/** Where tasks are, members in the order of their ids. */
function indexOwners(
  lists: readonly (readonly [memberId: string, tasks: TaskList])[],
): ReadonlyMap<string, TaskOwners> {
  const ownersByTask = new Map<string, TaskOwners>();
  for (const [memberId, tasks] of lists.toSorted(([a], [b]) => byCodeUnits(a, b))) {
    forEachTask(tasks, (subtopologyId, partition) => {
      const task = taskKey(subtopologyId, partition);
      const owners = ownersByTask.get(task) ?? { task, subtopologyId, partition, memberIds: [] };
      owners.memberIds.push(memberId);
      ownersByTask.set(task, owners);
    });
  }
  return ownersByTask;
}
