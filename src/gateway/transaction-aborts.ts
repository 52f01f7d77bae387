import type { GroupCoordinator } from '../../actors/group-coordinator.ts';
import type { Clock, GroupWatcher, Log, TransactionsPort } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { transactionalIdInUse } from '../../machines/membership/abandoned-transaction.ts';
import type { Group } from '../../machines/model/group.ts';
import type { BrokerRequester, UpstreamClient } from '../upstream/client.ts';
import { LookupCache } from '../upstream/lookup-cache.ts';
import { formatErrorCode, UpstreamError } from '../upstream/upstream-error.ts';
import type { ResponseOf } from '../wire/apis.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import type { IdentityLoans } from './direct/identity-loans.ts';
import type { GroupOwnership } from './placeholder/placeholder.ts';

export type TransactionAbortsDependencies = {
  readonly coordinator: () => Pick<GroupCoordinator, 'view' | 'journal'>;
  readonly upstream: Pick<UpstreamClient, 'metadata' | 'withTransactionCoordinator'>;
  readonly loans: Pick<IdentityLoans, 'isRecalling'>;
  /** Absent if this process is the only instance. */
  readonly ownership?: Pick<GroupOwnership, 'confirm'> | undefined;
  readonly clock: Clock;
  readonly log: Log;
};

/** docs/reference/metrics.md explains the outcomes. */
type Outcome = 'aborted' | 'not_open' | 'in_use' | 'denied' | 'unsupported' | 'failed';
type Transaction = ResponseOf<'DescribeTransactions'>['transactionStates'][number];

type Abort = {
  readonly groupId: string;
  readonly memberId: string;
  readonly transactionalId: string;
  readonly deadlineMs: number;
  /** Set once the transaction must be left alone. */
  cancellation?: 'in_use' | 'failed';
};

/** A group's unfinished aborts, and the members that they were last checked against. */
type Watch = { readonly aborts: Set<Abort>; members: Group['members'] };

const TRANSACTION_STATE_TOPIC = '__transaction_state';
/** Counts from the removal. After it, the broker's timeout applies. */
const DEADLINE_MS = 10_000;
const RETRY_MS = 250;
/** A working producer ends its transaction in this time, which is five default commit intervals. */
const OBSERVATION_MS = 500;
/** In this time, no other instance can load the shard and get a successor to write. */
const EVIDENCE_AGE_MAX_MS = 2_000;
/** Some brokers mishandle the fencing of this epoch under transaction protocol 2 (KAFKA-19367). */
const LAST_PRODUCER_EPOCH = 32_766;
const SKIP_MS = 600_000;
const RUNNING_MAX = 16;
const WAITING_MAX = 1_000;

/**
 * Aborts the open transactions of removed members. See docs/internals/gateway.md#transactions-of-removed-members.
 *
 * InitProducerId aborts whichever transaction is open, even one of a later epoch, and a restarted
 * process reuses the transactional id and the producer id. Only the checks in this class therefore
 * protect a working producer, and every doubt leaves the transaction to the broker's timeout.
 */
export class TransactionAborts implements TransactionsPort, GroupWatcher {
  readonly counts: Record<Outcome, number> = {
    aborted: 0,
    not_open: 0,
    in_use: 0,
    denied: 0,
    unsupported: 0,
    failed: 0,
  };
  readonly #deps: TransactionAbortsDependencies;
  readonly #watches = new Map<string, Watch>();
  readonly #skippedGroups: LookupCache<'denied' | 'unsupported'>;
  readonly #waiting: Abort[] = [];
  #running = 0;

  constructor(deps: TransactionAbortsDependencies) {
    this.#deps = deps;
    this.#skippedGroups = new LookupCache(deps.clock, SKIP_MS);
  }

