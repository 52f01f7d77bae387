import type { RequestInput, ResponseOf } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { Committer } from './committer.ts';
import { type ClientApi, MEMBER_SESSION_MS } from './parameters.ts';
import { SimulatedClient } from './simulated-client.ts';
import type { SimulatedInstance } from './simulated-instance.ts';
import { SimulatedProcess } from './simulated-time.ts';
import type { World } from './world.ts';

/** `offset` is undefined until the thread has read the task's committed offset. */
export type Task = { offset?: bigint | undefined; committedAtMs?: number };
export type Protocol = 'streams' | 'classic';
export type ThreadOptions = {
  readonly groupId: string;
  readonly processId: string;
  readonly isTransactional: boolean;
  readonly isStatic: boolean;
};

const STEP_INTERVAL_MS = 400;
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
  readonly clientId: string;
  readonly processId: string;
  readonly isTransactional: boolean;
  readonly process: SimulatedProcess;
  readonly client: SimulatedClient;
  readonly committer: Committer;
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
  protected readonly world: World;
  #sentAtMs = 0;
  /** The coordinator has handled an outdated request since the request with this id was sent. */
  #disturbedAtId = 0;
  #assignedAtId = 1;

  constructor(world: World, { groupId, processId, isTransactional }: ThreadOptions) {
    this.world = world;
    this.groupId = groupId;
    this.processId = processId;
    this.isTransactional = isTransactional;
    this.clientId = world.nextId('thread');
    this.process = new SimulatedProcess(world.time, world.random);
    this.client = new SimulatedClient(world, this.process, this.clientId, groupId);
    this.committer = new Committer(world, this);
  }

  /** Runs until the thread's process is killed. */
  async run(): Promise<never> {
    void this.committer.run();
    for (;;) {
      await this.process.sleep(STEP_INTERVAL_MS + this.world.random.below(100));
      await this.step();
    }
  }

  /** Stops the thread. An open transaction stays open. */
  leave(): void {
    this.process.isAlive = false;
    this.client.disconnect();
    this.committer.client.disconnect();
  }

  /**
   * Notes that an instance or the broker is handling a membership request. A request that the thread
   * has given up can misinform any coordinator, so nothing is promised until the next assignment.
   */
  requestHandled(requestId: number, owner = this.owner): void {
    if (requestId === this.client.requestId) this.owner = owner;
    else {
      this.#disturbedAtId = this.client.requestId;
      this.sessionEndMs = 0;
    }
  }

  protected abstract step(): Promise<void>;

  protected call<N extends ClientApi>(
    api: N,
    body: RequestInput<N>,
  ): Promise<ResponseOf<N> | undefined> {
    this.#sentAtMs = this.world.time.nowMs;
    return this.client.call(api, { groupId: this.groupId, memberId: this.memberId, ...body });
  }

  /** Notes that the latest request has extended the session. */
  protected renewSession(): void {
    // The lease of an instance whose clock has stopped promises nothing.
    if (!this.#isDisturbed && this.owner?.process.clockLagMs === 0)
      this.sessionEndMs = this.#sentAtMs + MEMBER_SESSION_MS;
  }

  protected assign(partitions: readonly number[]): void {
    this.tasks = new Map(
      partitions.map((partition) => [partition, this.tasks.get(partition) ?? {}]),
    );
    this.#assignedAtId = this.client.requestId;
    this.renewSession();
    this.world.checkTaskOwners(this.groupId);
  }

  protected dropMembership(): void {
    this.memberId = '';
    this.memberEpoch = 0;
    this.sessionEndMs = 0;
    this.tasks = new Map();
  }

  /** Stops the thread, as a real one would, unless the error is retriable. */
  protected handleOtherError(api: ClientApi, code: number | undefined): void {
    if (code === undefined || RETRIABLE_CODES.includes(code)) return;
    // A static member's outdated join replaces the member.
    if (code === ERROR_CODES.FENCED_INSTANCE_ID && this.#isDisturbed) this.leave();
    else this.fail(`error ${code} from ${api}`);
  }

  protected fail(received: string): void {
    this.world.invariants.report('fatal error', `${this.clientId} received ${received}`);
    this.leave();
  }

  get #isDisturbed(): boolean {
    return this.#disturbedAtId >= this.#assignedAtId;
  }
}
