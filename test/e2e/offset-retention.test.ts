/** The offsets of a stopped group with a changelog are kept by rejoins of its placeholder. */

import { expect } from 'chai';
import type { OverviewResponse } from '../../src/admin/api/types.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { offsetKey } from '../support/fake-kafka/committed-offsets.ts';
import { INPUT, QUICK, runs, StatefulGroup } from '../support/gateway/stateful-group.ts';
import { waitFor } from '../support/wait-for.ts';

const BROKER_RESOURCE = 4;
/** A real broker takes only whole minutes. This retention makes a rejoin due every 300 ms. */
const RETENTION_MINUTES = '0.02';
/** With this one, no second rejoin comes before the end of a test. */
const LONG_RETENTION_MINUTES = '60';

describe('the offsets of a stopped group', () => {
  let group: StatefulGroup;

  beforeEach(async () => {
    group = await StatefulGroup.open(QUICK);
    await group.runAndClose();
    await waitFor('the placeholder to leave', () => upstream().state === 'Empty');
  });
  afterEach(async () => {
    await group.close();
    expect(group.deployment.log.texts('error')).to.deep.equal([]);
  });

  const upstream = () => group.cluster.group(group.groupId);
  const rejoinedAtMs = () => group.stored?.knownTopics.rejoinedAtMs;
  const finding = async () => {
    const path = `/api/group?group=${group.groupId}`;
    const { diagnosis } = await group.instance.get<OverviewResponse>(path);
    return diagnosis.findings.find(({ kind }) => kind === 'expiringOffsets');
  };

  /** Headgate reads the retention when it starts. */
  function restartWithRetention(value: string): Promise<void> {
    const { handlers } = group.cluster.kafka;
    const original = handlers.DescribeConfigs ?? expect.fail();
    const configs = [{ name: 'offsets.retention.minutes', value }];
    handlers.DescribeConfigs = (body, header) =>
      body.resources[0]?.resourceType === BROKER_RESOURCE
        ? { results: body.resources.map((resource) => ({ ...resource, configs })) }
        : original(body, header);
    return group.replaceHeadgate();
  }

  /** Lets the brokers' response to each JoinGroup of the group pass through `change`. */
  function onJoin(change: () => Promise<object | undefined>): void {
    const { handlers, coordinator } = group.cluster.kafka;
    handlers.JoinGroup = async (body, header) => ({
      ...(await coordinator.handlers.JoinGroup(body, header)),
      ...(body.groupId === group.groupId && (await change())),
    });
  }

  /** Sends a request while the placeholder is a member for a rejoin. */
  async function duringRejoin<T>(send: () => Promise<T>): Promise<T> {
    const [joined, released] = [Promise.withResolvers<void>(), Promise.withResolvers<undefined>()];
    onJoin(() => {
      joined.resolve();
      return released.promise;
    });
    await restartWithRetention(RETENTION_MINUTES);
    await joined.promise;
    const response = send();
    await group.polls(2);
    released.resolve(undefined);
    return response;
  }

  it('are kept by repeated rejoins, which commit nothing', async () => {
    const [offsets, { generationId }] = [new Map(upstream().offsets), upstream()];
    await restartWithRetention(RETENTION_MINUTES);
    for (let count = 0; count < 2; count++) {
      const beforeMs = rejoinedAtMs();
      await waitFor('a stored rejoin', () => rejoinedAtMs() !== beforeMs);
    }
    expect(upstream().generationId).to.be.at.least(generationId + 4);
    expect(upstream().offsets).to.deep.equal(offsets);
    const commits = group.cluster.brokers.flatMap((broker) => broker.requests('OffsetCommit'));
    expect([commits, await finding()]).to.deep.equal([[], undefined]);
  });

  it('need no rejoin after a restart of Headgate, which keeps the time of the last one', async () => {
    const before = [rejoinedAtMs(), upstream().generationId];
    await restartWithRetention(LONG_RETENTION_MINUTES);
    await group.polls(4);
    expect([rejoinedAtMs(), upstream().generationId]).to.deep.equal(before);
  });

  it('let the application start during a rejoin', async () => {
    const member = group.member();
    expect(await duringRejoin(() => member.join())).to.include({ errorCode: ERROR_CODES.NONE });
    await runs(member);
    expect([upstream().state, rejoinedAtMs()]).to.deep.equal(['Stable', null]);
  });

  it('can be reset through Headgate during a rejoin', async () => {
    const partitions = [{ partitionIndex: 0, committedOffset: 2n }];
    const request = { groupId: group.groupId, topics: [{ name: INPUT, partitions }] };
    const { topics } = await duringRejoin(() =>
      group.connection.request('OffsetCommit', request, { version: 8 }),
    );
    expect(topics[0]?.partitions[0]?.errorCode).to.equal(ERROR_CODES.NONE);
    expect(upstream().offsets.get(offsetKey(INPUT, 0))).to.equal(2n);
  });

  it('can be deleted with their group during a rejoin, and no rejoin creates it again', async () => {
    const { results } = await duringRejoin(() =>
      group.connection.request('DeleteGroups', { groupsNames: [group.groupId] }),
    );
    expect(results[0]?.errorCode).to.equal(ERROR_CODES.NONE);
    await group.polls(4);
    expect([group.stored, group.cluster.groups.has(group.groupId)]).to.deep.equal([
      undefined,
      false,
    ]);
  });

  it('are reported to expire while the rejoins fail', async () => {
    onJoin(async () => {
      upstream().expireSessions();
      return { errorCode: ERROR_CODES.GROUP_AUTHORIZATION_FAILED };
    });
    await restartWithRetention(RETENTION_MINUTES);
    const { severity, text } = await waitFor('the finding', finding);
    expect(severity).to.equal('warning');
    expect(text).to.include(`READ on group "${group.groupId}"`);
    onJoin(async () => undefined);
    await waitFor('the end of the finding', async () => (await finding()) === undefined);
  });
});
