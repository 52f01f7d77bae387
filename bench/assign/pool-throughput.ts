import type { AssignedRun } from '../../actors/ports.ts';
import type { GroupProblem } from '../../machines/model/assignment.ts';
import type { AssignorModules } from '../../workers/plugins/assignor-modules.ts';
import { AssignorError, AssignorPool } from '../../workers/pool.ts';
import { cpuTimeUs, type TimingLimits } from '../lib/cpu-time.ts';
import type { MembershipChange } from './membership-change.ts';
import type { PoolThroughput } from './report.ts';

export const RUN_DEADLINE_MS = 60_000;
/** A thread can assign one group while the event loop encodes or decodes the other. */
const GROUPS_PER_THREAD = 2;

/** @throws {AssignorError} Also if a custom assignor failed, so that its fallback is never timed. */
export async function assign(pool: AssignorPool, problem: GroupProblem): Promise<AssignedRun> {
  const run = await pool.assign(problem, { deadlineMs: RUN_DEADLINE_MS });
  if (run.fallback !== undefined) throw new AssignorError('failed', run.fallback.reason);
  return run;
}

/**
 * Keeps a new pool busy with copies of a group, and counts its assignments per second of elapsed
 * time. Each copy alternates between the two sides of the change, so every run encodes a change.
 */
export async function measurePoolThroughput(
  { before, after }: MembershipChange,
  threads: number,
  { warmSeconds, measureSeconds, clockUs = cpuTimeUs }: TimingLimits,
  modules?: AssignorModules,
): Promise<PoolThroughput> {
  const groupCount = threads * GROUPS_PER_THREAD;
  const pool = new AssignorPool({
    threads,
    queueMax: groupCount,
    log: { warn() {} },
    ...(modules && { modules }),
  });
  // A group cannot be assigned before its first member joins.
  const problems = before.members.size > 0 ? [before, after] : [after];
  const groups = Array.from({ length: groupCount }, (_, index) =>
    problems.map((problem) => ({ ...problem, groupId: `group-${index}` })),
  );
  try {
    // Every thread compiles the assignor for itself.
    const warmEndUs = clockUs() + threads * warmSeconds * 1e6;
    await assignWhile(pool, groups, () => clockUs() < warmEndUs);
    const startMs = performance.now();
    const elapsedSeconds = () => (performance.now() - startMs) / 1_000;
    const assignments = await assignWhile(pool, groups, () => elapsedSeconds() < measureSeconds);
    return { threads, assignmentsPerSecond: assignments / elapsedSeconds() };
  } finally {
    await pool.close();
  }
}

/** Assigns all groups concurrently, each at least once, and returns the number of assignments. */
async function assignWhile(
  pool: AssignorPool,
  groups: readonly (readonly GroupProblem[])[],
  shouldContinue: () => boolean,
): Promise<number> {
  let assignments = 0;
  await Promise.all(
    groups.map(async (problems) => {
      do {
        for (const problem of problems) {
          const { analysis } = await assign(pool, problem);
          await analysis;
          assignments++;
        }
      } while (shouldContinue());
    }),
  );
  return assignments;
}
