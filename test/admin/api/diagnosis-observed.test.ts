import { expect } from 'chai';
import type { GroupView } from '../../../actors/group-coordinator.ts';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import { shardOf } from '../../../machines/model/ids.ts';
import type { Subtopology } from '../../../machines/model/topology.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { checkOutputTopics } from '../../../src/admin/api/diagnosis/output-topics.ts';
import { checkTopics } from '../../../src/admin/api/diagnosis/topic-findings.ts';
import { GroupViews } from '../../../src/admin/api/views/groups.ts';
import type { AdminDependencies } from '../../../src/admin/dependencies.ts';
import { parseRequest, requireGroup } from '../../../src/admin/route.ts';
import { scalingRoutes } from '../../../src/admin/scaling-routes.ts';
import { losesState } from '../../../src/cluster/internal-topic-check.ts';
import { topologyOf } from '../../support/machines/group-fixture.ts';
import { subtopology } from '../../support/machines/topology-samples.ts';
import { dependenciesOf, overviewOf } from './api-fixture.ts';
import { ObservedGroup, pass } from './diagnosis-fixture.ts';

describe('diagnosis of an empty group', () => {
  const LEFT = 'the group has no members; the last one, orders-1-t1, left the group';

  it('says how the last member went, and warns for as long as records wait', async () => {
    const observed = await ObservedGroup.start([{}]);
    await observed.group.stop(1);
    observed.setLag({ 0: ['stopped', 200_000] });
    await pass(observed, 25);
    expect(observed.headline).to.equal(`[ok] Empty: ${LEFT} 25 s ago.`);
    observed.setLag({ 0: ['stalled', 200_000] });
    await pass(observed, 475);
    expect(observed.findings).to.deep.equal([
      `warning emptyGroup: 200,000 records wait and ${LEFT} 8 min ago`,
    ]);
    observed.setLag({ 0: ['idle', 1] });
    expect(observed.headline).to.equal(`[ok] Empty: ${LEFT} 8 min ago.`);
  });

  it('reads the departure from the journal after a restart', async () => {
    const observed = await ObservedGroup.start([{}]);
    const { group } = observed;
    group.members.clear();
    await group.harness.clock.advance(45_000);
    for (const draft of group.harness.drafts.splice(0)) group.recorder.write(draft);
    observed.restart();
    await pass(observed, 10);
    expect(observed.headline).to.equal(
      '[ok] Empty: the group has no members; the last one, orders-1-t1, missed its session timeout (45 s) 10 s ago.',
    );
  });

  it('does not take an earlier departure for one that the journal has lost', async () => {
    const observed = await ObservedGroup.start([{}]);
    const { group } = observed;
    await group.stop(1);
    const { length } = group.entries;
    await group.join(2);
    await group.stop(2);
    group.entries.length = length;
    observed.restart();
    await pass(observed, 5);
    expect(observed.headline).to.equal(
      '[ok] Empty: the group has no members; how the last one went is unknown.',
    );
  });
});

