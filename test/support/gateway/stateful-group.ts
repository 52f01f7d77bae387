/** The group of a stateful application on a {@link FakeDeployment}, with members that a test scripts. */

import { expect } from 'chai';
import { STATIC_LEAVE_EPOCH } from '../../../machines/model/ids.ts';
import { ClientConnection } from '../../../src/client/connection.ts';
import {
  type HeartbeatResponse,
  type MemberTopology,
  ScriptedMember,
} from '../../../src/client/member.ts';
import { JAVA_CLIENT } from '../../../src/server/heartbeat-connections.ts';
import { formatErrorCode } from '../../../src/upstream/upstream-error.ts';
import type { RequestInput, ResponseOf } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { offsetKey, STREAMS_METADATA } from '../fake-kafka/committed-offsets.ts';
import { PARTITIONS, TOPIC } from '../migration/scripted-members.ts';
import type { Settings } from '../server/in-process-server.ts';
import { waitFor } from '../wait-for.ts';
import { FakeDeployment, groupOn, type TestInstance } from './fake-deployment.ts';

export const INPUT = TOPIC;
export const CHANGELOG = 'counts-changelog';
export const REPARTITION = 'words-repartition';

/** Counts its input in one subtopology, as the scripted classic members expect. */
export function counting(fields: object = {}): MemberTopology {
  const store = { sourceTopics: [INPUT], stateChangelogTopics: [{ name: CHANGELOG }] };
  return { epoch: 0, subtopologies: [{ subtopologyId: '0', ...store, ...fields }] };
}

export const REPARTITIONING: MemberTopology = {
  epoch: 0,
  subtopologies: [
    { subtopologyId: '0', sourceTopics: [INPUT], repartitionSinkTopics: [REPARTITION] },
    {
      subtopologyId: '1',
      repartitionSourceTopics: [{ name: REPARTITION }],
      stateChangelogTopics: [{ name: CHANGELOG }],
    },
  ],
};

/** The poll interval also limits the delay with which a loss is confirmed. */
export const QUICK: Settings = {
  'upstream.metadata.poll.ms': '100',
  'group.streams.initial.rebalance.delay.ms': '0',
  'group.streams.assignment.interval.ms': '0',
  'offsets.topic.num.partitions': '2',
};

/** For a test that waits until a killed member has been removed. */
export const SHORT_SESSIONS: Settings = {
  'group.streams.heartbeat.interval.ms': '1000',
  'group.streams.min.session.timeout.ms': '2500',
  'group.streams.session.timeout.ms': '2500',
};

const RETRIED: readonly number[] = [
  ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
  ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
  ERROR_CODES.NOT_COORDINATOR,
];
/** MISSING_SOURCE_TOPICS and INCORRECTLY_PARTITIONED_TOPICS. */
const FATAL_STATUSES: readonly number[] = [1, 2];

type MetadataTopic = ResponseOf<'Metadata'>['topics'][number];
type Heartbeat = RequestInput<'StreamsGroupHeartbeat'>;

export class StatefulGroup {
  readonly deployment: FakeDeployment;
  readonly groupId: string;
  /** The instance to which the members connect. */
  instance: TestInstance;
  connection: ClientConnection;
  #owner: TestInstance;

  private constructor(
    deployment: FakeDeployment,
    [owner, instance = owner]: readonly [TestInstance, TestInstance?],
    connection: ClientConnection,
  ) {
    this.deployment = deployment;
    this.groupId = groupOn(owner, 'orders');
    this.#owner = owner;
    this.instance = instance;
    this.connection = connection;
  }

  /** With `hasStandby`, the members connect to a second instance, which does not have the group. */
  static async open(settings: Settings, { hasStandby = false } = {}): Promise<StatefulGroup> {
    const deployment = await FakeDeployment.open(settings);
    deployment.cluster.setTopic(INPUT, PARTITIONS.length);
    const instances = await Promise.all(
      hasStandby ? [deployment.start(), deployment.start()] : [deployment.start()],
    );
    await deployment.balanced();
    const [owner, instance = owner] = instances as [TestInstance, TestInstance?];
    const group = new StatefulGroup(deployment, [owner, instance], await connectTo(instance));
    group.writeRecord(INPUT);
    return group;
  }

  get cluster(): FakeDeployment['cluster'] {
    return this.deployment.cluster;
  }

  get stored() {
    return this.#owner.coordinator.view(this.groupId)?.group;
  }

  /** Whether a member's request has made the group's present instance compare its topics. */
  get isConfigured(): boolean {
    return this.#owner.coordinator.view(this.groupId)?.transient.configured !== undefined;
  }

  /** Stops the group's instance. The standby or a new instance takes over, with an empty cache. */
  async replaceHeadgate(meanwhile?: () => void, settings: Settings = {}): Promise<void> {
    await this.#owner.stop();
    meanwhile?.();
    if (this.instance === this.#owner) {
      this.instance = await this.deployment.start(settings);
      this.connection = await connectTo(this.instance);
    }
    this.#owner = this.instance;
    await this.deployment.balanced();
  }

  /** Closes the members' connection, as the end of their process does. */
  async kill(): Promise<void> {
    this.connection.close();
    this.connection = await connectTo(this.instance);
  }

  close(): Promise<void> {
    this.connection.close();
    return this.deployment.close();
  }

