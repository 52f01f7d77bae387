import { randomUUID } from 'node:crypto';
import type { HostPort } from '../lib/host-port.ts';
import type { RequestInput, RequestOf, ResponseOf } from '../wire/apis.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import { ClientConnection } from './connection.ts';

export type HeartbeatResponse = ResponseOf<'StreamsGroupHeartbeat'>;
export type MemberTopology = NonNullable<RequestInput<'StreamsGroupHeartbeat'>['topology']>;
type TaskIds = NonNullable<RequestOf<'StreamsGroupHeartbeat'>['activeTasks']>;

/** Tasks by role, in wire format. */
export type MemberTasks = {
  readonly activeTasks: TaskIds;
  readonly standbyTasks: TaskIds;
  readonly warmupTasks: TaskIds;
};

/** The changelog positions of a member's stateful tasks. */
export type OffsetReport = Pick<
  RequestInput<'StreamsGroupHeartbeat'>,
  'taskOffsets' | 'taskEndOffsets'
>;

export type MemberOptions = {
  readonly groupId: string;
  /** Defaults to one stateless subtopology that reads `topics`. */
  readonly topology?: MemberTopology;
  readonly topics?: readonly string[];
  /** Defaults to a random UUID. */
  readonly memberId?: string;
  /** Defaults to a random UUID. */
  readonly processId?: string;
  readonly rebalanceTimeoutMs?: number;
};

export { throwIfError as expectAccepted } from './client-error.ts';

const JOIN_EPOCH = 0;
const LEAVE_EPOCH = -1;
const REBALANCE_TIMEOUT_MS = 300_000;
const NO_TASKS: MemberTasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] };

/**
 * A streams group member that sends heartbeats on demand and processes no records. Like a real
 * client, it omits its owned tasks from a heartbeat unless they have changed or it has received an error.
 */
export class ScriptedMember {
  readonly memberId: string;
  readonly processId: string;
  readonly #connection: ClientConnection;
  readonly #options: MemberOptions;
  #memberEpoch = JOIN_EPOCH;
  #owned: MemberTasks = NO_TASKS;
  #assigned: MemberTasks = NO_TASKS;
  #mustReportOwned = false;

  constructor(connection: ClientConnection, options: MemberOptions) {
    this.#connection = connection;
    this.#options = options;
    this.memberId = options.memberId ?? randomUUID();
    this.processId = options.processId ?? randomUUID();
  }

  /** Creates a member with its own connection. Call {@link close} to release it. */
  static async connect({ host, port, ...options }: HostPort & MemberOptions) {
    const connection = await ClientConnection.open({ host, port }, { clientId: 'scripted' });
    return new ScriptedMember(connection, options);
  }

  get memberEpoch(): number {
    return this.#memberEpoch;
  }

  /** The tasks that the member reports as running. */
  get owned(): MemberTasks {
    return this.#owned;
  }

  /** The latest assignment from the coordinator. */
  get assigned(): MemberTasks {
    return this.#assigned;
  }

  /** Discards all tasks and joins with the full topology. */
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

  /** Sends a heartbeat, including the owned tasks after a change or an error. */
  heartbeat(report: OffsetReport = {}): Promise<HeartbeatResponse> {
    return this.#send({
      memberEpoch: this.#memberEpoch,
      ...report,
      ...(this.#mustReportOwned ? this.#owned : {}),
    });
  }

  /** Takes ownership of exactly the assigned tasks. The next heartbeat reports them. */
  applyAssignment(): void {
    this.#owned = this.#assigned;
    this.#mustReportOwned = true;
  }

  /** Applies the assignment and reports it in a heartbeat. */
  acknowledge(): Promise<HeartbeatResponse> {
    this.applyAssignment();
    return this.heartbeat();
  }

  /** Leaves the group permanently. */
  async leave(): Promise<HeartbeatResponse> {
    const response = await this.#send({ memberEpoch: LEAVE_EPOCH });
    this.#owned = NO_TASKS;
    this.#assigned = NO_TASKS;
    return response;
  }

  /** Closes the connection without leaving the group. */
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
    if (response.errorCode !== ERROR_CODES.NONE) {
      this.#mustReportOwned = true;
      return response;
    }
    if (fields.activeTasks !== undefined) this.#mustReportOwned = false;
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