describe('the cause of an empty group', () => {
  const adviceOf = ({ group, views }: ObservedGroup): (string | null)[] =>
    overviewOf(group, views).diagnosis.findings.map(({ advice }) => advice);

  /** Stops an application that reads `in` and, with another subtopology, `ref`. */
  async function stopped() {
    const observed = await ObservedGroup.start([]);
    observed.group.harness.topics.set('ref', 1);
    const subtopologies = [
      ...topologyOf('T').subtopologies,
      subtopology('1', { sourceTopics: ['ref'] }),
    ];
    await observed.group.join(1, { topology: { epoch: 0, subtopologies } });
    await observed.group.stop(1);
    return { observed, topics: observed.group.harness.topics };
  }

  it('names a missing source topic until it exists, and does not warn once all are gone', async () => {
    const { observed, topics } = await stopped();
    topics.set('ref', 0);
    expect(observed.headline).to.equal('[error] Empty: source topics are missing: ref.');
    topics.set('in', 0);
    expect(observed.findings).to.deep.equal([
      'info missingTopics: source topics are missing: in, ref',
    ]);
    expect(observed.headline).to.equal('[info] Empty: source topics are missing: in, ref.');
    topics.set('in', 6);
    topics.set('ref', 1);
    expect(observed.findings).to.deep.equal([]);
  });

  it('does not call a topic missing that could not be looked up, or that a pattern matched', async () => {
    const { observed, topics } = await stopped();
    topics.set('ref', 0);
    const unsure = { view: () => topics.view(), ensureKnown: async () => false };
    observed.restart({ topics: { ...unsure, isCached: () => false } });
    expect(observed.findings).to.deep.equal([]);
    const reading = (input: Partial<Subtopology>) => ({
      epoch: 0,
      subtopologies: [subtopology('0', input)],
    });
    const declared = reading({ sourceTopicRegex: ['re.*'] });
    const { behaviour } = dependenciesOf(observed.group);
    for (const topology of [declared, reading({ sourceTopics: ['ref'] })])
      expect(checkTopics(declared, topology, undefined, { topics, behaviour })).to.include({
        finding: undefined,
      });
  });

  it('names a mispartitioned changelog, also after a restart, until a reset', async () => {
    const { observed, topics } = await stopped();
    topics.set('in', 8);
    observed.restart();
    await pass(observed, 100);
    observed.setLag({ 0: ['stalled', 370] });
    expect(observed.headline).to.equal(
      '[error] Empty: internal topic app-store-changelog has 6 partitions, expected 8.',
    );
    expect(adviceOf(observed)[1]).to.contain('reset the application');
    topics.set('app-store-changelog', 0);
    expect(adviceOf(observed).join()).to.match(/^Start the application/);
  });

  for (const members of [1, 2]) {
    it(`remembers which of ${members} members requested a shutdown, until the next start`, async () => {
      const observed = await ObservedGroup.start(Array.from({ length: members }, () => ({})));
      const { group } = observed;
      if (members === 2) await group.send(1, { shutdownApplication: true });
      await group.stop(1, { memberEpoch: -1, shutdownApplication: true });
      if (members === 2) await group.stop(2);
      const headline = '[error] Empty: orders-1-t1 requested an application shutdown.';
      expect(observed.headline).to.equal(headline);
      await group.join(3);
      await group.stop(3);
      expect(observed.findings).to.deep.equal([]);
      await group.join(1);
      await group.stop(1, { memberEpoch: -1, shutdownApplication: true });
      observed.restart();
      await pass(observed, 5);
      expect(observed.headline).to.equal(headline);
    });
  }

  it('suspects a poll timeout only if the last member left waiting records uncommitted', async () => {
    const observed = await ObservedGroup.start([{}]);
    await observed.group.stop(1);
    const leftAtMs = observed.group.harness.clock.nowMs();
    await pass(observed, 60);
    observed.setLag({ 0: ['stalled', 9] }, {}, leftAtMs - 30_000);
    expect(observed.headline).to.match(/ago without a final commit, as after a poll timeout or/);
    expect(adviceOf(observed).join()).to.contain('max.poll.interval.ms');
    observed.setLag({ 0: ['stalled', 9] }, {}, leftAtMs + 3_000);
    expect(observed.headline).to.match(/left the group 60 s ago\.$/);
    await pass(observed, 60);
    observed.setLag({ 0: ['stalled', 9] }, {}, leftAtMs - 30_000);
    expect(adviceOf(observed).join()).to.match(/^Start the application/);
  });
});

describe('the search for departures', () => {
  /** Lists empty groups in an order that alternates between two shards. */
  async function start(read: (shard: number) => Promise<[]>) {
    const observed = await ObservedGroup.start([{}]);
    await observed.group.stop(1);
    const { coordinator, shards } = dependenciesOf(observed.group);
    const view = requireGroup('g', dependenciesOf(observed.group));
    observed.restart({
      shards: [0, 1].map(() => ({ ...(shards[0] ?? expect.fail()) })),
      coordinator: {
        ...coordinator,
        groupIds: () => ['a', 'b', 'c', 'd'],
        view: (groupId) => ({ ...view, group: { ...view.group, groupId } }),
      },
      journal: { read: (groupId) => read(shardOf(groupId, 2)), pruned: async () => undefined },
    });
    return observed;
  }

  it('finishes one shard before the next, because a store may load its whole journal', async () => {
    const reads: number[] = [];
    const observed = await start(async (shard) => {
      reads.push(shard);
      return [];
    });
    await pass(observed, 10);
    expect(reads).to.deep.equal([1, 1, 0, 0]);
  });

  it('leaves an unreadable shard alone for five minutes, and reads the others', async () => {
    const reads: number[] = [];
    const observed = await start(async (shard) => {
      reads.push(shard);
      if (shard === 1) throw new Error('Cannot read the journal');
      return [];
    });
    await observed.group.harness.clock.advance(290_000);
    expect(reads).to.deep.equal([1, 0, 0]);
    await observed.group.harness.clock.advance(20_000);
    expect(reads).to.deep.equal([1, 0, 0, 1]);
  });
});

