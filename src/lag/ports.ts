import type { LagSample } from './types.ts';

/** The total of each task's input log end offsets, by task id. Unknown tasks are omitted. */
export type InputEnds = ReadonlyMap<string, number>;

/** Reads the sampler's results. No method waits for the cluster. */
export type LagReader = {
  /** The group's totals, without the cost of its tasks. Undefined until the first sample. */
  total(groupId: string): Omit<LagSample, 'tasks'> | undefined;
  sample(groupId: string): LagSample | undefined;
  /** Calls the listener after each sample of a group, and returns a function that unsubscribes. */
  subscribe(listener: (groupId: string, ends: InputEnds) => void): () => void;
};
