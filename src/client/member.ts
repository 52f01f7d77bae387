import { randomUUID } from 'node:crypto';
import type { RequestInput, RequestOf, ResponseOf } from '../wire/apis.ts';
import { errorName } from '../wire/errors.ts';
import { ClientError } from './client-error.ts';
import { type BrokerAddress, ClientConnection } from './connection.ts';

export type HeartbeatResponse = ResponseOf<'StreamsGroupHeartbeat'>;
export type MemberTopology = NonNullable<RequestInput<'StreamsGroupHeartbeat'>['topology']>;
type TaskIds = NonNullable<RequestOf<'StreamsGroupHeartbeat'>['activeTasks']>;

/** Tasks by role, as the wire has them. */
export type MemberTasks = {
  readonly activeTasks: TaskIds;
  readonly standbyTasks: TaskIds;
  readonly warmupTasks: TaskIds;
};

export type MemberOptions = {
  readonly groupId: string;
  /** Left out: one subtopology without state that reads `topics`. */
  readonly topology?: MemberTopology;
  readonly topics?: readonly string[];
  /** Left out: a new UUID. */
  readonly memberId?: string;
  /** Left out: a process of its own. */
  readonly processId?: string;
  readonly rebalanceTimeoutMs?: number;
};

/**
 * Throws when a heartbeat was answered with an error.
 *
 * @param action completes "Cannot …".
 * @throws {ClientError} `refused`, with the error's name and text.
 */
export function expectAccepted(
  { errorCode, errorMessage }: HeartbeatResponse,
  action: string,
): void {
  if (errorCode === 0) return;
  const error = errorName(errorCode);
  const reason = errorMessage ?? 'the broker gives no reason';
  throw new ClientError('refused', `Cannot ${action}: ${error}: ${reason}`, { error });
}

const JOIN_EPOCH = 0;
const LEAVE_EPOCH = -1;
const REBALANCE_TIMEOUT_MS = 300_000;
const NO_TASKS: MemberTasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] };

/**
 * A member of a streams group that is led by hand: it sends a heartbeat when told and processes nothing. As a real client
 * it says what it owns only when that changed.
 */
export class ScriptedMember {
  readonly memberId: string;
  readonly processId: string;
  readonly #connection: ClientConnection;
  readonly #options: MemberOptions;
  #memberEpoch = JOIN_EPOCH;
  #owned: MemberTasks = NO_TASKS;
  #assigned: MemberTasks = NO_TASKS;
  #ownedChanged = false;

  constructor(connection: ClientConnection, options: MemberOptions) {
    this.#connection = connection;
    this.#options = options;
    this.memberId = options.memberId ?? randomUUID();
    this.processId = options.processId ?? randomUUID();
  }

  /** A member on a connection of its own, which {@link close} ends. */
  static async connect({ host, port, ...options }: BrokerAddress & MemberOptions) {
    const connection = await ClientConnection.open({ host, port }, { clientId: 'scripted' });
    return new ScriptedMember(connection, options);
  }

  get memberEpoch(): number {
    return this.#memberEpoch;
  }

  /** The tasks it says it runs. */
  get owned(): MemberTasks {
    return this.#owned;
  }

  /** The tasks it was given last. */
  get assigned(): MemberTasks {
    return this.#assigned;
  }

  /** Joins from nothing, with the whole topology. */
  join(): Promise<HeartbeatResponse> {
    this.#owned = NO_TASKS;
    this.#assigned = NO_TASKS;
    return this.#send({
      memberEpoch: JOIN_EPOCH,
      topology: this.#options.topology ?? statelessTopology(this.#options.topics ?? []),
      rebalanceTimeoutMs: this.#options.rebalanceTimeoutMs ?? REBALANCE_TIMEOUT_MS,
      processId: this.processId,
      clientTags: [],
      ...NO_TASKS,
    });
  }

  /** A heartbeat; carries the owned tasks if {@link applyAssignment} changed them since they were last sent. */
  heartbeat(): Promise<HeartbeatResponse> {
    return this.#send({
      memberEpoch: this.#memberEpoch,
      ...(this.#ownedChanged ? this.#owned : {}),
    });
  }

  /** Starts and stops tasks until it runs what it was given; the next heartbeat says so. */
  applyAssignment(): void {
    this.#owned = this.#assigned;
    this.#ownedChanged = true;
  }

  /** {@link applyAssignment}, and the heartbeat that says so. */
  acknowledge(): Promise<HeartbeatResponse> {
    this.applyAssignment();
    return this.heartbeat();
  }

  /** Leaves for good. */
  async leave(): Promise<HeartbeatResponse> {
    const response = await this.#send({ memberEpoch: LEAVE_EPOCH });
    this.#owned = NO_TASKS;
    this.#assigned = NO_TASKS;
    return response;
  }

  /** Ends its connection, without a word to the group. */
  close(): void {
    this.#connection.close();
  }

  async #send(
    fields: RequestInput<'StreamsGroupHeartbeat'> & { readonly memberEpoch: number },
  ): Promise<HeartbeatResponse> {
    const response = await this.#connection.request('StreamsGroupHeartbeat', {
      groupId: this.#options.groupId,
      memberId: this.memberId,
      endpointInformationEpoch: -1,
      ...fields,
    });
    if (response.errorCode !== 0) return response;
    if (fields.activeTasks !== undefined) this.#ownedChanged = false;
    this.#memberEpoch = response.memberEpoch;
    const { activeTasks, standbyTasks, warmupTasks } = response;
    if (activeTasks !== null && standbyTasks !== null && warmupTasks !== null) {
      this.#assigned = { activeTasks, standbyTasks, warmupTasks };
    }
    return response;
  }
}

function statelessTopology(sourceTopics: readonly string[]): MemberTopology {
  return { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics }] };
}