  /** Returns a member that has not joined yet, and follows {@link replaceHeadgate}. */
  member(topology = counting(), instanceId: string | null = null): ScriptedMember {
    const request = (name: 'StreamsGroupHeartbeat', body: Heartbeat) => {
      const isStaticLeave = instanceId !== null && (body.memberEpoch ?? 0) < 0;
      const epoch = isStaticLeave && { memberEpoch: STATIC_LEAVE_EPOCH };
      return this.connection.request(name, { ...body, instanceId, ...epoch });
    };
    const connection = { request } as unknown as ClientConnection;
    return new ScriptedMember(connection, { groupId: this.groupId, topology });
  }

  /** Starts a member, waits until it has a task, and writes a record to each of its changelogs. */
  async start(topology = counting(), instanceId: string | null = null): Promise<ScriptedMember> {
    const member = this.member(topology, instanceId);
    await runs(member);
    for (const { stateChangelogTopics = [] } of topology.subtopologies ?? [])
      for (const { name = '' } of stateChangelogTopics) this.writeRecord(name);
    return member;
  }

  /** Headgate does not protect an input or a changelog that has never had a record. */
  writeRecord(topic: string): void {
    this.cluster.kafka.partition(topic, 0).put(Buffer.from('key'), Buffer.from('value'));
  }

  /** Runs a member that commits offset 7 and leaves, and waits until Headgate has stored that. */
  async runAndClose(topology = counting()): Promise<void> {
    const member = await this.start(topology);
    this.commitOnBrokers(7n);
    await member.leave();
    await this.stopIsStored();
  }

  async stopIsStored(): Promise<void> {
    await waitFor('the offsets of the stop', () => this.stored?.knownTopics.offsetsAtStop !== null);
  }

  /** Returns the message with which a join is refused. */
  async refusal(topology = counting()): Promise<string> {
    const member = this.member(topology);
    const { errorCode, errorMessage } = await answered(() => member.join());
    expect(formatErrorCode(errorCode)).to.include('STREAMS_INVALID_TOPOLOGY');
    return errorMessage ?? '';
  }

  /** Commits as the application does. A tool's metadata is empty. */
  commitOnBrokers(offset: bigint, topic = INPUT, metadata = STREAMS_METADATA): void {
    const { groupId, cluster } = this;
    const { offsets, offsetMetadata } = cluster.group(groupId);
    for (const partition of PARTITIONS) {
      offsets.set(offsetKey(topic, partition), offset);
      offsetMetadata.set(offsetKey(topic, partition), metadata);
    }
  }

  /** Like a broker, it also deletes the group's offsets of each topic. */
  deleteTopics(...names: readonly string[]): void {
    const { offsets } = this.cluster.group(this.groupId);
    for (const name of names) {
      this.cluster.topics.delete(name);
      for (const partition of PARTITIONS) offsets.delete(offsetKey(name, partition));
    }
  }

  /** Of the new topics, only {@link INPUT} gets a record. */
  createTopicsAgain(...names: readonly string[]): void {
    this.deleteTopics(...names);
    for (const name of names) this.cluster.setTopic(name, PARTITIONS.length);
    if (names.includes(INPUT)) this.writeRecord(INPUT);
  }

  /** Changes what the brokers report of the test's topics, until `cluster.restoreHandlers`. */
  reportTopics(change: (topic: Partial<MetadataTopic>, nodeId: number) => object): void {
    const { cluster } = this;
    for (const broker of cluster.brokers) {
      broker.on('Metadata', async (body) => {
        const { topics = [] } = await cluster.kafka.handle('Metadata', body);
        return {
          brokers: cluster.nodes(),
          clusterId: cluster.clusterId,
          topics: (topics as Partial<MetadataTopic>[]).map((topic) =>
            [INPUT, CHANGELOG, REPARTITION].includes(topic.name ?? '')
              ? change(topic, broker.nodeId)
              : topic,
          ),
        };
      });
    }
  }

  /** Waits until Headgate has fetched the metadata of a topic this often from now on. */
  async polls(count: number, topic = INPUT): Promise<void> {
    const fetches = () =>
      this.cluster.brokers
        .flatMap((broker) => broker.requests('Metadata'))
        .filter(({ topics }) => topics?.some(({ name }) => name === topic) ?? true).length;
    const target = fetches() + count;
    await waitFor(`${count} polls of ${topic}`, () => fetches() >= target);
  }
}

function connectTo({ address }: TestInstance): Promise<ClientConnection> {
  return ClientConnection.open(address, { clientId: 'app', softwareName: JAVA_CLIENT });
}

/** Repeats a request as long as a Java client would. */
export function answered(send: () => Promise<HeartbeatResponse>): Promise<HeartbeatResponse> {
  return waitFor('a final response', async () => {
    const response = await send();
    return !RETRIED.includes(response.errorCode) && response;
  });
}

/** Returns the error or status with which a response ends a Java client, at once or soon. */
export function stopIn({ errorCode, errorMessage, status }: HeartbeatResponse): string | undefined {
  if (errorCode !== ERROR_CODES.NONE) return `${formatErrorCode(errorCode)}: ${errorMessage}`;
  return status?.find(({ statusCode }) => FATAL_STATUSES.includes(statusCode))?.statusDetail;
}

/** Joins if necessary, and sends heartbeats until the member has a task. Fails if it is stopped. */
export async function runs(member: ScriptedMember): Promise<void> {
  await waitFor('a task', async () => {
    const send = () => (member.memberEpoch === 0 ? member.join() : member.acknowledge());
    expect(stopIn(await answered(send)), 'what stopped the member').to.equal(undefined);
    return member.owned.activeTasks.length > 0 && member.assigned.activeTasks.length > 0;
  });
}
