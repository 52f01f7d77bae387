import { taskKey } from '../../../machines/model/task-list.ts';
import type { OffsetSource } from '../../lag/ports.ts';

/** The input of an average partition. Each of the others gets up to half more or less. */
const RECORDS_PER_TICK = 100;
const CAPACITY_PER_TICK = 400;

export type Application = {
  readonly groupId: string;
  readonly partitions: number;
  /** The topic that each subtopology reads. A subtopology writes to the next one's topic. */
  readonly topics: readonly string[];
  /** Whether a partition's task makes no progress in a tick, although a member runs it. */
  readonly isBlocked?: (partition: number, tick: number) => boolean;
};

type Log = { end: number; committed: number };

/**
 * The offsets of topics that hold no real records, each read by one group. Records keep arriving,
 * and a task commits them only while a member runs it.
 */
export class SimulatedRecords implements OffsetSource {
  readonly #applications: readonly Application[];
  readonly #logs = new Map<string, Log>();
  #ticks = 0;

  constructor(applications: readonly Application[]) {
    this.#applications = applications;
  }

  /** Runs ticks in which every task has an owner, until there have been `ticks` in all. */
  replayUntil(ticks: number): void {
    while (this.#ticks < ticks) this.#tick(() => true);
  }

  /** @param runningTasks The ids of the tasks that run, for each group. */
  tick(runningTasks: Readonly<Record<string, readonly string[]>>): void {
    this.#tick((groupId, subtopologyId, partition) =>
      (runningTasks[groupId] ?? []).includes(taskKey(subtopologyId, partition)),
    );
  }

  readonly committedOffsets: OffsetSource['committedOffsets'] = async (_, topic, partitions) =>
    partitions.map((partition) => this.#log(topic, partition).committed);

  readonly logOffsets: OffsetSource['logOffsets'] = async (position, topic, partitions) =>
    partitions.map((partition) => (position === 'start' ? 0 : this.#log(topic, partition).end));

  readonly findRecord: OffsetSource['findRecord'] = async (topic, partition, offset) => ({
    offset,
    isRecord: offset < this.#log(topic, partition).end,
  });

  #tick(isRunning: (groupId: string, subtopologyId: string, partition: number) => boolean): void {
    this.#ticks++;
    for (const { groupId, partitions, topics, isBlocked } of this.#applications) {
      for (let partition = 0; partition < partitions; partition++) {
        let written = Math.round(RECORDS_PER_TICK * (0.5 + ((partition * 7) % 11) / 10));
        for (const [index, topic] of topics.entries()) {
          const log = this.#log(topic, partition);
          const isProcessing =
            isRunning(groupId, String(index), partition) && !isBlocked?.(partition, this.#ticks);
          const processed = isProcessing ? Math.min(log.end - log.committed, CAPACITY_PER_TICK) : 0;
          log.committed += processed;
          log.end += written;
          written = processed;
        }
      }
    }
  }

  #log(topic: string, partition: number): Log {
    const key = `${topic}:${partition}`;
    const log = this.#logs.get(key) ?? { end: 0, committed: 0 };
    this.#logs.set(key, log);
    return log;
  }
}
