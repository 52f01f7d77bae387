// A complete custom assignor. See docs/reference/assignors.md#custom-assignors for how to register it.

/** @import { Assignor, Member, Task } from 'headgate/assignor' */

/**
 * Places stateful tasks on members with the client tag `disk=nvme`, if there are any.
 *
 * Ties go to a member below its quota, then to the current owner, then to a member with a caught-up
 * replica, then to the least loaded member. Existing standbys are kept, up to the quota, before new
 * ones are placed. The cost is O(tasks * members), which suits a few hundred of each.
 *
 * @type {Assignor}
 */
export default function nvmeFirst({ tasks, members, standbysPerTask }) {
  const statefulTasks = tasks.filter((task) => task.stateful);
  const quota = {
    active: Math.ceil(tasks.length / members.length),
    standby: Math.ceil((statefulTasks.length * standbysPerTask) / members.length),
  };
  /** @type {Map<string, { active: string[], standby: string[] }>} */
  const assignment = new Map(
    members.map(({ memberId }) => [memberId, { active: [], standby: [] }]),
  );
  /** @type {Map<string, Set<string>>} */
  const processesOf = new Map(tasks.map(({ taskId }) => [taskId, new Set()]));

  /** Returns a member's sort key for a task, most significant criterion first. Lower is better. */
  const ranks = (
    /** @type {Task} */ task,
    /** @type {'active' | 'standby'} */ role,
    /** @type {Member} */ member,
  ) => {
    const assigned = assignment.get(member.memberId) ?? { active: [], standby: [] };
    const replica = task.copies.find(({ memberId }) => memberId === member.memberId);
    return [
      task.stateful && member.clientTags.disk !== 'nvme' ? 1 : 0,
      assigned[role].length >= quota[role] ? 1 : 0,
      task.activeOn === member.memberId ? 0 : replica?.caughtUp ? 1 : replica ? 2 : 3,
      assigned.active.length + assigned.standby.length,
    ];
  };

  /** Assigns the task to the best candidate whose process does not already have it, if any. */
  const place = (
    /** @type {Task} */ task,
    /** @type {'active' | 'standby'} */ role,
    /** @type {(member: Member) => boolean} */ isCandidate,
  ) => {
    const processes = processesOf.get(task.taskId);
    const eligible = members.filter(
      (member) =>
        isCandidate(member) &&
        !processes?.has(member.processId) &&
        (member.takesNewTasks || member[role].includes(task.taskId)),
    );
    const [first] = eligible;
    if (first === undefined) return;
    const better = (/** @type {Member} */ a, /** @type {Member} */ b) =>
      compare(ranks(task, role, a), ranks(task, role, b)) <= 0 ? a : b;
    const best = eligible.reduce(better, first);
    processes?.add(best.processId);
    assignment.get(best.memberId)?.[role].push(task.taskId);
  };

  // Place stateful tasks first, because they are the most expensive to move.
  for (const task of statefulTasks) place(task, 'active', () => true);
  for (const task of tasks) if (!task.stateful) place(task, 'active', () => true);

  const needsStandby = (/** @type {Task} */ task) =>
    (processesOf.get(task.taskId)?.size ?? 0) < 1 + standbysPerTask;
  for (let i = 0; i < standbysPerTask; i++) {
    for (const task of statefulTasks) {
      place(task, 'standby', (member) => {
        const [slow, full] = ranks(task, 'standby', member);
        return member.standby.includes(task.taskId) && slow === 0 && full === 0;
      });
    }
  }
  for (let i = 0; i < standbysPerTask; i++) {
    for (const task of statefulTasks) if (needsStandby(task)) place(task, 'standby', () => true);
  }
  return assignment;
}

/** Compares two lists of numbers lexicographically. */
function compare(/** @type {number[]} */ a, /** @type {number[]} */ b) {
  for (const [i, rank] of a.entries()) if (rank !== b[i]) return rank - (b[i] ?? 0);
  return 0;
}
