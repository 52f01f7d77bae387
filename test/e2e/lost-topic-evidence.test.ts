/** The gateway supplies what the rules for lost topics and unsafe versions need from the cluster. */

import { expect } from 'chai';
import { expectAccepted, type MemberTopology } from '../../src/client/member.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeSecurity, SASL_GATEWAY_SETTINGS } from '../support/fake-kafka/fake-security.ts';
import { FakeDeployment } from '../support/gateway/fake-deployment.ts';
import {
  answered,
  CHANGELOG,
  counting,
  INPUT,
  QUICK,
  REPARTITION,
  REPARTITIONING,
  SHORT_SESSIONS,
  StatefulGroup,
  stopIn,
} from '../support/gateway/stateful-group.ts';
import { ScriptedGroup } from '../support/migration/scripted-group.ts';
import { PARTITIONS } from '../support/migration/scripted-members.ts';
import { plainLogin } from '../support/security/plain-login.ts';
import { joinRequest } from '../support/security/sample-requests.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

const LOST = `A changelog was deleted with the state in it (${CHANGELOG})`;

describe('the evidence of a lost topic', () => {
  let group: StatefulGroup;
  afterEach(() => group.close());

  describe('of an empty group', () => {
    beforeEach(async () => {
      group = await StatefulGroup.open(QUICK);
    });

    /** Commits through Headgate, as a tool does. */
    async function commit(committedOffset: bigint, indexes: readonly number[]): Promise<void> {
      const partitions = indexes.map((partitionIndex) => ({ partitionIndex, committedOffset }));
      const request = { groupId: group.groupId, topics: [{ name: INPUT, partitions }] };
      const { topics } = await group.connection.request('OffsetCommit', request, { version: 9 });
      for (const result of topics[0]?.partitions ?? expect.fail()) expectAccepted(result, 'commit');
    }

    it('includes the offsets of its stop, also after a restart of Headgate', async () => {
      await group.runAndClose();
      await group.replaceHeadgate(() => group.deleteTopics(CHANGELOG));
      expect(await group.refusal()).to.include(LOST);
      expect(group.cluster.topics.has(CHANGELOG)).to.equal(false);
      group.commitOnBrokers(6n, INPUT, '');
      await group.start();
    });

    it('remains after a skip, and ends with a reset that changes no offset', async () => {
      await group.runAndClose();
      await commit(8n, [0]);
      group.deleteTopics(CHANGELOG);
      expect(await group.refusal()).to.include(LOST);
      await commit(7n, PARTITIONS);
      await group.start();
    });

    it('ends with the deletion of its offsets', async () => {
      await group.runAndClose();
      group.deleteTopics(CHANGELOG);
      expect(await group.refusal()).to.include(LOST);
      const partitions = PARTITIONS.map((partitionIndex) => ({ partitionIndex }));
      const request = { groupId: group.groupId, topics: [{ name: INPUT, partitions }] };
      expectAccepted(await group.connection.request('OffsetDelete', request), 'deletion');
      await group.start();
    });

    it('ends with commits whose metadata cannot be read', async () => {
      await group.runAndClose();
      group.deleteTopics(CHANGELOG);
      group.commitOnBrokers(7n, INPUT, '{"set by":"a script"}');
      await group.start();
    });

    it('refuses a group that Headgate does not know, stores nothing, and lets a tool reset it at once', async () => {
      group.commitOnBrokers(7n);
      expect(await group.refusal()).to.include('--all-topics --to-current --execute');
      // Without the refusal, the placeholder would wait 10 s for the member.
      const hasLeft = () => group.cluster.group(group.groupId).state === 'Empty';
      await waitFor('the placeholder to leave', hasLeft, { timeoutMs: 5_000 });
      expect([group.stored, group.cluster.topics.has(CHANGELOG)]).to.deep.equal([undefined, false]);
      await commit(7n, PARTITIONS);
      await group.start();
    });

    for (const isEmpty of [true, false]) {
      it(`${isEmpty ? 'admits' : 'refuses'} a renamed store ${isEmpty ? 'without' : 'with'} a record, once it can read the end offsets`, async () => {
        await group.runAndClose();
        if (isEmpty) group.cluster.kafka.partition(CHANGELOG, 0).truncate(0n);
        const errorCode = ERROR_CODES.KAFKA_STORAGE_ERROR;
        for (const broker of group.cluster.brokers) {
          broker.on('ListOffsets', ({ topics }) => ({
            topics: topics.map(({ name, partitions }) => ({
              name,
              partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
            })),
          }));
        }
        const renamed = counting({ stateChangelogTopics: [{ name: 'renamed-changelog' }] });
        expect(await group.member(renamed).join()).to.include({
          errorCode: ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
          errorMessage: "Cannot read the end offsets of the group's topics",
        });
        group.cluster.restoreHandlers();
        if (isEmpty) await group.start(renamed);
        else expect(await group.refusal(renamed)).to.include(`drops the store of ${CHANGELOG}`);
      });
    }

    for (const isRead of [true, false]) {
      it(`${isRead ? 'omits a repartition topic without' : 'includes a repartition topic with'} an unread record`, async () => {
        const member = await group.start(REPARTITIONING);
        // The transaction's marker follows the record, so the committed offset is below the end.
        group.cluster.kafka.partition(REPARTITION, 0).commit(Buffer.from('k'), Buffer.from('v'));
        group.commitOnBrokers(7n);
        group.commitOnBrokers(isRead ? 1n : 0n, REPARTITION);
        await member.leave();
        await group.stopIsStored();
        group.deleteTopics(REPARTITION);
        if (isRead) await group.start(REPARTITIONING);
        else expect(await group.refusal(REPARTITIONING)).to.include(`records (${REPARTITION})`);
        expect(group.cluster.topics.has(REPARTITION)).to.equal(isRead);
      });
    }
  });

  it('includes the offsets of a group whose member was killed', async () => {
    group = await StatefulGroup.open({ ...QUICK, ...SHORT_SESSIONS });
    await group.start();
    group.commitOnBrokers(7n);
    await group.kill();
    group.deleteTopics(CHANGELOG);
    expect(await group.refusal()).to.include(LOST);
  });

  describe('that is lost while Headgate is replaced', () => {
    for (const change of ['deleteTopics', 'createTopicsAgain'] as const) {
      const loss = change === 'deleteTopics' ? 'deletion' : 'new id';

      it(`is confirmed for a heartbeat after a failover, for a ${loss}`, async () => {
        group = await StatefulGroup.open(QUICK, { hasStandby: true });
        const member = await group.start();
        await group.replaceHeadgate(() => group[change](CHANGELOG));
        expect(stopIn(await answered(() => member.heartbeat()))).to.include(LOST);
        expect(group.cluster.topics.has(CHANGELOG)).to.equal(change === 'createTopicsAgain');
      });

      it(`is confirmed for a join after a failover, for a ${loss}`, async () => {
        group = await StatefulGroup.open(QUICK, { hasStandby: true });
        await group.runAndClose();
        await group.replaceHeadgate(() => group[change](CHANGELOG));
        expect(await group.refusal()).to.include(LOST);
      });
    }

    it('is confirmed for a classic member', async () => {
      group = await StatefulGroup.open(QUICK);
      const streams = await group.start();
      const mixed = new ScriptedGroup({ port: 0, adminPort: 0 }, group.groupId, 20);
      const classic = mixed.classic('classic', {
        connect: () => WireClient.connect(group.instance.address.port),
      });
      try {
        await waitFor('a task for the classic member', async () => {
          await streams.acknowledge();
          return classic.owned.length > 0;
        });
        await group.replaceHeadgate(() => group.createTopicsAgain(CHANGELOG));
        await waitFor('the classic member to lose its tasks', () => classic.owned.length === 0);
        const lost = group.stored?.knownTopics.topics.filter(({ isLost }) => isLost);
        expect(lost?.map(({ name }) => name)).to.deep.equal([CHANGELOG]);
      } finally {
        mixed.kill();
      }
    });
  });
});

