import type { PartitionsByTopic } from '../../../machines/model/classic-metadata.ts';
import { COORDINATOR_ERRORS } from '../../../src/upstream/client.ts';
import { formatErrorCode } from '../../../src/upstream/upstream-error.ts';
import type { RequestOf, ResponseInput, ResponseOf } from '../../../src/wire/apis.ts';
import {
  decodeConsumerAssignment,
  decodeConsumerSubscription,
} from '../../../src/wire/classic-streams/consumer-protocol.ts';
import { collectErrorCodes } from '../../../src/wire/collect-error-codes.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';

export const AUDITED_APIS = [
  'JoinGroup',
  'SyncGroup',
  'Heartbeat',
  'StreamsGroupHeartbeat',
  'OffsetCommit',
  'TxnOffsetCommit',
] as const;
export type AuditedApi = (typeof AUDITED_APIS)[number];

/** A client holds a task from its grant until the client reports that it no longer owns it. */
type Client = { granted: readonly string[]; held: ReadonlySet<string>; hasJoined?: true };

const REJOIN_CODES: readonly number[] = [
  ERROR_CODES.REBALANCE_IN_PROGRESS,
  ERROR_CODES.MEMBER_ID_REQUIRED,
];

/**
 * Checks the requests and responses of one group's clients: no commit is refused, no running member
 * is fenced or loses a task, and no active task is granted before its holder has released it.
 */
export class GroupAudit {
  readonly violations: string[] = [];
  readonly counts = { grants: 0, commits: 0, retriedCommits: 0 };
  /** The latest error message that a streams member received. */
  streamsError = '';
  readonly #clients = new Map<string, Client>();
  readonly #exemptPrefixes: string[] = [];

  /** Ignores the clients whose ids start with `prefix`, because they have stopped or may be fenced. */
  exempt(prefix: string): void {
    this.#exemptPrefixes.push(prefix);
  }

  request(clientId: string, api: AuditedApi, body: RequestOf<AuditedApi>): void {
    if (this.#isExempt(clientId)) return;
    const client = this.#client(clientId);
    if ('protocols' in body && body.protocols[0] !== undefined) {
      client.held = new Set(
        classicTasks(decodeConsumerSubscription(body.protocols[0].metadata).ownedPartitions),
      );
      const lost = client.granted.filter((task) => !client.held.has(task));
      if (lost.length > 0) this.violations.push(`${clientId} sent ${api} without ${lost}`);
    } else if ('activeTasks' in body && body.activeTasks !== null) {
      client.held = new Set([...streamsTasks(body.activeTasks), ...client.granted]);
    }
    if ('memberEpoch' in body && body.memberEpoch < 0) this.#clients.delete(clientId);
  }

  response(clientId: string, api: AuditedApi, body: ResponseOf<AuditedApi>): void {
    if (this.#isExempt(clientId)) return;
    const isCommit = api === 'OffsetCommit' || api === 'TxnOffsetCommit';
    const codes = [...collectErrorCodes(api, body as ResponseInput<AuditedApi>)];
    // Kafka's retention check deletes a new, still empty group together with the ids that it issued.
    const isFirstJoin = api === 'JoinGroup' && !this.#client(clientId).hasJoined;
    for (const code of codes) {
      const isHarmless =
        COORDINATOR_ERRORS.includes(code) ||
        // The broker gives this retriable error while it completes the producer's previous transaction.
        (api === 'TxnOffsetCommit' && code === ERROR_CODES.CONCURRENT_TRANSACTIONS) ||
        (!isCommit && REJOIN_CODES.includes(code)) ||
        (isFirstJoin && code === ERROR_CODES.UNKNOWN_MEMBER_ID);
      if (!isHarmless) this.violations.push(`${clientId} got ${formatErrorCode(code)} from ${api}`);
    }
    if (isCommit) this.counts[codes.length === 0 ? 'commits' : 'retriedCommits'] += 1;
    if ('errorMessage' in body) this.streamsError = body.errorMessage ?? this.streamsError;
    if (codes.length > 0) return;
    this.#client(clientId).hasJoined = true;
    if ('assignment' in body)
      this.#grant(
        clientId,
        classicTasks(decodeConsumerAssignment(body.assignment).assignedPartitions),
      );
    else if ('activeTasks' in body && body.activeTasks !== null)
      this.#grant(clientId, streamsTasks(body.activeTasks));
  }

  #grant(clientId: string, tasks: readonly string[]): void {
    for (const [otherId, { held }] of this.#clients) {
      const shared = tasks.filter((task) => held.has(task));
      if (otherId === clientId || shared.length === 0 || this.#isExempt(otherId)) continue;
      this.violations.push(`${clientId} was granted ${shared}, which ${otherId} holds`);
    }
    const client = this.#client(clientId);
    client.granted = tasks;
    client.held = new Set([...client.held, ...tasks]);
    this.counts.grants += 1;
  }

  #client(clientId: string): Client {
    const client = this.#clients.get(clientId) ?? { granted: [], held: new Set<string>() };
    this.#clients.set(clientId, client);
    return client;
  }

  #isExempt(clientId: string): boolean {
    return this.#exemptPrefixes.some((prefix) => clientId.startsWith(prefix));
  }
}

/** In the test topologies, subtopology 1 reads the only repartition topic. */
function classicTasks(byTopic: PartitionsByTopic): string[] {
  return streamsTasks(
    byTopic.map(({ topic, partitions }) => ({
      subtopologyId: topic.endsWith('-repartition') ? '1' : '0',
      partitions,
    })),
  );
}

function streamsTasks(
  tasks: readonly { readonly subtopologyId: string; readonly partitions: readonly number[] }[],
): string[] {
  return tasks.flatMap(({ subtopologyId, partitions }) =>
    partitions.map((partition) => `${subtopologyId}_${partition}`),
  );
}
