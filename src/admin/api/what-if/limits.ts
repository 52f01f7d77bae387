/** The ranges of a what-if request's numbers. The server and the console's form both enforce them. */
export const WHAT_IF_RANGES = {
  addInstances: { minimum: 0, maximum: 100 },
  threads: { minimum: 1, maximum: 64 },
  standbys: { minimum: 0, maximum: 10 },
} as const;