describe('a version that asks more of its changelog', () => {
  const LAG = 'min.compaction.lag.ms';
  const MONTH_MS = '2592000000';
  const VERSIONED: MemberTopology = counting({
    stateChangelogTopics: [{ name: CHANGELOG, topicConfigs: [{ key: LAG, value: MONTH_MS }] }],
  });
  let group: StatefulGroup;
  const setLag = (value: string) =>
    Object.assign(group.cluster.topics.get(CHANGELOG)?.configs ?? {}, { [LAG]: value });

  beforeEach(async () => {
    group = await StatefulGroup.open(QUICK);
    await group.runAndClose();
    setLag('0');
  });
  afterEach(() => group.close());

  it('is refused until the topic has that config', async () => {
    expect(await group.refusal(VERSIONED)).to.include(
      `--topic ${CHANGELOG} --add-config ${LAG}=${MONTH_MS}`,
    );
    setLag(MONTH_MS);
    await group.start(VERSIONED);
  });

  it('starts if Headgate may not read the config', async () => {
    for (const broker of group.cluster.brokers) {
      broker.on('DescribeConfigs', ({ resources }) => ({
        results: resources.map(({ resourceType, resourceName }) => ({
          resourceType,
          resourceName,
          errorCode: ERROR_CODES.TOPIC_AUTHORIZATION_FAILED,
        })),
      }));
    }
    await group.start(VERSIONED);
    expect(
      group.stored?.topology?.subtopologies[0]?.stateChangelogTopics[0]?.topicConfigs,
    ).to.deep.equal([{ key: LAG, value: MONTH_MS }]);
  });
});

