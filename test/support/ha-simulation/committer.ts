import type { RequestInput } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { STREAMS_METADATA } from '../fake-kafka/committed-offsets.ts';
import { TRANSACTION_TIMEOUT_MS } from './parameters.ts';
import { SimulatedClient } from './simulated-client.ts';
import type { StreamThread, Task } from './stream-thread.ts';
import type { World } from './world.ts';

type CommitApi = 'OffsetCommit' | 'TxnOffsetCommit';

const COMMIT_INTERVAL_MS = 400;
const RETRY_BACKOFF_MS = 50;
const TRANSACTION_ATTEMPTS_MAX = 3;
const RETRIABLE_CODES: readonly (number | undefined)[] = [
  undefined,
  ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
  ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
  ERROR_CODES.NOT_COORDINATOR,
];

/**
 * Reads and commits the offsets of a thread's tasks, on a connection of its own. The thread does
 * not wait for a commit before it gives up a task, as it does not after that commit has timed out.
 */
export class Committer {
  readonly client: SimulatedClient;
  isInTransaction = false;
  readonly #world: World;
  readonly #thread: StreamThread;

  constructor(world: World, thread: StreamThread) {
    this.#world = world;
    this.#thread = thread;
    this.client = new SimulatedClient(
      world,
      thread.process,
      `${thread.clientId}-offsets`,
      thread.groupId,
    );
  }

  async run(): Promise<never> {
    const world = this.#world;
    const { process, isTransactional } = this.#thread;
    for (;;) {
      await process.sleep(COMMIT_INTERVAL_MS + world.random.below(100));
      const [partition, task] = world.pick([...this.#thread.tasks]) ?? [];
      if (partition === undefined || task === undefined) continue;
      task.offset ??= await this.#fetch(partition);
      if (task.offset === undefined || !this.#runs(partition, task)) continue;
      const offset = ++task.offset;
      const isCommitted = isTransactional
        ? await this.#commitTransaction(partition, task, offset)
        : (await this.#send('OffsetCommit', this.#request(partition, offset), task)) ===
          ERROR_CODES.NONE;
      if (isCommitted) {
        world.commits.acknowledged(offset);
        task.committedAtMs = world.time.nowMs;
      } else if (isTransactional) task.offset = undefined;
    }
  }

  #runs(partition: number, task: Task): boolean {
    return this.#thread.tasks.get(partition) === task;
  }

  async #fetch(partition: number): Promise<bigint | undefined> {
    const { groupId, memberId, memberEpoch, protocol } = this.#thread;
    const member = protocol === 'streams' ? { memberId, memberEpoch } : {};
    const groups = [
      {
        groupId,
        ...member,
        topics: [{ name: this.#world.inputOf(groupId), partitionIndexes: [partition] }],
      },
    ];
    const request = { groups, requireStable: true };
    const { borrower } = this.#thread;
    if (borrower?.awaitsHeartbeat) return undefined;
    const response = await (borrower?.hasIdentity
      ? borrower.fetch(request)
      : this.client.call('OffsetFetch', request));
    const fetched = response?.groups[0]?.topics[0]?.partitions[0];
    if (fetched?.errorCode !== ERROR_CODES.NONE) return undefined;
    return this.#world.commits.beginTenure(fetched.committedOffset);
  }

  /** Returns the error code, or undefined after a timeout. */
  async #send(api: CommitApi, request: RequestInput<CommitApi>, task: Task) {
    const thread = this.#thread;
    const { partitionIndex = 0, committedOffset = 0n } = request.topics?.[0]?.partitions?.[0] ?? {};
    if (thread.borrower !== undefined) {
      const code = await thread.borrower.commit(api, request, () =>
        this.#world.commits.acceptedDirectly(thread, partitionIndex, task, committedOffset),
      );
      if (code !== 'headgate') return code;
    }
    return (await this.client.call(api, request))?.topics[0]?.partitions[0]?.errorCode;
  }

  /** The gateway only forwards the other transaction APIs, so their effects are applied directly. */
  async #commitTransaction(partition: number, task: Task, offset: bigint): Promise<boolean> {
    const world = this.#world;
    const { process, clientId: transactionalId } = this.#thread;
    const { producerId, end } = world.kafka.beginTransaction();
    this.isInTransaction = true;
    let code: number | undefined;
    const first = this.#request(partition, offset);
    for (let attempt = 0; attempt < TRANSACTION_ATTEMPTS_MAX; attempt++) {
      // A producer repeats its request unchanged, even if its thread has released the task meanwhile.
      const runs = this.#runs(partition, task);
      if (!RETRIABLE_CODES.includes(code) || !(runs || this.#thread.borrower)) break;
      const request = runs ? this.#request(partition, offset) : first;
      code = await this.#send('TxnOffsetCommit', { ...request, transactionalId, producerId }, task);
      if (this.#thread.borrower?.awaitsHeartbeat) await process.sleep(RETRY_BACKOFF_MS);
    }
    const isFaulty = () => world.random.below(1_000) < world.transactionFaultsPerThousand;
    const mayCommit = code === ERROR_CODES.NONE && !isFaulty();
    await process.sleep(
      mayCommit && isFaulty() ? world.random.below(1.5 * TRANSACTION_TIMEOUT_MS) : 1,
    );
    this.isInTransaction = false;
    const isCommitted = end(mayCommit ? 'committed' : 'aborted') && mayCommit;
    if (isCommitted && !this.#runs(partition, task)) world.reached('transaction committed late');
    return isCommitted;
  }

  #request(partitionIndex: number, committedOffset: bigint) {
    const { groupId, memberId, memberEpoch, groupInstanceId } = this.#thread;
    const partitions = [{ partitionIndex, committedOffset, committedMetadata: STREAMS_METADATA }];
    return {
      groupId,
      memberId,
      groupInstanceId,
      generationIdOrMemberEpoch: memberEpoch,
      topics: [{ name: this.#world.inputOf(groupId), partitions }],
    };
  }
}