  abort(groupId: string, memberId: string, transactionalId: string): void {
    const { coordinator, clock } = this.#deps;
    const members = coordinator().view(groupId)?.group.members;
    if (members === undefined || this.#waiting.length >= WAITING_MAX) {
      this.counts.failed++;
      return;
    }
    const deadlineMs = clock.monotonicMs() + DEADLINE_MS;
    const abort: Abort = { groupId, memberId, transactionalId, deadlineMs };
    members.forEach((_memberId, member) => {
      // The first test is much cheaper, which counts when many members are removed at once.
      if (!transactionalId.includes(member.processId)) return;
      if (transactionalIdInUse(groupId, member) === transactionalId) abort.cancellation = 'in_use';
    });
    const watch = this.#watches.get(groupId) ?? { aborts: new Set(), members };
    watch.aborts.add(abort);
    this.#watches.set(groupId, watch);
    this.#waiting.push(abort);
    if (this.#running < RUNNING_MAX) void this.#work();
  }

  /**
   * Cancels an abort for good once a successor has an active task, because its producer may go on
   * after it has lost the task. The successor is told of the task only after this call.
   */
  groupChanged(groupId: string): void {
    const watch = this.#watches.get(groupId);
    if (watch === undefined) return;
    const group = this.#deps.coordinator().view(groupId)?.group;
    if (group === undefined || group.migration !== undefined) {
      this.#cancel([groupId]);
      return;
    }
    watch.members.forEachChange(group.members, (_memberId, _before, member) => {
      const inUse = member && transactionalIdInUse(groupId, member);
      if (inUse === undefined) return;
      for (const abort of watch.aborts)
        if (abort.transactionalId === inUse) abort.cancellation ??= 'in_use';
    });
    watch.members = group.members;
  }

  shardUnloaded(_shard: number, groupIds: readonly string[]): void {
    this.#cancel(groupIds);
  }

  close(): void {
    this.#cancel(this.#watches.keys());
  }

  #cancel(groupIds: Iterable<string>): void {
    for (const groupId of groupIds)
      for (const abort of this.#watches.get(groupId)?.aborts ?? []) abort.cancellation ??= 'failed';
  }

  async #work(): Promise<void> {
    this.#running++;
    for (let abort = this.#waiting.shift(); abort !== undefined; abort = this.#waiting.shift()) {
      const outcome = await this.#run(abort);
      this.counts[outcome]++;
      const watch = this.#watches.get(abort.groupId);
      watch?.aborts.delete(abort);
      if (watch?.aborts.size === 0) this.#watches.delete(abort.groupId);
    }
    this.#running--;
  }

