import type { Group } from '../../machines/model/group.ts';
import type { Work } from '../lib/time-slicer.ts';
import type { LagResponse, LagSample } from './types.ts';

/** The total of each task's input log end offsets, by task id. Unknown tasks are omitted. */
export type InputEnds = ReadonlyMap<string, number>;

/** Reads the sampler's results. No method waits for the cluster. */
export type LagReader = {
  /** The group's totals, without the cost of its tasks. Undefined until the first sample. */
  total(groupId: string): Omit<LagSample, 'tasks'> | undefined;
  sample(groupId: string): LagSample | undefined;
  /** Why a group has no sample. */
  unsampledReason(): string;
  /** The total lag of some of the group's tasks in each of the last 60 minutes. */
  history(groupId: string, tasks: ReadonlySet<string>): Work<LagResponse['history']>;
  /** Calls the listener after each sample of a group, and returns a function that unsubscribes. */
  subscribe(listener: (groupId: string, ends: InputEnds) => void): () => void;
};

/** A group that the cluster coordinates, as far as the sampler needs to know it. */
export type ClassicSubject = Pick<Group, 'groupId' | 'state' | 'groupEpoch'> & {
  /** The input topics of each subtopology. */
  readonly inputs: ReadonlyMap<string, readonly string[]> | Unknown;
  readonly members?: ReadonlyMap<string, { readonly active: readonly string[] }>;
};

export type ClassicSubjects = {
  subjectIds(): readonly string[];
  subject(groupId: string): ClassicSubject | undefined;
};

/** Why a value cannot be read, as a clause that names the topic, group or broker. */
export type Unknown = { readonly reason: string; readonly isLeaderless?: true };

export function noLeader(topic: string): Unknown {
  return { reason: `a partition of topic ${topic} has no leader`, isLeaderless: true };
}

export type Offset = number | Unknown;

/** The committed offset of a partition for which the group has none. */
export const NO_COMMIT = -1;

/** `end` is the high watermark, and `stable` is the last stable offset. */
export type LogPosition = 'start' | 'stable' | 'end';

/** Nothing before `offset` is a committed record. If `isRecord` is false, the search stopped there. */
export type RecordSearch = { readonly offset: number; readonly isRecord: boolean };

/**
 * Reads offsets from a cluster, in the order of `partitions`. Every method resolves within seconds
 * and reports failures in its result. The sampler makes many calls at once, which may be batched.
 */
export type OffsetSource = {
  committedOffsets(
    groupId: string,
    topic: string,
    partitions: readonly number[],
  ): Promise<readonly Offset[]>;
  logOffsets(
    position: LogPosition,
    topic: string,
    partitions: readonly number[],
  ): Promise<readonly Offset[]>;
  /** Looks for the first record from `offset` on that a consumer would receive. */
  findRecord(
    topic: string,
    partition: number,
    offset: number,
    readsUncommitted?: boolean,
  ): Promise<RecordSearch | Unknown>;
};
