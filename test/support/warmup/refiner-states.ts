/** Generates random valid refiner inputs for property tests. */

import type { RefinerMember } from '../../../machines/model/movement-index.ts';
import type { Role, TaskOffset, TasksByRole } from '../../../machines/model/tasks.ts';
import type { RefinerInput } from '../../../machines/warmup/refine.ts';
import { listOf } from '../assignors/keeping-assignor.ts';
import { fc } from '../fast-check.ts';

/** The process of each member. */
export const PROCESSES = ['pA', 'pA', 'pB', 'pB', 'pC', 'pD'];
/** The number of stateful tasks. */
export const STATEFUL_TASKS = 7;
export const LAG = 100n;

/** One task on one process: its current and target role and member, and its reported lag. */
const taskOnProcess = fc.record({
  now: fc.constantFrom<Role | undefined>(undefined, undefined, 'active', 'standby', 'warmup'),
  next: fc.constantFrom<Role | undefined>(undefined, undefined, 'active', 'standby'),
  member: fc.nat({ max: 1 }),
  nextMember: fc.nat({ max: 1 }),
  lag: fc.constantFrom<bigint | 'none' | 'noEnd' | 'notStarted'>(
    'none',
    'none',
    'noEnd',
    'notStarted',
    -1n,
    0n,
    LAG,
    LAG + 1n,
    5000n,
    10_000n,
    // Negative, and far beyond the end.
    2n ** 62n,
    -(2n ** 62n),
  ),
});
type TaskOnProcess = typeof taskOnProcess extends fc.Arbitrary<infer T> ? T : never;

/** A compact group state, which {@link inputOf} expands. */
export const groupSpec = fc.record({
  tasks: fc.array(fc.tuple(taskOnProcess, taskOnProcess, taskOnProcess, taskOnProcess), {
    minLength: 1,
    maxLength: STATEFUL_TASKS,
  }),
  versions: fc.array(
    fc.constantFrom<RefinerMember['reportsOffsets']>('yes', 'yes', 'yes', 'no', 'unknown'),
    {
      minLength: PROCESSES.length,
      maxLength: PROCESSES.length,
    },
  ),
  warmupsMax: fc.integer({ min: 1, max: 4 }),
  /** The further slots for drains. There are none under an explicit limit. */
  drainSlots: fc.constantFrom(0, 0, 1, 2, 18),
  usesPlacementRules: fc.boolean(),
  /** The condition of each process. */
  conditions: fc.array(
    fc.constantFrom('ok', 'ok', 'ok', 'ok', 'draining', 'stale', 'away', 'silent', 'inattentive'),
    { minLength: 4, maxLength: 4 },
  ),
  /** The measured end of every changelog. Undefined on a standalone coordinator. */
  end: fc.constantFrom<bigint | 'unknown' | 'unmeasured' | undefined>(
    undefined,
    10_000n,
    10_000n,
    0n,
    50_000n,
    'unknown',
    'unmeasured',
  ),
});
export type GroupSpec = typeof groupSpec extends fc.Arbitrary<infer T> ? T : never;

/**
 * Builds a valid input. Each task has at most one holder and exactly one target owner, and appears
 * at most once per process.
 */
export function inputOf(spec: GroupSpec): RefinerInput {
  const { tasks, versions, warmupsMax, usesPlacementRules, conditions, end } = spec;
  const is = (memberIndex: number, ...kinds: readonly string[]): boolean =>
    kinds.includes(conditions[[...new Set(PROCESSES)].indexOf(PROCESSES[memberIndex] ?? '')] ?? '');
  const empty = () => ({ active: [], standby: [], warmup: [] }) as Record<Role, Task[]>;
  const members = PROCESSES.map(() => ({
    now: empty(),
    next: empty(),
    offsets: [] as TaskOffset[],
    ends: [] as TaskOffset[],
  }));
  tasks.forEach((placements, partition) => {
    const holder = placements.findIndex(({ now }) => now === 'active');
    const owner = Math.max(
      0,
      placements.findIndex(({ next }) => next === 'active'),
    );
    placements.forEach((placement, process) => {
      const task = { subtopologyId: '0', partition };
      const memberIndex = memberAt(process, placement.member);
      const now = placement.now === 'active' && process !== holder ? undefined : placement.now;
      if (now !== undefined) members[memberIndex]?.now[now].push(task);
      const targetIndex = memberAt(process, placement.nextMember);
      if (process === owner) members[targetIndex]?.next.active.push(task);
      else if (placement.next === 'standby') members[targetIndex]?.next.standby.push(task);
      report(placement, task, members[memberIndex]);
    });
  });
  return {
    subtopologies: [
      { subtopologyId: '0', taskCount: STATEFUL_TASKS, stateful: true },
      { subtopologyId: '1', taskCount: 2, stateful: false },
    ],
    members: members.map(({ now, next, offsets, ends }, memberIndex) => ({
      memberId: `m${memberIndex}`,
      processId: PROCESSES[memberIndex] ?? '',
      assigned: rolesOf(now),
      revokedWarmups: [],
      target: rolesOf(next),
      taskOffsets: is(memberIndex, 'away', 'silent') ? [] : offsets,
      taskEndOffsets: is(memberIndex, 'away', 'silent') ? [] : ends,
      reportedAtMs: is(memberIndex, 'silent') ? undefined : 0,
      reportsOffsets: versions[memberIndex] ?? 'yes',
      reportDueAtMs: is(memberIndex, 'silent') ? Number.POSITIVE_INFINITY : 0,
      isDraining: is(memberIndex, 'draining'),
      acceptsNewTasks: !is(memberIndex, 'draining', 'stale', 'away'),
      isAttentive: !is(memberIndex, 'inattentive', 'away'),
    })),
    isSubset: false,
    warmupsMax,
    drainWarmupsMax: warmupsMax + spec.drainSlots,
    acceptableRecoveryLag: LAG,
    waits: new Map(),
    standbyWaits: new Map(),
    flooredIntervalMs: 5_000,
    usesPlacementRules,
    measuredEndOf:
      end === undefined
        ? undefined
        : () =>
            typeof end === 'bigint' ? { measuredAtMs: 0, end, size: end, emptiedEnds: [] } : end,
    nowMs: 0,
    waitMaxMs: 600_000,
    reportIntervalMs: 65_000,
  };
}

type Task = { readonly subtopologyId: string; readonly partition: number };

/** Processes pA and pB have two members. */
function memberAt(process: number, thread: number): number {
  return process < 2 ? 2 * process + thread : process + 2;
}

function rolesOf(tasks: Record<Role, Task[]>): TasksByRole {
  return {
    active: listOf(tasks.active),
    standby: listOf(tasks.standby),
    warmup: listOf(tasks.warmup),
  };
}

function report(
  { lag }: TaskOnProcess,
  task: Task,
  to: { readonly offsets: TaskOffset[]; readonly ends: TaskOffset[] } | undefined,
): void {
  if (to === undefined || lag === 'none') return;
  const end = 10_000n;
  const offset = typeof lag === 'bigint' ? end - lag : lag === 'noEnd' ? 7n : 2n ** 63n - 1n;
  to.offsets.push({ ...task, offset });
  if (lag !== 'noEnd') to.ends.push({ ...task, offset: end });
}