describe('diagnosis of lag', () => {
  const STALL =
    '0_1 on orders-1-t1 has left records uncommitted for at least 90 s and is 7,000 records behind in partition 1 of in';

  it('names the owner and partition of a stalled or slow task, and clears again', async () => {
    const observed = await ObservedGroup.start([{}]);
    await pass(observed, 70);
    observed.setLag({ 0: ['idle', 1], 1: ['keepingUp', 900], 2: ['catchingUp', 90_000] });
    expect(observed.findings).to.deep.equal([]);
    const fingerprint = () => runToCompletion(observed.views.listFingerprint());
    const healthy = fingerprint();
    await pass(observed, 5);
    observed.setLag({
      0: ['stalled', 5],
      1: ['stalled', 7_000],
      2: ['fallingBehind', 90_000],
      3: ['neverCommitted', 1],
    });
    expect(observed.findings).to.deep.equal([
      `warning stalledTask: ${STALL}, from offset 0; 1 other task is stalled too`,
      'warning fallingBehind: 0_2 on orders-1-t1 is 90,000 records behind in partition 2 of in and losing ground, processing 200 of 500 records per second',
      'info neverCommitted: 0_3 on orders-1-t1 has no committed offset and counts as 1 record behind in partition 3 of in',
    ]);
    expect(observed.advice[0]).to.contain('kill it, because it cannot finish a drain');
    expect(fingerprint()).not.to.deep.equal(healthy);
    await pass(observed, 5);
    observed.setLag({ 1: ['idle', 0] });
    expect(fingerprint()).to.deep.equal(healthy);
  });

  it('gives a new owner time to commit, unless the task keeps losing its owner', async () => {
    const observed = await ObservedGroup.start([{}]);
    observed.setLag({ 1: ['stalled', 7_000] });
    expect(observed.findings).to.deep.equal([
      `info stalledTask: ${STALL}; it started there 4 s ago`,
    ]);
    for (let crash = 0; crash < 3; crash++) {
      await pass(observed, 20);
      await observed.group.stop(1);
      await observed.group.join(1);
    }
    await pass(observed, 5);
    observed.setLag({ 1: ['stalled', 7_000] });
    const loop = `warning stalledTask: ${STALL}, from offset 0; it has been assigned 4 times in 69 s`;
    expect(observed.findings).to.deep.equal([loop]);
    await observed.group.stop(1);
    expect(observed.findings).to.deep.equal([loop.replace(' on orders-1-t1', '')]);
  });

  it('warns without a gap about a crash loop that backs off, until it has ended', async () => {
    const observed = await ObservedGroup.start([{}]);
    observed.setLag({ 1: ['stalled', 7_000] });
    for (const backOffSeconds of [40, 80, 160, 300]) {
      await observed.group.stop(1);
      for (let passed = 0; passed < backOffSeconds; passed += 20) {
        await pass(observed, 20);
        if (backOffSeconds > 80) expect(observed.headline).to.match(/^\[warning\].* times in/);
      }
      await observed.group.join(1);
      await pass(observed, 5);
    }
    await observed.group.stop(1);
    await pass(observed, 370);
    expect(observed.findings.join()).to.match(/^warning emptyGroup: 7,000 records wait/);
  });

  it('does not blame a task during its restoration or just after it', async () => {
    const observed = await ObservedGroup.start([{}]);
    const at = (offset: bigint) => [{ subtopologyId: '0', partition: 1, offset }];
    for (const offset of [97n, 98n, 99n, 100n]) {
      await observed.group.send(1, { taskOffsets: at(offset), taskEndOffsets: at(50_100n) });
      await pass(observed, 65);
    }
    observed.setLag({ 1: ['stalled', 7_000] });
    expect(observed.findings).to.deep.equal([
      'info restoringTask: 0_1 on orders-1-t1 is paused while its state is being restored, with 50,000 changelog records to go',
      `info stalledTask: ${STALL}; its state is being restored, with 50,000 records to go`,
    ]);
    await pass(observed, 10);
    await observed.group.send(1, { taskEndOffsets: [] });
    await pass(observed, 40);
    expect(observed.headline).to.match(/^\[info\].* it started there \d+ s ago\.$/);
    await pass(observed, 20);
    expect(observed.headline).to.match(/^\[warning\].* of in, from offset 0\.$/);
  });

  describe('with a stuck restoration', () => {
    const BEHIND =
      'warning blockedTask: 0_1 on orders-1-t1 is 7,000 records behind in partition 1 of in, and';
    /** Reports the offsets of the tasks from 0_1 on, out of 500. */
    const report = ({ group }: ObservedGroup, ...offsets: number[]) => {
      const at = (offset: number, index: number) => ({
        subtopologyId: '0',
        partition: index + 1,
        offset: BigInt(offset),
      });
      return group.send(1, {
        taskOffsets: offsets.map(at),
        taskEndOffsets: offsets.map((_, index) => at(500, index)),
      });
    };

    it('warns once it has missed a report, and names the transaction that blocks it', async () => {
      const observed = await ObservedGroup.start([{}]);
      await report(observed, 498);
      await pass(observed, 80);
      observed.setLag({ 1: ['stalled', 7_000] });
      expect(observed.headline).to.match(/^\[info\]/);
      await pass(observed, 25);
      expect(observed.findings.join()).to.match(
        new RegExp(`^${BEHIND} its restoration has not advanced for \\d+ s, with 2 records to go$`),
      );
      const changelogTransaction = { topic: 'g-counts-changelog', partition: 1, offset: 498 };
      Object.assign(observed.lag.sample('g')?.tasks[0] ?? {}, { changelogTransaction });
      expect(observed.findings).to.deep.equal([
        `${BEHIND} an open transaction at offset 498 in partition 1 of g-counts-changelog blocks its restoration`,
      ]);
      await report(observed);
      expect(observed.headline).to.match(/^\[info\]/);
    });

    it('waits while another restoration of its owner advances', async () => {
      const observed = await ObservedGroup.start([{}]);
      observed.setLag({ 1: ['stalled', 7_000], 2: ['idle', 0] });
      for (const offset of [1, 2, 3]) {
        await report(observed, 10, offset);
        await pass(observed, 60);
        expect(observed.headline).to.match(/^\[info\]/);
      }
      await report(observed, 10);
      expect(observed.findings.join()).to.contain(`${BEHIND} its restoration has not advanced`);
    });

    for (const [when, cycle] of [
      ['midway', [[100], [200], [300]]],
      ['after it has ended', [[100], [], []]],
    ] as const) {
      it(`warns without a gap once it has twice started again ${when}`, async () => {
        const observed = await ObservedGroup.start([{}]);
        observed.setLag({ 1: ['stalled', 7_000] });
        for (const restarts of [0, 1, 2, 3]) {
          for (const offsets of cycle) {
            await report(observed, ...offsets);
            await pass(observed, 15);
            if (restarts < 2) expect(observed.headline).to.match(/^\[info\]/);
            else
              expect(observed.findings).to.deep.equal([
                `${BEHIND} its restoration has started again ${restarts} times`,
              ]);
          }
        }
      });
    }
  });

  it('says that a waiting task has no owner', async () => {
    const observed = await ObservedGroup.start([{}]);
    await pass(observed, 70);
    observed.group.harness.topics.set('in', 0);
    await pass(observed, 10);
    observed.setLag({ 1: ['stalled', 7_000] });
    expect(observed.findings.slice(1)).to.deep.equal([
      `info stalledTask: ${STALL.replace(' on orders-1-t1', '')}; it has no owner`,
    ]);
  });

  it('gives the reason for a lag that stays unknown, even if another group cannot be observed', async () => {
    const observed = await ObservedGroup.start([{}]);
    const { coordinator } = dependenciesOf(observed.group);
    const broken = { group: { groupId: 'broken' } } as GroupView;
    observed.restart({
      coordinator: {
        ...coordinator,
        groupIds: () => ['broken', 'g'],
        view: (groupId) => (groupId === 'g' ? coordinator.view(groupId) : broken),
      },
    });
    observed.setLag({}, { records: null, unknownReason: 'broker 2 is unreachable' });
    await pass(observed, 55);
    expect(observed.findings).to.deep.equal([]);
    await pass(observed, 15);
    expect(observed.findings).to.deep.equal([
      'info lagUnknown: the lag is unknown, because broker 2 is unreachable',
    ]);
    observed.setLag({});
    expect(observed.findings).to.deep.equal([]);
  });
});

