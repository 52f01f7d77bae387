/** The result types of `headgate assign` and their text output. */

import { reasonText } from '../../machines/explain/reason-text.ts';
import type { QualityMetrics } from '../../machines/model/assignment-analysis.ts';
import { ASSIGNORS } from '../../machines/model/assignors.ts';
import type { DropReason, Move } from '../problem/moves.ts';
import type { ProblemFile } from '../problem/problem-file.ts';
import { plainEntry } from './plain-text.ts';
import { countOf } from './quality-text.ts';
import { table } from './table.ts';

/** The result of one assignor. The field names are public keys of `assign --json`. */
export type Found = {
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

export type Answer = Found | { readonly assignor: string; readonly error: string };

/** Builds the `problem` object of `assign --json`. The public key `cell` is the problem's name. */
export function summaryOf({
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
export function headText(cell: ProblemFile): string {
  const { group, dump, configs, tasks, members, processes } = summaryOf(cell);
  const name = group === null ? `Problem ${cell.cell}` : `Group ${group.id}`;
  const epoch = group?.epoch === undefined ? '' : ` at epoch ${group.epoch}`;
  const standbys = configs.numStandbyReplicas ?? 0;
  const sizes = [
    countOf(tasks, 'task'),
    countOf(standbys, 'standby replica'),
    `${countOf(members, 'member')} in ${countOf(processes, 'process', 'processes')}`,
  ].join(', ');
  const detail = dump?.detail === undefined ? '' : `: ${dump.detail}`;
  const isKept = dump !== null && dump.why !== 'asked';
  const why = isKept
    ? `${plainEntry(`${plainEntry(`Saved at ${dump.at} after an assignor failure (${dump.why})${detail}`)}\n`)}\n`
    : '';
  return `${plainEntry(name)}${epoch}: ${sizes}\n${why}`;
}

/**
 * Formats the moves and quality metrics of one assignor, or a comparison of several followed by
 * their failures. If the only assignor failed, the text is empty and the caller reports the error.
 */
export function answersText(answers: readonly Answer[], limit: number): string {
  const found = answers.filter((answer) => 'figures' in answer);
  const [only] = found;
  if (answers.length === 1) {
    return only === undefined ? '' : `${movesText(only, limit)}\n${comparison(found)}`;
  }
  const failed = answers.flatMap((answer) =>
    'error' in answer ? [`${plainEntry(`${answer.assignor}: ${answer.error}`)}\n`] : [],
  );
  return [...(found.length > 0 ? [comparison(found)] : []), failed.join('')]
    .filter((part) => part !== '')
    .join('\n');
}

function movesText({ assignor, moves, figures }: Found, limit: number): string {
  if (moves.length === 0) return 'No tasks would move\n';
  const shares = {
    statefulShare: figures.statefulTasks / figures.sharers,
    activeShare: figures.tasks / figures.sharers,
  };
  const whyOf = ({ to, hasLeft, reason, dropped, isUnderWay }: Move): string => {
    if (dropped !== null) return DROPPED[dropped];
    if (reason === null || to === null) return '';
    const words = reasonText(reason, { ...shares, assignor, to, isSingular: true, hasLeft });
    return isUnderWay ? `already in progress: ${words}` : words;
  };
  const rows = moves.slice(0, limit).map((move) => {
    const { task, role, from, hasLeft, to } = move;
    return [task, role, `${from ?? '-'}${hasLeft ? ' (left)' : ''}`, to ?? '-', whyOf(move)];
  });
  const more = moves.length - rows.length;
  const rest = more > 0 ? `and ${more} more (use --limit or --json to see them)\n` : '';
  return table(['TASK', 'ROLE', 'FROM', 'TO', 'REASON'], rows) + rest;
}

const DROPPED: Readonly<Record<DropReason, string>> = {
  heldTwice: 'the task is active on several members and only one keeps it',
  runsThere: 'its process has another replica of the task',
  stateless: 'stateless tasks have no standbys',
  enoughCopies: 'the task has enough standbys',
  tooFewProcesses: 'there are too few processes for another standby',
};

/** Formats a table with one column per assignor and one row per metric that applies. */
function comparison(found: readonly Found[]): string {
  const rows = MEASURES.filter(({ isAbout = always }) => found.some(isAbout)).map(
    ({ name, best, tell }) => [name, ...found.map(tell), best],
  );
  const tags = found[0]?.figures.tagDiversity ?? [];
  const diversity = tags.map(({ tag }, at) => [
    `replica diversity by ${tag} (Q10)`,
    ...found.map(({ figures }) => share(figures.tagDiversity[at]?.diversity ?? null)),
    '1',
  ]);
  const headings = ['METRIC', ...found.map(({ assignor }) => assignor), 'BEST'];
  return table(headings, [...rows, ...diversity]);
}

type Measure = {
  readonly name: string;
  readonly best: string;
  readonly tell: (answer: Found) => string;
  /** If omitted, the metric always applies. */
  readonly isAbout?: (answer: Found) => boolean;
};

const always = () => true;
const hasState = ({ figures }: Found) => figures.statefulTasks > 0;
const hadOwners = ({ figures }: Found) => figures.held > 0;
const hadOwnersOfState = ({ figures }: Found) => figures.statefulHeld > 0;

const MEASURES: readonly Measure[] = [
  {
    name: 'active tasks moved',
    best: 'the minimum',
    tell: ({ figures: { moved, held } }) => `${moved} of ${held}`,
    isAbout: hadOwners,
  },
  {
    name: '  minimum for balance',
    best: '',
    tell: ({ figures }) => String(figures.leastMoved),
    isAbout: hadOwners,
  },
  {
    name: 'stateful active tasks moved',
    best: 'the minimum',
    tell: ({ figures: { statefulMoved, statefulHeld } }) => `${statefulMoved} of ${statefulHeld}`,
    isAbout: hadOwnersOfState,
  },
  {
    name: '  minimum for balance',
    best: '',
    tell: ({ figures }) => String(figures.leastStatefulMoved),
    isAbout: hadOwnersOfState,
  },
  {
    name: 'active tasks without a previous owner',
    best: '',
    tell: ({ activesUnowned }) => String(activesUnowned),
  },
  {
    name: 'standby tasks moved',
    best: 'low',
    tell: ({ standbysMoved }) => String(standbysMoved),
    isAbout: hasState,
  },
  {
    name: 'standby tasks without a previous owner',
    best: '',
    tell: ({ standbysUnowned }) => String(standbysUnowned),
    isAbout: hasState,
  },
  {
    name: 'standby tasks missing',
    best: '0',
    tell: ({ standbysMissing }) => String(standbysMissing),
    isAbout: hasState,
  },
  {
    name: 'replicas to build',
    best: 'low',
    tell: ({ figures }) => String(figures.copiesBuilt),
    isAbout: hasState,
  },
  {
    name: 'replicas kept (Q8)',
    best: 'all',
    tell: ({ figures: { copiesKept, copiesHeld } }) => `${copiesKept} of ${copiesHeld}`,
    isAbout: ({ figures }) => figures.copiesHeld > 0,
  },
  {
    name: 'on-disk states reused (Q9)',
    best: 'all',
    tell: ({ figures: { statesReused, statesOnDisk } }) => `${statesReused} of ${statesOnDisk}`,
    isAbout: ({ figures }) => figures.statesOnDisk > 0,
  },
  {
    name: 'stateful active task spread (Q1)',
    best: '0 or 1',
    tell: ({ figures }) => String(figures.statefulSpread),
    isAbout: hasState,
  },
  {
    name: 'active task spread (Q2)',
    best: '0 or 1',
    tell: ({ figures }) => String(figures.activeSpread),
  },
  {
    name: 'process load spread (Q4b)',
    best: 'low',
    tell: ({ figures }) => share(figures.loadSpread),
  },
  {
    name: 'unassigned tasks',
    best: '0',
    tell: ({ figures }) => String(figures.unassigned),
  },
];

function share(value: number | null): string {
  return value === null ? '-' : String(Math.round(value * 1000) / 1000);
}
