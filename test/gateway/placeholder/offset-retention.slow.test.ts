import { expect } from 'chai';
import type { Topology } from '../../../machines/model/topology.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { offsetKey } from '../../support/fake-kafka/committed-offsets.ts';
import { GatewayFixture } from '../../support/gateway/gateway-fixture.ts';
import { advancing, waitFor } from '../../support/wait-for.ts';

const SUBTOPOLOGY = {
  subtopologyId: '0',
  sourceTopics: ['in'],
  sourceTopicRegex: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  stateChangelogTopics: [
    { name: 'changelog', partitions: 0, replicationFactor: 0, topicConfigs: [] },
  ],
  copartitionGroups: [],
};
const TOPOLOGY: Topology = { epoch: 0, subtopologies: [SUBTOPOLOGY] };

describe('the leave of a placeholder that cannot keep its offsets', () => {
  let fixture: GatewayFixture;

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    fixture.running.groups.topologies.set('g', TOPOLOGY);
    fixture.cluster.group('g').offsets.set(offsetKey('in', 0), 7n);
  });

  afterEach(() => fixture.stop());

  const runUntil = (description: string, condition: () => boolean) =>
    waitFor(description, condition, advancing(fixture.clock, 200));
  const leaves = () => runUntil('the leave', () => fixture.cluster.group('g').state === 'Empty');
  const failure = () => fixture.running.gateway.retentionFailure('g');
  const commits = () => fixture.cluster.broker(1).requests('OffsetCommit');

  function openTransaction(): void {
    const { offsets } = fixture.cluster.kafka.coordinator;
    const commit = { groupId: 'g', key: offsetKey('in', 0), offset: 9n };
    offsets.commit(commit, offsets.beginTransaction());
  }

  it('waits for about 30 s, and then reports the failure', async () => {
    openTransaction();
    const startMs = fixture.clock.monotonicMs();
    fixture.setGroupState('Empty');
    await leaves();
    expect(fixture.clock.monotonicMs() - startMs).to.be.within(30_000, 60_000);
    expect(commits()).to.deep.equal([]);
    expect(failure()).to.have.keys('reason');
  });

  it('does not keep the deletion of the group waiting', async () => {
    openTransaction();
    fixture.setGroupState('Empty');
    const client = await fixture.running.client(1);
    const { results } = await client.call('DeleteGroups', 2, { groupsNames: ['g'] });
    expect(results[0]?.errorCode).to.equal(ERROR_CODES.NONE);
  });

  it('still keeps them after a longer outage of the coordinator', async () => {
    const errorCode = ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS;
    const broker = fixture.cluster.broker(1);
    broker.on('DescribeGroups', () => ({ groups: [{ groupId: 'g', errorCode }] }));
    fixture.setGroupState('Empty');
    const endMs = fixture.clock.monotonicMs() + 60_000;
    await runUntil('the end of the outage', () => fixture.clock.monotonicMs() > endMs);
    fixture.cluster.restoreHandlers();
    await leaves();
    expect([commits().length, failure()]).to.deep.equal([1, undefined]);
  });
});
