import { createHash } from 'node:crypto';
import type { Registry } from 'prom-client';
import type { Clock, Log } from '../../actors/ports.ts';
import { escapeText } from '../lib/escape.ts';
import { mapInSteps, TimeSlicer, type Work } from '../lib/time-slicer.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { addGauge } from './gauges.ts';

/** After this time, a scrape gets the previous values and the refresh continues without it. */
const REFRESH_WAIT_MS = 1_000;
/** The metrics port has no authentication, so frequent scrapes must not cause frequent work. */
const REFRESH_INTERVAL_MIN_MS = 1_000;
const LABEL_LENGTH_MAX = 200;
const SEVERITY_VALUES = { ok: 0, info: 1, warning: 2, error: 3 } as const;

type Severity = keyof typeof SEVERITY_VALUES;

/** Null means unknown, and has no series. */
export type GroupHealth = {
  readonly groupId: string;
  readonly severity: Severity;
  /** Each pair occurs once. */
  readonly findings: readonly { readonly kind: string; readonly severity: Severity }[];
  readonly members: number | null;
  readonly lagRecords: number | null;
  readonly behindMs: number | null;
  readonly stalledTasks: number | null;
  /** Absent if the group's lag is not sampled. */
  readonly deletedRecords?: number | undefined;
  /** The tasks whose records wait for a restoration. A classic group does not report any. */
  readonly restoringTasks?: number | null;
  /** Absent for a classic group. */
  readonly pauses?: { readonly taskMs: number; readonly incomplete: number };
};

export type GroupHealthSource = {
  readonly groupsMax: number;
  readonly log: Pick<Log, 'warn'>;
  groupIds(): readonly string[];
  has(groupId: string): boolean;
  /** Returns undefined if the group is gone. */
  health(groupId: string): Work<GroupHealth | undefined>;
};

type Sample = { readonly labels?: Record<string, string>; readonly value: number | null };
type Family = readonly [name: string, help: string, (group: GroupHealth) => readonly Sample[]];

const FAMILIES: readonly Family[] = [
  [
    'headgate_group_severity',
    'Severity of the diagnosis: 0 ok, 1 info, 2 warning, 3 error',
    ({ severity }) => [{ value: SEVERITY_VALUES[severity] }],
  ],
  [
    'headgate_group_findings',
    '1 for each kind of problem that the diagnosis reports',
    ({ findings }) => findings.map((labels) => ({ labels, value: 1 })),
  ],
  ['headgate_group_members', 'Members of the group', ({ members }) => [{ value: members }]],
  [
    'headgate_group_lag_records',
    'Unprocessed records in source and repartition topics',
    ({ lagRecords }) => [{ value: lagRecords }],
  ],
  [
    'headgate_group_lag_seconds',
    'Age of the oldest unprocessed record. It is at least this old if its arrival was not measured.',
    ({ behindMs }) => [{ value: behindMs === null ? null : behindMs / 1_000 }],
  ],
  [
    'headgate_group_stalled_tasks',
    'Tasks whose records have waited too long for a commit',
    ({ stalledTasks }) => [{ value: stalledTasks }],
  ],
  [
    'headgate_group_restoring_tasks',
    'Tasks whose records are overdue because their state is being restored',
    ({ restoringTasks }) => [{ value: restoringTasks ?? null }],
  ],
  [
    'headgate_group_deleted_records_total',
    'Input records that may have been deleted before they were processed. This is an upper bound.',
    ({ deletedRecords }) => [{ value: deletedRecords ?? null }],
  ],
  [
    'headgate_group_paused_task_seconds_total',
    'Time for which tasks did not run while they changed owners, including restoration',
    ({ pauses }) => (pauses ? [{ value: pauses.taskMs / 1_000 }] : []),
  ],
  [
    'headgate_group_incomplete_pauses_total',
    'Pauses of which only a part, or nothing, could be measured',
    ({ pauses }) => (pauses ? [{ value: pauses.incomplete }] : []),
  ],
];

/** The metrics with a `group` label. The groups are diagnosed only when metrics are scraped. */
export class PerGroupMetrics {
  readonly #source: GroupHealthSource;
  readonly #clock: Clock;
  readonly #slicer: TimeSlicer;
  #selected: readonly GroupHealth[] = [];
  #omitted = 0;
  #refreshing: Promise<void> | undefined;
  #refreshedAtMs = Number.NEGATIVE_INFINITY;

