import { expect } from 'chai';
import { MemoryBudget } from '../../../actors/memory-budget.ts';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import { classicGroupView, classicHealth } from '../../../src/admin/api/views/classic-groups.ts';
import { lagView } from '../../../src/admin/api/views/lag.ts';
import type { AdminDependencies } from '../../../src/admin/dependencies.ts';
import { parseRequest } from '../../../src/admin/route.ts';
import { scalingRoutes } from '../../../src/admin/scaling-routes.ts';
import { type Part, PlayedGroup } from '../../history/classic/played-group.ts';
import { Simulation, stableGroup } from '../../lag/simulation.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { classicAssignment, TOPIC } from '../../support/migration/scripted-members.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';

/** Samples a played classic group with the real sampler. */
class SampledGroup {
  readonly played: PlayedGroup;
  readonly simulation = new Simulation();
  readonly dependencies: AdminDependencies;
  settings = {} as GroupSettings;
  heartbeats = ['a'];
  disconnected: string[] = [];
  outage = { endedMsAgo: Number.POSITIVE_INFINITY, isLockedOut: false };

  constructor(budget?: MemoryBudget) {
    const { simulation } = this;
    this.played = new PlayedGroup({}, budget);
    simulation.groups.clear();
    simulation.createTopic(TOPIC, 2);
    simulation.clock.nowMs = () => this.played.clock.nowMs();
    this.dependencies = {
      coordinator: { view: () => undefined },
      classic: this.played.history,
      migrations: {
        disconnectedMemberIds: () => this.disconnected,
        waitingMessage: () => undefined,
      },
      outage: () => this.outage,
      lag: simulation.sampler,
      settings: { group: () => this.settings },
      clock: this.played.clock,
    } as unknown as AdminDependencies;
  }

  async pass(seconds: number, step: () => void = () => {}): Promise<void> {
    const { played, simulation } = this;
    for (let second = 0; second < seconds; second += 5) {
      for (const memberId of this.heartbeats) await played.heartbeat(memberId);
      await played.clock.advance(5_000);
      const subject = played.history.subject('g');
      if (subject === undefined) simulation.classicGroups.clear();
      else simulation.classicGroups.set('g', subject);
      step();
      await simulation.run(5);
    }
  }

  get view() {
    return runToCompletion(classicGroupView(this.dependencies, 'g'));
  }

  get health() {
    return runToCompletion(classicHealth('g', this.dependencies));
  }

  get lag() {
    const query = { member: undefined, subtopology: undefined, task: undefined, limit: 10 };
    return runToCompletion(lagView('g', query, this.dependencies));
  }

  async scaling(): Promise<unknown> {
    const route = scalingRoutes[0] ?? expect.fail();
    const request = parseRequest(route, '/groups/g/scaling', undefined);
    return JSON.parse(String((await route.handle(request, this.dependencies)).body));
  }
}

async function started(budget?: MemoryBudget): Promise<SampledGroup> {
  const group = new SampledGroup(budget);
  await group.played.round({ a: { active: [0, 1] } });
  await group.pass(20);
  return group;
}

