import type { LeastLoadedScratch } from '../../../workers/assignors/common/least-loaded.ts';

/** Room for so many items, with something in it that nobody may trust; 1 is no mark that a test may use. */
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
