import type { Clock } from '../../actors/ports.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { highestCommonVersion } from '../upstream/broker-versions.ts';
import type { ClusterMap } from '../upstream/cluster-map.ts';
import { LookupCache } from '../upstream/lookup-cache.ts';
import type { UpstreamPool } from '../upstream/pool.ts';
import { formatErrorCode } from '../upstream/upstream-error.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import { findCoordinators, lookupAdvice } from '../wire/find-coordinators.ts';
import { Batcher } from './batcher.ts';
import { PARTITIONS_PER_REQUEST, TIMEOUT_MS } from './broker-offsets.ts';
import type { Unknown } from './ports.ts';

/** Lookups use the shared connections, so they are kept small. */
const NAMES_PER_REQUEST = 100;
/** How long a missing DESCRIBE permission is assumed to stay missing. */
const DENIAL_MS = 60_000;
const READ_OPERATION_BIT = 1 << 3;

export type BrokerLookupDependencies = {
  readonly pool: Pick<UpstreamPool, 'withAny' | 'metadata'>;
  readonly clusterMap: Pick<ClusterMap, 'addNodes'>;
  readonly clock: Clock;
};

/** Looks up facts about groups or topics in batches, and caches results and denials. */
export class BrokerLookup<T> {
  readonly #kind: 'group' | 'topic';
  readonly #found: LookupCache<T>;
  readonly #denied: LookupCache<Unknown>;
  readonly #batcher: Batcher<string, T | Unknown>;

  constructor(
    kind: 'group' | 'topic',
    clock: Clock,
    sizeMax: number,
    lookUp: (names: string[]) => Promise<readonly { name: string; errorCode: number; value: T }[]>,
  ) {
    this.#kind = kind;
    this.#found = new LookupCache(clock);
    this.#denied = new LookupCache(clock, DENIAL_MS);
    this.#batcher = new Batcher<string, T | Unknown>(clock, sizeMax, async (names) => {
      const entries = await withTimeout(clock, TIMEOUT_MS, lookUp([...new Set(names)]));
      if (entries === undefined) throw new Error(`no broker responded within ${TIMEOUT_MS} ms`);
      const results = new Map<string, T | Unknown>();
      for (const { name, errorCode, value } of entries) {
        if (errorCode === ERROR_CODES.NONE) this.#found.set(name, value);
        const advice = kind === 'group' ? lookupAdvice(kind, errorCode) : undefined;
        results.set(
          name,
          errorCode === ERROR_CODES.NONE ? value : this.failed(name, errorCode, advice),
        );
      }
      return (name) => results.get(name) ?? { reason: `the cluster omitted ${kind} ${name}` };
    });
  }

  async get(name: string, size = 1): Promise<T | Unknown> {
    return this.#denied.get(name) ?? this.#found.get(name) ?? this.#batcher.add(name, size);
  }

  set(name: string, value: T): void {
    this.#found.set(name, value);
  }

  forget(name: string): void {
    this.#found.delete(name);
  }

  /** Records an error that a broker returned for the group or topic, and words it. */
  failed(name: string, errorCode: number, advice?: string): Unknown {
    const subject = `${this.#kind} ${name}`;
    const code = formatErrorCode(errorCode);
    this.forget(name);
    if (!code.endsWith('_AUTHORIZATION_FAILED'))
      return {
        reason: `the cluster returned ${code} for ${subject}${advice ? `. ${advice}` : ''}`,
      };
    const denial = { reason: `Headgate lacks the DESCRIBE permission on ${subject} (${code})` };
    this.#denied.set(name, denial);
    return denial;
  }
}

/** Finds the node id of each group's coordinator. */
export function coordinatorLookup(deps: BrokerLookupDependencies): BrokerLookup<number> {
  return new BrokerLookup('group', deps.clock, NAMES_PER_REQUEST, async (groupIds) => {
    const results = await deps.pool.withAny((broker) => {
      const version = highestCommonVersion(broker.versions, 'FindCoordinator');
      return findCoordinators('group', groupIds, version, (body) =>
        broker.request('FindCoordinator', body),
      );
    });
    await deps.clusterMap.addNodes(results.filter((each) => each.errorCode === ERROR_CODES.NONE));
    return results.map(({ key, errorCode, nodeId }) => ({ name: key, errorCode, value: nodeId }));
  });
}

/** Finds the node id of the leader of each of a topic's partitions. It is -1 if there is none. */
export function leaderLookup(deps: BrokerLookupDependencies): BrokerLookup<Int32Array> {
  return new BrokerLookup('topic', deps.clock, PARTITIONS_PER_REQUEST, async (topics) => {
    const { response } = await deps.pool.metadata(topics);
    return response.topics.map(({ name, errorCode, partitions }) => {
      const value: Int32Array = new Int32Array(partitions.length).fill(-1);
      for (const { partitionIndex, leaderId } of partitions) value[partitionIndex] = leaderId;
      return { name: name ?? '', errorCode, value };
    });
  });
}

/**
 * Finds out whether Headgate may read a topic, which is optional. Asking for the authorized
 * operations leaves no denial in the cluster's authorizer log, as a rejected Fetch would.
 */
export function readRightLookup(deps: BrokerLookupDependencies): BrokerLookup<boolean> {
  return new BrokerLookup('topic', deps.clock, NAMES_PER_REQUEST, async (names) => {
    const body = {
      topics: names.map((name) => ({ name })),
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: true,
    };
    const { topics } = await deps.pool.withAny((broker) => broker.request('Metadata', body));
    return topics.map(({ name, errorCode, topicAuthorizedOperations: operations }) => ({
      name: name ?? '',
      errorCode,
      // A negative value means that the broker does not report the operations.
      value: operations < 0 || (operations & READ_OPERATION_BIT) !== 0,
    }));
  });
}
