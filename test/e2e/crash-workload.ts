import { expect } from 'chai';
import { intersectTasks, unionTasks } from '../../machines/model/task-list.ts';
import { AdminClient } from '../../src/client/admin.ts';
import { ClientError } from '../../src/client/client-error.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import type { HeartbeatResponse } from '../../src/client/member.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import type { RequestInput, ResponseOf } from '../../src/wire/apis.ts';
import { errorName } from '../../src/wire/errors.ts';
import type { SeededRandom } from '../support/seeded-random.ts';

type DescribedGroup = ResponseOf<'StreamsGroupDescribe'>['groups'][number];
type Tasks = NonNullable<HeartbeatResponse['activeTasks']>;

const TOPIC = 'in';
const PARTITIONS = 48;
/** On average, one in this many heartbeats is a leave. */
const HEARTBEATS_PER_LEAVE = 6;
const CONVERGENCE_ROUNDS_MAX = 30;

/** A client that remembers the state that the coordinator last acknowledged. */
class WorkloadMember {
  readonly groupId: string;
  readonly memberId: string;
  /** The epoch in the last response, or 0 if the member has no acknowledged membership. */
  memberEpoch = 0;
  /** The active tasks that were last assigned. */
  assigned: Tasks = [];
  /** The tasks that the last answered heartbeat reported. The coordinator awaits the release of those that are not assigned. */
  reported: Tasks = [];
  /** The coordinator may also await the release of tasks that only a lost response assigned. */
  mayHoldMore = false;
  /** The last request got no response, so it may or may not have been applied. */
  inDoubt = false;
  #connection: ClientConnection | undefined;

  constructor(groupId: string, memberId: string) {
    this.groupId = groupId;
    this.memberId = memberId;
  }

  async connect(address: HostPort): Promise<void> {
    this.#connection = await ClientConnection.open(address, { clientId: this.memberId });
  }

  close(): void {
    this.#connection?.close();
  }

  /** Joins if necessary, and otherwise reports all assigned tasks as owned. */
  async heartbeat(): Promise<HeartbeatResponse> {
    const owned = { activeTasks: this.assigned, standbyTasks: [], warmupTasks: [] };
    if (this.memberEpoch > 0) {
      return this.#send({ memberEpoch: this.memberEpoch, ...owned });
    }
    return this.#send({
      memberEpoch: 0,
      rebalanceTimeoutMs: 60_000,
      processId: `process of ${this.memberId}`,
      topology: { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: [TOPIC] }] },
      clientTags: [],
      activeTasks: [],
      standbyTasks: [],
      warmupTasks: [],
    });
  }

  leave(): Promise<HeartbeatResponse> {
    return this.#send({ memberEpoch: -1 });
  }

  async #send(fields: RequestInput<'StreamsGroupHeartbeat'>): Promise<HeartbeatResponse> {
    if (this.#connection === undefined) throw new Error(`${this.memberId} is not connected`);
    const wasInDoubt = this.inDoubt;
    this.inDoubt = true;
    const response = await this.#connection.request('StreamsGroupHeartbeat', {
      groupId: this.groupId,
      memberId: this.memberId,
      endpointInformationEpoch: -1,
      ...fields,
    });
    const error = errorName(response.errorCode);
    this.reported = this.assigned;
    this.mayHoldMore = wasInDoubt;
    if (error === 'NONE') this.#applyResponse(response);
    else {
      // A member may be unknown or fenced only if its previous response was lost.
      const membershipErrors = ['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH'];
      expect(membershipErrors, `${this.memberId}: ${response.errorMessage}`).to.include(error);
      expect(wasInDoubt, `${this.memberId} got ${error} although no response was lost`).to.equal(
        true,
      );
      this.memberEpoch = 0;
      this.assigned = [];
    }
    this.inDoubt = false;
    return response;
  }

  #applyResponse({ memberEpoch, activeTasks }: HeartbeatResponse): void {
    if (memberEpoch < 0) {
      this.memberEpoch = 0;
      this.assigned = [];
      return;
    }
    expect(memberEpoch, this.memberId).to.be.at.least(this.memberEpoch);
    this.memberEpoch = memberEpoch;
    if (activeTasks !== null) this.assigned = activeTasks;
  }
}

/** Members of several groups that join, heartbeat and leave until the coordinator is killed. */
export class CrashWorkload {
  readonly #members: readonly WorkloadMember[];
  readonly #groupIds: readonly string[];
  readonly #random: SeededRandom;
  /** The highest epoch of each group that a client has observed. */
  readonly #observedEpochs = new Map<string, number>();
  /** Joins sent so far. */
  joins = 0;

