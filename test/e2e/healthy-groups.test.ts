/** Situations that resemble a lost topic, and in which no group may stop. */

import { once } from 'node:events';
import type { AddressInfo, Server } from 'node:net';
import { expect } from 'chai';
import { UNKNOWN_TOPIC_ID } from '../../machines/model/topics.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { expectAccepted, type ScriptedMember } from '../../src/client/member.ts';
import { JAVA_CLIENT } from '../../src/server/heartbeat-connections.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { offsetKey } from '../support/fake-kafka/committed-offsets.ts';
import { withDirectTag } from '../support/gateway/direct-frames.ts';
import { heartbeatProxy } from '../support/gateway/heartbeat-proxy.ts';
import {
  answered,
  CHANGELOG,
  counting,
  INPUT,
  QUICK,
  REPARTITION,
  REPARTITIONING,
  runs,
  SHORT_SESSIONS,
  StatefulGroup,
  stopIn,
} from '../support/gateway/stateful-group.ts';
import { ScriptedGroup } from '../support/migration/scripted-group.ts';
import { type ClassicMember, PARTITIONS } from '../support/migration/scripted-members.ts';
import type { Settings } from '../support/server/in-process-server.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

const FORMER_ID = 'formerformerformerforA';
const MISSING = { errorCode: ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION, partitions: [] };
const STALE_REPORTS = { 'no topic': MISSING, 'a former id': { topicId: FORMER_ID } };
const GROUP_RESOURCE = 32;
const MATCHING = counting({ sourceTopics: [], sourceTopicRegex: [`${INPUT}|eu-.*`] });