  /** Never rejects. */
  async #run(abort: Abort): Promise<Outcome> {
    const { groupId, transactionalId, deadlineMs } = abort;
    const { clock, log } = this.#deps;
    let reason = 'Too many members were removed at once';
    while (clock.monotonicMs() < deadlineMs) {
      const known = abort.cancellation ?? this.#skippedGroups.get(groupId);
      if (known !== undefined) return known;
      try {
        return await this.#attempt(abort);
      } catch (error) {
        const fault = error instanceof UpstreamError ? error.fault : undefined;
        if (fault === 'forbidden') return this.#skipGroup(abort, 'denied');
        if (fault === 'unsupported') return this.#skipGroup(abort, 'unsupported');
        reason = errorMessage(error);
      }
      await this.#sleep(RETRY_MS);
    }
    log.debug({ groupId, transactionalId, reason }, 'A transaction is left to its timeout');
    return abort.cancellation ?? 'failed';
  }

  /** Rejects only if no InitProducerId can have taken effect, so that it may be repeated. */
  async #attempt(abort: Abort): Promise<Outcome> {
    const { groupId, transactionalId } = abort;
    const { coordinator, upstream, loans, ownership, clock } = this.#deps;
    // An empty group gets no new identity: its placeholder leaves.
    if (loans.isRecalling(groupId) && coordinator().view(groupId)?.group.state !== 'Empty')
      throw new Error('The removed member may still commit with a lent identity');
    // The lookup of a transaction coordinator would create this topic.
    const { response } = await upstream.metadata([TRANSACTION_STATE_TOPIC]);
    if (response.topics[0]?.errorCode === ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION) return 'not_open';
    const first = await upstream.withTransactionCoordinator(transactionalId, async (broker) =>
      openTransactionIn(await describe(broker, transactionalId)),
    );
    if (first === undefined) return 'not_open';
    if (first.producerEpoch >= LAST_PRODUCER_EPOCH) return 'failed';
    await this.#sleep(OBSERVATION_MS);
    if (abort.cancellation !== undefined) return abort.cancellation;

    const confirmedAtMs = clock.monotonicMs();
    await ownership?.confirm(groupId);
    const abortIfUnchanged = async (broker: BrokerRequester): Promise<Outcome> => {
      const description = await describe(broker, transactionalId);
      const latest = openTransactionIn(description);
      if (abort.cancellation !== undefined) return abort.cancellation;
      if (latest === undefined || !isSameTransaction(first, latest)) return 'in_use';
      // The request must be written in this turn of the event loop, which throttling would prevent.
      const isLate = clock.monotonicMs() - confirmedAtMs > EVIDENCE_AGE_MAX_MS;
      if (isLate || description.throttleTimeMs > 0) throw new Error('The cluster is too slow');
      return this.#fence(broker, abort, latest);
    };
    return upstream.withTransactionCoordinator(transactionalId, abortIfUnchanged, {
      dedicated: true,
    });
  }

  /**
   * Sends the only InitProducerId. EndTxn would not fence the producer under transaction protocol 1.
   * The described timeout keeps the stored one, and makes the broker refuse a two-phase transaction.
   */
  async #fence(broker: BrokerRequester, abort: Abort, transaction: Transaction): Promise<Outcome> {
    const { groupId, memberId } = abort;
    const { coordinator, log } = this.#deps;
    const { transactionalId, transactionTimeoutMs, producerId, producerEpoch } = transaction;
    const request = { transactionalId, transactionTimeoutMs, producerId, producerEpoch };
    let reason: string;
    try {
      const { errorCode } = await broker.request('InitProducerId', request);
      switch (errorCode) {
        // The broker has begun the abort, and asks a real producer to try again after it.
        case ERROR_CODES.CONCURRENT_TRANSACTIONS: {
          const line = `The open transaction of ${memberId} was aborted, so that it no longer blocks its partitions`;
          coordinator().journal(groupId, 'open transaction', line);
          return 'aborted';
        }
        case ERROR_CODES.NONE:
        case ERROR_CODES.PRODUCER_FENCED:
          return 'not_open';
        case ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
          return this.#skipGroup(abort, 'denied');
        default:
          reason = formatErrorCode(errorCode);
      }
    } catch (error) {
      reason = errorMessage(error);
    }
    log.warn({ groupId, transactionalId, reason }, 'Failed to abort an open transaction');
    return 'failed';
  }

  #skipGroup({ groupId, memberId }: Abort, outcome: 'denied' | 'unsupported'): Outcome {
    const { coordinator, log } = this.#deps;
    if (this.#skippedGroups.get(groupId) !== undefined) return outcome;
    this.#skippedGroups.set(groupId, outcome);
    const reason =
      outcome === 'denied'
        ? `Headgate lacks the ACL WRITE on the transactional ids with the prefix "${groupId}-"`
        : 'the brokers are older than Kafka 3.0';
    log.warn(
      { groupId, reason },
      'Cannot abort the transactions of crashed members, which matters only under exactly-once',
    );
    const line = `If ${memberId} had an open transaction, it stays open until it times out, because ${reason}`;
    if (outcome === 'denied') coordinator().journal(groupId, 'open transaction', line);
    return outcome;
  }

  #sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => this.#deps.clock.after(delayMs, resolve));
  }
}

function describe(
  broker: BrokerRequester,
  transactionalId: string,
): Promise<ResponseOf<'DescribeTransactions'>> {
  return broker.request('DescribeTransactions', { transactionalIds: [transactionalId] });
}

/** @throws UpstreamError if the broker could not describe the id. */
function openTransactionIn({
  transactionStates: [transaction],
}: ResponseOf<'DescribeTransactions'>): Transaction | undefined {
  const code = transaction?.errorCode ?? ERROR_CODES.UNKNOWN_SERVER_ERROR;
  if (code === ERROR_CODES.NONE || code === ERROR_CODES.TRANSACTIONAL_ID_NOT_FOUND)
    return transaction?.transactionState === 'Ongoing' ? transaction : undefined;
  throw new UpstreamError(
    code === ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED ? 'forbidden' : 'rejected',
    `Cannot describe a transaction: ${formatErrorCode(code)}`,
  );
}

/** Under transaction protocol 1, a producer's transactions differ only in their start time. */
function isSameTransaction(a: Transaction, b: Transaction): boolean {
  return (
    a.producerId === b.producerId &&
    a.producerEpoch === b.producerEpoch &&
    a.transactionStartTimeMs === b.transactionStartTimeMs
  );
}
