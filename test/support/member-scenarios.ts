/** Scenarios for the Node member that work with any coordinator. Each creates the topic and group `name`. */

import { expect } from 'chai';
import type {
  Admin,
  GroupMember,
  MemberOptions,
  StateCallbacks,
  Task,
} from '../../src/client/client-api.js';
import { ClusterClient } from '../../src/client/cluster-client.ts';
import { connectAdmin, joinGroup } from '../../src/library/client.ts';
import { parseClientOptions } from '../../src/library/client-options.ts';
import { rejectionOf } from './rejection-of.ts';
import { waitFor } from './wait-for.ts';

const PATIENCE_MS = 60_000;

/** Joins members to one group and records their callbacks as `clientId event taskIds`. */
export class TestGroup {
  readonly events: string[] = [];
  readonly warnings: string[] = [];
  readonly #members: GroupMember[] = [];
  readonly #bootstrap: string;
  readonly #name: string;

  private constructor(bootstrap: string, name: string) {
    this.#bootstrap = bootstrap;
    this.#name = name;
  }

  /** Creates the topic, runs `body` and closes all members. */
  static async run(
    { bootstrap, name, partitions }: { bootstrap: string; name: string; partitions: number },
    body: (group: TestGroup, admin: Admin) => Promise<void>,
  ): Promise<void> {
    const admin = await connectAdmin({ bootstrap });
    const group = new TestGroup(bootstrap, name);
    try {
      await admin.createTopic(name, { partitions });
      await body(group, admin);
    } finally {
      await Promise.allSettled(group.#members.map((member) => member.leave()));
      admin.close();
    }
  }

  async join(clientId: string, options: Partial<MemberOptions> = {}): Promise<GroupMember> {
    const member = await joinGroup({
      bootstrap: this.#bootstrap,
      clientId,
      groupId: this.#name,
      subtopologies: [{ subtopologyId: '0', sourceTopics: [this.#name] }],
      onAssigned: this.#record(clientId, 'assigned'),
      onRevoked: this.#record(clientId, 'revoked'),
      onLost: this.#record(clientId, 'lost'),
      onWarning: (message) => this.warnings.push(message),
      ...options,
    });
    member.closed.catch(() => {});
    this.#members.push(member);
    return member;
  }

  joinStateful(
    clientId: string,
    offsets: StateCallbacks['offsets'],
    options: Partial<MemberOptions> = {},
  ): Promise<GroupMember> {
    const changelogTopics = [
      { name: `${this.#name}-changelog`, configs: { 'cleanup.policy': 'compact' } },
    ];
    return this.join(clientId, {
      subtopologies: [{ subtopologyId: '0', sourceTopics: [this.#name], changelogTopics }],
      state: {
        onReplicaAssigned: (tasks) => this.#record(clientId, `${tasks[0]?.role}`)(tasks),
        onReplicaRevoked: this.#record(clientId, 'stopped'),
        onReleased: this.#record(clientId, 'released'),
        offsets,
      },
      ...options,
    });
  }

  eventsOf(clientId: string): string[] {
    const prefix = `${clientId} `;
    return this.events
      .filter((event) => event.startsWith(prefix))
      .map((event) => event.slice(prefix.length));
  }

  until(description: string, poll: () => boolean | Promise<boolean>): Promise<unknown> {
    return waitFor(description, async () => poll(), {
      timeoutMs: PATIENCE_MS,
      details: () => [...this.events, ...this.warnings].join('\n'),
    });
  }

  /** Returns the group as it is on the wire. */
  async describe() {
    const { addresses, cluster: options } = parseClientOptions({ bootstrap: this.#bootstrap });
    const cluster = new ClusterClient(addresses, options);
    const body = { groupIds: [this.#name], includeTopologyDescription: true };
    try {
      const { groups } = await cluster.withRetries(() =>
        cluster.atCoordinator(this.#name, 'describe', (connection) =>
          connection.request('StreamsGroupDescribe', body),
        ),
      );
      return groups[0] ?? expect.fail('no group');
    } finally {
      cluster.close();
    }
  }

  #record(clientId: string, event: string): (tasks: readonly Task[]) => void {
    return (tasks) => void this.events.push(`${clientId} ${event} ${tasks.map(({ id }) => id)}`);
  }
}

/** Restarts a static member, rejects a duplicate of it and leaves for good. */
export function runStaticScenario(bootstrap: string, name: string): Promise<void> {
  return TestGroup.run({ bootstrap, name, partitions: 2 }, async (group, admin) => {
    const endpoint = { host: 'worker-1.invalid', port: 8080 };
    const options = { instanceId: 'one', rackId: 'r1', clientTags: { zone: 'a' }, endpoint };
    const first = await group.join('a', options);
    await group.until(
      'both tasks at the endpoint',
      () => first.tasks.length === 2 && first.endpoints[0]?.active.length === 2,
    );
    const active = [0, 1].map((partition) => ({ topic: name, partition }));
    expect(first.endpoints[0]?.active).to.have.deep.members(active);
    expect(first.endpoints[0]).to.deep.include({ ...endpoint, standby: [] });
    await first.close();
    const before = await group.describe();
    expect(before.members).to.have.length(1);
    expect(before.members[0]).to.deep.include({
      memberEpoch: -2,
      instanceId: 'one',
      rackId: 'r1',
      clientTags: [{ key: 'zone', value: 'a' }],
      userEndpoint: endpoint,
    });

    const second = await group.join('b', options);
    await group.until('the successor', () => second.tasks.length === 2);
    const duplicate = group.join('c', { ...options, sessionTimeoutMs: 1_000 });
    expect(await rejectionOf(duplicate)).to.include({ error: 'UNRELEASED_INSTANCE_ID' });
    await second.commit([{ topic: name, partition: 1, offset: 5n }]);
    const after = await group.describe();
    expect(after.groupEpoch).to.equal(before.groupEpoch);
    expect(after.members[0]).to.include({
      memberId: second.memberId,
      memberEpoch: after.groupEpoch,
      processId: before.members[0]?.processId,
    });

    await second.leave();
    expect(await admin.describeGroup(name)).to.deep.include({ state: 'Empty', members: [] });
    expect(group.events).to.deep.equal([
      'a assigned 0_0,0_1',
      'a revoked 0_0,0_1',
      'b assigned 0_0,0_1',
      'b revoked 0_0,0_1',
    ]);
  });
}

/** A static member gives up a revocation, and joins again while it still holds its instance id. */
export function runRejoinScenario(bootstrap: string, name: string): Promise<void> {
  return TestGroup.run({ bootstrap, name, partitions: 2 }, async (group) => {
    let onLost = () => {};
    const lost = new Promise<void>((resolve) => {
      onLost = resolve;
    });
    let hasLost = false;
    const member = await group.join('a', {
      instanceId: 'one',
      rebalanceTimeoutMs: 4_000,
      onRevoked: () => lost,
      onLost() {
        hasLost = true;
        onLost();
      },
    });
    await group.until('the first assignment', () => member.tasks.length === 2);
    await group.join('b');
    await group.until('the rejoin', () => hasLost && member.tasks.length === 1);
  });
}

/** Promotes a standby when the owner leaves. The group must have one standby replica. */
export function runStandbyScenario(
  bootstrap: string,
  name: string,
  { isKafka42 = false } = {},
): Promise<void> {
  return TestGroup.run({ bootstrap, name, partitions: 1 }, async (group, admin) => {
    const offsets = () => [{ subtopologyId: '0', partition: 0, offset: 7n, endOffset: 7n }];
    const owner = await group.joinStateful('a', offsets);
    await group.until('the owner', () => owner.tasks.length === 1);
    expect(await admin.listTopics()).to.deep.include({
      name: `${name}-changelog`,
      partitions: 1,
      replicationFactor: 1,
    });
    const standby = await group.joinStateful('b', offsets);
    await group.until('the standby', async () => {
      if (isKafka42) return standby.replicas.length === 1;
      const described = (await group.describe()).members.find(({ clientId }) => clientId === 'b');
      return described?.taskEndOffsets[0]?.offset === 7n;
    });
    await owner.close();
    await group.until('the promotion', () => standby.tasks.length === 1);
    expect(group.eventsOf('a')).to.deep.equal(['assigned 0_0', 'revoked 0_0', 'released 0_0']);
    // Kafka 4.2 has no promotion. It assigns the task after the standby's revocation is acknowledged.
    const between = isKafka42 ? ['released 0_0'] : [];
    expect(group.eventsOf('b')).to.deep.equal([
      'standby 0_0',
      'stopped 0_0',
      ...between,
      'assigned 0_0',
    ]);
  });
}
