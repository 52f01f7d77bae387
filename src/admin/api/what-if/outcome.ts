import { reasonText } from '../../../../machines/explain/reason-text.ts';
import type { GroupResult } from '../../../../machines/model/assignment.ts';
import type { AssignmentAnalysis } from '../../../../machines/model/assignment-analysis.ts';
import { countTasks } from '../../../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE, type TasksByRole } from '../../../../machines/model/tasks.ts';
import { mapInSteps, type Work } from '../../../lib/time-slicer.ts';
import type { TaskCounts, WhatIfMove, WhatIfResponse } from '../types.ts';
import { TaskTable } from '../views/task-table.ts';
import type { Scenario } from './scenario.ts';

const MOVES_MAX = 1_000;
const PLACED_ROLES = ['active', 'standby'] as const;
const NO_COUNTS: TaskCounts = { active: 0, standby: 0 };

type Side = 'before' | 'after';
type Holding = {
  readonly memberId: string;
  readonly processId: string;
  readonly tasks: TasksByRole;
};
type Row = {
  readonly task: string;
  readonly subtopologyId: string;
  readonly partition: number;
} & Record<Side, Record<WhatIfMove['role'], string[]>>;
type Move = {
  readonly row: Row;
  readonly role: WhatIfMove['role'];
  readonly from: string | undefined;
  readonly to: string | undefined;
};

/** Compares the assignment of a scenario with the tasks that the members hold now. */
export function* describeOutcome(
  scenario: Scenario,
  { memberIds, targets }: GroupResult,
  analysis: AssignmentAnalysis,
): Work<WhatIfResponse> {
  const { group, problem, standbys } = scenario;
  const table = new TaskTable<Row>((id) => ({
    ...id,
    before: { active: [], standby: [] },
    after: { active: [], standby: [] },
  }));
  const held = yield* mapInSteps(
    group.members.values(),
    ({ memberId, processId, assigned, pendingRevocation }) =>
      [assigned, pendingRevocation].map((tasks) => ({ memberId, processId, tasks })),
  );
  const planned = yield* mapInSteps(memberIds.entries(), ([index, memberId]) => ({
    memberId,
    processId: problem.members.get(memberId)?.processId ?? '',
    tasks: targets.at(index) ?? NO_TASKS_BY_ROLE,
  }));
  const before = yield* addSide(table, 'before', held.flat());
  const after = yield* addSide(table, 'after', planned);
  const rows = yield* table.sorted();
  const activeMoves = yield* findMoves(rows, 'active');
  const standbyMoves = yield* findMoves(rows, 'standby');
  const placed = [...after.values()].reduce((sum, { standby }) => sum + standby, 0);
  return {
    assignor: problem.assignor,
    standbys,
    groupEpoch: group.groupEpoch,
    activeMoves: activeMoves.length,
    standbyMoves: standbyMoves.length,
    restores: analysis.quality.copiesBuilt,
    standbysMissing: analysis.quality.statefulTasks * standbys - placed,
    processes: scenario.processes.map((process) => ({
      ...process,
      before: before.get(process.processId) ?? NO_COUNTS,
      after: after.get(process.processId) ?? NO_COUNTS,
    })),
    moves: yield* mapInSteps(activeMoves.concat(standbyMoves).slice(0, MOVES_MAX), (move) =>
      describeMove(move, scenario, analysis),
    ),
  };
}

/** Enters the owners in the table, and returns the task counts by process id. */
function* addSide(
  table: TaskTable<Row>,
  side: Side,
  holdings: readonly Holding[],
): Work<ReadonlyMap<string, TaskCounts>> {
  const byProcess = new Map<string, TaskCounts>();
  for (const { memberId, processId, tasks } of holdings) {
    const counts = { ...(byProcess.get(processId) ?? NO_COUNTS) };
    for (const role of PLACED_ROLES) {
      counts[role] += countTasks(tasks[role]);
      yield* table.update(tasks[role], (row) => row[side][role].push(memberId));
    }
    byProcess.set(processId, counts);
  }
  return byProcess;
}

function* findMoves(rows: readonly Row[], role: Move['role']): Work<Move[]> {
  const moves: Move[] = [];
  for (const row of rows) {
    const losing = row.before[role].filter((id) => !row.after[role].includes(id));
    const gaining = row.after[role].filter((id) => !row.before[role].includes(id));
    for (let index = 0; index < Math.max(losing.length, gaining.length); index++) {
      moves.push({ row, role, from: losing[index], to: gaining[index] });
    }
    yield;
  }
  return moves;
}

function describeMove(
  { row, role, from, to }: Move,
  { group, problem, draining, memberNames }: Scenario,
  { quality, reasons }: AssignmentAnalysis,
): WhatIfMove {
  const { task, subtopologyId, partition } = row;
  const nameOf = (memberId: string) => memberNames.get(memberId) ?? memberId;
  const move = { task, role, from: from === undefined ? null : nameOf(from) };
  if (to === undefined) return { ...move, to: null, reason: null };
  const reasonOf =
    role === 'active' ? reasons.forActives(subtopologyId) : reasons.forStandbys(to, subtopologyId);
  const isDraining = draining.has(group.members.get(from ?? '')?.processId ?? '');
  const analyzed = reasonOf(partition);
  const reason = analyzed && isDraining ? { ...analyzed, leaving: 'draining' as const } : analyzed;
  const context = {
    to: nameOf(to),
    assignor: problem.assignor,
    statefulShare: quality.statefulTasks / quality.sharers,
    activeShare: quality.tasks / quality.sharers,
    isSingular: true,
    hasLeft: from !== undefined && !problem.members.has(from),
    // A task that is being revoked has no owner in the assignor's input.
    transit: from !== undefined && problem.members.has(from) ? ('held' as const) : undefined,
  };
  return {
    ...move,
    to: context.to,
    reason: reason === undefined ? null : reasonText(reason, context),
  };
}
