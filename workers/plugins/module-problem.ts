import { byCodeUnits } from '../../machines/model/ids.ts';
import type { Copy, Member, MemberTasks, Problem, Process, Task } from '../assignor-api.d.ts';
import { at, CANDIDATE, isSet, openWorkspace, type Workspace } from '../buffer/layout.ts';
import type { Placement } from '../validation/placement.ts';
import type { MemberIdentity, ModuleRequest } from './module-request.ts';

const ROLES = Object.fromEntries(
  Object.entries({
    standby: CANDIDATE.standby,
    warmup: CANDIDATE.warmup,
    disk: CANDIDATE.disk,
    active: CANDIDATE.secondActive,
  } satisfies Record<Copy['role'], number>).map(([role, number]) => [number, role]),
) as Readonly<Record<number, Copy['role']>>;

/** A question in the words of the API, and what it takes to read the answer in numbers. */
export type ModuleProblem = {
  readonly problem: Problem;
  readonly dense: Workspace;
  /** By dense number; kept apart from the problem, which its author may have put in another order by now. */
  readonly memberIds: readonly string[];
  /** Of each member. */
  readonly processIds: readonly string[];
  readonly taskIds: readonly string[];
};

/** Puts a question into the words of the API. */
export function buildModuleProblem(request: ModuleRequest): ModuleProblem {
  const buffer = new SharedArrayBuffer(request.dense.byteLength);
  new Uint8Array(buffer).set(request.dense);
  const dense = openWorkspace(buffer);
  const tasks = tasksOf(request, dense);
  const { size } = dense;
  return {
    problem: {
      groupId: request.groupId,
      tasks,
      members: membersOf(request, dense, tasks),
      processes: processesOf(request),
      standbysPerTask: size.slots,
      rackAwareAssignmentTags: request.rackAwareAssignmentTags,
    },
    dense,
    memberIds: request.members.map(({ memberId }) => memberId),
    processIds: request.members.map(({ processId }) => processId),
    taskIds: tasks.map(({ taskId }) => taskId),
  };
}

function tasksOf(request: ModuleRequest, dense: Workspace): readonly Task[] {
  const { subtopologyIds, members } = request;
  const { size, subtopologyStart: base, subtopologyOf, stateful, prevActive } = dense;
  return Array.from({ length: size.tasks }, (_, t) => {
    const s = at(subtopologyOf, t);
    const subtopologyId = subtopologyIds[s] ?? '';
    const partition = t - at(base, s);
    return {
      taskId: `${subtopologyId}_${partition}`,
      subtopologyId,
      partition,
      stateful: isSet(stateful, s),
      activeOn: members[at(prevActive, t)]?.memberId ?? null,
      copies: copiesOf(request, dense, t),
    };
  });
}

function copiesOf(
  { members, candOffset }: ModuleRequest,
  dense: Workspace,
  t: number,
): readonly Copy[] {
  const { candStart, candMember, candRole, candCaughtUp } = dense;
  const copies: Copy[] = [];
  for (let c = at(candStart, t); c < at(candStart, t + 1); c++) {
    const member = members[at(candMember, c)];
    const role = ROLES[candRole[c] as number];
    if (member === undefined || role === undefined) continue;
    const offset = candOffset[c] as number;
    copies.push({
      memberId: member.memberId,
      processId: member.processId,
      role,
      caughtUp: isSet(candCaughtUp, c),
      // Infinity stands for "not started", -1 for "not reported".
      offset: offset === Number.POSITIVE_INFINITY ? 0 : offset < 0 ? null : offset,
    });
  }
  return copies;
}

function membersOf(
  { members }: ModuleRequest,
  dense: Workspace,
  tasks: readonly Task[],
): readonly Member[] {
  const tasksByMember = new Map(
    members.map(({ memberId }) => [memberId, { active: [] as string[], standby: [] as string[] }]),
  );
  for (const { taskId, activeOn, copies } of tasks) {
    if (activeOn !== null) tasksByMember.get(activeOn)?.active.push(taskId);
    for (const { memberId, role } of copies) {
      if (role === 'standby') tasksByMember.get(memberId)?.standby.push(taskId);
    }
  }
  return members
    .map(({ clientTags, ...member }, m) => ({
      ...member,
      clientTags: Object.fromEntries(clientTags.map(({ key, value }) => [key, value])),
      takesNewTasks: !isSet(dense.isStale, m),
      active: tasksByMember.get(member.memberId)?.active ?? [],
      standby: tasksByMember.get(member.memberId)?.standby ?? [],
    }))
    .sort((a, b) => byCodeUnits(a.memberId, b.memberId));
}

function processesOf({ members }: ModuleRequest): readonly Process[] {
  const byProcess = new Map<string, MemberIdentity[]>();
  for (const member of members) {
    const processMembers = byProcess.get(member.processId);
    if (processMembers === undefined) byProcess.set(member.processId, [member]);
    else processMembers.push(member);
  }
  return [...byProcess]
    .map(([processId, processMembers]) => ({
      processId,
      memberIds: processMembers.map(({ memberId }) => memberId).sort(byCodeUnits),
    }))
    .sort((a, b) => byCodeUnits(a.processId, b.processId));
}

/**
 * Reads what an author's assignor returned.
 *
 * @throws `Error` whose message tells the author, in the names of the problem, what is wrong with it. What only stale members
 *   can get wrong is left for the checker to find.
 */