describe('diagnosis of rejoins', () => {
  const FINDING =
    'warning repeatedRejoin: orders-1-t1 has lost its tasks and rejoined 3 times without a commit';

  /** A fenced stream thread leaves, and joins again under the same member id. */
  async function rejoin({ group }: ObservedGroup, times: number, instanceId: string | null = null) {
    for (let time = 0; time < times; time++) {
      for (const [n, member] of group.members) {
        const leave: Partial<HeartbeatRequest> = { instanceId, memberEpoch: instanceId ? -2 : -1 };
        await group.send(n, leave);
        member.epoch = 0;
        await group.send(n, { instanceId });
        await group.run(4, { lag: 0 });
      }
    }
  }

  for (const instanceId of [null, 'orders-1-t1']) {
    it(`reports and logs the third rejoin of a ${instanceId ? 'static' : 'dynamic'} member, until it is quiet`, async () => {
      const observed = await ObservedGroup.start([{ instanceId }]);
      await rejoin(observed, 2, instanceId);
      expect(observed.findings).to.deep.equal([]);
      await rejoin(observed, 1, instanceId);
      expect(observed.findings).to.deep.equal([FINDING]);
      expect(observed.group.harness.log.texts('warn')).to.deep.equal([
        'A process is fenced repeatedly',
      ]);
      await pass(observed, 60);
      expect(observed.findings).to.deep.equal([]);
    });
  }

  for (const isDirect of [true, false]) {
    it(`${isDirect ? 'ends' : 'keeps'} the finding when the sampled offsets of a member ${isDirect ? 'in direct mode' : 'behind the gateway'} advance`, async () => {
      const observed = await ObservedGroup.start([{}]);
      const { router, clock } = observed.group.harness;
      const heartbeat = router.heartbeat.bind(router);
      const direct = isDirect ? { holdsIdentity: false, isThroughGateway: false } : undefined;
      router.heartbeat = (request, client) => heartbeat(request, { ...client, direct });
      await rejoin(observed, 3);
      // This commit may be one of the task's previous owner.
      observed.setLag({ 0: ['keepingUp', 1] }, {}, clock.nowMs());
      await pass(observed, 20);
      expect(observed.findings).to.deep.equal([FINDING]);
      observed.setLag({ 0: ['keepingUp', 1] }, {}, clock.nowMs());
      await pass(observed, 10);
      expect(observed.findings).to.deep.equal(isDirect ? [] : [FINDING]);
    });
  }

  it('warns of a member whose records pass through the gateway despite the library', async () => {
    const observed = await ObservedGroup.start([{}]);
    const { router } = observed.group.harness;
    const heartbeat = router.heartbeat.bind(router);
    for (const isThroughGateway of [true, false]) {
      const direct = { holdsIdentity: false, isThroughGateway };
      router.heartbeat = (request, client) => heartbeat(request, { ...client, direct });
      await pass(observed, 10);
      expect(observed.findings).to.deep.equal(
        isThroughGateway
          ? [
              'warning directThroughGateway: orders-1-t1 runs through the gateway despite the library for direct mode',
            ]
          : [],
      );
    }
  });

  it('advises bootstrap.servers, because Kafka Streams ignores an override for the producer', async () => {
    const observed = await ObservedGroup.start([{}]);
    await rejoin(observed, 3);
    const [finding] = overviewOf(observed.group, observed.views).diagnosis.findings;
    expect(finding?.advice).to.include('so bootstrap.servers must name Headgate');
  });

  it('keeps the finding while the group is empty between rejoins, but not after a failover', async () => {
    const observed = await ObservedGroup.start([{}]);
    await rejoin(observed, 3);
    await observed.group.stop(1);
    expect(observed.findings).to.deep.equal([FINDING]);
    observed.group.recorder.shardUnloaded(0, ['g']);
    expect(observed.findings).to.deep.equal([]);
  });

  it('counts the threads that replace failed ones', async () => {
    const observed = await ObservedGroup.start([{ processId: 'p' }]);
    for (const [failed, next] of [
      [1, 2],
      [2, 3],
      [3, 1],
    ] as const) {
      await observed.group.stop(failed);
      await observed.group.join(next, { processId: 'p' });
      await observed.group.run(2);
    }
    expect(observed.findings).to.deep.equal([FINDING]);
  });

  it('counts a replacement that joins before the failed thread leaves', async () => {
    const observed = await ObservedGroup.start([{ processId: 'p' }]);
    for (const [failed, next] of [
      [1, 2],
      [2, 1],
      [1, 2],
    ] as const) {
      await observed.group.join(next, { processId: 'p' });
      // The replacement may get tasks before the failed thread has closed.
      if (failed === 1) await observed.group.run(4, { lag: 0 });
      await observed.group.stop(failed);
      await observed.group.run(2);
    }
    expect(observed.findings).to.deep.equal([FINDING.replace('orders-1', 'orders-2')]);
  });

  it('ignores restarts, and one rejoin of each thread of a process', async () => {
    const threads = [{ processId: 'p' }, { processId: 'p' }, { processId: 'p' }];
    const observed = await ObservedGroup.start(threads);
    await rejoin(observed, 1);
    for (let restart = 0; restart < 4; restart++) {
      await observed.group.stop(1);
      await observed.group.join(1, { processId: 'p' });
      await observed.group.run(4, { lag: 0 });
    }
    expect(observed.findings).to.deep.equal([]);
  });
});

