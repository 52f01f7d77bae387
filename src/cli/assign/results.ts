/** The result types of `headgate assign` and their text output. */

import { reasonText } from '../../../machines/explain/reason-text.ts';
import type { QualityMetrics } from '../../../machines/model/assignment-analysis.ts';
import { ASSIGNORS } from '../../../machines/model/assignors.ts';
import { escapeLine } from '../../lib/escape.ts';
import { formatCount } from '../../lib/format.ts';
import { type DropReason, type Move, plannedOwners } from '../../problem/moves.ts';
import type { ProblemFile } from '../../problem/problem-file.ts';
import { formatTable } from '../output/table.ts';

/** The result of one assignor. The field names are public keys of `assign --json`. */
export type AssignorSuccess = {
  readonly assignor: string;
  readonly moves: readonly Move[];
  readonly figures: QualityMetrics;
  /** Active tasks that no current member owned. */
  readonly activesUnowned: number;
  /** Standby tasks that move to another member. */
  readonly standbysMoved: number;
  /** Standby tasks without a previous owner. */
  readonly standbysUnowned: number;
  /** Standby tasks that could not be placed because there are too few processes. */
  readonly standbysMissing: number;
};

export type AssignorResult =
  AssignorSuccess | { readonly assignor: string; readonly error: string };

/** Builds the `problem` object of `assign --json`. The public key `cell` is the problem's name. */
export function summarizeProblem({
  cell,
  assignor,
  group,
  dump,
  configs,
  topology,
  members,
}: ProblemFile) {
  return {
    cell,
    assignor: assignor ?? ASSIGNORS[0],
    group: group ?? null,
    dump: dump ?? null,
    configs: configs ?? {},
    subtopologies: topology.length,
    tasks: topology.reduce((sum, { tasks }) => sum + tasks, 0),
    members: members.length,
    processes: new Set(members.map(({ process }) => process)).size,
  };
}

/** Formats the problem's name and size, and the failure that caused it to be saved, if any. */
export function formatProblemHeader(problem: ProblemFile): string {
  const { group, dump, configs, tasks, members, processes } = summarizeProblem(problem);
  const name = group === null ? `Problem ${problem.cell}` : `Group ${group.id}`;
  const epoch = group?.epoch === undefined ? '' : ` at epoch ${group.epoch}`;
  const standbys = configs.numStandbyReplicas ?? 0;
  const sizes = [
    formatCount(tasks, 'task'),
    formatCount(standbys, 'standby replica'),
    `${formatCount(members, 'member')} in ${formatCount(processes, 'process', 'processes')}`,
  ].join(', ');
  const detail = dump?.detail === undefined ? '' : `: ${dump.detail}`;
  const isFromFailure = dump !== null && dump.why !== 'asked';
  const failureLine = isFromFailure
    ? `${escapeLine(`Saved at ${dump.at} after an assignor failure (${dump.why})${detail}`)}\n`
    : '';
  return `${escapeLine(name)}${epoch}: ${sizes}\n${failureLine}`;
}

/**
 * Formats the moves and quality metrics of one assignor, or a comparison of several followed by
 * their failures. If the only assignor failed, the text is empty and the caller reports the error.
 */
export function formatResults(
  problem: ProblemFile,
  results: readonly AssignorResult[],
  limit: number,
): string {
  const successes = results.filter((result) => 'figures' in result);
  const [only] = successes;
  if (results.length === 1) {
    return only === undefined
      ? ''
      : `${formatMoves(problem, only, limit)}\n${formatMetrics(successes)}`;
  }
  const failed = results.flatMap((result) =>
    'error' in result ? [`${escapeLine(`${result.assignor}: ${result.error}`)}\n`] : [],
  );
  return [...(successes.length > 0 ? [formatMetrics(successes)] : []), failed.join('')]
    .filter((part) => part !== '')
    .join('\n');
}

function formatMoves(
  problem: ProblemFile,
  { assignor, moves, figures }: AssignorSuccess,
  limit: number,
): string {
  if (moves.length === 0) return 'No tasks would move\n';
  const shares = {
    statefulShare: figures.statefulTasks / figures.sharers,
    activeShare: figures.tasks / figures.sharers,
  };
  const planned = plannedOwners(problem);
  const explainMove = ({ task, role, to, hasLeft, reason, dropped, isUnderWay }: Move): string => {
    if (dropped !== null) return DROP_REASONS[dropped];
    if (reason === null || to === null) return '';
    // A task that is being revoked has no owner in the assignor's input.
    const receiver = role === 'active' && !hasLeft ? planned.get(task) : undefined;
    const transit = receiver === undefined ? undefined : { to: receiver };
    const context = { ...shares, assignor, to, isSingular: true, hasLeft, transit };
    const explanation = reasonText(reason, context);
    return isUnderWay ? `already in progress: ${explanation}` : explanation;
  };
  const rows = moves.slice(0, limit).map((move) => {
    const { task, role, from, hasLeft, to } = move;
    return [task, role, `${from ?? '-'}${hasLeft ? ' (left)' : ''}`, to ?? '-', explainMove(move)];
  });
  const omitted = moves.length - rows.length;
  const footer = omitted > 0 ? `and ${omitted} more (use --limit or --json to see them)\n` : '';
  return formatTable(['TASK', 'ROLE', 'FROM', 'TO', 'REASON'], rows) + footer;
}

