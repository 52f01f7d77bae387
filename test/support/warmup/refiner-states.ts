/** Generates random valid refiner inputs for property tests. */

import fc from 'fast-check';
import type { RefinerMember } from '../../../machines/model/movement-index.ts';
import type { Role, TaskOffset, TasksByRole } from '../../../machines/model/tasks.ts';
import type { RefinerInput } from '../../../machines/warmup/refine.ts';
import { listOf } from '../assignors/keeping-assignor.ts';

/** The process of each member. */
export const PROCESSES = ['pA', 'pA', 'pB', 'pB', 'pC', 'pD'];
/** The number of stateful tasks. */
export const STATEFUL = 7;
export const LAG = 100n;

/** One task on one process: its current and target role and member, and its reported lag. */
const spot = fc.record({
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
  ),
});
type Spot = typeof spot extends fc.Arbitrary<infer T> ? T : never;

/** A compact group state, which {@link inputOf} expands. */
export const start = fc.record({
  tasks: fc.array(fc.tuple(spot, spot, spot, spot), { minLength: 1, maxLength: STATEFUL }),
  versions: fc.array(
    fc.constantFrom<RefinerMember['reportsOffsets']>('yes', 'yes', 'yes', 'no', 'unknown'),
    {
      minLength: PROCESSES.length,
      maxLength: PROCESSES.length,
    },
  ),
  warmupsMax: fc.integer({ min: 1, max: 4 }),
});
export type Start = typeof start extends fc.Arbitrary<infer T> ? T : never;

/**
 * Builds a valid input. Each task has at most one holder and exactly one target owner, and appears
 * at most once per process.
 */
export function inputOf({ tasks, versions, warmupsMax }: Start): RefinerInput {
  const empty = () => ({ active: [], standby: [], warmup: [] }) as Record<Role, Task[]>;
  const members = PROCESSES.map(() => ({
    now: empty(),
    next: empty(),
    offsets: [] as TaskOffset[],
    ends: [] as TaskOffset[],
  }));
  tasks.forEach((spots, partition) => {
    const holder = spots.findIndex(({ now }) => now === 'active');
    const owner = Math.max(
      0,
      spots.findIndex(({ next }) => next === 'active'),
    );
    spots.forEach((each, process) => {
      const task = { subtopologyId: '0', partition };
      const at = memberAt(process, each.member);
      const now = each.now === 'active' && process !== holder ? undefined : each.now;
      if (now !== undefined) members[at]?.now[now].push(task);
      const nextAt = memberAt(process, each.nextMember);
      if (process === owner) members[nextAt]?.next.active.push(task);
      else if (each.next === 'standby') members[nextAt]?.next.standby.push(task);
      report(each, task, members[at]);
    });
  });
  return {
    subtopologies: [
      { subtopologyId: '0', taskCount: STATEFUL, stateful: true },
      { subtopologyId: '1', taskCount: 2, stateful: false },
    ],
    members: members.map(({ now, next, offsets, ends }, at) => ({
      memberId: `m${at}`,
      processId: PROCESSES[at] ?? '',
      assigned: rolesOf(now),
      revokedWarmups: [],
      target: rolesOf(next),
      taskOffsets: offsets,
      taskEndOffsets: ends,
      reportedAtMs: 0,
      reportsOffsets: versions[at] ?? 'yes',
    })),
    isSubset: false,
    warmupsMax,
    acceptableRecoveryLag: LAG,
    waits: new Map(),
    nowMs: 0,
    waitMaxMs: 600_000,
    reportIntervalMs: 65_000,
  };
}

type Task = { readonly subtopologyId: string; readonly partition: number };

/** Processes pA and pB have two members. */
function memberAt(process: number, which: number): number {
  return process < 2 ? 2 * process + which : process + 2;
}

function rolesOf(tasks: Record<Role, Task[]>): TasksByRole {
  return {
    active: listOf(tasks.active),
    standby: listOf(tasks.standby),
    warmup: listOf(tasks.warmup),
  };
}

function report(
  { lag }: Spot,
  task: Task,
  to: { readonly offsets: TaskOffset[]; readonly ends: TaskOffset[] } | undefined,
): void {
  if (to === undefined || lag === 'none') return;
  const end = 10_000n;
  const offset = typeof lag === 'bigint' ? end - lag : lag === 'noEnd' ? 7n : 2n ** 63n - 1n;
  to.offsets.push({ ...task, offset });
  if (lag !== 'noEnd') to.ends.push({ ...task, offset: end });
}
