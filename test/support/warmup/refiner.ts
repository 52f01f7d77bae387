/** A compact text notation for refiner inputs and results. */

import type { RefinerMember } from '../../../machines/model/movement-index.ts';
import type { Refinement, TaskMove } from '../../../machines/model/refinement.ts';
import { taskKey } from '../../../machines/model/task-list.ts';
import type { TaskOffset, TasksByRole } from '../../../machines/model/tasks.ts';
import { type RefinerInput, type RefinerResult, refine } from '../../../machines/warmup/refine.ts';
import { readTasks, writeTasks } from '../machines/task-notation.ts';

/** Parses `active|standby|warmup`, such as `0:[0-2]|[]|[]`. Omitted roles are empty. */
export function readRoles(text = '[]'): TasksByRole {
  const [active = '[]', standby = '[]', warmup = '[]'] = text.split('|');
  return { active: readTasks(active), standby: readTasks(standby), warmup: readTasks(warmup) };
}

export function writeRoles({ active, standby, warmup }: TasksByRole): string {
  return [active, standby, warmup].map(writeTasks).join('|');
}

/** Parses `task:offset/endOffset` entries, such as `0_2:500/20000,0_3:100`. The end is optional. */
export function readReports(text = ''): Pick<RefinerMember, 'taskOffsets' | 'taskEndOffsets'> {
  const taskOffsets: TaskOffset[] = [];
  const taskEndOffsets: TaskOffset[] = [];
  for (const entry of text.split(',').filter((part) => part !== '')) {
    const [, subtopologyId = '', partition, offset = '0', , end] =
      /^(.+)_(\d+):(-?\d+)(\/(-?\d+))?$/.exec(entry) ?? [];
    const task = { subtopologyId, partition: Number(partition) };
    taskOffsets.push({ ...task, offset: BigInt(offset) });
    if (end !== undefined) taskEndOffsets.push({ ...task, offset: BigInt(end) });
  }
  return { taskOffsets, taskEndOffsets };
}

/** A member in the notation of {@link readRoles} and {@link readReports}. */
export type MemberSpec = {
  readonly process?: string;
  readonly clientId?: string;
  readonly has?: string;
  readonly revoking?: string;
  readonly target?: string;
  readonly reports?: string;
  readonly reportedAtMs?: number;
} & Partial<
  Pick<
    RefinerMember,
    | 'otherChangelogs'
    | 'reportsOffsets'
    | 'reportDueAtMs'
    | 'isDraining'
    | 'acceptsNewTasks'
    | 'isAttentive'
  >
>;

/** Builds an input. By default, subtopology `0` is stateful and `1` is stateless. */
export function refinerInput(
  specs: Readonly<Record<string, MemberSpec>>,
  options: Partial<RefinerInput> = {},
): RefinerInput {
  return {
    subtopologies: [
      { subtopologyId: '0', taskCount: 8, stateful: true },
      { subtopologyId: '1', taskCount: 8, stateful: false },
    ],
    members: Object.entries(specs)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([memberId, spec]) => ({
        memberId,
        processId: spec.process ?? `p${memberId}`,
        clientId: spec.clientId ?? '',
        assigned: readRoles(spec.has),
        revokedActives: readRoles(spec.revoking).active,
        revokedWarmups: readRoles(spec.revoking).warmup,
        target: readRoles(spec.target),
        ...readReports(spec.reports),
        otherChangelogs: spec.otherChangelogs,
        reportedAtMs: spec.reportedAtMs ?? (spec.reports === undefined ? undefined : 0),
        reportsOffsets: spec.reportsOffsets ?? 'yes',
        reportDueAtMs: spec.reportDueAtMs ?? Number.NEGATIVE_INFINITY,
        isDraining: spec.isDraining ?? false,
        acceptsNewTasks: spec.acceptsNewTasks ?? spec.isDraining !== true,
        isAttentive: spec.isAttentive ?? true,
      })),
    isSubset: false,
    warmupsMax: 2,
    drainWarmupsMax: options.warmupsMax ?? 2,
    acceptableRecoveryLag: 100n,
    waits: new Map(),
    nowMs: 0,
    waitMaxMs: 600_000,
    reportIntervalMs: 65_000,
    flooredIntervalMs: 5_000,
    standbyWaits: new Map(),
    usesPlacementRules: false,
    ...options,
  };
}

/** Each member's slice as text. */
export function slicesOf(input: RefinerInput, { slices }: Refinement): Record<string, string> {
  return Object.fromEntries(
    input.members.map(({ memberId, target }) => [
      memberId,
      writeRoles(slices.get(memberId) ?? target),
    ]),
  );
}

/** Formats each move, such as `0_2 stays A, warmup` or `0_2 to B, caughtUp`. */
export function movesOf({ moves }: Refinement): readonly string[] {
  return moves.map((move) => {
    const task = taskKey(move.subtopologyId, move.partition);
    return `${task} ${formatOutcome(move)}`;
  });
}

function formatOutcome(move: TaskMove): string {
  if (move.kind === 'granted') return `to ${move.owner}, ${move.reason}`;
  const verb = move.runner === move.holder ? 'stays' : 'runs on';
  return `${verb} ${move.runner}, ${move.warming}`;
}

/** Refines, and throws if the refiner detects a lost or duplicated active task. */
export function refineOrThrow(input: RefinerInput): Refinement {
  return refineWithState(input).refinement;
}

/** Like {@link refineOrThrow}, but also returns the refiner's state. */
export function refineWithState(input: RefinerInput): RefinerResult {
  const result = refine(input);
  if (result === undefined)
    throw new Error('The refinement would lose or duplicate an active task');
  return result;
}

/** Evaluates all lazy parts of a refinement for a deep comparison. */
export function materialize({ slices, ...rest }: Refinement): object {
  const { moves, waits, keptStandbys, standbyWaits, expiresAtMs } = rest;
  return {
    slices: new Map([...slices].sort(([a], [b]) => (a < b ? -1 : 1))),
    moves,
    waits,
    keptStandbys,
    standbyWaits,
    expiresAtMs,
  };
}

/** The offset that a replica reports before its restoration starts. */
export const NOT_STARTED = 2n ** 63n - 1n;

/** Refines and returns the slices and moves as text. */
export function refineToText(
  specs: Readonly<Record<string, MemberSpec>>,
  options?: Partial<RefinerInput>,
) {
  const input = refinerInput(specs, options);
  const refinement = refineOrThrow(input);
  return { slices: slicesOf(input, refinement), moves: movesOf(refinement) };
}

/** Refines a group in which A runs 0_0 and 0_1, and the target moves 0_1 to B. */
export function handOver(b: MemberSpec, options?: Partial<RefinerInput>, a: MemberSpec = {}) {
  return refineToText(
    {
      A: { has: '0:[0-1]', target: '0:[0]', ...a },
      B: { target: '0:[1]', ...b },
    },
    options,
  );
}