const DROP_REASONS: Readonly<Record<DropReason, string>> = {
  heldTwice: 'the task is active on several members and only one keeps it',
  runsThere: 'its process has another replica of the task',
  stateless: 'stateless tasks have no standbys',
  enoughCopies: 'the task has enough standbys',
  tooFewProcesses: 'there are too few processes for another standby',
};

/** Formats a table with one column per assignor and one row per metric that applies. */
function formatMetrics(successes: readonly AssignorSuccess[]): string {
  const rows = METRIC_ROWS.filter(({ appliesTo = always }) => successes.some(appliesTo)).map(
    ({ name, best, format }) => [name, ...successes.map(format), best],
  );
  const tags = successes[0]?.figures.tagDiversity ?? [];
  const diversity = tags.map(({ tag }, index) => [
    `replica diversity by ${tag} (Q10)`,
    ...successes.map(({ figures }) =>
      formatDecimal(figures.tagDiversity[index]?.diversity ?? null),
    ),
    '1',
  ]);
  const headings = ['METRIC', ...successes.map(({ assignor }) => assignor), 'BEST'];
  return formatTable(headings, [...rows, ...diversity]);
}

type MetricRow = {
  readonly name: string;
  readonly best: string;
  readonly format: (result: AssignorSuccess) => string;
  /** If omitted, the metric always applies. */
  readonly appliesTo?: (result: AssignorSuccess) => boolean;
};

const always = () => true;
const isStateful = ({ figures }: AssignorSuccess) => figures.statefulTasks > 0;
const hadOwners = ({ figures }: AssignorSuccess) => figures.held > 0;
const hadStatefulOwners = ({ figures }: AssignorSuccess) => figures.statefulHeld > 0;

/** The rows of the metrics table. Labels such as Q1 identify the metrics in docs/reference/assignors.md. */
const METRIC_ROWS: readonly MetricRow[] = [
  {
    name: 'active tasks moved',
    best: 'the minimum',
    format: ({ figures: { moved, held } }) => `${moved} of ${held}`,
    appliesTo: hadOwners,
  },
  {
    name: '  minimum for balance',
    best: '',
    format: ({ figures }) => String(figures.leastMoved),
    appliesTo: hadOwners,
  },
  {
    name: 'stateful active tasks moved',
    best: 'the minimum',
    format: ({ figures: { statefulMoved, statefulHeld } }) => `${statefulMoved} of ${statefulHeld}`,
    appliesTo: hadStatefulOwners,
  },
  {
    name: '  minimum for balance',
    best: '',
    format: ({ figures }) => String(figures.leastStatefulMoved),
    appliesTo: hadStatefulOwners,
  },
  {
    name: 'active tasks without a previous owner',
    best: '',
    format: ({ activesUnowned }) => String(activesUnowned),
  },
  {
    name: 'standby tasks moved',
    best: 'low',
    format: ({ standbysMoved }) => String(standbysMoved),
    appliesTo: isStateful,
  },
  {
    name: 'standby tasks without a previous owner',
    best: '',
    format: ({ standbysUnowned }) => String(standbysUnowned),
    appliesTo: isStateful,
  },
  {
    name: 'standby tasks missing',
    best: '0',
    format: ({ standbysMissing }) => String(standbysMissing),
    appliesTo: isStateful,
  },
  {
    name: 'replicas to build',
    best: 'low',
    format: ({ figures }) => String(figures.copiesBuilt),
    appliesTo: isStateful,
  },
  {
    name: 'replicas kept (Q8)',
    best: 'all',
    format: ({ figures: { copiesKept, copiesHeld } }) => `${copiesKept} of ${copiesHeld}`,
    appliesTo: ({ figures }) => figures.copiesHeld > 0,
  },
  {
    name: 'on-disk states reused (Q9)',
    best: 'all',
    format: ({ figures: { statesReused, statesOnDisk } }) => `${statesReused} of ${statesOnDisk}`,
    appliesTo: ({ figures }) => figures.statesOnDisk > 0,
  },
  {
    name: 'stateful active task spread (Q1)',
    best: '0 or 1',
    format: ({ figures }) => String(figures.statefulSpread),
    appliesTo: isStateful,
  },
  {
    name: 'active task spread (Q2)',
    best: '0 or 1',
    format: ({ figures }) => String(figures.activeSpread),
  },
  {
    name: 'process load spread (Q4b)',
    best: 'low',
    format: ({ figures }) => formatDecimal(figures.loadSpread),
  },
  {
    name: 'unassigned tasks',
    best: '0',
    format: ({ figures }) => String(figures.unassigned),
  },
];

function formatDecimal(value: number | null): string {
  return value === null ? '-' : String(Math.round(value * 1000) / 1000);
}