  constructor(options: {
    readonly members: number;
    readonly groups: number;
    readonly random: SeededRandom;
  }) {
    this.#random = options.random;
    this.#groupIds = Array.from({ length: options.groups }, (_, index) => `crash-${index}`);
    this.#members = Array.from(
      { length: options.members },
      (_, index) => new WorkloadMember(`crash-${index % options.groups}`, `member-${index}`),
    );
  }

  static async createTopic(address: HostPort): Promise<void> {
    const connection = await ClientConnection.open(address, { clientId: 'crash' });
    const { topics } = await connection.request('CreateTopics', {
      topics: [{ name: TOPIC, numPartitions: PARTITIONS, replicationFactor: 1 }],
      timeoutMs: 5_000,
    });
    connection.close();
    expect(topics.map(({ errorCode }) => errorName(errorCode))).to.deep.equal(['NONE']);
  }

  /**
   * Runs all members concurrently and calls `kill` after `killAfter` responses. Resolves when every
   * member has lost its connection.
   */
  async runUntilKilled(address: HostPort, killAfter: number, kill: () => void): Promise<void> {
    let responseCount = 0;
    await this.#onEveryMember(async (member) => {
      await member.connect(address);
      for (;;) {
        const isLeaving = member.memberEpoch > 0 && this.#random.below(HEARTBEATS_PER_LEAVE) === 0;
        if (member.memberEpoch === 0) this.joins++;
        await (isLeaving ? member.leave() : member.heartbeat());
        responseCount++;
        if (responseCount === killAfter) kill();
      }
    });
  }

  /**
   * Checks that a restarted coordinator has kept everything that it acknowledged:
   * - No group epoch is lower than one that a client observed.
   * - Each member matches its last response. A member whose response was lost may be ahead of it.
   * - No task has two owners.
   */
  async check(address: HostPort): Promise<void> {
    const admin = await AdminClient.connect([address], { clientId: 'crash' });
    try {
      for (const groupId of this.#groupIds) {
        const members = this.#members.filter((member) => member.groupId === groupId);
        for (const { memberEpoch } of members) this.#observeEpoch(groupId, memberEpoch);
        if (!this.#observedEpochs.has(groupId)) continue;
        const { group } = await admin.describe(groupId);
        expect(group.groupEpoch, groupId).to.be.at.least(this.#observedEpochs.get(groupId) ?? 0);
        this.#observeEpoch(groupId, group.groupEpoch);
        for (const member of members) checkMember(member, group);
        checkOwners(group);
      }
    } finally {
      admin.close();
    }
  }

  /** Sends heartbeats until every group is stable, then checks that all tasks are assigned. */
  async converge(address: HostPort): Promise<void> {
    for (const member of this.#members) await member.connect(address);
    const admin = await AdminClient.connect([address], { clientId: 'crash' });
    for (let round = 0; ; round++) {
      await Promise.all(this.#members.map((member) => member.heartbeat()));
      const groups = await Promise.all(this.#groupIds.map((groupId) => admin.describe(groupId)));
      if (groups.every(({ group }) => group.groupState === 'Stable')) break;
      expect(round, 'rounds until every group is stable').to.be.below(CONVERGENCE_ROUNDS_MAX);
    }
    await this.check(address);
    for (const groupId of this.#groupIds) {
      const owned = this.#members
        .filter((member) => member.groupId === groupId)
        .flatMap(({ assigned }) => assigned.flatMap(({ partitions }) => partitions))
        .sort((a, b) => a - b);
      expect(owned, groupId).to.deep.equal(Array.from({ length: PARTITIONS }, (_, index) => index));
    }
    for (const member of this.#members) member.close();
    admin.close();
  }

  #observeEpoch(groupId: string, epoch: number): void {
    if (epoch > (this.#observedEpochs.get(groupId) ?? 0)) this.#observedEpochs.set(groupId, epoch);
  }

  /** Runs `work` for each member until it loses its connection. Rethrows any other error. */
  async #onEveryMember(work: (member: WorkloadMember) => Promise<void>): Promise<void> {
    const outcomes = await Promise.allSettled(this.#members.map((member) => work(member)));
    for (const member of this.#members) member.close();
    for (const outcome of outcomes) {
      if (outcome.status === 'fulfilled') continue;
      const { reason } = outcome;
      if (!(reason instanceof ClientError) || reason.failure === 'timeout') throw reason;
    }
  }
}

function checkMember(member: WorkloadMember, { members }: DescribedGroup): void {
  const described = members.find(({ memberId }) => memberId === member.memberId);
  if (!member.inDoubt) {
    const held = unionTasks(member.assigned, member.reported);
    const expected = member.memberEpoch === 0 ? undefined : [member.memberEpoch, held];
    const tasks = described?.assignment.activeTasks ?? [];
    expect(
      described && [
        described.memberEpoch,
        member.mayHoldMore ? intersectTasks(tasks, held) : tasks,
      ],
      member.memberId,
    ).to.deep.equal(expected);
  } else if (described !== undefined) {
    expect(described.memberEpoch, member.memberId).to.be.at.least(member.memberEpoch);
  }
}

function checkOwners({ members, groupId }: DescribedGroup): void {
  const owners = new Map<number, string>();
  for (const { memberId, assignment } of members) {
    for (const partition of assignment.activeTasks.flatMap(({ partitions }) => partitions)) {
      const other = owners.get(partition);
      expect(other, `second owner of ${partition} in ${groupId}, besides ${memberId}`).to.equal(
        undefined,
      );
      owners.set(partition, memberId);
    }
  }
}