describe('diagnosis of topics', () => {
  it('reports a changelog that can lose state, also of an empty group', async () => {
    const observed = await ObservedGroup.start([{}]);
    const mismatch = { config: 'cleanup.policy', expected: 'compact', actual: 'delete' };
    observed.unsafeChangelogs = ['a', 'b'].map((topic) => ({ topic, ...mismatch }));
    const expected = [
      'warning unsafeChangelog: the changelog a can lose state, because it has cleanup.policy=delete; so can 1 other changelog',
    ];
    expect(observed.findings).to.deep.equal(expected);
    await observed.group.stop(1);
    expect(observed.findings).to.deep.equal(expected);
    expect(observed.headline).to.match(
      /^\[warning\] Empty: the group has no members; .* ago\. Also, the changelog a can lose state/,
    );
  });

  it('names each right that Headgate lacks while a group runs, but not in the profile kafka', async () => {
    const observed = await ObservedGroup.start([{}]);
    const areConfigsDenied = (topic: string) => topic === 'app-store-changelog';
    const isRetentionDenied = () => true;
    const lacks = 'warning missingRight: Headgate lacks DESCRIBE_CONFIGS';
    const onTopic =
      'on app-store-changelog, so it cannot notice a changelog whose configs lose state';
    const onCluster =
      "on the cluster, so it must guess how soon the brokers expire the group's offsets after a stop";
    for (const [denials, expected] of [
      [{ areConfigsDenied: (topic: string) => topic === 'in' }, []],
      [{ areConfigsDenied }, [`${lacks} ${onTopic}`]],
      [{ isRetentionDenied }, [`${lacks} ${onCluster}`]],
      [{ areConfigsDenied, isRetentionDenied }, [`${lacks} ${onTopic}, and ${onCluster}`]],
    ] as const) {
      observed.restart(denials);
      expect(observed.findings).to.deep.equal(expected);
    }
    const dependencies = dependenciesOf(observed.group);
    const behaviour = { ...dependencies.behaviour, guardsState: false };
    observed.views = new GroupViews({ ...dependencies, behaviour, observer: observed.observer });
    expect(observed.findings).to.deep.equal([]);
  });

  it('prints the repair of a changelog whose compaction removes the history of a versioned store', async () => {
    const observed = await ObservedGroup.start([{}]);
    const mismatch = {
      topic: 'a',
      config: 'min.compaction.lag.ms',
      expected: '2678400000',
      actual: '0',
    };
    expect(losesState(mismatch)).to.equal(true);
    observed.unsafeChangelogs = [mismatch];
    expect([...observed.findings, ...observed.advice]).to.deep.equal([
      'warning unsafeChangelog: the changelog a can lose state, because it has min.compaction.lag.ms=0',
      'Run "kafka-configs.sh --bootstrap-server BROKER --alter --topic a --add-config min.compaction.lag.ms=2678400000". The older versions of rows that compaction has already removed are missing from the next restoration.',
    ]);
  });

  it("counts a retention as unsafe if it is shorter than a store's windows", () => {
    const isUnsafe = ([expected, actual]: readonly number[]) =>
      losesState({
        topic: 'c',
        config: 'retention.ms',
        expected: `${expected}`,
        actual: `${actual}`,
      });
    const day = 86_400_000;
    const cases = [
      [7 * day, day],
      [7 * day, 6 * day],
      [7 * day, -1],
      [-1, day],
    ];
    expect(cases.map(isUnsafe)).to.deep.equal([true, false, false, false]);
  });

  it('reads a description once, and takes no failed lookup for a missing topic', async () => {
    const { group } = await ObservedGroup.start([{}]);
    const stored = requireGroup('g', dependenciesOf(group));
    const view = { ...stored, group: { ...stored.group, storedDescriptionTopologyEpoch: 0 } };
    const nodes = ['in', 'forbidden', 'out', 'x'.repeat(250), null].map(
      (topic) => ({ type: 'sink', name: `${topic}`, topic, successors: [] }) as const,
    );
    const description = { subtopologies: [{ id: '0', nodes }], globalStores: [] };
    let reads = 0;
    const lookedUp: string[] = [];
    const read = async () => {
      reads++;
      return description;
    };
    const topics = {
      view: () => group.harness.topics.view(),
      ensureKnown: async (names: readonly string[]) => {
        lookedUp.push(...names);
        return !names.includes('forbidden');
      },
      authorizationFailure: (names: readonly string[]) =>
        names.find((name) => name === 'forbidden'),
    };
    const first = await checkOutputTopics(view, undefined, read, topics);
    group.harness.topics.set('out', 1);
    const second = await checkOutputTopics(view, first, read, topics);
    expect(second.denied).to.deep.equal(['forbidden']);
    expect([first.missing, second.missing, reads]).to.deep.equal([['out'], [], 1]);
    const rebalanced = { ...view, group: { ...view.group, groupEpoch: 99 } };
    await checkOutputTopics(rebalanced, second, read, topics);
    expect(lookedUp).to.deep.equal(['forbidden', 'out']);
  });
});