describe('the diagnosis of a classic group', () => {
  it('shows one stalled task in the views, the metrics and the scaling route', async () => {
    const group = await started();
    const partition = group.simulation.partition(1, TOPIC);
    await group.pass(90, () => {
      partition.committed = ++partition.end;
    });
    expect(group.view.headline).to.equal('Stable: 1 member runs 2 tasks.');
    partition.end += 70;
    await group.pass(90);
    expect(group.view.headline).to.match(
      /^Stable: 0_1 on a has left .* 70 records behind in partition 1 of \w+, from offset 18\.$/,
    );
    expect(group.view.troubled).to.deep.equal([{ task: '0_1', progress: 'stalled', cause: null }]);
    expect(group.lag.verdict).to.deep.equal({
      severity: 'warning',
      text: 'g is not keeping up: 0_1 is stalled.',
    });
    expect(group.lag.members.map(({ name, tasks }) => [name, tasks])).to.deep.equal([['a', 2]]);
    expect(group.health).to.deep.include({
      severity: 'warning',
      members: 1,
      lagRecords: 70,
      stalledTasks: 1,
    });
    expect(await group.scaling()).to.include({
      lag: 70,
      processes: 1,
      usefulProcessesMax: 2,
      settled: true,
    });
  });

  it('blames an outage of the brokers for a closed connection', async () => {
    const group = await started();
    group.disconnected = ['a'];
    group.outage.endedMsAgo = 0;
    expect(group.view.diagnosis?.findings.map(({ text }) => text)).to.deep.equal([
      'no broker is reachable',
    ]);
    group.outage.endedMsAgo = 5_000;
    expect(group.view.verdict).to.equal('Unknown');
    expect(group.view.headline).to.contain('the brokers were unreachable until 5 s ago');
  });

  for (const instance of [{}, { instanceId: 'b-1' }]) {
    it(`names a ${'instanceId' in instance ? 'static' : 'dynamic'} instance that keeps restarting`, async () => {
      const group = await started();
      const b = { active: [1], clientId: 'b-StreamThread-1-consumer', ...instance };
      for (let run = 0; run < 4; run++) {
        expect(group.view.severity).to.not.equal('warning');
        await group.played.round({ a: { owned: [0] }, [`b${run}`]: b });
        await group.pass(50);
      }
      expect(group.view.verdict).to.equal('Degraded');
      expect(group.view.headline).to.match(/^Stable: "b" at 192.0.2.1 keeps failing: .* 3 times/);
    });
  }

  it('names an instance whose threads fail in turn without a leave', async () => {
    const group = await started();
    for (const [run, thread] of [1, 2, 1, 2].entries()) {
      const b = { active: [1], clientId: `b-StreamThread-${thread}-consumer` };
      await group.played.round({ a: { owned: [0] }, [`b${run}`]: b });
      await group.pass(45);
    }
    expect(group.view.headline).to.match(/"b" at 192.0.2.1 keeps failing: .* 3 times/);
  });

  it('counts each restart on the same disk once, without waiting for the rebalance', async () => {
    const group = await started();
    const clientId = 'b-StreamThread-1-consumer';
    await group.played.round({ a: { owned: [0] }, b0: { active: [1], clientId } });
    for (const id of ['b1', 'b2', 'b3']) {
      await group.pass(25);
      expect(group.view.headline).not.to.include('keeps failing');
      group.played.requestId(id, clientId, 'b0');
    }
    await group.pass(5);
    expect(group.view.headline).to.match(/keeps failing: .* 3 times/);
    await group.played.round({ a: { owned: [0] }, b3: { active: [1], clientId } });
    expect(group.view.headline).to.match(/keeps failing: .* 3 times/);
  });

  for (const fate of ['die', 'leave', 'join']) {
    it(`${fate === 'die' ? 'counts' : 'ignores'} members that get an id and ${fate} within one rebalance`, async () => {
      const group = await started();
      for (const id of ['b0', 'b1', 'b2']) {
        group.played.requestId(id, 'b-StreamThread-1-consumer');
        await group.pass(30);
        if (fate === 'leave') await group.played.leave(id);
      }
      const others = fate === 'join' ? { b0: {}, b1: {}, b2: {} } : { b2: { bypasses: true } };
      await group.played.round({ a: { owned: [0, 1] }, ...others });
      await group.pass(90);
      expect(group.view.headline?.includes('keeps failing')).to.equal(fate === 'die');
    });
  }

  it('is not Healthy once a member has closed its connection or all are silent', async () => {
    const group = await started();
    expect(group.view.verdict).to.equal('Healthy');
    group.disconnected = ['a'];
    expect(group.view).to.include({
      verdict: 'Unknown',
      headline: 'Stable: a has closed its connection.',
    });
    group.disconnected = [];
    group.played.clock.nowMs = () => Number.MAX_SAFE_INTEGER;
    expect(group.view).to.include({
      verdict: 'Unknown',
      headline: 'Silent: its members have stopped sending heartbeats.',
    });
  });

  it('does not show a task as healthy if its records waited before the first sample', async () => {
    const group = new SampledGroup();
    Object.assign(group.simulation.partition(0, TOPIC), { committed: 3, end: 8 });
    await group.played.round({ a: { active: [0, 1] } });
    await group.pass(20);
    for (let seconds = 20; seconds < 110; seconds += 5) {
      expect(group.health?.severity, `after ${seconds} s`).to.not.equal('ok');
      await group.pass(5);
    }
    expect(group.view.severity).to.equal('warning');
  });

  it('names a restoration as the other cause of a stall after an assignment, unless that is silenced', async () => {
    const group = await started();
    group.simulation.partition(0, TOPIC).end = 5;
    await group.pass(90);
    expect(group.view.severity).to.equal('warning');
    expect(group.view.headline).to.contain('either it hangs, or it is restoring state');
    group.settings = { ...group.settings, silencedCauses: ['possibleRestoration'] };
    expect(group.view.severity).to.equal('info');
  });

  it('does not excuse a stalled task for ever because it keeps getting a new owner', async () => {
    const group = await started();
    group.simulation.partition(0, TOPIC).end = 5;
    for (const memberId of ['b', 'c', 'd']) {
      await group.played.round({ [memberId]: { active: [0, 1] } });
      group.heartbeats = [memberId];
      await group.pass(45);
    }
    expect(group.view.troubled?.map(({ task }) => task)).to.deep.equal(['0_0']);
  });

  it('names a restart loop, whether or not the group has a member at the moment', async () => {
    const group = await started();
    group.simulation.partition(0, TOPIC).end = 5;
    const verdicts = new Set<string | undefined>();
    for (const [index, memberId] of ['b', 'c', 'd', 'e', 'f'].entries()) {
      const watch = () => index >= 3 && verdicts.add(group.lag.verdict?.text);
      await group.played.leave(group.heartbeats.pop() ?? '');
      await group.pass(20, watch);
      await group.played.round({ [memberId]: { active: [0, 1] } });
      group.heartbeats = [memberId];
      await group.pass(index < 4 ? 20 : 80, watch);
    }
    expect([...verdicts]).to.deep.equal([
      'g is in a restart loop: 0_0 is assigned again and again without a commit.',
    ]);
    const { advice } =
      group.view.diagnosis?.findings.find(({ kind }) => kind === 'stalledTask') ?? {};
    expect(advice).to.match(/^If a deployment .* drain .* the application is in a restart loop/);
  });

  it('is in doubt as soon as a connection has closed or the group is silent', async () => {
    const group = await started();
    const doubt = (reason: string) => ({
      severity: 'info',
      text: `Cannot tell whether g is keeping up: ${reason}.`,
    });
    expect(group.lag.verdict?.severity).to.equal('ok');
    group.disconnected = ['a'];
    expect(group.lag.verdict).to.deep.equal(doubt('a has closed its connection'));
    Object.assign(group, { disconnected: [], heartbeats: [] });
    await group.pass(45);
    expect(group.lag.verdict).to.deep.equal(doubt('its members have stopped sending heartbeats'));
  });

  it("names the transaction in a stalled task's changelog, and offers an autoscaler no work", async () => {
    const group = await started();
    const { simulation } = group;
    simulation.groups.set('g-v2', stableGroup('g-v2', ['in']));
    for (const topic of ['g-counts-changelog', 'g-v2-counts-changelog']) {
      simulation.createTopic(topic, 2);
      Object.assign(simulation.partition(1, topic), { openFrom: 7, end: 9 });
    }
    simulation.partition(1, TOPIC).end = 5;
    await group.pass(110);
    expect(group.view.headline).to.equal(
      `Stable: 0_1 on a is 5 records behind in partition 1 of ${TOPIC}, and is probably restoring state, which an open transaction at offset 7 in partition 1 of g-counts-changelog blocks.`,
    );
    expect(group.health?.findings).to.deep.equal([{ kind: 'blockedTask', severity: 'warning' }]);
    expect(await group.scaling()).to.include({ lag: null });
    simulation.partition(1, 'g-counts-changelog').openFrom = undefined;
    await group.pass(15);
    expect(group.view.troubled?.[0]?.cause).to.equal('possibleRestoration');
  });

  it('keeps the warning of a stopped group until the group is deleted', async () => {
    const group = await started();
    await group.played.leave('a');
    Object.assign(group.played, { members: [], groupState: 'Empty' });
    group.heartbeats = [];
    await group.played.clock.advance(7_200_000);
    group.simulation.partition(0, TOPIC).end = 5;
    await group.pass(95);
    expect(group.view.headline).to.equal('Empty: 5 records wait and the group has no members.');
    group.played.groupState = 'Dead';
    await group.pass(65);
    expect(group.health).to.equal(undefined);
  });

  it('sends the operator to the log of the member that went silent soon after it got a task', async () => {
    const group = await started();
    await group.played.round({ a: { active: [0] }, b: { active: [1] } });
    group.heartbeats = ['a', 'b'];
    await group.pass(90);
    Object.assign(group.simulation.partition(1, TOPIC), { committed: 3, end: 8 });
    group.heartbeats = ['a'];
    await group.pass(45);
    await group.played.round({ a: { active: [0, 1] } });
    group.heartbeats = [];
    await group.pass(50);
    runToCompletion(
      group.played.history.group('g')?.emptied(group.played.clock.nowMs()) ?? expect.fail(),
    );
    await group.pass(600);
    const { text, advice } = group.view.diagnosis?.findings[0] ?? expect.fail();
    expect(text).to.equal(
      '5 records wait and the group has no members; the last one, a, was last heard 11 min ago, soon after the assignment of 0_1',
    );
    expect(advice).to.match(/exception in the log of .* 0_1 at offset 3 in partition 1 of /);
  });

  it('reports a member that keeps causing rebalances, but not three restarts', async () => {
    const group = await started();
    const rejoin = async () => {
      await group.played.leave('a', 'consumer poll timeout has expired.');
      await group.played.round({ a: { active: [0, 1] } });
      await group.pass(20);
    };
    for (const _ of [1, 2, 3]) await rejoin();
    expect(group.view.severity).to.equal('ok');
    await rejoin();
    expect(group.view.headline).to.match(
      /a has caused 4 rebalances in 80 s; most recently, a left .*poll timeout/,
    );
    await group.pass(45);
    expect(group.view.severity).to.equal('ok');
  });

  it('shows the lag as unknown while the metadata cannot be decoded', async () => {
    const group = await started();
    await group.played.round({ a: { assignment: Buffer.from('garbage') } });
    await group.pass(20);
    expect(group.view).to.include({ state: 'Unknown', severity: 'info', lag: null });
    expect(group.lag.total.unknownReason).to.match(
      /^its classic metadata cannot be decoded \(.+\)$/,
    );
    expect(group.health).to.deep.include({
      members: null,
      findings: [{ kind: 'lagUnknown', severity: 'info' }],
    });
    expect(await group.scaling()).to.include({
      lag: null,
      unknownReason: 'its classic metadata cannot be decoded',
    });
    await group.played.round({ a: { active: [0, 1] } });
    await group.pass(20);
    expect(group.view).to.include({ state: 'Stable', severity: 'ok' });
  });

  it('counts against the memory budget, and takes at most a quarter of it', async () => {
    const budgetOf = (bytes: number) =>
      new MemoryBudget(bytes, new ManualClock(), new RecordingLogger());
    const large = budgetOf(1_000_000);
    const { played } = await started(large);
    const usedBytes = large.usedBytes();
    expect(usedBytes).to.be.above(3_000);
    played.history.close();
    expect(large.usedBytes()).to.equal(0);
    const small = budgetOf(4 * usedBytes - 4);
    expect((await started(small)).lag.total.unknownReason).to.match(/memory limit/);
    expect(small.refusals).to.equal(0);
  });
});