export function readAssignment(value: unknown, moduleProblem: ModuleProblem): Placement {
  const { dense, memberIds, taskIds } = moduleProblem;
  const { size, stateful, subtopologyOf } = dense;
  const memberNumbers = new Map(memberIds.map((memberId, m) => [memberId, m]));
  const taskNumbers = new Map(taskIds.map((taskId, t) => [taskId, t]));
  const active = new Int32Array(size.tasks).fill(-1);
  const standby = new Int32Array(size.tasks * size.slots).fill(-1);
  for (const [memberId, tasks] of entriesOf(value)) {
    const member = memberNumbers.get(memberId as string);
    if (member === undefined) throw new Error(`No member is called ${formatValue(memberId)}`);
    if (!isObject(tasks)) {
      throw new Error(
        `Tasks of member "${memberId}" are ${formatValue(tasks)}, wanted { active, standby }`,
      );
    }
    const unknown = Object.keys(tasks).find((key) => !ROLE_KEYS.has(key));
    if (unknown !== undefined) {
      throw new Error(
        `${formatValue(unknown)} of member "${memberId}" is not known: wanted only ${[...ROLE_KEYS].join(', ')}`,
      );
    }
    const lists: MemberTasks = tasks;
    for (const t of parseTaskList(lists.active, `active of member "${memberId}"`, taskNumbers)) {
      const other = memberIds[at(active, t)];
      if (other !== undefined) {
        throw new Error(`Task ${taskIds[t]} is active on both "${other}" and "${memberId}"`);
      }
      active[t] = member;
    }
    for (const t of parseTaskList(lists.standby, `standby of member "${memberId}"`, taskNumbers)) {
      if (!isSet(stateful, at(subtopologyOf, t))) {
        throw new Error(`Task ${taskIds[t]} has no state, so it can have no standby`);
      }
      const freeIndex = standby.indexOf(-1, t * size.slots);
      if (freeIndex === -1 || freeIndex >= (t + 1) * size.slots) {
        throw new Error(`Task ${taskIds[t]} has more than ${size.slots} standbys`);
      }
      standby[freeIndex] = member;
    }
  }
  const placement = { active, standby };
  validateReplicas(placement, moduleProblem);
  return placement;
}

const ROLE_KEYS: ReadonlySet<string> = new Set([
  'active',
  'standby',
] satisfies (keyof MemberTasks)[]);

/** Refuses tasks that are nowhere, twice on a process, or short of standbys. */
function validateReplicas({ active, standby }: Placement, moduleProblem: ModuleProblem): void {
  const { dense, memberIds, processIds, taskIds } = moduleProblem;
  const { size, isStale: frozen, procOf, stateful, subtopologyOf } = dense;
  const hasCurrentMember = frozen.includes(0);
  const areAllCurrent = !frozen.includes(1);
  for (const [t, taskId] of taskIds.entries()) {
    const owner = at(active, t);
    if (owner === -1 && hasCurrentMember) throw new Error(`Task ${taskId} is active on no member`);
    const holders = owner === -1 ? [] : [owner];
    for (const member of standby.subarray(t * size.slots, (t + 1) * size.slots)) {
      if (member === -1) continue;
      const other = holders.find((holder) => at(procOf, holder) === at(procOf, member));
      if (other !== undefined) {
        const role = other === owner ? 'active' : 'standby';
        throw new Error(
          `Task ${taskId} is twice on process "${processIds[member]}": ${role} on "${memberIds[other]}" and standby on "${memberIds[member]}"`,
        );
      }
      holders.push(member);
    }
    const isStateful = isSet(stateful, at(subtopologyOf, t));
    const standbys = holders.length - (owner === -1 ? 0 : 1);
    if (isStateful && areAllCurrent && standbys < size.slots) {
      throw new Error(`Task ${taskId} has ${standbys} standbys, wanted ${size.slots}`);
    }
  }
}

function entriesOf(value: unknown): Iterable<readonly [unknown, unknown]> {
  if (value instanceof Map) return value.entries();
  if (isObject(value) && !Array.isArray(value)) return Object.entries(value);
  throw new Error(`It returned ${formatValue(value)}, wanted a Map or an object by member id`);
}

/** The tasks of a list as numbers; none where the list is left out. What is no task is told before that there are too many. */
function parseTaskList(
  list: unknown,
  name: string,
  taskNumbers: ReadonlyMap<unknown, number>,
): readonly number[] {
  if (list === undefined) return [];
  if (!Array.isArray(list))
    throw new Error(`List ${name} is ${formatValue(list)}, wanted an array`);
  const numbers: number[] = [];
  for (const taskId of list as readonly unknown[]) {
    const t = taskNumbers.get(taskId);
    if (t === undefined)
      throw new Error(`List ${name} names ${formatValue(taskId)}, which is no task`);
    if (numbers.length === taskNumbers.size) {
      throw new Error(
        `List ${name} has ${list.length} entries; there are ${taskNumbers.size} tasks`,
      );
    }
    numbers.push(t);
  }
  return numbers;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

const VALUE_LENGTH_MAX = 100;

/** A value in a few characters, whatever it is. */
function formatValue(value: unknown): string {
  const text =
    typeof value === 'string'
      ? JSON.stringify(value.slice(0, VALUE_LENGTH_MAX))
      : isObject(value)
        ? Array.isArray(value)
          ? 'an array'
          : 'an object'
        : String(value);
  return text.slice(0, VALUE_LENGTH_MAX);
}