describe('diagnosis of standbys', () => {
  const STANDBY = { numStandbyReplicas: 1, numWarmupReplicas: 2 };
  const TASKS = '6 tasks have no caught-up standby (0_0, 0_1, 0_2 and 3 more)';

  it('warns about standbys that stay behind, but not while they gain', async () => {
    const observed = await ObservedGroup.start([{}, {}], STANDBY);
    await observed.group.run(10, { lag: 0 });
    await pass(observed, 90, 0);
    await pass(observed, 40, 19_000);
    expect(observed.findings).to.deep.equal([]);
    await pass(observed, 20, 19_000);
    expect(observed.findings).to.deep.equal([
      `warning standbyNotReady: ${TASKS}; the standbys are up to 19,000 records behind`,
    ]);
    await pass(observed, 15, 15_000);
    expect(observed.findings).to.deep.equal([
      `info standbyNotReady: ${TASKS}; the standbys are up to 15,000 records behind and catching up`,
    ]);
    await pass(observed, 15, 0);
    expect(observed.findings).to.deep.equal([]);
  });

  it('says nothing about standbys whose offsets are not reported', async () => {
    const observed = await ObservedGroup.start([{}, {}], STANDBY);
    await pass(observed, 60, 0);
    for (const n of [1, 2]) await observed.group.send(n, { taskOffsets: [], taskEndOffsets: [] });
    await pass(observed, 120);
    expect(observed.findings).to.deep.equal([]);
  });

  it('reports a lone process once the application has had time to start', async () => {
    const observed = await ObservedGroup.start([{}], STANDBY);
    await pass(observed, 80);
    expect(observed.findings).to.deep.equal([]);
    await pass(observed, 15);
    expect(observed.findings).to.deep.equal([
      'warning tooFewProcesses: 6 tasks have no standby, because the group has only 1 process',
    ]);
  });
});

