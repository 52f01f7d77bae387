import type { RequestInput, ResponseOf } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import type { ExceptionId } from '../exceptions.ts';
import type { Borrower } from './borrower.ts';
import { Committer } from './committer.ts';
import type { ClientApi } from './parameters.ts';
import { SimulatedClient } from './simulated-client.ts';
import type { SimulatedInstance } from './simulated-instance.ts';
import { SimulatedProcess } from './simulated-time.ts';
import type { World } from './world.ts';

export type Task = {
  /** Undefined until the thread has read the task's committed offset. */
  offset?: bigint | undefined;
  committedAtMs?: number;
  /** When the thread opened the task, and its member epoch at that time. */
  readonly opened: { readonly atMs: number; readonly memberEpoch: number };
  /** Whether an overlap with another owner has been excused and counted. */
  isExcused?: boolean;
};
export type Protocol = 'streams' | 'classic';
export type ThreadOptions = {
  readonly groupId: string;
  readonly processId: string;
  /** A restarted process has the client id of its predecessor. */
  readonly clientId?: string;
  readonly isTransactional: boolean;
  readonly isStatic: boolean;
  /** Only a streams member can run in direct mode. */
  readonly isDirect?: boolean;
  /** Whether a streams member reports a store without a changelog. */
  readonly hasUnloggedStore?: boolean;
};

/** Both kinds of client retry after these errors. */
const RETRIABLE_CODES: readonly number[] = [
  ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
  ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
  ERROR_CODES.NOT_COORDINATOR,
];

/**
 * A group member that heartbeats and commits. Like a Kafka Streams thread, it keeps its tasks until
 * it is told otherwise, even if its session must have expired.
 */
export abstract class StreamThread {
  abstract readonly protocol: Protocol;
  readonly groupId: string;
  readonly name: string;
  readonly clientId: string;
  readonly processId: string;
  readonly isTransactional: boolean;
  readonly process: SimulatedProcess;
  readonly client: SimulatedClient;
  readonly committer: Committer;
  borrower: Borrower | undefined;
  groupInstanceId: string | null = null;
  /** The running tasks by partition. */
  tasks = new Map<number, Task>();
  memberId = '';
  /** The generation of a classic member. */
  memberEpoch = 0;
  /** No other member may receive this member's tasks before this time. */
  sessionEndMs = 0;
  /** The instance that handled the latest membership request. */
  owner: SimulatedInstance | undefined;
  stoppedAtMs = Number.POSITIVE_INFINITY;
  protected readonly world: World;
  #sentAtMs = 0;

  constructor(world: World, { groupId, processId, clientId, isTransactional }: ThreadOptions) {
    this.world = world;
    this.groupId = groupId;
    this.processId = processId;
    this.isTransactional = isTransactional;
    this.name = world.nextId('thread');
    this.clientId = clientId ?? this.name;
    this.process = new SimulatedProcess(world.time, world.random);
    this.client = new SimulatedClient(world, this.process, this.clientId, groupId);
    this.committer = new Committer(world, this);
  }

  /** Runs until the thread's process is killed. */
  async run(): Promise<never> {
    void this.committer.run();
    await this.process.sleep(this.world.random.below(500));
    for (;;) await this.step();
  }

  leave(): void {
    this.kill();
  }

  /** Stops the thread without a request. Its connections close, and an open transaction stays open. */
  kill(): void {
    this.world.trace.add(this.groupId, `${this.name} stops`);
    this.process.isAlive = false;
    this.stoppedAtMs = this.world.time.nowMs;
    this.client.disconnect();
    this.committer.client.disconnect();
  }

  /** Notes that an instance or the broker is handling a membership request. */
  requestHandled(requestId: number, owner?: SimulatedInstance): void {
    const isLate = requestId !== this.client.requestId;
    if (!isLate) this.owner = owner ?? this.owner;
    else this.world.trace.add(this.groupId, `${owner?.id ?? 'Kafka'} handles late #${requestId}`);
  }

  /** Returns why another member may run this member's tasks too, if there is a reason. */
  abstract findExcuse(): ExceptionId | undefined;

  protected abstract get sessionTimeoutMs(): number;

  /** Sends the next requests, and waits until more are due. */
  protected abstract step(): Promise<void>;

  protected async call<N extends ClientApi>(
    api: N,
    body: RequestInput<N>,
  ): Promise<ResponseOf<N> | undefined> {
    const { world, client, groupId, name } = this;
    this.#sentAtMs = world.time.nowMs;
    const request = { groupId, memberId: this.memberId, ...body };
    const pending = client.call(api, request);
    const { requestId, connectionName } = client;
    world.senders.set(requestId, this);
    world.trace.add(groupId, `${name} #${requestId} > ${connectionName} ${api}`, request);
    const response = await pending;
    const text = `${name} #${requestId} <${response === undefined ? ' no response' : ''}`;
    world.trace.add(groupId, text, response && { ...response, memberId: null });
    return response;
  }

  /** Notes that the latest request has extended the session. */
  protected renewSession(): void {
    // The lease of an instance whose clock has stopped promises nothing.
    if (this.owner?.process.clockLagMs === 0)
      this.sessionEndMs = this.#sentAtMs + this.sessionTimeoutMs;
  }

  protected assign(partitions: readonly number[]): void {
    const opened = { atMs: this.world.time.nowMs, memberEpoch: this.memberEpoch };
    this.tasks = new Map(
      partitions.map((partition) => [partition, this.tasks.get(partition) ?? { opened }]),
    );
    this.world.trace.add(this.groupId, `${this.name} runs [${partitions}]`);
    this.world.checkTaskOwners(this.groupId);
  }

  protected dropMembership(): void {
    this.memberEpoch = 0;
    this.sessionEndMs = 0;
    this.borrower?.endMembership();
    this.tasks = new Map();
  }

  /** Stops the thread, as a real one would, unless the error is retriable. */
  protected handleOtherError(api: ClientApi, code: number | undefined): void {
    if (code !== undefined && !RETRIABLE_CODES.includes(code))
      this.fail(`error ${code} from ${api}`);
  }

  protected fail(received: string): void {
    this.world.invariants.report('fatal error', `${this.name} received ${received}`, this.groupId);
    this.leave();
  }
}
