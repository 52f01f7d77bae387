/** Limits on the requests that Headgate decodes. See docs/reference/limits.md. */

import type { RequestOf } from '../wire/apis.ts';

export type RequestLimits = {
  /** `request.entries.max`: the entries of all lists together, at any depth. */
  readonly entriesMax: number;
  /** `request.resources.max`: the entries of a top-level list, such as groups or topics. */
  readonly resourcesMax: number;
};

export const DEFAULT_REQUEST_LIMITS: RequestLimits = { entriesMax: 500_000, resourcesMax: 50_000 };

export const DECODED_BYTES_MAX = 32 * 1024 * 1024;
/** How often a request may repeat a name. Each occurrence gets its own entry in the response. */
const OCCURRENCES_MAX = 5;

/** Thrown for a request that exceeds a limit, before the request has had any effect. */
export class RequestLimitError extends Error {
  override readonly name = 'RequestLimitError';

  constructor(violation: string, limit: number, setting?: string) {
    super(`${violation}, but the limit is ${limit}${setting === undefined ? '' : ` (${setting})`}`);
  }
}

/** Returns a function that counts the entries of a response and throws if there are too many. */
export function responseEntryCounter({ entriesMax }: RequestLimits): (count: number) => void {
  let entries = 0;
  return (count) => {
    entries += count;
    if (entries <= entriesMax) return;
    const violation = `The response would have at least ${entries} list entries`;
    throw new RequestLimitError(violation, entriesMax, 'request.entries.max');
  };
}

type GroupPartitions = {
  readonly groupId: string;
  readonly topics: readonly { readonly name: string; readonly partitions: readonly unknown[] }[];
};

/**
 * Limits the total size of the offset keys that a request expands to. The request contains each
 * group id and topic name once, but the key of every partition repeats both.
 */
export function checkKeyBytes(groups: readonly GroupPartitions[]): void {
  let bytes = 0;
  for (const { groupId, topics } of groups) {
    for (const { name, partitions } of topics) {
      bytes += (groupId.length + name.length) * partitions.length;
    }
  }
  if (bytes <= DECODED_BYTES_MAX) return;
  const violation = `The keys of the requested partitions have ${bytes} bytes`;
  throw new RequestLimitError(violation, DECODED_BYTES_MAX);
}

export function checkOffsetFetch(body: RequestOf<'OffsetFetch'>): void {
  const groups = (body.groups.length > 0 ? body.groups : [body]).map(({ groupId, topics }) => ({
    groupId,
    topics: (topics ?? []).map((topic) => ({
      name: topic.name === '' && 'topicId' in topic ? String(topic.topicId) : topic.name,
      partitions: topic.partitionIndexes,
    })),
  }));
  checkKeyBytes(groups);
  checkOccurrences(
    'group',
    groups.map(({ groupId }) => groupId),
  );
  for (const { topics } of groups) {
    const keys = topics.flatMap(({ name, partitions }) =>
      partitions.map((index) => `${index} ${name}`),
    );
    checkOccurrences('partition', keys);
  }
}

/** Limits how often a request repeats a name. */
export function checkOccurrences(kind: string, keys: readonly string[]): void {
  const counts = new Map<string, number>();
  let highest = 0;
  for (const key of keys) {
    const count = (counts.get(key) ?? 0) + 1;
    counts.set(key, count);
    highest = Math.max(highest, count);
  }
  if (highest <= OCCURRENCES_MAX) return;
  throw new RequestLimitError(`The request names one ${kind} ${highest} times`, OCCURRENCES_MAX);
}
