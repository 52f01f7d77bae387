import type { LeastLoadedScratch } from '../../../workers/assignors/common/least-loaded.ts';

/** Creates scratch arrays filled with 1 to expose uninitialized reads. Do not use 1 as a mark. */
export function dirtyScratch(length: number): LeastLoadedScratch {
  const dirty = () => new Int32Array(length).fill(1);
  return {
    item: dirty(),
    window: dirty(),
    skipped: dirty(),
    marks: dirty(),
    spare: dirty(),
    dropped: new Uint8Array(length).fill(1),
    isSkipped: new Uint8Array(length).fill(1),
    buckets: new Int32Array(64).fill(1),
  };
}