describe('diagnosis of a process id that two instances use', () => {
  const SETTINGS = { numStandbyReplicas: 1 };
  const SHARED =
    'the instances "orders-1" on 192.0.2.1 and "orders-2" on 192.0.2.2 share the process id p';

  it('names both in a warning and once in the log, until one has gone', async () => {
    const observed = await ObservedGroup.start([{ processId: 'p' }, { processId: 'p' }], SETTINGS);
    await pass(observed, 120);
    expect(observed.findings).to.deep.equal([
      `warning sharedProcessId: ${SHARED}, so they cannot be drained or hold each other's standbys`,
    ]);
    const warnings = observed.group.harness.log.lines.filter(({ level }) => level === 'warn');
    expect(warnings.map(({ fields }) => fields)).to.deep.equal([{ groupId: 'g', reason: SHARED }]);
    expect(warnings[0]?.text).to.contain('delete the file kafka-streams-process-metadata');
    await observed.group.stop(2);
    expect(observed.findings.join()).not.to.contain('sharedProcessId');
  });

  it('says nothing after a crash and a restart under another client id', async () => {
    const observed = await ObservedGroup.start([{ processId: 'p' }], SETTINGS);
    observed.group.members.delete(1);
    await observed.group.join(2, { processId: 'p' });
    for (let step = 0; step < 10; step++) {
      await pass(observed, 5);
      expect(observed.findings.join()).not.to.contain('sharedProcessId');
    }
    expect(observed.group.harness.log.texts('warn')).to.deep.equal([]);
  });
});

