import { randomUUID } from 'node:crypto';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { AdminClient, Committer } from '../admin.ts';
import type { GroupMember, MemberOptions, PartitionOffset, Task } from '../client-api.js';
import { ClientError } from '../client-error.ts';
import { listOffsets, validateOffsets } from '../offsets.ts';
import { partitionKey } from '../partitions.ts';
import { Session, type SessionOptions } from './session.ts';

type Options = Omit<MemberOptions, 'bootstrap'>;

type Dependencies = Pick<SessionOptions, 'clock' | 'link'> & {
  readonly memberId: string;
  readonly admin: Pick<AdminClient, 'commitOffsets' | 'committedOffsets'>;
  /** Called once, when the member has stopped. */
  disconnect(): void;
};

const LEAVE_EPOCH = -1;
const REBALANCE_TIMEOUT_MS = 300_000;
const FIRST_JOIN_TIMEOUT_MS = 60_000;
const LEAVE_TIMEOUT_MS = 5_000;

/**
 * The member that `joinGroup` returns. It rejoins with a new {@link Session} whenever it loses its
 * membership.
 */
export class ManagedMember implements GroupMember {
  readonly memberId: string;
  readonly closed: Promise<void>;
  readonly #processId = randomUUID();
  readonly #options: Options;
  readonly #dependencies: Dependencies;
  readonly #onJoined: () => void;
  #session: Session;
  #shouldRejoin = true;

  /** Resolves after the first accepted heartbeat. */
  static join(options: Options, dependencies: Dependencies): Promise<GroupMember> {
    return new Promise((resolve, reject) => {
      const member: ManagedMember = new ManagedMember(
        options,
        dependencies,
        () => resolve(member),
        reject,
      );
    });
  }

  private constructor(
    options: Options,
    dependencies: Dependencies,
    onJoined: () => void,
    onJoinFailed: (error: unknown) => void,
  ) {
    this.memberId = dependencies.memberId;
    this.#options = options;
    this.#dependencies = dependencies;
    let hasJoined = false;
    this.#onJoined = () => {
      hasJoined = true;
      onJoined();
    };
    this.#session = this.#createSession(FIRST_JOIN_TIMEOUT_MS);
    this.closed = this.#run()
      .finally(dependencies.disconnect)
      .catch((error: unknown) => {
        // The application cannot observe `closed` before the join has succeeded.
        if (hasJoined) throw error;
        onJoinFailed(error);
      });
  }

  get tasks(): readonly Task[] {
    return [...this.#session.tasks];
  }

  async commit(offsets: readonly PartitionOffset[]): Promise<void> {
    validateOffsets(offsets);
    // Bind the commit to the current session. A retry must fail after that session has ended, even
    // if the next session receives the same tasks.
    const session = this.#session;
    const committer = (): Committer => {
      this.#requireOwnership(session.tasks, offsets);
      return { memberId: this.memberId, memberEpoch: session.memberEpoch };
    };
    this.#requireOwnership(session.tasks, offsets);
    await this.#dependencies.admin.commitOffsets(this.#options.groupId, offsets, committer);
  }

  committed(): Promise<readonly Required<PartitionOffset>[]> {
    return listOffsets(this.#dependencies.admin, this.#options.groupId);
  }

  close(): Promise<void> {
    this.#shouldRejoin = false;
    this.#session.close();
    return this.closed;
  }

  async #run(): Promise<void> {
    let failure = await this.#session.run();
    while (failure === undefined && this.#shouldRejoin) {
      this.#session = this.#createSession(undefined);
      failure = await this.#session.run();
    }
    if (this.#session.memberEpoch > 0) await this.#leave();
    if (failure !== undefined) throw failure.error;
  }

  async #leave(): Promise<void> {
    const send = () =>
      this.#dependencies.link.heartbeat({ memberEpoch: LEAVE_EPOCH }, LEAVE_TIMEOUT_MS);
    try {
      // The second attempt reaches a coordinator that has moved since the last heartbeat.
      await send().catch(send);
    } catch (error) {
      if (error instanceof ClientError && error.error === 'UNKNOWN_MEMBER_ID') return;
      this.#warn(`The member stays in the group until its session expires. ${errorMessage(error)}`);
    }
  }

  #createSession(joinTimeoutMs: number | undefined): Session {
    const options = this.#options;
    const subtopologies = options.subtopologies.map(({ subtopologyId, sourceTopics }) => ({
      subtopologyId,
      sourceTopics,
    }));
    return new Session({
      clock: this.#dependencies.clock,
      link: this.#dependencies.link,
      join: {
        topology: { epoch: options.topologyEpoch ?? 0, subtopologies },
        rebalanceTimeoutMs: options.rebalanceTimeoutMs ?? REBALANCE_TIMEOUT_MS,
        processId: this.#processId,
        clientTags: [],
      },
      sessionTimeoutMs: options.sessionTimeoutMs,
      joinTimeoutMs,
      onAssigned: (tasks) => options.onAssigned(tasks, this),
      onRevoked: (tasks) => options.onRevoked(tasks, this),
      onLost: (tasks) => options.onLost(tasks, this),
      onJoined: this.#onJoined,
      onShutdownRequested: () => void this.close(),
      onWarning: (message) => this.#warn(message),
    });
  }

  #warn(message: string): void {
    try {
      this.#options.onWarning?.(message);
    } catch (error) {
      this.#session.fail(error);
    }
  }

  /**
   * Rejects offsets of tasks that the member does not own. The coordinator does not check this: it
   * accepts any partition from a member whose epoch is current.
   */
  #requireOwnership(tasks: readonly Task[], offsets: readonly PartitionOffset[]): void {
    const topics = new Map(
      this.#options.subtopologies.map((entry) => [entry.subtopologyId, entry.sourceTopics]),
    );
    const owned = new Set(
      tasks.flatMap(({ subtopologyId, partition }) =>
        (topics.get(subtopologyId) ?? []).map((topic) => partitionKey({ topic, partition })),
      ),
    );
    const foreign = offsets.map(partitionKey).find((key) => !owned.has(key));
    if (foreign !== undefined) {
      throw new ClientError(
        'rejected',
        `Cannot commit ${foreign}: the member does not own its task`,
      );
    }
  }
}