describe('a healthy group', () => {
  let group: StatefulGroup;
  let mixed: ScriptedGroup | undefined;

  async function open(settings: Settings = {}, hasStandby = false): Promise<void> {
    group = await StatefulGroup.open({ ...QUICK, ...settings }, { hasStandby });
  }
  afterEach(async () => {
    mixed?.kill();
    await group.close();
    expect(group.deployment.log.texts('error')).to.deep.equal([]);
  });

  const idOf = (name: string) => group.cluster.topics.get(name)?.topicId;
  const storedIds = () => group.stored?.knownTopics.topics.map(({ topicId }) => topicId);
  const expectPresentIds = () => expect(storedIds()).to.have.members([INPUT, CHANGELOG].map(idOf));

  const placeholderLeaves = () =>
    waitFor('the placeholder to leave', () => group.cluster.group(group.groupId).state === 'Empty');

  /** The broker that Headgate asks first is the stale one, and stays so. */
  function makeOneBrokerStale(report: object): void {
    let staleId: number | undefined;
    group.reportTopics((topic, nodeId) => {
      staleId ??= nodeId;
      return nodeId === staleId ? { ...topic, ...report } : topic;
    });
  }

  /** Starts a classic member, which follows a restart of Headgate. */
  function startClassic(): ClassicMember {
    mixed = new ScriptedGroup({ port: 0, adminPort: 0 }, group.groupId, 20);
    return mixed.classic('classic', {
      connect: () => WireClient.connect(group.instance.address.port),
    });
  }

  /** What Kafka's reset tool does on the brokers. */
  function resetOnBrokers(logStart = 2n): void {
    group.commitOnBrokers(logStart, INPUT, '');
    group.deleteTopics(CHANGELOG, REPARTITION);
  }

  /** What that tool does first with `--force`. */
  function evictPlaceholder(): void {
    const upstream = group.cluster.group(group.groupId);
    for (const { memberId, request } of [...upstream.members])
      upstream.leave({ memberId, groupInstanceId: request.groupInstanceId });
  }

  for (const [title, report] of Object.entries(STALE_REPORTS)) {
    describe(`while one broker reports ${title}`, () => {
      for (const event of ['restart', 'failover']) {
        it(`keeps its tasks and its epoch through a ${event} of Headgate`, async () => {
          await open({}, event === 'failover');
          const member = await group.start();
          const { memberEpoch, owned } = member;
          await group.replaceHeadgate(() => makeOneBrokerStale(report));
          await runs(member);
          await group.polls(6);
          await runs(member);
          expect([member.memberEpoch, member.assigned]).to.deep.equal([memberEpoch, owned]);
          expectPresentIds();
        });

        it(`admits a join to the empty group after a ${event} of Headgate`, async () => {
          await open({}, event === 'failover');
          await group.runAndClose();
          await group.replaceHeadgate(() => makeOneBrokerStale(report));
          await group.start();
          expectPresentIds();
        });
      }

      it('admits a join that is the first request after a failover', async () => {
        await open({}, true);
        const running = await group.start();
        await group.replaceHeadgate(() => makeOneBrokerStale(report));
        const joining = group.member();
        expect(stopIn(await answered(() => joining.join()))).to.equal(undefined);
        await runs(running);
        expectPresentIds();
      });

      it('keeps the tasks of a classic member that is the first to send a request', async () => {
        await open();
        const streams = await group.start();
        const classic = startClassic();
        await waitFor('a task for the classic member', async () => {
          await streams.acknowledge();
          return classic.owned.length > 0 && group.stored?.state === 'Stable';
        });
        const { owned, epoch } = classic;
        await group.replaceHeadgate(() => makeOneBrokerStale(report));
        await waitFor('a heartbeat of the classic member', () => group.isConfigured);
        const { commits } = classic;
        await waitFor('a commit', () => classic.commits > commits);
        // A Java client repeats such a commit.
        const isRetried = (text: string) => text.includes('UNKNOWN_TOPIC_OR_PARTITION');
        expect(mixed?.audit.violations.filter((text) => !isRetried(text))).to.deep.equal([]);
        await runs(streams);
        expect([classic.owned, classic.epoch]).to.deep.equal([owned, epoch]);
      });
    });
  }

  it('keeps its tasks through a failover beside a stale broker, with default settings', async () => {
    group = await StatefulGroup.open({}, { hasStandby: true });
    const member = await group.start();
    const { memberEpoch } = member;
    await group.replaceHeadgate(() => makeOneBrokerStale(MISSING));
    await runs(member);
    expect(member.memberEpoch).to.equal(memberEpoch);
  }).timeout(40_000);

  for (const isKnown of [true, false]) {
    const event = isKnown
      ? 'a reset while one broker still reports'
      : 'a migration while one broker lacks';
    it(`waits after ${event} its changelog`, async () => {
      await open();
      let report: object = MISSING;
      if (isKnown) {
        await group.runAndClose();
        const partitions = PARTITIONS.map((partitionIndex) => ({ partitionIndex }));
        report = { topicId: idOf(CHANGELOG), partitions };
      } else {
        group.cluster.setTopic(CHANGELOG, PARTITIONS.length);
        group.commitOnBrokers(7n);
      }
      let staleId = isKnown ? 1 : undefined;
      group.reportTopics((topic, nodeId) => {
        if (topic.name !== CHANGELOG) return topic;
        staleId ??= nodeId;
        return nodeId === staleId ? { name: CHANGELOG, ...report } : topic;
      });
      if (isKnown) resetOnBrokers();
      const member = group.member();
      expect(await member.join()).to.include({
        errorCode: ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
        errorMessage: "Waiting for the brokers to agree on the group's topics",
      });
      group.cluster.restoreHandlers();
      await runs(member);
      expectPresentIds();
    });
  }

  describe('whose topics Headgate may no longer describe', () => {
    const revoke = () =>
      group.reportTopics(({ name }) => ({
        name,
        errorCode: ERROR_CODES.TOPIC_AUTHORIZATION_FAILED,
      }));

    it('keeps its tasks, also if the right is still missing after a restart of Headgate', async () => {
      await open();
      const member = await group.start();
      const { memberEpoch } = member;
      revoke();
      await group.polls(6);
      await runs(member);
      await group.replaceHeadgate();
      const { errorCode, errorMessage } = await member.heartbeat();
      expect(errorCode).to.equal(ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS);
      expect(errorMessage).to.include('needs the DESCRIBE permission');
      group.cluster.restoreHandlers();
      await runs(member);
      expect(member.memberEpoch).to.equal(memberEpoch);
    });

    it('starts as soon as the right is back, after a join that was denied', async () => {
      await open();
      await group.runAndClose();
      await group.replaceHeadgate(revoke);
      const member = group.member();
      const { errorCode } = await answered(() => member.join());
      expect(errorCode).to.equal(ERROR_CODES.TOPIC_AUTHORIZATION_FAILED);
      group.cluster.restoreHandlers();
      await runs(member);
      expectPresentIds();
    });
  });

  describe('behind a cluster or proxy without topic ids', () => {
    const hideIds = () => group.reportTopics((topic) => ({ ...topic, topicId: UNKNOWN_TOPIC_ID }));
    const NO_IDS = [UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_ID];

    it('runs through a restart of Headgate, and starts after a deletion that it cannot judge', async () => {
      await open();
      hideIds();
      const member = await group.start();
      await group.replaceHeadgate();
      await runs(member);
      group.commitOnBrokers(7n);
      await member.leave();
      await group.stopIsStored();
      group.deleteTopics(CHANGELOG);
      await group.start();
      expect(storedIds()).to.deep.equal(NO_IDS);
    });

    for (const isRestarted of [false, true]) {
      it(`runs while the ids vanish and return${isRestarted ? ' during restarts of Headgate' : ''}`, async () => {
        await open();
        const member = await group.start();
        const presentIds = storedIds();
        for (const [change, ids] of [
          [hideIds, NO_IDS],
          [() => group.cluster.restoreHandlers(), presentIds],
        ] as const) {
          await (isRestarted ? group.replaceHeadgate(change) : change());
          await waitFor('the stored ids to follow', async () => {
            await runs(member);
            return `${storedIds()}` === `${ids}`;
          });
        }
      });
    }

    it('starts after the ids have vanished while it was empty', async () => {
      await open();
      await group.runAndClose();
      hideIds();
      await group.start();
      expect(storedIds()).to.deep.equal(NO_IDS);
    });
  });

  describe('that is reset on the brokers', () => {
    it('starts again at once', async () => {
      await open();
      await group.runAndClose(REPARTITIONING);
      resetOnBrokers();
      await group.start(REPARTITIONING);
    });

    for (const instanceId of [null, 'static']) {
      it(`starts if Headgate was down, and still has a stopped ${instanceId ?? 'dynamic'} member`, async () => {
        await open();
        await group.start(counting(), instanceId);
        group.commitOnBrokers(7n);
        await group.replaceHeadgate(resetOnBrokers, SHORT_SESSIONS);
        expect(group.stored?.members.size).to.equal(1);
        await group.start(counting(), instanceId);
        expectPresentIds();
      });
    }

    it('starts if its stored member expires before the next join', async () => {
      await open();
      await group.start();
      group.commitOnBrokers(7n);
      await group.replaceHeadgate(resetOnBrokers, SHORT_SESSIONS);
      await waitFor('an empty group', () => group.stored?.state === 'Empty');
      await group.start();
      expectPresentIds();
    });

    for (const isNoticed of [false, true]) {
      it(`starts after a kill and a forced removal of the placeholder, which ${isNoticed ? 'joins again' : 'does not notice it'}`, async () => {
        group = await StatefulGroup.open({
          ...QUICK,
          ...SHORT_SESSIONS,
          ...(isNoticed && { 'gateway.placeholder.session.timeout.ms': '6000' }),
        });
        await group.start();
        group.commitOnBrokers(7n);
        await group.kill();
        evictPlaceholder();
        resetOnBrokers();
        await group.start();
        expectPresentIds();
      });
    }

    it('starts after a second reset to offset 0, with no commit in between', async () => {
      await open();
      await group.runAndClose();
      await placeholderLeaves();
      resetOnBrokers(0n);
      await (await group.start()).leave();
      await placeholderLeaves();
      resetOnBrokers(0n);
      await group.start();
      expectPresentIds();
    });

    it('starts after a loss, a kill and a forced reset to offset 0', async () => {
      await open(SHORT_SESSIONS);
      const member = await group.start();
      group.commitOnBrokers(7n);
      group.deleteTopics(CHANGELOG);
      await waitFor('the stop', async () => stopIn(await answered(() => member.heartbeat())));
      await group.kill();
      evictPlaceholder();
      resetOnBrokers(0n);
      await waitFor('an empty group', () => group.stored?.state === 'Empty');
      await group.start();
      expectPresentIds();
    });

    it('starts with a pattern as its only input', async () => {
      await open();
      await group.runAndClose(MATCHING);
      resetOnBrokers();
      await group.start(MATCHING);
    });
  });

  describe('in direct mode, whose placeholder a restarted Headgate has inherited', () => {
    const proxies: Server[] = [];
    afterEach(() => {
      for (const proxy of proxies.splice(0)) proxy.close();
    });

    const memberIds = () => group.cluster.group(group.groupId).members.map((each) => each.memberId);

    async function connectDirect(): Promise<void> {
      const proxy = heartbeatProxy(group.instance.address.port, (frame) =>
        withDirectTag(frame, { holdsIdentity: true }),
      );
      proxies.push(proxy);
      await once(proxy, 'listening');
      const address = { host: '127.0.0.1', port: (proxy.address() as AddressInfo).port };
      group.connection.close();
      group.connection = await ClientConnection.open(address, {
        clientId: 'app',
        softwareName: JAVA_CLIENT,
      });
    }

    async function runThroughRestart(meanwhile?: () => void): Promise<ScriptedMember> {
      await open({ ...SHORT_SESSIONS, 'group.streams.session.timeout.ms': '45000' });
      await connectDirect();
      const member = await group.start();
      group.commitOnBrokers(7n);
      let before: readonly string[] = [];
      await group.replaceHeadgate(() => {
        meanwhile?.();
        before = memberIds();
      });
      await connectDirect();
      await runs(member);
      expect(memberIds(), 'the inherited placeholder').to.deep.equal(before);
      return member;
    }

    async function setSessionTimeout(timeoutMs: number): Promise<void> {
      const configs = [
        { name: 'streams.session.timeout.ms', value: `${timeoutMs}`, configOperation: 0 },
      ];
      const resources = [{ resourceType: GROUP_RESOURCE, resourceName: group.groupId, configs }];
      const { responses } = await group.connection.request('IncrementalAlterConfigs', {
        resources,
      });
      expect(responses[0]?.errorCode).to.equal(ERROR_CODES.NONE);
    }

    /** The session is shortened only now, so that it cannot expire during the restart. */
    async function sendLastHeartbeat(member: ScriptedMember): Promise<void> {
      await setSessionTimeout(2_500);
      expectAccepted(await member.heartbeat(), 'the last heartbeat');
    }

    for (const isExpired of [false, true]) {
      it(`starts after a kill and a forced reset, ${isExpired ? 'after' : 'before'} its member expires`, async () => {
        await sendLastHeartbeat(await runThroughRestart());
        evictPlaceholder();
        resetOnBrokers();
        await group.kill();
        if (isExpired) await waitFor('an empty group', () => group.stored?.state === 'Empty');
        await group.start();
        expectPresentIds();
      });
    }

    it('starts after a forced reset just before it becomes empty, which no join has noticed', async () => {
      const member = await runThroughRestart();
      evictPlaceholder();
      resetOnBrokers();
      await member.leave();
      // A join could otherwise come before the offsets of the stop are stored.
      await group.polls(6);
      await group.start();
      expectPresentIds();
    });

    async function expectProtection(): Promise<void> {
      await group.stopIsStored();
      group.deleteTopics(CHANGELOG);
      expect(await group.refusal()).to.include(CHANGELOG);
    }

    it('is not taken for reset after a kill alone', async () => {
      await sendLastHeartbeat(await runThroughRestart());
      await group.kill();
      await expectProtection();
    });

    for (const isRejoined of [false, true]) {
      it(`is not taken for reset if the placeholder expired during the outage${isRejoined ? ', and has joined again' : ''}`, async () => {
        const member = await runThroughRestart(evictPlaceholder);
        if (isRejoined) {
          const other = group.member();
          expectAccepted(await answered(() => other.join()), 'the join');
          await other.leave();
        }
        await member.leave();
        await expectProtection();
      });
    }
  });

  describe('that is reset under the profile kafka', () => {
    const KAFKA_PROFILE = { 'protocol.profile': 'kafka' };

    beforeEach(async () => {
      await open();
      await group.runAndClose();
    });

    it('runs on when the default profile returns', async () => {
      await group.replaceHeadgate(resetOnBrokers, KAFKA_PROFILE);
      const member = await group.start();
      await group.replaceHeadgate();
      await runs(member);
      expectPresentIds();
    });

    it('starts under the default profile, although the reset changed no offset', async () => {
      await group.replaceHeadgate(undefined, KAFKA_PROFILE);
      await group.replaceHeadgate(() => resetOnBrokers(7n));
      await group.start();
      expectPresentIds();
    });
  });

  describe('that becomes empty while a transaction has a pending offset', () => {
    /** Returns a function that ends the transaction. */
    async function closeInTransaction() {
      await open();
      const member = await group.start();
      group.commitOnBrokers(7n);
      const { offsets } = group.cluster.kafka.coordinator;
      const producerId = offsets.beginTransaction();
      offsets.commit({ groupId: group.groupId, key: offsetKey(INPUT, 0), offset: 9n }, producerId);
      await member.leave();
      await group.polls(3);
      return (result: 'committed' | 'aborted') => offsets.endTransaction(producerId, result);
    }

    it('starts again without waiting for the transaction', async () => {
      await closeInTransaction();
      const { errorCode } = await group.member().join();
      expect(errorCode).to.equal(ERROR_CODES.NONE);
    });

    it('starts after a reset on the brokers, which must wait for the end of the transaction', async () => {
      const endTransaction = await closeInTransaction();
      expect(group.cluster.group(group.groupId).state).to.equal('Stable');
      endTransaction('aborted');
      await placeholderLeaves();
      resetOnBrokers();
      await group.start();
    });

    it('starts after a forced reset on the brokers before the end of the transaction', async () => {
      const endTransaction = await closeInTransaction();
      evictPlaceholder();
      resetOnBrokers();
      endTransaction('aborted');
      await group.start();
    });

    it('is not taken for reset when the transaction commits', async () => {
      const endTransaction = await closeInTransaction();
      endTransaction('committed');
      await group.stopIsStored();
      group.deleteTopics(CHANGELOG);
      expect(await group.refusal()).to.include(CHANGELOG);
    });
  });

  describe('that a classic application has used on the brokers since, with a new changelog', () => {
    beforeEach(async () => {
      await open();
      await group.runAndClose();
      await placeholderLeaves();
      group.createTopicsAgain(CHANGELOG);
    });

    it('is taken over while that application runs', async () => {
      const classic = startClassic();
      await mixed?.expectUnharmed(classic);
      expect(group.stored?.members.size ?? 0, 'the members that Headgate has').to.equal(0);
      await group.start();
      await mixed?.expectUnharmed(classic);
      expectPresentIds();
    });

    it('starts after that application has stopped', async () => {
      group.commitOnBrokers(12n);
      await group.start();
      expectPresentIds();
    });
  });

  describe('whose test suite creates all its topics again', () => {
    const INPUTS = { 'a named input': counting(), 'a pattern': MATCHING };

    for (const [input, topology] of Object.entries(INPUTS)) {
      it(`starts after each close, with ${input}`, async () => {
        await open();
        for (let run = 0; run < 3; run++) {
          await group.runAndClose(topology);
          group.deleteTopics(CHANGELOG);
          group.createTopicsAgain(INPUT);
        }
      });

      for (const instanceId of [null, 'static']) {
        it(`starts after the kill of a ${instanceId ?? 'dynamic'} member, with ${input}`, async () => {
          await open(SHORT_SESSIONS);
          await group.start(topology, instanceId);
          group.commitOnBrokers(7n);
          await group.kill();
          group.deleteTopics(CHANGELOG);
          group.createTopicsAgain(INPUT);
          await group.start(topology, instanceId);
        });
      }

      it(`starts after the close of a static member, with ${input}`, async () => {
        await open(SHORT_SESSIONS);
        const member = await group.start(topology, 'static');
        group.commitOnBrokers(7n);
        await member.leave();
        group.deleteTopics(CHANGELOG);
        group.createTopicsAgain(INPUT);
        await group.start(topology, 'static');
      });
    }
  });

  it('runs on while a match of its pattern is created again and deleted', async () => {
    await open({ 'upstream.topic.list.poll.ms': '100' });
    group.cluster.setTopic('eu-1', PARTITIONS.length);
    const member = await group.start(MATCHING);
    for (const change of ['createTopicsAgain', 'deleteTopics'] as const) {
      const { memberEpoch } = member;
      group[change]('eu-1');
      await waitFor('the next epoch', async () => {
        await runs(member);
        return member.memberEpoch > memberEpoch;
      });
    }
  });

  for (const isWritten of [false, true]) {
    it(`runs on if its unwritten input is created again${isWritten ? ', and gets a record at once' : ''}`, async () => {
      // The lag's samples would count as measurements.
      await open({ 'lag.sample.interval.ms': '0' });
      const createInput = () => group.cluster.kafka.createTopic(INPUT, PARTITIONS.length);
      createInput();
      const member = await group.start();
      const measurements = () =>
        group.cluster.brokers
          .flatMap((broker) => broker.requests('ListOffsets'))
          .flatMap(({ topics }) => topics.filter(({ name }) => name === INPUT))
          .flatMap(({ partitions }) => partitions)
          .filter(({ partitionIndex }) => partitionIndex === 0).length;
      // A measurement takes a request to each leader, and has ended when the next one begins.
      await waitFor('two measurements of the input', () => measurements() >= 2);
      createInput();
      if (isWritten) group.writeRecord(INPUT);
      await waitFor('the new id', async () => {
        await runs(member);
        return storedIds()?.includes(idOf(INPUT) ?? '');
      });
      await runs(member);
    });
  }

  it('lets a static member return whose input was created again during its restart', async () => {
    await open();
    await (await group.start(counting(), 'static')).leave();
    group.createTopicsAgain(INPUT);
    await runs(await group.start(counting(), 'static'));
    expectPresentIds();
  });
});
