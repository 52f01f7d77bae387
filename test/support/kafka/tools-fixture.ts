import { setTimeout as pause } from 'node:timers/promises';
import { ClientConnection } from '../../../src/client/connection.ts';
import { type MemberTopology, ScriptedMember } from '../../../src/client/member.ts';
import type { HostPort } from '../../../src/lib/host-port.ts';
import { encodeRecordBatches } from '../../../src/wire/record-batch.ts';

/** The number of records in each input partition, and therefore its end offset. */
export const RECORD_COUNT = 10;
const CREATE_TIMEOUT_MS = 10_000;
const ROUNDS_MAX = 200;
/** Gives a newly started broker about ten seconds to become ready. */
const TRIES_MAX = 100;
const PAUSE_MS = 100;
/**
 * UNKNOWN_TOPIC_OR_PARTITION, LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER,
 * COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR.
 */
const RETRIABLE_ERRORS: readonly number[] = [3, 5, 6, 14, 15, 16];
/** The last API versions that identify topics by name instead of by id. */
const COMMIT_BY_NAME_MAX = 9;
const PRODUCE_BY_NAME_MAX = 12;

/** Repartitions `orders` and counts it in a state store. */
const COUNT_TOPOLOGY: MemberTopology = {
  epoch: 0,
  subtopologies: [
    {
      subtopologyId: '0',
      sourceTopics: ['orders'],
      repartitionSinkTopics: ['shop-regroup-repartition'],
    },
    {
      subtopologyId: '1',
      repartitionSourceTopics: [
        { name: 'shop-regroup-repartition', partitions: 0, replicationFactor: 0 },
      ],
      stateChangelogTopics: [
        {
          name: 'shop-counts-changelog',
          partitions: 0,
          replicationFactor: 0,
          topicConfigs: [{ key: 'cleanup.policy', value: 'compact' }],
        },
      ],
    },
  ],
};

/**
 * Builds the same state on Kafka or Headgate, so that the output of Kafka's tools can be compared:
 * topics with records, the two-member group `shop`, the group `waiting` whose source topic is
 * missing, and the simple group `offline`, which has only committed offsets.
 */
export class ToolsFixture {
  readonly #connection: ClientConnection;
  readonly #storesRecords: boolean;
  readonly #members: ScriptedMember[];
  readonly #waiting: ScriptedMember;

  /**
   * @param storesRecords Whether the server accepts Produce requests. If it does not, it derives
   *   end offsets from committed offsets.
   */
  static async open(address: HostPort, storesRecords: boolean): Promise<ToolsFixture> {
    const connection = await ClientConnection.open(address, { clientId: 'scripted' });
    return new ToolsFixture(connection, storesRecords);
  }

