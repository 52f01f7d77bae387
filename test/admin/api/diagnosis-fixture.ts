import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import {
  GroupObserver,
  type GroupObserverDependencies,
} from '../../../src/admin/api/diagnosis/group-observer.ts';
import { GroupViews } from '../../../src/admin/api/views/groups.ts';
import type { ConfigMismatch } from '../../../src/cluster/internal-topic-check.ts';
import { JoinRefusals } from '../../../src/history/join-refusals.ts';
import { HistoryRecorder } from '../../../src/history/recorder.ts';
import type { LagReader } from '../../../src/lag/ports.ts';
import { NO_LAG } from '../../../src/lag/totals.ts';
import type { LagSample, Progress, TaskLag, WaitingKind } from '../../../src/lag/types.ts';
import { wordEntry } from '../../../src/store/journal/packed-entries.ts';
import { RecordedGroup } from '../../history/recorded-group.ts';
import { noLag } from '../../lag/no-lag.ts';
import { dependenciesOf, overviewOf } from './api-fixture.ts';

const WAITING: Partial<Record<Progress, WaitingKind>> = {
  idle: 'skipped',
  neverCommitted: 'unknown',
};

/** A recorded group with an observer, and with lag and topic configs that the test sets. */
export class ObservedGroup {
  readonly group: RecordedGroup;
  readonly lag: LagReader = {
    ...noLag(),
    total: () => this.#sample,
    sample: () => this.#sample,
  };
  unsafeChangelogs: readonly ConfigMismatch[] = [];
  views!: GroupViews;
  refusals!: JoinRefusals;
  observer: GroupObserver | undefined;
  #sample: LagSample | undefined;

  private constructor(group: RecordedGroup) {
    this.group = group;
    this.restart();
    this.setLag({});
  }

  /** Starts a stable group with one member for each element of `joins`. */
  static async start(
    joins: readonly Partial<HeartbeatRequest>[],
    settings?: Parameters<typeof RecordedGroup.start>[0],
  ): Promise<ObservedGroup> {
    const observed = new ObservedGroup(await RecordedGroup.start(settings));
    for (const [index, fields] of joins.entries()) await observed.group.join(index + 1, fields);
    await observed.group.run(4, { lag: 0 });
    return observed;
  }

  /** Drops everything that the diagnosis keeps in memory. */
  restart(overrides: Partial<GroupObserverDependencies> = {}): void {
    const { group } = this;
    this.observer?.close();
    group.recorder = new HistoryRecorder({
      journal: { write: (entry) => group.entries.push(wordEntry(entry)) },
      settings: group.harness.routerOptions.settings,
      log: group.harness.log,
    });
    this.observer = new GroupObserver({
      ...dependenciesOf(group),
      lag: this.lag,
      rejoins: group.recorder.rejoins,
      unsafeChangelogs: () => this.unsafeChangelogs,
      ...overrides,
    });
    const { router: coordinator, clock, log } = group.harness;
    this.refusals = new JoinRefusals({ coordinator, isClassicGroup: () => false, clock, log });
    const { refusals } = this;
    this.views = new GroupViews({ ...dependenciesOf(group), observer: this.observer, refusals });
  }

  /** Sets the latest sample. Each task's progress began 90 s ago. */
  setLag(
    tasks: Readonly<Record<number, readonly [Progress, records: number]>>,
    total: Partial<LagSample> = {},
    committedAtMs: number | null = null,
  ): void {
    const measuredAtMs = this.group.harness.clock.nowMs();
    const rows = Object.entries(tasks).map(
      ([partition, [progress, records]]): TaskLag => ({
        ...NO_LAG,
        records,
        workRecords: progress === 'idle' || progress === 'neverCommitted' ? 0 : records,
        isBlocked: false,
        committedAtMs,
        inputRate: 500,
        processingRate: 200,
        task: `0_${partition}`,
        subtopologyId: '0',
        progress,
        progressSinceMs: measuredAtMs - 90_000,
        partitions: [
          {
            topic: 'in',
            partition: Number(partition),
            committedOffset: progress === 'neverCommitted' ? null : 0,
            endOffset: records,
            records,
            unknownReason: null,
            waiting: WAITING[progress] ?? 'work',
            blockedFromOffset: null,
          },
        ],
      }),
    );
    this.#sample = {
      ...NO_LAG,
      records: rows.reduce((sum, { records }) => sum + (records ?? 0), 0),
      measuredAtMs,
      unknownSinceMs: total.records === null ? measuredAtMs : undefined,
      uncommittedPartitions: 0,
      progress: Object.fromEntries(rows.map(({ progress }) => [progress, 1])),
      tasks: rows,
      ...total,
    };
  }

  get dependencies() {
    return { ...dependenciesOf(this.group), lag: this.lag, observer: this.observer };
  }

  get headline(): string {
    const { severity, headline } = overviewOf(this.group, this.views);
    return `[${severity}] ${headline}`;
  }

  get advice(): (string | null)[] {
    return overviewOf(this.group, this.views).diagnosis.findings.map(({ advice }) => advice);
  }

  get findings(): string[] {
    return overviewOf(this.group, this.views).diagnosis.findings.map(
      ({ severity, kind, text }) => `${severity} ${kind}: ${text}`,
    );
  }
}

/** The clock moves in steps that are shorter than the silence that the diagnosis tolerates. */
export async function pass({ group }: ObservedGroup, seconds: number, lag?: number): Promise<void> {
  for (let passed = 0; passed < seconds; passed += 5) {
    await group.harness.clock.advance(4_000);
    await group.run(1, lag === undefined ? {} : { lag });
  }
}