  constructor(registry: Registry, source: GroupHealthSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
    this.#slicer = new TimeSlicer(clock);
    addGauge(
      registry,
      {
        name: 'headgate_groups_without_metrics',
        help: 'Groups that have no series of their own because of metrics.groups.max',
      },
      () => this.#omitted,
    );
  }

  /**
   * Renders the series in the Prometheus text format. The registry would render all series, of
   * which there can be 100,000, without a pause.
   */
  *text(): Work<string> {
    const groups = (yield* mapInSteps(this.#selected, (group) =>
      this.#source.has(group.groupId) ? [group] : [],
    )).flat();
    const families: string[] = [];
    for (const [name, help, samplesOf] of FAMILIES) {
      const series = yield* mapInSteps(groups, (group) =>
        samplesOf(group)
          .map((sample) => seriesLine(name, group.groupId, sample))
          .join(''),
      );
      const type = name.endsWith('_total') ? 'counter' : 'gauge';
      families.push(`\n# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${series.join('')}`);
    }
    return families.join('');
  }

  /** Call this before each scrape. */
  async refresh(): Promise<void> {
    const clock = this.#clock;
    if (clock.monotonicMs() - this.#refreshedAtMs >= REFRESH_INTERVAL_MIN_MS) {
      this.#refreshing ??= this.#slicer.run(this.#select()).finally(() => {
        this.#refreshing = undefined;
        this.#refreshedAtMs = clock.monotonicMs();
      });
      await withTimeout(clock, REFRESH_WAIT_MS, this.#refreshing);
    }
  }

  /**
   * Groups in trouble come first, and then groups with members. A group loses its series only to
   * one of a higher class, so the selection is stable while no group changes its class.
   */
  *#select(): Work<void> {
    const { groupsMax } = this.#source;
    const groupIds = this.#source.groupIds();
    const incumbents = new Set(this.#selected.map(({ groupId }) => groupId));
    const ranks: GroupHealth[][] = [[], [], [], [], [], []];
    for (const groupId of groupsMax === 0 ? [] : groupIds) {
      const group = yield* this.#health(groupId);
      if (group === undefined) continue;
      const isInTrouble =
        group.severity === 'warning' ||
        group.severity === 'error' ||
        (group.restoringTasks ?? 0) > 0;
      const groupClass = isInTrouble ? 0 : group.members === 0 ? 2 : 1;
      const rank = ranks[2 * groupClass + (incumbents.has(groupId) ? 0 : 1)] as GroupHealth[];
      if (rank.length < groupsMax) rank.push(group);
      yield;
    }
    this.#selected = ranks.flat().slice(0, groupsMax);
    this.#omitted = Math.max(0, groupIds.length - groupsMax);
  }

  /** A fault in one diagnosis must not freeze the series, and so the alerts, of every group. */
  *#health(groupId: string): Work<GroupHealth | undefined> {
    try {
      return yield* this.#source.health(groupId);
    } catch (err) {
      this.#source.log.warn({ err, groupId }, 'Failed to diagnose a group');
      return undefined;
    }
  }
}

function seriesLine(name: string, groupId: string, { labels, value }: Sample): string {
  if (value === null) return '';
  const pairs = Object.entries({ group: labelOf(groupId), ...labels }).map(
    ([label, text]) => `${label}="${text.replace(/[\\"]/g, '\\$&').replaceAll('\n', '\\n')}"`,
  );
  return `${name}{${pairs.join()}} ${value}\n`;
}

/**
 * Shortens a very long id and escapes what a terminal would act on. The digest keeps such a label
 * apart from all others, so an id that itself ends like a digest gets one too.
 */
function labelOf(groupId: string): string {
  const label = escapeText(groupId.slice(0, LABEL_LENGTH_MAX).replace(/[\ud800-\udbff]$/, ''));
  if (label === groupId && !/\.{3}[0-9a-f]{16}$/.test(groupId)) return groupId;
  const digest = createHash('sha256').update(groupId).digest('hex').slice(0, 16);
  return `${label}...${digest}`;
}
