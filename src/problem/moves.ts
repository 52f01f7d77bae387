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

/**
 * One replica that an assignment adds, moves or drops. The field names and values are part of the
 * output of `headgate assign --json`.
 */
export type Move = {
  /** The task id, such as `0_2`. */
  readonly task: string;
  readonly role: 'active' | 'standby';
  /** The previous owner, or null if the replica is new. */
  readonly from: string | null;
  /** Whether the previous owner has left the group. */
  readonly hasLeft: boolean;
  /** The new owner, or null if the replica is dropped. */
  readonly to: string | null;
  /** Null if the replica is dropped or the assignment was not analyzed. */
  readonly reason: MoveReason | null;
  /** Null if the replica has a new owner or the reason for dropping it is unknown. */
  readonly dropped: DropReason | null;
  /** Whether the target assignment saved in the problem file already includes this move. */
  readonly isUnderWay: boolean;
};

/**
 * The reason why a replica has no new owner.
 *
 * - `heldTwice`: several members claimed the active task, and another one owns it now.
 * - `runsThere`: the standby's process gets the task in another role or on another member.
 * - `stateless`: the task has no state, so it needs no standby.
 * - `enoughCopies`: the task already has the configured number of standbys.
 * - `tooFewProcesses`: the task needs more standbys, but every process already has a replica.
 */
export type DropReason =
  'heldTwice' | 'runsThere' | 'stateless' | 'enoughCopies' | 'tooFewProcesses';

/**
 * Lists the differences between the members' current tasks and an assignment, sorted by task with
 * the active before the standbys. Old and new owners are paired in member id order, with departed
 * members last. Warm-up tasks are ignored, because assignors do not place them.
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
  // The sort is stable, so each active task stays ahead of its standbys.
  return sortByTask(moves).map(({ move }) => move);
}

type TaskId = { readonly subtopologyId: string; readonly partition: number };

function sortByTask<T extends TaskId>(items: readonly T[]): readonly T[] {
  return items.toSorted(
    (a, b) => byCodeUnits(a.subtopologyId, b.subtopologyId) || a.partition - b.partition,
  );
}

/** Returns the member that has each active task in the saved target assignment, by task id. */
export function plannedOwners({ members }: ProblemFile): ReadonlyMap<string, string | undefined> {
  const planned = indexOwners(members.map(({ id, target }) => [id, taskListOf(target?.active)]));
  return new Map(Array.from(planned, ([task, { memberIds }]) => [task, memberIds[0]]));
}

/** Lists the active tasks that several members claim, sorted by task and then by member id. */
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

/** Maps each task id to the members that have the task, sorted by member id. */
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
