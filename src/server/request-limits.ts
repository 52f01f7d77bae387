/** Limits on the requests that Headgate decodes. See docs/limits.md. */

import { type ApiName, decodeRequest, type RequestOf } from '../wire/apis.ts';
import { Reader } from '../wire/reader.ts';

export type RequestLimits = {
  /** `request.entries.max`: the entries of all lists together, at any depth. */
  readonly entriesMax: number;
  /** `request.resources.max`: the entries of a top-level list, such as groups or topics. */
  readonly resourcesMax: number;
};

export const DEFAULT_REQUEST_LIMITS: RequestLimits = { entriesMax: 500_000, resourcesMax: 50_000 };

const DECODED_BYTES_MAX = 32 * 1024 * 1024;
/** How often a request may repeat a name. Each occurrence gets its own entry in the response. */
const OCCURRENCES_MAX = 5;
/** Estimates of the heap that an entry occupies until its response is encoded. */
const ENTRY_HEAP_BYTES = 200;
const RESOURCE_HEAP_BYTES = 1_500;

/** Thrown for a request that exceeds a limit, before the request has had any effect. */
export class RequestLimitError extends Error {
  override readonly name = 'RequestLimitError';

  constructor(violation: string, limit: number, setting?: string) {
    super(`${violation}, but the limit is ${limit}${setting === undefined ? '' : ` (${setting})`}`);
  }
}

/** Counts list entries by their declared lengths, before they are allocated. */
class CountingReader extends Reader {
  entries = 0;
  readonly #entriesMax: number;

  constructor(frame: Buffer, offset: number, entriesMax: number) {
    super(frame, offset);
    this.#entriesMax = entriesMax;
  }

  protected override admitItems(count: number): void {
    this.entries += count;
    if (this.entries <= this.#entriesMax) return;
    const violation = `The request has at least ${this.entries} list entries`;
    throw new RequestLimitError(violation, this.#entriesMax, 'request.entries.max');
  }
}

/**
 * Decodes a request body and estimates the heap that handling it needs.
 *
 * @throws RequestLimitError, or WireError if the body is malformed.
 */
export function decodeWithinLimits<N extends ApiName>(
  name: N,
  request: { readonly frame: Buffer; readonly bodyOffset: number; readonly apiVersion: number },
  { entriesMax, resourcesMax }: RequestLimits,
): { readonly body: RequestOf<N>; readonly heapBytes: number } {
  const { frame, bodyOffset, apiVersion } = request;
  if (frame.length > DECODED_BYTES_MAX) {
    throw new RequestLimitError(`The request has ${frame.length} bytes`, DECODED_BYTES_MAX);
  }
  const reader = new CountingReader(frame, bodyOffset, entriesMax);
  const body = decodeRequest(name, apiVersion, reader);
  // The lists of a heartbeat hold the tasks of one member rather than separate resources.
  const resources = name === 'StreamsGroupHeartbeat' ? 0 : longestList(body);
  if (resources > resourcesMax) {
    const violation = `The request names ${resources} resources`;
    throw new RequestLimitError(violation, resourcesMax, 'request.resources.max');
  }
  AMPLIFICATION_CHECKS[name]?.(body);
  const listBytes = reader.entries * ENTRY_HEAP_BYTES + resources * RESOURCE_HEAP_BYTES;
  return { body, heapBytes: frame.length + listBytes };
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

function longestList(body: object): number {
  return Math.max(
    0,
    ...Object.values(body).map((value) => (Array.isArray(value) ? value.length : 0)),
  );
}

/** Checks for the APIs in which a small request can cause a large amount of work. */
const AMPLIFICATION_CHECKS: { readonly [N in ApiName]?: (body: RequestOf<N>) => void } = {
  StreamsGroupDescribe: ({ groupIds }) => checkOccurrences('group', groupIds),
  ConsumerGroupDescribe: ({ groupIds }) => checkOccurrences('group', groupIds),
  DescribeGroups: ({ groups }) => checkOccurrences('group', groups),
  DescribeConfigs: ({ resources }) =>
    checkOccurrences(
      'resource',
      resources.map((entry) => `${entry.resourceType} ${entry.resourceName}`),
    ),
  ListOffsets: ({ topics }) => checkKeyBytes([{ groupId: '', topics }]),
  OffsetCommit: (body) => checkKeyBytes([body]),
  TxnOffsetCommit: (body) => checkKeyBytes([body]),
  OffsetDelete: (body) => checkKeyBytes([body]),
  OffsetFetch: checkOffsetFetch,
};

type GroupPartitions = {
  readonly groupId: string;
  readonly topics: readonly { readonly name: string; readonly partitions: readonly unknown[] }[];
};

/**
 * Limits the total size of the offset keys that a request expands to. The request contains each
 * group id and topic name once, but the key of every partition repeats both.
 */
function checkKeyBytes(groups: readonly GroupPartitions[]): void {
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

function checkOffsetFetch(body: RequestOf<'OffsetFetch'>): void {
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

function checkOccurrences(kind: string, keys: readonly string[]): void {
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
