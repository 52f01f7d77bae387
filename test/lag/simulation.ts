import type { GroupView } from '../../actors/group-coordinator.ts';
import type { Clock } from '../../actors/ports.ts';
import { newGroup, newTransientState } from '../../machines/model/empty.ts';
import type { Group } from '../../machines/model/group.ts';
import { LagSampler } from '../../src/lag/lag-sampler.ts';
import type { ClassicSubject, NO_COMMIT, OffsetSource, Unknown } from '../../src/lag/ports.ts';
import type { LagSample, TaskLag } from '../../src/lag/types.ts';
import { subtopology, topology } from '../support/machines/topology-samples.ts';
import { RecordingLogger } from '../support/recording-logger.ts';

/** A partition and one group's commit in it. */
export class SimulatedPartition {
  start = 0;
  end = 0;
  committed = 0;
  /** The first offset of an open transaction. */
  openFrom: number | undefined;
  failure: Unknown | undefined;
  readonly #nonRecords: { readonly from: number; readonly to: number }[] = [];

  /** Appends markers or aborted records. */
  appendNonRecords(count: number): void {
    this.#nonRecords.push({ from: this.end, to: this.end + count });
    this.end += count;
  }

  firstRecord(from: number): number {
    return this.#nonRecords.reduce((at, gap) => (gap.from <= at ? Math.max(at, gap.to) : at), from);
  }
}

export function stableGroup(groupId: string, sourceTopics: readonly string[]): GroupView {
  const own = topology(subtopology('0', { sourceTopics }));
  return {
    group: { ...newGroup(groupId), state: 'Stable', groupEpoch: 5, topology: own },
    transient: newTransientState(1),
  };
}

export function classicGroup(groupId: string, sourceTopics: readonly string[]): ClassicSubject {
  return { groupId, state: 'Stable', groupEpoch: 9, inputs: new Map([['0', sourceTopics]]) };
}

/** Runs the sampler on group `g`, which reads topic `in`, in simulated seconds. */
export class Simulation {
  readonly topics = new Map<string, { topicId: string; partitions: SimulatedPartition[] }>();
  readonly groups = new Map([['g', stableGroup('g', ['in'])]]);
  readonly classicGroups = new Map<string, ClassicSubject>();
  readonly log = new RecordingLogger();
  readonly sampler: LagSampler;
  readonly calls: string[] = [];
  /** The number of deleted records in each journal entry. */
  readonly journaled: number[] = [];
  intervalMs = 15_000;
  mayRead = true;
  second = 0;
  #timer: (() => void) | undefined;

  /** The sampler has one timer, which fires in each simulated second. */
  readonly clock: Clock = {
    nowMs: () => 1_800_000_000_000 + 1000 * this.second,
    monotonicMs: () => 1000 * this.second,
    soon: queueMicrotask,
    after: (_, callback) => {
      this.#timer = callback;
      return () => {
        this.#timer = undefined;
      };
    },
  };

  readonly source: OffsetSource = {
    committedOffsets: async (_, topic, partitions) =>
      partitions.map((index) => this.partition(index, topic).committed),
    logOffsets: async (position, topic, partitions) => {
      this.calls.push(position);
      return partitions.map((index) => {
        const { failure, start, end, openFrom } = this.partition(index, topic);
        return failure ?? { start, end, stable: openFrom ?? end }[position];
      });
    },
    findRecord: async (topic, index, from, readsUncommitted) => {
      this.calls.push('find');
      if (!this.mayRead) return { reason: 'denied' };
      const partition = this.partition(index, topic);
      const offset = partition.firstRecord(from);
      const end = readsUncommitted ? partition.end : (partition.openFrom ?? partition.end);
      return { offset: Math.min(offset, Math.max(from, end)), isRecord: offset < end };
    },
  };

  constructor(partitionCount = 1) {
    this.createTopic('in', partitionCount);
    const topic = (name: string) => {
      const found = this.topics.get(name);
      return found && { name, ...found, partitionCount: found.partitions.length, racks: [] };
    };
    this.sampler = new LagSampler({
      source: this.source,
      coordinator: { groupIds: () => [...this.groups.keys()], view: (id) => this.groups.get(id) },
      classic: {
        subjectIds: () => [...this.classicGroups.keys()],
        subject: (id) => this.classicGroups.get(id),
      },
      topics: {
        view: () => ({ topic }),
        listAll: async (options) => {
          if (!options?.once)
            throw new Error('The sampler must not start the polling of all topics');
          return { version: 1, names: [...this.topics.keys()] };
        },
      },
      intervalMsOf: () => this.intervalMs,
      onDeletions: (_, { records }) => this.journaled.push(records),
      clock: this.clock,
      log: this.log,
    });
    this.sampler.start();
  }

  get sample(): LagSample {
    const sample = this.sampler.sample('g');
    if (sample === undefined) throw new Error('The group has no sample');
    return sample;
  }

  get task(): TaskLag {
    return this.sample.tasks[0] as TaskLag;
  }

  createTopic(name: string, length: number, committed: 0 | typeof NO_COMMIT = 0): void {
    const create = () => Object.assign(new SimulatedPartition(), { committed });
    const partitions = Array.from({ length }, create);
    this.topics.set(name, { topicId: `${name}@${this.second}`, partitions });
  }

  partition(index = 0, topic = 'in'): SimulatedPartition {
    return this.topics.get(topic)?.partitions[index] as SimulatedPartition;
  }

  changeGroup(change: Partial<Group>): void {
    const view = this.groups.get('g') as GroupView;
    this.groups.set('g', { ...view, group: { ...view.group, ...change } });
  }

  /** Calls `step` before each second's scan, and returns the first task after each scan. */
  async run(seconds: number, step: (second: number) => void = () => {}): Promise<TaskLag[]> {
    const seen: TaskLag[] = [];
    for (const end = this.second + seconds; this.second < end; this.second++) {
      step(this.second);
      this.#timer?.();
      await new Promise((resolve) => setImmediate(resolve));
      seen.push(...(this.sampler.sample('g')?.tasks.slice(0, 1) ?? []));
    }
    if (this.log.texts('warn').some((text) => text.startsWith('Cannot')))
      throw new Error('The sampler has failed');
    return seen;
  }

  /** Returns the step of an application that processes `capacity` records per second. */
  application(
    input: (second: number) => number,
    { capacity = Number.POSITIVE_INFINITY, commitEvery = 30, phase = 0 } = {},
  ): (second: number) => void {
    const partition = this.partition();
    let position = Math.max(0, partition.committed);
    return (second) => {
      position = Math.min(partition.end, position + capacity);
      if ((second + phase) % commitEvery === 0) partition.committed = position;
      partition.end += input(second);
    };
  }
}