describe('the scaling route', () => {
  async function scaling({ group, lag }: ObservedGroup): Promise<unknown> {
    const route = scalingRoutes[0] ?? expect.fail();
    const dependencies = { ...dependenciesOf(group), lag } as unknown as AdminDependencies;
    const response = route.handle(
      parseRequest(route, '/groups/g/scaling', undefined),
      dependencies,
    );
    await group.harness.clock.advance(0);
    return JSON.parse(String((await response).body));
  }

  it('counts the lag that more processes can reduce, and divides the tasks by the threads', async () => {
    const observed = await ObservedGroup.start([{ processId: 'p' }, { processId: 'p' }]);
    observed.setLag({ 0: ['idle', 1], 1: ['fallingBehind', 900], 2: ['neverCommitted', 50] });
    expect(await scaling(observed)).to.include({
      lag: 900,
      tasksWithLag: 1,
      usefulProcessesMax: 3,
    });
    for (const n of [1, 2]) await observed.group.stop(n);
    expect(await scaling(observed)).to.include({ lag: 950, usefulProcessesMax: null });
  });

  it("does not show a group token's holder the addresses and errors of the brokers", async () => {
    const observed = await ObservedGroup.start([{}]);
    for (const [reason, details] of [
      ['broker 2 is unreachable', ' (Cannot connect to kafka-2.internal:9093)'],
      ['No upstream broker is reachable', ': the login of user headgate failed'],
    ]) {
      observed.setLag({}, { records: null, unknownReason: `${reason}${details}` });
      expect(await scaling(observed)).to.include({ lag: null, unknownReason: reason });
    }
  });

  it('is not settled while a standby is behind', async () => {
    const observed = await ObservedGroup.start([{}, {}], { numStandbyReplicas: 1 });
    expect(await scaling(observed)).to.include({ settled: true });
    await observed.group.run(1, { lag: 19_000 });
    expect(await scaling(observed)).to.include({ settled: false });
  });
});
