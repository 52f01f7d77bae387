/** The offsets of a stopped group with a changelog are committed again, with a retention of a year. */

import { expect } from 'chai';
import { UNKNOWN_TOPIC_ID } from '../../machines/model/topics.ts';
import type { OverviewResponse } from '../../src/admin/api/types.ts';
import type { ApiName, RequestOf } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { offsetKey } from '../support/fake-kafka/committed-offsets.ts';
import {
  CHANGELOG,
  counting,
  INPUT,
  QUICK,
  runs,
  StatefulGroup,
} from '../support/gateway/stateful-group.ts';
import type { Settings } from '../support/server/in-process-server.ts';
import { waitFor } from '../support/wait-for.ts';

const YEAR_MS = 365n * 86_400_000n;
const STATELESS = counting({ stateChangelogTopics: [] });
const FIRST = offsetKey(INPUT, 0);

describe('the offsets of a stopped group', () => {
  let group: StatefulGroup;

  async function open(settings: Settings = {}, hasStandby = false): Promise<void> {
    group = await StatefulGroup.open({ ...QUICK, ...settings }, { hasStandby });
  }
  afterEach(async () => {
    await group.close();
    expect(group.deployment.log.texts('error')).to.deep.equal([]);
  });

  const upstream = () => group.cluster.group(group.groupId);
  const placeholderLeaves = () =>
    waitFor('the placeholder to leave', () => upstream().state === 'Empty');
  /** The version and retention time of each commit that has reached the brokers. */
  const commits = () =>
    group.cluster.brokers
      .flatMap(({ received }) => received.filter(({ name }) => name === 'OffsetCommit'))
      .map(({ version, body }) => [version, (body as RequestOf<'OffsetCommit'>).retentionTimeMs]);
  const finding = async () => {
    const path = `/api/group?group=${group.groupId}`;
    const { diagnosis } = await group.instance.get<OverviewResponse>(path);
    return diagnosis.findings.find(({ kind }) => kind === 'expiringOffsets');
  };

  async function runAndStop(topology = counting()): Promise<void> {
    const member = await group.start(topology);
    group.commitOnBrokers(7n);
    await member.leave();
    await placeholderLeaves();
  }

  function commitOf(committedOffset: bigint) {
    const partitions = [{ partitionIndex: 0, committedOffset, committedMetadata: '' }];
    return { groupId: group.groupId, topics: [{ name: INPUT, partitions }] };
  }

  async function reset(offset: bigint): Promise<number | undefined> {
    const { topics } = await group.connection.request('OffsetCommit', commitOf(offset), {
      version: 8,
    });
    return topics[0]?.partitions[0]?.errorCode;
  }

  function onBrokers<N extends ApiName>(name: N, script: (body: RequestOf<N>) => unknown): void {
    for (const broker of group.cluster.brokers) broker.on(name, script as never);
  }

  /** Holds back the first commit, until the returned function is called. */
  function holdCommit(): Promise<() => Promise<readonly number[]>> {
    const { promise, resolve } = Promise.withResolvers<() => Promise<readonly number[]>>();
    onBrokers('OffsetCommit', (body) => {
      group.cluster.restoreHandlers();
      return new Promise((respond) =>
        resolve(async () => {
          const response = group.cluster.kafka.coordinator.handlers.OffsetCommit(body);
          respond(response);
          return response.topics.flatMap(({ partitions }) => partitions.map((p) => p.errorCode));
        }),
      );
    });
    return promise;
  }

  function rejectCommits(errorCode: number): void {
    onBrokers('OffsetCommit', ({ topics }) => ({
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
      })),
    }));
  }

  /** Stops a member whose transaction has offset 9 pending, and returns its producer id. */
  async function stopInTransaction(): Promise<bigint> {
    const member = await group.start();
    group.commitOnBrokers(7n);
    const { offsets } = group.cluster.kafka.coordinator;
    const release = holdCommit();
    const producerId = offsets.beginTransaction();
    // The transaction begins after the offsets of the stop were stored, as a zombie's can.
    onBrokers('DescribeConfigs', () => {
      offsets.commit({ groupId: group.groupId, key: FIRST, offset: 9n }, producerId);
      return { results: [] };
    });
    await member.leave();
    await (await release)();
    return producerId;
  }

  it('are committed again with their metadata, also those of a topic that is no longer read', async () => {
    group = await StatefulGroup.open({});
    const offsetsOf = (partitionIndex: number) => ({ partitionIndex, committedOffset: 7n });
    const topics = [INPUT, 'former'].map((name) => ({
      name,
      partitions: [
        { ...offsetsOf(0), metadata: `time of ${name}` },
        { ...offsetsOf(1), committedOffset: -1n, metadata: '' },
      ],
    }));
    const member = await group.start();
    onBrokers('OffsetFetch', () => ({ topics }));
    await member.leave();
    await waitFor('the leave', () => upstream().state === 'Empty', { timeoutMs: 20_000 });
    expect(commits()).to.deep.equal([[4, YEAR_MS]]);
    const [commit] = group.cluster.brokers.flatMap((broker) => broker.requests('OffsetCommit'));
    expect(commit?.topics.map(({ name, partitions }) => [name, partitions])).to.deep.equal(
      [INPUT, 'former'].map((name) => [
        name,
        [{ ...offsetsOf(0), committedLeaderEpoch: -1, committedMetadata: `time of ${name}` }],
      ]),
    );
    expect(upstream().offsets.get(FIRST), 'the accepted offset').to.equal(7n);
    expect(await finding()).to.equal(undefined);
  }).timeout(40_000);

  it('expire as usual without a changelog, also after a reset', async () => {
    await open();
    await runAndStop(STATELESS);
    expect(await reset(0n)).to.equal(ERROR_CODES.NONE);
    expect(commits()).to.deep.equal([[8, -1n]]);
  });

  it('keep a longer retention of the brokers, also after a reset', async () => {
    await open();
    onBrokers('DescribeConfigs', ({ resources }) => ({
      results: resources.map((resource) => ({
        ...resource,
        configs: [{ name: 'offsets.retention.minutes', value: '1000000' }],
      })),
    }));
    await runAndStop();
    expect(await reset(0n)).to.equal(ERROR_CODES.NONE);
    expect(commits()).to.deep.equal([[8, -1n]]);
  });

  it('do not look like a reset, so a lost changelog is still refused', async () => {
    await open();
    await runAndStop();
    expect(commits()).to.deep.equal([[4, YEAR_MS]]);
    group.deleteTopics(CHANGELOG);
    expect(await group.refusal()).to.include(CHANGELOG);
  });

  it('get the retention in a reset through Headgate, which still counts as one', async () => {
    await open();
    await runAndStop();
    expect(await reset(7n)).to.equal(ERROR_CODES.NONE);
    expect(commits()[1]).to.deep.equal([4, YEAR_MS]);
    group.deleteTopics(CHANGELOG);
    await group.start();
  });

  it('keep the retention time that a reset asks for', async () => {
    await open();
    await runAndStop();
    const request = { ...commitOf(0n), retentionTimeMs: 5n };
    await group.connection.request('OffsetCommit', request, { version: 3 });
    expect(commits()[1]).to.deep.equal([3, 5n]);
  });

  it('do not undo a reset that arrives between their fetch and their commit', async () => {
    await open();
    const held = holdCommit();
    const stopping = runAndStop();
    const release = await held;
    const resetting = reset(0n);
    await group.polls(2);
    await release();
    expect(await resetting).to.equal(ERROR_CODES.NONE);
    await stopping;
    expect(upstream().offsets.get(FIRST)).to.equal(0n);
  });

  describe('whose topic is created again', () => {
    const OTHER = 'former';
    const offsets = () => [INPUT, OTHER].map((name) => upstream().offsets.get(offsetKey(name, 0)));

    /** Stops a group that has offsets of two topics, and runs `meanwhile` before they are committed. */
    async function stopWith(meanwhile: () => void): Promise<void> {
      const member = await group.start();
      group.createTopicsAgain(OTHER);
      for (const name of [INPUT, OTHER]) group.commitOnBrokers(7n, name);
      const held = holdCommit();
      await member.leave();
      const release = await held;
      meanwhile();
      await release();
      await placeholderLeaves();
    }

    beforeEach(() => open());

    for (const [title, name, expected] of [
      ['an input', INPUT, [-1n, 7n]],
      ['a topic that the topology does not name', OTHER, [7n, -1n]],
    ] as const) {
      it(`are taken back if that happens to ${title} between their fetch and their commit`, async () => {
        await stopWith(() => group.createTopicsAgain(name));
        expect(offsets()).to.deep.equal(expected);
        expect(await finding()).to.equal(undefined);
        await group.start();
      });
    }

    it('do not reach the new topic if that happens just after a fetch', async () => {
      const member = await group.start();
      group.commitOnBrokers(7n);
      const { memberId } = upstream().members[0] ?? {};
      onBrokers('OffsetFetch', (body) => {
        const response = group.cluster.kafka.coordinator.handlers.OffsetFetch(body);
        // The placeholder has another member id once it is leaving.
        if (body.requireStable && upstream().members[0]?.memberId !== memberId) {
          group.cluster.restoreHandlers();
          group.createTopicsAgain(INPUT);
        }
        return response;
      });
      await member.leave();
      await placeholderLeaves();
      expect(upstream().offsets.get(FIRST) ?? -1n).to.equal(-1n);
    });
  });

  const REPORTS = {
    'no topic ids': { topicId: UNKNOWN_TOPIC_ID },
    'no topic': { errorCode: ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION, topicId: UNKNOWN_TOPIC_ID },
  };
  for (const [title, report] of Object.entries(REPORTS)) {
    it(`stay if the brokers report ${title} after their commit`, async () => {
      await open();
      const held = holdCommit();
      const stopping = runAndStop();
      const release = await held;
      group.reportTopics((topic) => ({ ...topic, ...report }));
      await release();
      await stopping;
      expect([commits(), upstream().offsets.get(FIRST)]).to.deep.equal([[[4, YEAR_MS]], 7n]);
    });
  }

  it('stay if the brokers report topic ids only after their commit', async () => {
    await open();
    group.reportTopics((topic) => ({ ...topic, topicId: UNKNOWN_TOPIC_ID }));
    const held = holdCommit();
    const stopping = runAndStop();
    const release = await held;
    await release();
    await stopping;
    expect([commits(), upstream().offsets.get(FIRST)]).to.deep.equal([[[4, YEAR_MS]], 7n]);
  });

  it('cannot be changed between their fetch and their commit by a zombie with the former identity', async () => {
    await open();
    const member = await group.start();
    group.commitOnBrokers(7n);
    const { generationId, members } = upstream();
    const identity = {
      generationIdOrMemberEpoch: generationId,
      memberId: members[0]?.memberId ?? '',
    };
    const held = holdCommit();
    await member.leave();
    const release = await held;
    const broker = await group.deployment.connect({
      host: '127.0.0.1',
      port: group.cluster.broker(1).port,
    });
    const zombie = { ...commitOf(9n), ...identity };
    const { topics } = await broker.request('OffsetCommit', zombie, { version: 8 });
    expect(topics[0]?.partitions[0]?.errorCode).to.equal(ERROR_CODES.UNKNOWN_MEMBER_ID);
    await release();
  });

  it('are not committed late, after another instance has taken over and reset them', async () => {
    await open({}, true);
    const member = await group.start();
    group.commitOnBrokers(7n);
    const held = holdCommit();
    await member.leave();
    const release = await held;
    await group.replaceHeadgate();
    await placeholderLeaves();
    expect(commits().slice(1), 'the commit of the next owner').to.deep.equal([[4, YEAR_MS]]);
    group.commitOnBrokers(0n);
    expect(new Set(await release())).to.deep.equal(new Set([ERROR_CODES.UNKNOWN_MEMBER_ID]));
    expect(upstream().offsets.get(FIRST)).to.equal(0n);
  });

  it('are left alone if a reset tool has evicted the placeholder', async () => {
    await open();
    const member = await group.start();
    for (const { memberId, request } of [...upstream().members])
      upstream().leave({ memberId, groupInstanceId: request.groupInstanceId });
    group.commitOnBrokers(0n);
    const { generationId } = upstream();
    await member.leave();
    await waitFor('the leave', () =>
      group.cluster.brokers.some((broker) =>
        broker.requests('LeaveGroup').some(({ groupId }) => groupId === group.groupId),
      ),
    );
    expect([commits(), upstream().generationId]).to.deep.equal([[], generationId]);
  });

  it('wait for an open transaction, whose offset is kept', async () => {
    await open();
    const producerId = await stopInTransaction();
    await group.polls(3);
    expect(upstream().state).to.not.equal('Empty');
    group.cluster.kafka.coordinator.offsets.endTransaction(producerId, 'committed');
    await placeholderLeaves();
    const offsets = group.cluster.brokers
      .flatMap((broker) => broker.requests('OffsetCommit'))
      .flatMap(({ topics }) => topics.flatMap(({ partitions }) => partitions))
      .filter(({ partitionIndex }) => partitionIndex === 0);
    expect(offsets.map(({ committedOffset }) => committedOffset)).to.deep.equal([9n]);
  });

  it('do not keep a new member waiting for that transaction', async () => {
    await open();
    await stopInTransaction();
    await runs(group.member());
    expect(upstream().state).to.equal('Stable');
  });

  it('cause no finding if their topic has just been deleted', async () => {
    await open();
    rejectCommits(ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION);
    await runAndStop();
    expect([commits().length, await finding()]).to.deep.equal([1, undefined]);
  });

  it('are reported to expire if READ is denied, also after a restart, until the next start', async () => {
    await open();
    rejectCommits(ERROR_CODES.TOPIC_AUTHORIZATION_FAILED);
    await runAndStop();
    const expected = {
      severity: 'warning',
      text: `the offsets can expire while the changelogs keep the state, because Headgate lacks READ on ${INPUT}`,
    };
    expect(await finding()).to.include(expected);
    const describeOnly = 1 << 8;
    await group.replaceHeadgate(() =>
      group.reportTopics((topic) => ({ ...topic, topicAuthorizedOperations: describeOnly })),
    );
    expect(await waitFor('the finding', finding)).to.include(expected);
    group.cluster.restoreHandlers();
    await runAndStop();
    expect(await finding()).to.equal(undefined);
  });
});
