import { isDeepStrictEqual } from 'node:util';
import { taskKey } from '../../machines/model/task-list.ts';
import type { Work } from '../lib/time-slicer.ts';
import type { Deletion } from './deletion-log.ts';
import type { InputTopic, SubtopologyInputs } from './inputs.ts';
import type { StartRequest } from './log-starts.ts';
import { type Moment, PartitionTracker, type Reading } from './partition-tracker.ts';
import { NO_COMMIT } from './ports.ts';
import { RecentPoints } from './recent-points.ts';
import type { RoundReader } from './round-reader.ts';
import { TaskTracker } from './task-tracker.ts';
import type { ThreadTask } from './thread-progress.ts';
import type { ChangelogTransaction, TaskLag } from './types.ts';

export const HISTORY_MINUTES = 60;
export const TASKS_PER_STEP = 16;

type Input = InputTopic & {
  readonly partitions: readonly PartitionTracker[];
  readonly startRequest: StartRequest;
  /** What waited when the topic was last seen. A missing topic may only be hidden from Headgate. */
  readonly lastWaiting: readonly Deletion[];
};
export type Readings = readonly ((partition: number) => Reading)[];

/** Holds the state of a subtopology's tasks for as long as its input topics stay the same. */
export class SubtopologyTracker {
  readonly subtopologyId: string;
  readonly tasks: TaskTracker[] = [];
  readonly changelogs: SubtopologyInputs['changelogs'];
  /** The deletions that have been found. The group's tracker removes them. */
  readonly deletions: Deletion[] = [];
  readonly #inputs: readonly Input[];
  readonly #recent: RecentPoints;
  /** Each task's lag in each minute. Single precision is enough for a chart. */
  readonly #history: Float32Array;

