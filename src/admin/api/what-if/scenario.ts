import { randomUUID } from 'node:crypto';
import { PersistentMap } from '../../../../machines/lib/persistent-map.ts';
import type { AssignableMember, GroupProblem } from '../../../../machines/model/assignment.ts';
import { ASSIGNORS } from '../../../../machines/model/assignors.ts';
import type { Group } from '../../../../machines/model/group.ts';
import { NO_TASKS_BY_ROLE } from '../../../../machines/model/tasks.ts';
import type { KeyValue } from '../../../../machines/model/topology.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import { HttpError } from '../../http-error.ts';
import type { ProcessRow, WhatIfRequest, WhatIfResponse } from '../types.ts';
import { membersView } from '../views/members.ts';

/**
 * The assignor pool caches its input by group id. What-if runs use an id that no real group can have,
 * so that they do not overwrite a real group's entry.
 */
export const SCENARIO_GROUP_ID = '';
const MEMBERS_MAX = 5_000;
const REPLICAS_MAX = 100_000;

/** A group after a hypothetical change. */
export type Scenario = {
  /** The unchanged group. */
  readonly group: Group;
  readonly problem: GroupProblem;
  readonly standbys: number;
  /** The processes that are in the group, but not in the assignor's input. */
  readonly draining: ReadonlySet<string>;
  /** The current and added processes, including those that the scenario removes. */
  readonly processes: readonly Omit<WhatIfResponse['processes'][number], 'before' | 'after'>[];
  /** The display names of the members of those processes, by member id. */
  readonly memberNames: ReadonlyMap<string, string>;
};

/** Applies a what-if request to a copy of `live`, the group's current assignor input. */
export function* buildScenario(
  group: Group,
  live: GroupProblem,
  request: WhatIfRequest,
): Work<Scenario> {
  const current = yield* membersView(group);
  const {
    addInstances = 0,
    threads = medianThreads(current.processes),
    standbys = live.numStandbyReplicas,
    assignor = live.assignor,
  } = request;
  const removed = new Set(request.removeProcesses);
  validateAssignor(assignor);
  validateRemovals(removed, current.processes);
  // The assignor's input omits draining processes.
  const assignable = new Set(Array.from(live.members.values(), ({ processId }) => processId));
  const kept = current.processes.filter(
    ({ processId }) => assignable.has(processId) && !removed.has(processId),
  );
  // Limit the standby count to what can be placed: each replica of a task needs its own process.
  // With a higher count, the simulation would log a warning.
  const numStandbyReplicas = Math.min(standbys, kept.length + addInstances - 1);
  validateSize(
    live,
    kept.reduce((sum, process) => sum + process.members, addInstances * threads),
    numStandbyReplicas,
  );

  const { group: _, assignorMissing: __, ...unchanged } = live;
  let { members, reports } = live;
  const memberNames = new Map(current.members.map(({ memberId, name }) => [memberId, name]));
  const processes = current.processes.map(({ processId, name }): Scenario['processes'][number] => ({
    processId,
    name,
    change: removed.has(processId) ? 'removed' : null,
  }));
  for (const { memberId } of current.members.filter(({ processId }) => removed.has(processId))) {
    members = members.delete(memberId);
    reports = reports.delete(memberId);
    yield;
  }
  const nextTags = tagAllocator(kept, live.rackAwareAssignmentTags);
  for (let number = 1; number <= addInstances; number++) {
    const name = `new-${number}`;
    // Start the id with the name, so that new instances sort in the same order on every run.
    const processId = `${name}-${randomUUID()}`;
    const clientTags = nextTags();
    processes.push({ processId, name, change: 'added' });
    for (let thread = 1; thread <= threads; thread++) {
      const member: AssignableMember = {
        memberId: `${processId}-${thread}`,
        processId,
        instanceId: null,
        rackId: null,
        clientTags,
        topologyEpoch: live.topologyEpoch,
        assigned: NO_TASKS_BY_ROLE,
      };
      members = members.set(member.memberId, member);
      memberNames.set(member.memberId, `${name}-t${thread}`);
      yield;
    }
  }
  const problem: GroupProblem = {
    ...unchanged,
    groupId: SCENARIO_GROUP_ID,
    assignor,
    numStandbyReplicas,
    members,
    reports,
    targets: PersistentMap.empty(),
  };
  const draining = new Set(
    processes.flatMap(({ processId, change }) =>
      change === null && !assignable.has(processId) ? processId : [],
    ),
  );
  return { group, problem, draining, standbys, processes, memberNames };
}

/**
 * Accepts only built-in assignors. A simulation could alter a custom assignor's state, or open its
 * circuit breaker, and so affect real groups.
 */
function validateAssignor(assignor: string): void {
  if (ASSIGNORS.some((name) => name === assignor)) return;
  throw new HttpError(
    422,
    `Cannot simulate assignor "${assignor}": expected one of ${ASSIGNORS.join(', ')}. To try a custom assignor, run headgate assign --module.`,
  );
}

function validateRemovals(removed: ReadonlySet<string>, processes: readonly ProcessRow[]): void {
  const known = new Set(processes.map(({ processId }) => processId));
  for (const processId of removed) {
    if (!known.has(processId))
      throw new HttpError(422, `Cannot remove process "${processId}": it is not in the group`);
  }
}

function validateSize({ subtopologies }: GroupProblem, members: number, standbys: number): void {
  if (members === 0)
    throw new HttpError(422, 'Cannot simulate a group without members. Keep or add an instance.');
  const replicas = subtopologies.reduce(
    (sum, { taskCount, stateful }) => sum + taskCount * (stateful ? 1 + standbys : 1),
    0,
  );
  if (members <= MEMBERS_MAX && replicas <= REPLICAS_MAX) return;
  throw new HttpError(
    422,
    `Cannot simulate ${members} members and ${replicas} task replicas: the limits are ${MEMBERS_MAX} and ${REPLICAS_MAX}. Run headgate assign --group instead.`,
  );
}

function medianThreads(processes: readonly ProcessRow[]): number {
  const counts = processes.map(({ members }) => members).sort((a, b) => a - b);
  return counts[Math.floor(counts.length / 2)] ?? 1;
}

/** Gives each new instance the combination of rack-aware tags that the fewest processes have. */
function tagAllocator(
  processes: readonly ProcessRow[],
  keys: readonly string[],
): () => readonly KeyValue[] {
  const racks = new Map<string, { readonly tags: readonly KeyValue[]; size: number }>();
  for (const process of keys.length === 0 ? [] : processes) {
    const tags = Object.entries(process.tags)
      .filter(([key]) => keys.includes(key))
      .map(([key, value]) => ({ key, value }));
    const id = JSON.stringify(tags);
    if (tags.length > 0) racks.set(id, { tags, size: (racks.get(id)?.size ?? 0) + 1 });
  }
  return () => {
    const [smallest] = [...racks.values()].sort((a, b) => a.size - b.size);
    if (smallest === undefined) return [];
    smallest.size++;
    return smallest.tags;
  };
}
