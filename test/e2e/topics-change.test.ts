import { expect } from 'chai';
import { type MemberTopology, ScriptedMember } from '../../src/client/member.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import {
  closeCoordinators,
  type OpenCoordinator,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

/** A coordinator, with functions that change its cluster's topics. */
type Fixture = {
  readonly coordinator: OpenCoordinator;
  readonly setTopic: (name: string, partitionCount: number) => Promise<unknown>;
  readonly deleteTopic: (name: string) => Promise<unknown>;
};

async function standalone(
  folder: string,
  work: (fixture: Fixture) => Promise<void>,
): Promise<void> {
  const coordinator = await openCoordinator(folder);
  const { connection } = coordinator;
  const known = new Set<string>();
  await work({
    coordinator,
    setTopic: (name, count) => {
      if (known.has(name)) {
        const topics = [{ name, count, assignments: null }];
        return connection.request('CreatePartitions', { topics, timeoutMs: 5_000 });
      }
      known.add(name);
      const topics = [{ name, numPartitions: count, replicationFactor: 1 }];
      return connection.request('CreateTopics', { topics, timeoutMs: 5_000 });
    },
    deleteTopic: (name) => {
      known.delete(name);
      return connection.request('DeleteTopics', { topics: [{ name }], timeoutMs: 5_000 });
    },
  });
}

/** Changes topics directly on the upstream cluster, so the gateway must detect it by polling. */
async function gateway(folder: string, work: (fixture: Fixture) => Promise<void>): Promise<void> {
  const cluster = await FakeCluster.open(systemClock);
  try {
    const coordinator = await openCoordinator(folder, {
      'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}`,
      'upstream.metadata.poll.ms': '10',
    });
    await work({
      coordinator,
      setTopic: async (name, count) => cluster.setTopic(name, count),
      deleteTopic: async (name) => cluster.topics.delete(name),
    });
  } finally {
    await closeCoordinators();
    await cluster.stop();
  }
}

const tasks = ({ assigned }: ScriptedMember) =>
  assigned.activeTasks.flatMap(({ subtopologyId, partitions }) =>
    partitions.map((partition) => `${subtopologyId}_${partition}`),
  );

for (const [mode, withFixture] of [
  ['standalone', standalone],
  ['gateway', gateway],
] as const) {
  describe(`topic changes, ${mode}`, () => {
    afterEach(closeCoordinators);

    it('S26 rebalances when a source topic is created, expanded or deleted (H-4 to H-6)', () =>
      inTemporaryFolder((folder) =>
        withFixture(folder, async ({ coordinator, setTopic, deleteTopic }) => {
          const member = new ScriptedMember(coordinator.connection, {
            groupId: 'g',
            memberId: 'A',
            topics: ['in'],
          });
          const statuses = async () =>
            (await member.acknowledge()).status?.map(({ statusCode }) => statusCode) ?? [];
          const epochs = [(await member.join()).memberEpoch];
          expect(await statuses()).to.deep.equal([1]);
          for (const count of [2, 4]) {
            await setTopic('in', count);
            await waitFor(`${count} tasks`, () => tasks(member).length >= count, {
              pause: () => member.acknowledge(),
            });
            await member.acknowledge();
            epochs.push(member.memberEpoch);
          }
          await deleteTopic('in');
          await waitFor('the revocation', () => tasks(member).length === 0, {
            pause: () => member.acknowledge(),
          });
          expect(await statuses()).to.deep.equal([1]);
          epochs.push(member.memberEpoch);
          expect(epochs, 'one epoch bump per change').to.deep.equal([2, 3, 4, 5]);
        }),
      ));

    it('S25 creates 168 internal topics in one batch and becomes ready with one epoch bump (C-5)', () =>
      inTemporaryFolder((folder) =>
        withFixture(folder, async ({ coordinator, setTopic }) => {
          await setTopic('in', 3);
          const stateChangelogTopics = Array.from({ length: 168 }, (_, index) => ({
            name: `app-store-${index}-changelog`,
          }));
          const topology: MemberTopology = {
            epoch: 0,
            subtopologies: [{ subtopologyId: '0', sourceTopics: ['in'], stateChangelogTopics }],
          };
          const member = new ScriptedMember(coordinator.connection, {
            groupId: 'g',
            memberId: 'A',
            topology,
          });
          await member.join();
          await waitFor('3 tasks', () => tasks(member).length >= 3, {
            pause: () => member.acknowledge(),
          });
          expect(member.memberEpoch, 'one bump for the join and one for the topics').to.equal(3);
          const requests = coordinator.log.lines.flatMap(({ text, fields }) =>
            text === 'Creating internal topics' ? [fields] : [],
          );
          const all = { topics: stateChangelogTopics.map(({ name }) => name).sort() };
          // A heartbeat before the next metadata poll may request the whole batch again.
          expect(requests).to.deep.equal(requests.map(() => all));
          expect(requests).not.to.have.length(0);
        }),
      ));
  });
}
