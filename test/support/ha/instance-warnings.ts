const WARNING = /"level":"(warn|error|fatal)"/;
const NO_OWNER =
  '"msg":"No reachable instance serves these shards, so their clients are told to retry"';

/**
 * Returns the warnings and errors in the log of one process, apart from one that an orderly stop can
 * cause. An instance that has given up its shards does not learn of their next owner, so it tells the
 * client of a request that arrives at that moment to retry.
 */
export function unexpectedWarnings(log: readonly string[]): readonly string[] {
  const start = log.findIndex((line) => line.includes('"msg":"Shutting down;'));
  const end = log.findIndex((line) => line.includes('"msg":"Stopped"'));
  const isDuringStop = (index: number) => start >= 0 && start < index && index < end;
  return log.filter(
    (line, index) => WARNING.test(line) && !(isDuringStop(index) && line.includes(NO_OWNER)),
  );
}