  /** The history, and the state of the tasks and partitions that remain, are taken over from `previous`. */
  constructor(
    { subtopologyId, topics, changelogs }: SubtopologyInputs,
    previous: SubtopologyTracker | undefined,
    moment: Moment,
  ) {
    const { nowMs, wallMs } = moment;
    this.subtopologyId = subtopologyId;
    this.changelogs = changelogs;
    const known = new Map(previous ? previous.#inputs.map((input) => [input.name, input]) : []);
    this.#inputs = topics.map((topic) => {
      const input = known.get(topic.name);
      const kept = input?.topicId === topic.topicId ? input?.partitions : undefined;
      const length = topic.partitionCount;
      // An unread partition is not observed, so its earlier state would later look like a stall.
      const partitions = Array.from(
        { length },
        (_, i) =>
          (topic.unread?.has(i) ? undefined : kept?.[i]) ??
          new PartitionTracker(topic.isRepartition),
      );
      const waiting = input === undefined || kept ? [] : this.#waitingIn(input, moment);
      const isMissing = topic.topicId === undefined;
      for (const deletion of isMissing ? [] : waiting)
        if (deletion.input.topicId !== topic.topicId) this.deletions.push(deletion);
      const startRequest = {
        topic: topic.name,
        partitionCount: length,
        isUrgent: false,
        readAtMs: nowMs,
      };
      return { ...topic, partitions, startRequest, lastWaiting: isMissing ? waiting : [] };
    });
    const taskCount = topics.reduce((most, topic) => Math.max(most, topic.partitionCount), 0);
    this.#recent = new RecentPoints(taskCount, previous ? previous.#recent : undefined);
    for (let index = 0; index < taskCount; index++) {
      const partitions = this.#inputsOf(index).map((input) => input.partitions[index]);
      const task = previous?.tasks[index];
      const isKept =
        task?.partitions.length === partitions.length &&
        task.partitions.every((partition, input) => partition === partitions[input]);
      if (!isKept) this.#recent.forget(index);
      this.tasks.push(isKept ? task : new TaskTracker(partitions as PartitionTracker[], wallMs));
    }
    this.#history = new Float32Array(taskCount * HISTORY_MINUTES);
    if (previous) this.#history.set(previous.#history.subarray(0, this.#history.length));
  }

  hasInputs({ topics, changelogs }: SubtopologyInputs): boolean {
    return (
      changelogs?.join() === this.changelogs?.join() &&
      topics.length === this.#inputs.length &&
      topics.every(({ name, topicId, partitionCount, unread, isRemoved }, index) => {
        const input = this.#inputs[index];
        return (
          input?.name === name &&
          input.topicId === topicId &&
          input.partitionCount === partitionCount &&
          input.isRemoved === isRemoved &&
          isDeepStrictEqual(input.unread, unread)
        );
      })
    );
  }

  startRequests(): readonly StartRequest[] {
    return this.#inputs.flatMap(({ topicId, startRequest }) =>
      topicId === undefined ? [] : startRequest,
    );
  }

  read(groupId: string, reader: RoundReader, moment: Moment): Promise<Readings> {
    return Promise.all(
      this.#inputs.map((input) => {
        const { partitions, unread } = input;
        const observed = unread && partitions.map((each, i) => (unread.has(i) ? undefined : each));
        return reader.read(groupId, input, observed ?? partitions, moment);
      }),
    );
  }

  /** Applies a sample, and adds the total of each task's end offsets to `ends`. */
  *update(topics: Readings, moment: Moment, slot: number, ends: Map<string, number>): Work<void> {
    this.#recent.advance(moment);
    for (const [input, read] of topics.entries()) {
      const partitions = this.#inputs[input]?.partitions ?? [];
      const readsOldRecords = partitions.some(
        (each, index) =>
          each.readsOldRecords || (each.isUncommitted && each.isFirstCommitOld(read(index))),
      );
      if (readsOldRecords) for (const each of partitions) each.readsOldRecords = true;
    }
    for (const [index, task] of this.tasks.entries()) {
      const readings: Reading[] = [];
      // The total must not jump when the task passes to another version.
      let total = 0;
      for (const [topic, read] of topics.entries()) {
        const input = this.#inputs[topic] as Input;
        if (index >= input.partitionCount) continue;
        const reading = read(index);
        if (!input.unread?.has(index)) readings.push(reading);
        if (!input.isRemoved) total += typeof reading.end === 'number' ? reading.end : Number.NaN;
      }
      task.update(readings, this.#recent, index, moment);
      this.#history[index * HISTORY_MINUTES + slot] = task.lag.records ?? Number.NaN;
      if (!Number.isNaN(total)) ends.set(taskKey(this.subtopologyId, index), total);
      if (index % TASKS_PER_STEP === 0) yield;
    }
    for (const input of this.#inputs) this.#collectDeletions(input);
  }

  /** Returns each commit that has vanished once, as a row of an offsets file. */
  *takeLostCommits(isGroupGone: boolean): Iterable<{ row: string; hadBacklog: boolean }> {
    for (const { name, partitions } of this.#inputs) {
      for (const [index, tracker] of partitions.entries()) {
        const { lastCommit, hadBacklog, isUncommitted } = tracker;
        if (lastCommit === NO_COMMIT || !(isUncommitted || isGroupGone)) continue;
        tracker.lastCommit = NO_COMMIT;
        yield { row: `${name},${index},${lastCommit}`, hadBacklog };
      }
    }
  }

  /** Adds each task to `tasks` by its id. */
  *addThreadTasks(tasks: Map<string, ThreadTask>): Work<void> {
    // The name is all that shows a repartition topic under both protocols.
    const isDownstream = this.#inputs.some(({ name }) => name.endsWith('-repartition'));
    for (const [index, tracker] of this.tasks.entries()) {
      const points = () => this.#recent.of(index);
      tasks.set(taskKey(this.subtopologyId, index), { tracker, isDownstream, points });
      if (index % TASKS_PER_STEP === 0) yield;
    }
  }

  describe(transactions: ReadonlyMap<string, ChangelogTransaction> | undefined): TaskLag[] {
    const { subtopologyId } = this;
    return this.tasks.map((tracker, index) => {
      const { lag, progress, progressSinceMs, isBlocked, partitions } = tracker;
      const task = taskKey(subtopologyId, index);
      const changelogTransaction = progress === 'stalled' ? transactions?.get(task) : undefined;
      const hasCommitted = partitions.some(({ isUncommitted }) => !isUncommitted);
      // A spread would take several times as long.
      const row = Object.assign(lag, {
        task,
        subtopologyId,
        progress,
        progressSinceMs,
        isBlocked,
        partitions: this.#inputsOf(index).map(({ name }, input) =>
          (partitions[input] as PartitionTracker).describe(name, index, hasCommitted),
        ),
      });
      if (tracker.isAwaitingTurn) return Object.assign(row, { isAwaitingTurn: true as const });
      return changelogTransaction ? Object.assign(row, { changelogTransaction }) : row;
    });
  }

  /** Adds the history of the selected tasks to `totals`, which has one entry per slot. */
  *addHistory(selected: ReadonlySet<string>, totals: Float64Array): Work<void> {
    for (let index = 0; index < this.tasks.length; index++) {
      if (!selected.has(taskKey(this.subtopologyId, index))) continue;
      for (let slot = 0; slot < HISTORY_MINUTES; slot++)
        totals[slot] = (totals[slot] ?? 0) + (this.#history[index * HISTORY_MINUTES + slot] ?? 0);
      yield;
    }
  }

  #collectDeletions(input: Input): void {
    const { partitions, startRequest } = input;
    startRequest.isUrgent = false;
    partitions.forEach((tracker, partition) => {
      startRequest.isUrgent ||= tracker.needsStart(this.tasks[partition]?.isBehind === true);
      if (tracker.deleted === undefined) return;
      const task = taskKey(this.subtopologyId, partition);
      this.deletions.push({ input, partition, task, ...tracker.deleted });
    });
  }

  #waitingIn(
    { name, topicId, partitions, lastWaiting }: Input,
    moment: Moment,
  ): readonly Deletion[] {
    if (topicId === undefined) return lastWaiting;
    return partitions.flatMap((tracker, partition) => {
      const range = tracker.lostWithTopic(moment);
      const task = taskKey(this.subtopologyId, partition);
      return range ? { input: { name, topicId }, partition, task, ...range } : [];
    });
  }

  #inputsOf(task: number): readonly Input[] {
    return this.#inputs.filter(
      ({ partitionCount, unread }) => task < partitionCount && !unread?.has(task),
    );
  }
}
