import { expect } from 'chai';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import { GroupViews } from '../../../src/admin/api/views/groups.ts';
import { lagView } from '../../../src/admin/api/views/lag.ts';
import { RecordedGroup, twoMembers } from '../../history/recorded-group.ts';
import { STATEFUL, subtopology } from '../../support/machines/topology-samples.ts';
import { dependenciesOf, overviewOf } from './api-fixture.ts';

/** Returns the severity and headline, followed by the other findings. */
function diagnosisOf(group: RecordedGroup, views?: GroupViews): string[] {
  const { severity, headline, findings } = overviewOf(group, views).diagnosis;
  return [`[${severity}] ${headline}`, ...findings.slice(1).map(({ text }) => text)];
}

async function scalingOut(
  settings?: Parameters<typeof RecordedGroup.start>[0],
): Promise<RecordedGroup> {
  const group = await RecordedGroup.start(settings);
  await group.join(1);
  await group.run(1);
  await group.join(2);
  return group;
}

const RELEASE = 'waiting for orders-1-t1 to release 3 tasks to orders-2-t1';

describe('diagnosis', () => {
  it('follows a handover from the release to a stable group', async () => {
    const group = await scalingOut();
    expect(diagnosisOf(group)).to.deep.equal([
      `[info] Reconciling: ${RELEASE}.`,
      'waiting for the next heartbeat of orders-1-t1 to deliver the assignment',
    ]);
    await group.send(1, {});
    expect(diagnosisOf(group)).to.deep.equal([
      '[info] Reconciling: waiting for orders-1-t1 to revoke 3 tasks; it is fenced in 60 s.',
      RELEASE,
    ]);
    await group.send(1, {});
    expect(diagnosisOf(group)).to.deep.equal([
      '[info] Reconciling: waiting for the next heartbeat of orders-2-t1 to deliver the assignment.',
    ]);
    await group.send(2, {});
    expect(diagnosisOf(group)).to.deep.equal(['[ok] Stable: 2 members run 6 tasks.']);
  });

  it('blames the silent receiver, and not the member that keeps its tasks', async () => {
    const group = await scalingOut();
    group.members.delete(2);
    await group.harness.clock.advance(9_000);
    await group.run(3);
    const [headline, ...others] = diagnosisOf(group);
    expect(headline).to.include('orders-2-t1 has sent no heartbeat for 12 s');
    expect(others).to.deep.equal([]);
  });

  it('predicts when an overdue revocation is fenced', async () => {
    const group = await scalingOut();
    await group.run(49, { report: 'all' });
    expect(diagnosisOf(group)).to.deep.equal([
      '[warning] Reconciling: waiting for orders-1-t1 to revoke 3 tasks; it is fenced in 12 s.',
      RELEASE,
    ]);
    expect(overviewOf(group).diagnosis.findings[0]?.deadlineAtMs).to.equal(
      group.harness.clock.nowMs() + 12_000,
    );
    await group.harness.clock.advance(11_999);
    expect(group.live?.members.size).to.equal(2);
    await group.harness.clock.advance(1);
    expect(group.live?.members.size).to.equal(1);
  });

  it('reports a silent member of a stable group after two heartbeat intervals', async () => {
    const group = await twoMembers();
    group.members.delete(2);
    await group.run(10);
    expect(overviewOf(group).severity).to.equal('ok');
    await group.run(1);
    expect(diagnosisOf(group)).to.deep.equal([
      '[warning] Stable: orders-2-t1 has sent no heartbeat for 11 s and holds 3 active tasks; it is removed in 34 s.',
    ]);
  });

  for (const [revokingSeconds, removedIn] of [
    [1, '30 s'],
    [41, '5 s'],
  ] as const) {
    it(`gives the earlier deadline of a member that crashes ${revokingSeconds} s into a rebalance`, async () => {
      const group = await scalingOut();
      await group.run(revokingSeconds, { report: 'all' });
      group.members.delete(1);
      await group.run(15);
      expect(diagnosisOf(group)).to.deep.equal([
        `[warning] Reconciling: orders-1-t1 has sent no heartbeat for 15 s and holds 6 active tasks; it is removed in ${removedIn}.`,
        RELEASE,
      ]);
    });
  }

  it('does not mistake a raised session timeout for silence', async () => {
    const group = await twoMembers();
    group.harness.settings = { ...group.harness.settings, sessionTimeoutMs: 60_000 };
    expect(overviewOf(group).severity).to.equal('ok');
  });

  it('tells a static member that is away from a silent one', async () => {
    const group = await twoMembers({ instanceId: 'pod-2' });
    await group.stop(2, { memberEpoch: -2, instanceId: 'pod-2' });
    await group.run(20);
    expect(diagnosisOf(group)).to.deep.equal([
      '[warning] Reconciling: waiting for pod-2 to return to 3 active tasks; it is removed in 25 s.',
    ]);
  });

  for (const [topic, partitions, expected] of [
    ['in', 0, /^\[error\] NotReady: source topics are missing: in\.$/],
    ['in', 8, /^\[error\] NotReady: .*app-store-changelog.* 8.*\.$/],
    [
      'app-store-changelog',
      0,
      /^\[info\] NotReady: .*app-store-changelog; they are being created\.$/,
    ],
  ] as const) {
    it(`explains a group whose topic ${topic} has ${partitions} partitions`, async () => {
      const group = await twoMembers();
      group.harness.topics.set(topic, partitions);
      await group.run(3);
      expect(diagnosisOf(group).join('\n')).to.match(expected);
    });
  }

  it('does not say that a group keeps up while a topic prevents it from running', async () => {
    const group = await twoMembers();
    group.harness.topics.set('in', 0);
    await group.run(3);
    const query = { member: undefined, subtopology: undefined, task: undefined, limit: 10 };
    expect(runToCompletion(lagView('g', query, dependenciesOf(group))).verdict).to.deep.equal({
      severity: 'warning',
      text: 'g cannot run: source topics are missing: in.',
    });
  });

  it('says why an internal topic cannot be created', async () => {
    const group = await RecordedGroup.start();
    group.harness.topics.set('app-store-changelog', 0);
    await group.join(1);
    const views = new GroupViews({
      ...dependenciesOf(group),
      topicCreator: { failures: () => 'creation failed: too few brokers' },
    });
    expect(diagnosisOf(group, views)).to.deep.equal([
      '[error] NotReady: internal topics are missing: app-store-changelog; creation failed: too few brokers.',
    ]);
  });

  it('counts down the initial delay, and then reports the assignor run', async () => {
    const group = await scalingOut({ initialRebalanceDelayMs: 3_000 });
    expect(diagnosisOf(group)).to.deep.equal([
      '[info] Assigning: waiting for more members to join; the initial rebalance delay ends in 2 s.',
    ]);
    group.harness.assignor.hold();
    await group.run(2);
    expect(diagnosisOf(group)).to.deep.equal([
      '[info] Assigning: computing the assignment for epoch 3.',
    ]);
  });

  it('counts down the assignment interval', async () => {
    const group = await scalingOut({ assignmentIntervalMs: 5_000 });
    expect(diagnosisOf(group)).to.deep.equal([
      '[info] Assigning: waiting for the assignment interval, which ends in 4 s.',
    ]);
    await group.harness.clock.advance(4_000);
    expect(diagnosisOf(group)).to.deep.equal([
      '[info] Assigning: waiting for a heartbeat to start the next assignment.',
    ]);
  });

  it('gives the reason for a failed assignment until a run succeeds', async () => {
    const group = await twoMembers();
    group.harness.assignor.failNext(new Error('Out of memory'));
    await group.join(3);
    expect(diagnosisOf(group)).to.deep.equal([
      '[error] Assigning: the assignor failed (Out of memory).',
    ]);
    await group.run(4);
    expect(overviewOf(group).severity).to.equal('ok');
  });

  it('counts down to the removal of a disconnected process whose tasks have standbys', async () => {
    const group = await RecordedGroup.start({
      numStandbyReplicas: 1,
      isDisconnectTimeoutSet: true,
    });
    for (const n of [1, 2]) await group.join(n);
    await group.run(20, { lag: 0 });
    const memberId = group.members.get(2)?.memberId ?? '';
    group.members.delete(2);
    group.harness.router.connectionClosed('g', {
      memberId,
      connectionId: 2,
      isClosedByClient: true,
    });
    await group.run(3, { lag: 0 });
    expect(diagnosisOf(group)[0]).to.contain('it is removed in 7 s if standbys can take over');
  });

  it('asks for no standby for a disconnected process without active tasks', async () => {
    const group = await scalingOut({ numWarmupReplicas: 2 });
    await group.run(3, { lag: 15_000 });
    const memberId = group.members.get(2)?.memberId ?? '';
    group.members.delete(2);
    group.harness.router.connectionClosed('g', {
      memberId,
      connectionId: 2,
      isClosedByClient: true,
    });
    await group.run(3, { lag: 15_000 });
    expect(diagnosisOf(group)[0]).to.match(/has closed its connections.*; it is removed in 7 s\.$/);
    expect(overviewOf(group).diagnosis.findings[0]?.advice).to.not.contain('standby');
  });

  it('says why a disconnected process stays', async () => {
    const group = await twoMembers();
    const memberId = group.members.get(2)?.memberId ?? '';
    group.members.delete(2);
    group.harness.router.connectionClosed('g', {
      memberId,
      connectionId: 2,
      isClosedByClient: true,
    });
    await group.run(3);
    const closed = '[warning] Stable: orders-2 has closed its connections and holds 3 active tasks';
    expect(diagnosisOf(group)).to.deep.equal([
      `${closed}; it stays until its session ends in 42 s, because no standby can take over.`,
    ]);
    expect(overviewOf(group).diagnosis.findings[0]?.advice).to.contain('With a standby');
    await group.run(12);
    expect(diagnosisOf(group)).to.deep.equal([
      `${closed}; it stays until its session ends in 30 s, because task 0_3 has no caught-up standby.`,
    ]);
  });

  it('follows warm-ups, and warns when they stall', async () => {
    const group = await scalingOut({ numWarmupReplicas: 2, taskOffsetIntervalMs: 15_000 });
    await group.run(3, { lag: 15_000 });
    expect(diagnosisOf(group)).to.deep.equal([
      '[info] Stable: 2 tasks are warming up on orders-2-t1 (30,000 records behind); 1 task is waiting for a warm-up slot.',
    ]);
    await group.run(50, { lag: 15_000 });
    expect(diagnosisOf(group)[0]).to.match(
      /^\[warning\] .*; 0_\d has shown little or no progress for 5\d s;/,
    );
    await group.run(12, { lag: 0 });
    expect(overviewOf(group).severity).to.equal('ok');
  });

  it('warns about a warm-up until it has gained more than the acceptable lag', async () => {
    const group = await scalingOut({ numWarmupReplicas: 2, taskOffsetIntervalMs: 15_000 });
    for (let lag = 20_002; lag > 14_000; lag -= 1_000) await group.run(15, { lag });
    expect(overviewOf(group).severity).to.equal('warning');
    await group.run(1, { lag: 10_001 });
    expect(overviewOf(group).severity).to.equal('info');
  });

  it('names the member that requested a shutdown, even after it has left', async () => {
    const group = await twoMembers();
    const views = new GroupViews(dependenciesOf(group));
    await group.stop(2, { memberEpoch: -1, shutdownApplication: true });
    expect(diagnosisOf(group, views)[0]).to.equal(
      '[error] Assigning: orders-2-t1 requested an application shutdown.',
    );
    await group.stop(1);
    expect(diagnosisOf(group, views)).to.deep.equal(['[ok] Empty: the group has no members.']);
  });

  it('reports a waiting topology update until its member has been silent for a session', async () => {
    const group = await twoMembers();
    const subtopologies = [...STATEFUL.subtopologies, subtopology('1', { sourceTopics: ['late'] })];
    group.isDirect = true;
    await group.join(3, { topology: { epoch: 1, subtopologies } });
    group.isDirect = false;
    group.members.delete(3);
    expect(diagnosisOf(group)).to.deep.equal([
      '[warning] Stable: the update to topology epoch 1 is waiting: source topics are missing: late.',
    ]);
    await group.run(46);
    expect(diagnosisOf(group)).to.deep.equal(['[ok] Stable: 2 members run 6 tasks.']);
  });

  it('reports missing tags and stale topologies', async () => {
    const group = await RecordedGroup.start({ rackAwareAssignmentTags: ['zone'] });
    await group.join(1);
    await group.join(2, {
      topology: { ...STATEFUL, epoch: 1 },
      clientTags: [{ key: 'zone', value: 'a' }],
    });
    await group.run(3);
    expect(diagnosisOf(group)).to.deep.equal([
      '[warning] Stable: the client tag zone is missing from orders-1-t1.',
      'waiting for orders-1-t1 to upgrade to topology epoch 1',
    ]);
  });
});
