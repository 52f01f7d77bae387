import type { CatalogueLimits } from '../../src/cluster/catalogue.ts';
import { DEFAULT_REQUEST_LIMITS } from '../../src/server/request-limits.ts';

/** The limits of a server with default settings and a heap of 4 GiB. */
export const CATALOGUE_LIMITS: CatalogueLimits = {
  heapBytes: 2 ** 32,
  entriesMax: DEFAULT_REQUEST_LIMITS.entriesMax,
};
