import { expect } from 'chai';
import type { GroupMember, TaskCallback } from '../../src/client/client-api.js';
import { connectAdmin, joinGroup } from '../../src/library/client.ts';
import { rejectionOf } from './rejection-of.ts';
import { waitFor } from './wait-for.ts';

export function waitForTasks(member: GroupMember, count: number): Promise<true> {
  return waitFor(`${count} tasks`, async () => member.tasks.length === count || undefined);
}

/**
 * Hands a task from one member to another and then calls every admin operation.
 *
 * @param name The name of the topic and the group, which must not exist.
 */
export async function runLibraryScenario(bootstrap: string, name: string): Promise<void> {
  const admin = await connectAdmin({ bootstrap });
  const subtopologies = [{ subtopologyId: '0', sourceTopics: [name] }];
  const entry = (partition: number, offset: bigint, metadata = '') => ({
    topic: name,
    partition,
    offset,
    metadata,
  });
  const members: GroupMember[] = [];
  const events: string[] = [];

  async function join(clientId: string): Promise<GroupMember> {
    const onRevoked: TaskCallback = async (tasks, self) => {
      await self.commit(tasks.map(({ partition }) => entry(partition, 7n, clientId)));
      events.push(`${clientId} released ${tasks.length}`);
    };
    const member = await joinGroup({
      bootstrap,
      clientId,
      groupId: name,
      subtopologies,
      onAssigned: (tasks) => void events.push(`${clientId} received ${tasks.length}`),
      onRevoked,
      onLost: () => void events.push(`${clientId} lost its tasks`),
    });
    members.push(member);
    return member;
  }

  try {
    await admin.createTopic(name, { partitions: 2 });
    await waitForTasks(await join('a'), 2);
    const second = await join('b');
    await waitForTasks(second, 1);
    expect(events).to.deep.equal(['a received 2', 'a released 1', 'b received 1']);
    expect(await second.committed()).to.deep.equal(
      second.tasks.map(({ partition }) => entry(partition, 7n, 'a')),
    );

    expect(await admin.listTopics()).to.deep.include({ name, partitions: 2, replicationFactor: 1 });
    const group = await admin.describeGroup(name);
    expect([group.state, group.topology?.epoch]).to.deep.equal(['Stable', 0]);
    expect(
      group.topology?.subtopologies.map(({ subtopologyId, sourceTopics }) => ({
        subtopologyId,
        sourceTopics,
      })),
    ).to.deep.equal(subtopologies);
    expect(group.members.find(({ clientId }) => clientId === 'b')).to.deep.include({
      memberId: second.memberId,
      assignment: {
        active: second.tasks.map(({ topics, ...task }) => task),
        standby: [],
        warmup: [],
      },
    });
    const offsets = [entry(0, 2n ** 60n), entry(1, 3n, 'note')];
    expect(await rejectionOf(admin.alterOffsets(name, offsets))).to.include({
      error: 'UNKNOWN_MEMBER_ID',
    });
    expect(await rejectionOf(admin.deleteOffsets(name, offsets))).to.include({
      error: 'GROUP_SUBSCRIBED_TO_TOPIC',
    });
    expect(await rejectionOf(admin.deleteGroup(name))).to.include({ error: 'NON_EMPTY_GROUP' });

    await Promise.all(members.map((member) => member.close()));
    expect(await admin.listGroups()).to.deep.include({ groupId: name, state: 'Empty' });
    await admin.alterOffsets(name, offsets);
    expect(await admin.listOffsets(name)).to.deep.equal(offsets);
    await admin.deleteOffsets(name, offsets.slice(0, 1));
    expect(await admin.listOffsets(name)).to.deep.equal(offsets.slice(1));
    const standbys = 'streams.num.standby.replicas';
    const readStandbys = async () => (await admin.describeGroupConfigs(name))[standbys];
    const initial = await readStandbys();
    await admin.alterGroupConfigs(name, { [standbys]: 2 });
    await waitFor('the new value', async () => (await readStandbys()) === '2');
    expect(await rejectionOf(admin.alterGroupConfigs(name, { [standbys]: -1 }))).to.include({
      error: 'INVALID_CONFIG',
    });
    await admin.alterGroupConfigs(name, { [standbys]: null });
    await waitFor('the default', async () => (await readStandbys()) === initial);
    await admin.deleteGroup(name);
    expect(await rejectionOf(admin.describeGroup(name))).to.include({
      error: 'GROUP_ID_NOT_FOUND',
    });
  } finally {
    await Promise.allSettled(members.map((member) => member.close()));
    admin.close();
  }
}