describe('the cause of a stopped classic group', () => {
  const RUNNING = { a: { active: [0, 1] } };
  const failed = (errorCode: number): Record<string, Part> => ({
    a: { assignment: classicAssignment([], { errorCode }) },
  });
  const findingsOf = ({ view }: SampledGroup): string[] =>
    (view.diagnosis ?? expect.fail()).findings.map(
      ({ severity, kind, text }) => `${severity} ${kind}: ${text}`,
    );

  async function stop(group: SampledGroup, reason: string | null): Promise<void> {
    await group.played.leave('a', reason);
    Object.assign(group.played, { members: [], groupState: 'Empty' });
    group.heartbeats = [];
    await group.pass(40);
  }

  async function withTopics(counts: Readonly<Record<string, number>>): Promise<SampledGroup> {
    const group = await started();
    for (const [name, count] of Object.entries(counts)) group.played.topics.set(name, count);
    return group;
  }

  it('quotes a poll timeout until the application runs again, but not an ordinary close', async () => {
    const group = await started();
    group.simulation.partition(0, TOPIC).end = 5;
    await stop(group, 'consumer poll timeout has expired.');
    await group.pass(60);
    expect(findingsOf(group)).to.deep.equal([
      'warning emptyGroup: 5 records wait and the group has no members; the last one, a, left 100 s ago, stating "consumer poll timeout has expired."',
    ]);
    expect(group.view.diagnosis?.findings[0]?.advice).to.contain('max.poll.interval.ms');
    await group.played.round(RUNNING);
    await stop(group, 'the consumer is being closed');
    expect(group.view.headline).to.equal('Empty: 5 records wait and the group has no members.');
    expect(group.view.diagnosis?.findings[0]?.advice).to.match(/^Start the application/);
  });

  it('names a missing input until it exists, and does not warn once all are gone', async () => {
    const group = await withTopics({ in: 2 });
    const assignment = classicAssignment([0, 0, 0], {
      assignedPartitions: ['g-x-repartition', 'in', 'ref'].map((topic) => ({
        topic,
        partitions: [0],
      })),
    });
    for (const name of ['g-x-repartition', 'ref']) group.simulation.createTopic(name, 2);
    await group.played.round({ a: { assignment } });
    await group.played.round(failed(1));
    await stop(group, null);
    expect(findingsOf(group)).to.deep.equal([
      'error missingTopics: source topics are missing: ref',
    ]);
    group.played.topics.set('in', 0);
    await group.pass(5);
    expect(findingsOf(group)).to.deep.equal([
      'info missingTopics: source topics are missing: in, ref',
    ]);
    for (const name of ['in', 'ref']) group.played.topics.set(name, 2);
    await group.pass(10);
    expect(findingsOf(group)).to.deep.equal([]);
  });

  for (const [errorCode, finding] of [
    [1, 'error missingTopics: the leader reported that source topics are missing'],
    [3, 'error assignorFailed: the leader failed to compute an assignment'],
    [4, 'error shutdown: a member requested an application shutdown'],
  ] as const) {
    it(`reports the leader's error ${errorCode} until an assignment succeeds`, async () => {
      const group = await withTopics({ in: 2 });
      await group.played.round(failed(errorCode));
      expect(findingsOf(group)).to.deep.equal([finding]);
      await stop(group, null);
      expect(findingsOf(group)).to.deep.equal([finding]);
      await group.played.round(RUNNING);
      expect(findingsOf(group)).to.deep.equal([]);
    });
  }

  async function failedOnGrownInput(failsListing = false) {
    const group = await withTopics({ in: 4, 'g-counts-changelog': 2 });
    group.played.failsListing = failsListing;
    group.played.generationId++;
    group.played.join('a', { reason: 'cached metadata has changed' });
    await stop(group, 'the consumer is being closed');
    return group;
  }

  it('lists the topics once for a failed assignment, and keeps the mismatch', async () => {
    const group = await failedOnGrownInput();
    await group.pass(600);
    expect(findingsOf(group).join()).to.match(/^error mispartitionedTopics/);
    group.played.topics.set('g-counts-changelog', 0);
    await group.pass(600);
    expect(group.played.listings).to.deep.equal([{ once: true }]);
  });

  it('repeats a failed listing of the topics only after a minute', async () => {
    const group = await failedOnGrownInput(true);
    group.played.listings.length = 0;
    await group.pass(120);
    expect(group.played.listings).to.have.length(2);
    group.played.failsListing = false;
    await group.pass(60);
    expect(findingsOf(group).join()).to.match(/^error mispartitionedTopics/);
  });

  it('names the changelog on which the leader failed after an input grew, until a reset', async () => {
    const group = await withTopics({ in: 4, 'g-counts-changelog': 2, 'f-counts-changelog': 2 });
    await group.pass(40);
    expect(findingsOf(group)).to.deep.equal([]);
    group.played.generationId++;
    group.played.join('a', { reason: 'cached metadata has changed' });
    await stop(group, 'the consumer is being closed');
    expect(findingsOf(group)).to.deep.equal([
      'error mispartitionedTopics: internal topic g-counts-changelog has 2 partitions, but the input in has grown to 4',
    ]);
    group.played.topics.set('g-counts-changelog', 0);
    await group.pass(5);
    expect(findingsOf(group)).to.deep.equal([]);
  });
});