describe('the refusal of a version whose generated names have shifted', () => {
  const changelog = (index: number) =>
    `g-KSTREAM-AGGREGATE-STATE-STORE-000000000${index}-changelog`;
  let deployment: FakeDeployment;
  afterEach(() => deployment.close());

  it('names the old changelog only to a client that may describe it', async () => {
    deployment = await FakeDeployment.open({ ...QUICK, ...SASL_GATEWAY_SETTINGS, store: 'memory' });
    const security = new FakeSecurity(deployment.cluster);
    deployment.cluster.setTopic(changelog(1), 2);
    deployment.cluster.kafka.partition(changelog(1), 0).put(Buffer.from('k'), Buffer.from('v'));
    const { address } = await deployment.start({ 'admin.port': 'off' });
    const heartbeat = async (user: string, index: number, memberEpoch = 0, input = INPUT) => {
      const client = await plainLogin(await WireClient.connect(address.port), user);
      const stateChangelogTopics = index === 0 ? [] : [{ name: changelog(index) }];
      const join = joinRequest('g', user, { sourceTopics: [input], stateChangelogTopics });
      const response = await client.call('StreamsGroupHeartbeat', 0, join);
      if (memberEpoch < 0)
        await client.call('StreamsGroupHeartbeat', 0, {
          groupId: 'g',
          memberId: user,
          memberEpoch,
        });
      client.destroy();
      return response.errorMessage;
    };
    expect(await heartbeat('owner', 1, -1)).to.equal(null);
    security.denied = new RegExp(`^alice DESCRIBE TOPIC ${changelog(1)}$`);
    expect(await heartbeat('owner', 2)).to.include(changelog(1));
    const hidden =
      "Cannot join the group. The details require the DESCRIBE permission on all of the group's topics";
    expect(await heartbeat('alice', 2)).to.equal(hidden);
    // The stored topology then lacks that changelog, but has never been ready.
    expect(await heartbeat('owner', 0, -1, 'misspelt')).to.equal(null);
    expect(await heartbeat('alice', 2)).to.equal(hidden);
  });
});