  private constructor(connection: ClientConnection, storesRecords: boolean) {
    this.#connection = connection;
    this.#storesRecords = storesRecords;
    this.#members = ['alpha', 'beta'].map(
      (memberId) =>
        new ScriptedMember(connection, {
          groupId: 'shop',
          memberId,
          processId: `process-of-${memberId}`,
          topology: COUNT_TOPOLOGY,
        }),
    );
    this.#waiting = new ScriptedMember(connection, {
      groupId: 'waiting',
      memberId: 'gamma',
      processId: 'process-of-gamma',
      topics: ['missing'],
    });
  }

  /** Creates and fills the topics, and commits the offsets of the group `offline`. */
  async createTopics(): Promise<void> {
    const partitionCounts = { orders: 2, refunds: 1 };
    const { topics } = await this.#connection.request('CreateTopics', {
      topics: Object.entries(partitionCounts).map(([name, numPartitions]) => ({
        name,
        numPartitions,
        replicationFactor: 1,
      })),
      timeoutMs: CREATE_TIMEOUT_MS,
    });
    const failed = topics.filter(({ errorCode }) => errorCode !== 0);
    if (failed.length > 0) throw new Error(`Cannot create topics: ${JSON.stringify(failed)}`);
    if (this.#storesRecords) await this.#produce(partitionCounts);
    // A broker creates `__consumer_offsets` on the first FindCoordinator request.
    await this.#connection.request('FindCoordinator', { coordinatorKeys: ['offline'], keyType: 0 });
    const offline = { groupId: 'offline', memberId: '', memberEpoch: -1 };
    await this.#commit(offline, { orders: [0, 1], refunds: [0] });
  }

  async #produce(partitionCounts: Readonly<Record<string, number>>): Promise<void> {
    const records = encodeRecordBatches([
      {
        records: Array.from({ length: RECORD_COUNT }, (_, index) => ({
          offset: BigInt(index),
          timestamp: BigInt(Date.now()),
          key: Buffer.from('key'),
          value: Buffer.from('value'),
          headers: [],
        })),
      },
    ]);
    for (const [name, count] of Object.entries(partitionCounts)) {
      for (let index = 0; index < count; index++) {
        await withRetries(`produce to ${name}-${index}`, async () => {
          const { responses } = await this.#connection.request(
            'Produce',
            {
              acks: -1,
              timeoutMs: CREATE_TIMEOUT_MS,
              topicData: [{ name, partitionData: [{ index, records }] }],
            },
            { version: this.#connection.version('Produce', PRODUCE_BY_NAME_MAX) },
          );
          return responses.flatMap((topic) => topic.partitionResponses.map((p) => p.errorCode));
        });
      }
    }
  }

  /** Joins the members, waits until they are reconciled and commits their offsets. */
  async start(): Promise<void> {
    await withRetries('join', async () => [(await this.#waiting.join()).errorCode]);
    // Join one at a time, so that the group epoch does not depend on how fast topics are created.
    for (const [index, member] of this.#members.entries()) {
      await withRetries('join', async () => [(await member.join()).errorCode]);
      await this.#settle(this.#members.slice(0, index + 1));
    }
    for (const member of this.#members) {
      const partitions = member.owned.activeTasks.find((task) => task.subtopologyId === '0');
      await this.#commit(
        { groupId: 'shop', memberId: member.memberId, memberEpoch: member.memberEpoch },
        { orders: partitions?.partitions ?? [] },
      );
    }
  }

  /** Sends heartbeats until the group is Stable and every member owns its assignment. */
  async #settle(members: readonly ScriptedMember[]): Promise<void> {
    for (let round = 0; round < ROUNDS_MAX; round++) {
      for (const member of members) await member.acknowledge();
      const { groups } = await this.#connection.request('StreamsGroupDescribe', {
        groupIds: ['shop'],
      });
      const isStable = groups[0]?.groupState === 'Stable';
      if (isStable && members.every(({ owned, assigned }) => owned === assigned)) return;
    }
    throw new Error(`The group did not settle in ${ROUNDS_MAX} rounds`);
  }

  /** Makes all members leave. */
  async stop(): Promise<void> {
    for (const member of [...this.#members, this.#waiting]) await member.leave();
  }

  /** Returns the partition count of each topic, excluding Kafka's internal topics. */
  async topics(): Promise<Readonly<Record<string, number>>> {
    const { topics } = await this.#connection.request('Metadata', { topics: null });
    const userTopics = topics.filter(({ isInternal }) => !isInternal);
    return Object.fromEntries(
      userTopics.map(({ name, partitions }) => [name, partitions.length] as const).sort(),
    );
  }

  async deleteTopics(): Promise<void> {
    await this.#connection.request('DeleteTopics', {
      topics: ['orders', 'refunds'].map((name) => ({ name })),
      timeoutMs: CREATE_TIMEOUT_MS,
    });
  }

  close(): void {
    this.#connection.close();
  }

  async #commit(
    {
      groupId,
      memberId,
      memberEpoch,
    }: Record<'groupId' | 'memberId', string> & {
      readonly memberEpoch: number;
    },
    partitionsByTopic: Readonly<Record<string, readonly number[]>>,
  ): Promise<void> {
    await withRetries(`commit for ${groupId}`, async () => {
      const { topics } = await this.#connection.request(
        'OffsetCommit',
        {
          groupId,
          memberId,
          generationIdOrMemberEpoch: memberEpoch,
          topics: Object.entries(partitionsByTopic).map(([name, partitions]) => ({
            name,
            partitions: partitions.map((partitionIndex) => ({
              partitionIndex,
              committedOffset: BigInt(RECORD_COUNT),
              committedMetadata: '',
            })),
          })),
        },
        { version: this.#connection.version('OffsetCommit', COMMIT_BY_NAME_MAX) },
      );
      return topics.flatMap((topic) => topic.partitions.map((partition) => partition.errorCode));
    });
  }
}

/** Repeats a request for as long as it returns only retriable errors, up to `TRIES_MAX` times. */
async function withRetries(action: string, send: () => Promise<readonly number[]>): Promise<void> {
  for (let tries = 1; ; tries++) {
    const codes = (await send()).filter((code) => code !== 0);
    if (codes.length === 0) return;
    if (tries === TRIES_MAX || codes.some((code) => !RETRIABLE_ERRORS.includes(code))) {
      throw new Error(`Cannot ${action}: errors ${codes}`);
    }
    await pause(PAUSE_MS);
  }
}
