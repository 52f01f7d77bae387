import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import type { JournalEntry } from '../../../actors/ports.ts';
import type { SwapSide } from '../../../machines/balancing/find-swap.ts';
import { decideSwap } from '../../../machines/balancing/install-swap.ts';
import { memberMachine } from '../../../machines/charts/member-machine.ts';
import { observeTransitions } from '../../../machines/charts/step.ts';
import type { Transition } from '../../../machines/charts/transitions.ts';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { HistoryViews } from '../../../src/admin/api/views/history.ts';
import type { MachineEventsQuery } from '../../../src/admin/api/views/machine-events.ts';
import { heldTasks } from '../../../src/history/group-history.ts';
import { rebalanceTimeline } from '../../../src/history/rebalances.ts';
import { TimeSlicer } from '../../../src/lib/time-slicer.ts';
import type { Pruned } from '../../../src/store/journal/pruned-entries.ts';
import { RecordedGroup, twoMembers } from '../../history/recorded-group.ts';
import { startGroup } from '../../support/actors/threaded-group.ts';
import { topologyOf } from '../../support/machines/group-fixture.ts';
import { SimulatedMember } from '../../support/machines/simulated-member.ts';
import { dependenciesOf } from './api-fixture.ts';

const ID = (n: number) => `id${n}`.padEnd(22, 'x');
const NO_FILTER = { event: undefined, member: undefined, rebalance: undefined, machine: undefined };

function inspect(
  group: RecordedGroup,
  query: Partial<MachineEventsQuery> = {},
  { entries = group.entries, pruned }: { entries?: readonly JournalEntry[]; pruned?: Pruned } = {},
) {
  const journal = {
    read: async () => entries.map((entry, sequence) => ({ ...entry, sequence })),
    pruned: async () => pruned,
  };
  const slicer = new TimeSlicer({ monotonicMs: () => 0, soon: (run) => void setImmediate(run) });
  const views = new HistoryViews({ ...dependenciesOf(group), journal }, slicer);
  return views.machineEvents('g', { ...NO_FILTER, ...query }).finally(() => views.close());
}

const notation = ({ from, event, guard, to, actions }: Transition) =>
  `${from} ${event} [${guard ?? ''}] ${to} / ${actions.join(' ')}`;

async function stepsAt(group: RecordedGroup, event: number, entries = group.entries) {
  const { steps } = await inspect(group, { event }, { entries });
  return steps.map(({ from, to, transition }) =>
    transition ? notation(transition) : `${from} ${to} without an event`,
  );
}

describe('the transitions of an event', () => {
  afterEach(() => observeTransitions(memberMachine, undefined));

  it('are those that the member machine took', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 2, numStandbyReplicas: 1 });
    const taken: string[] = [];
    observeTransitions(memberMachine, (transition) => taken.push(notation(transition)));
    for (const n of [1, 2, 3, 4]) {
      await group.join(n, { rebalanceTimeoutMs: 10_000 });
      await group.run(5, { lag: 0 });
    }
    await group.stop(4);
    await group.stop(3, { memberEpoch: 99 });
    await group.run(5, { lag: 0 });
    group.members.delete(2);
    await group.run(50, { lag: 0 });
    await group.join(5);
    await group.run(1, { lag: 0 });
    await group.run(15, { lag: 0, report: 'all' });

    const shown: string[] = [];
    for (const { sequence: event } of (await inspect(group)).events) {
      for (const { member, transition } of (await inspect(group, { event })).steps)
        if (member && transition) shown.push(notation(transition));
    }
    // A heartbeat that changes neither the state nor the tasks leaves no trace in the journal.
    const isLoop = (text: string) => /^(\w+) .*\] \1 /.test(text);
    expect(shown.filter((text) => !isLoop(text))).to.deep.equal(
      taken.filter((text) => !isLoop(text)),
    );
    expect(taken).to.include.members(shown);
    expect(shown).to.include('stable HEARTBEAT [] stable / advanceEpoch assignTasks');
    expect([...new Set(shown.map((text) => text.split(' ')[1]))]).to.have.members([
      'HEARTBEAT',
      'LEAVE',
      'FENCED',
      'SESSION_EXPIRED',
      'REBALANCE_TIMEOUT',
    ]);
  });

  it('include those that create, keep and delete the group', async () => {
    const group = await twoMembers();
    expect(await stepsAt(group, 0)).to.deep.equal([
      'Empty RECORD_APPLIED [targetIsBehind] Assigning / ',
      'null stable without an event',
    ]);
    const release = (await inspect(group)).events.find(({ text }) => text.includes('released'));
    expect(await stepsAt(group, release?.sequence ?? -1)).to.deep.equal([
      'Reconciling RECORD_APPLIED [membersAreReconciling] Reconciling / ',
      'unrevokedTasks HEARTBEAT [] stable / advanceEpoch assignTasks cancelRebalanceTimer',
    ]);
    for (const n of [1, 2]) await group.stop(n);
    await group.harness.settle(group.harness.router.delete(['g']));
    for (const draft of group.harness.drafts.splice(0)) group.recorder.write(draft);
    expect(await stepsAt(group, group.entries.length - 1)).to.deep.equal([
      'Empty DELETED [] Dead / ',
    ]);
  });

  it('name the replacement of a static member', async () => {
    const group = await twoMembers({ instanceId: 'i' });
    await group.stop(2, { memberEpoch: -2, instanceId: 'i' });
    await group.join(2, { instanceId: 'i' });
    const event = group.entries.findLastIndex(({ cause }) => cause === 'join');
    expect((await stepsAt(group, event)).slice(1)).to.deep.equal([
      'stable REPLACED [] removed / removeMember',
      'null stable without an event',
    ]);
  });

  for (const type of ['DISCONNECTED', 'SILENT', 'REPLACED']) {
    it(`name the event ${type}, which the member machine got`, async () => {
      const threads = await startGroup();
      if (type === 'SILENT')
        await threads.changeSettings({ takeoverTimeoutMs: 4_000, heartbeatIntervalMs: 1_000 });
      await threads.run(1_000);
      const taken: string[] = [];
      observeTransitions(memberMachine, (transition) => taken.push(notation(transition)));
      await threads.close('a1');
      if (type === 'REPLACED') threads.add('a2', 'a1');
      await threads.run(11_000);
      const { entries } = threads;
      const event = entries.findIndex(({ events }) =>
        events?.some((e) => e.type === 'memberRemoved'),
      );
      const shown = await stepsAt(await RecordedGroup.start(), event, entries);
      for (const steps of [taken, shown])
        expect(steps.filter((text) => text.includes('removed'))).to.deep.equal([
          `stable ${type} [] removed / removeMember`,
        ]);
    });
  }

  it('include those of a takeover that an earlier release recorded', async () => {
    const file = 'test/compatibility/fixtures/ee3d0091/gateway-level.json';
    const { entries } = JSON.parse(readFileSync(file, 'utf8')).migration.journal;
    const group = await RecordedGroup.start();
    const { events } = await inspect(group, { machine: 'migration' }, { entries });
    const steps = await Promise.all(
      events.map(({ sequence }) => stepsAt(group, sequence, entries)),
    );
    expect(
      steps.flat().filter((text) => !/RECORD_APPLIED|without an event/.test(text)),
    ).to.deep.equal([
      'Upstream TAKE_OVER [isAllowed] TakingOver / storePhase',
      'TakingOver TAKEN_OVER [] Hosted / storePhase startTimers',
    ]);
  });
});

describe('the events of the state machines', () => {
  it('lists the steps of one rebalance, and those of one member or machine', async () => {
    const group = await RecordedGroup.start();
    await group.join(1);
    await group.run(2);
    await group.join(2);
    await group.run(3);
    await group.stop(2);
    const rebalance = runToCompletion(rebalanceTimeline(group.entries, 0))[1]?.startedAtMs;
    const steps = async (query: Partial<MachineEventsQuery>) =>
      (await inspect(group, query)).events.map(({ text, changes }) => [
        text,
        ...changes.map(({ from, to }) => `${from} -> ${to}`),
      ]);
    expect(await steps({ rebalance })).to.deep.equal([
      ['orders-2-t1 joined the group', 'Stable -> Assigning', 'null -> stable'],
      [
        'the target assignment of epoch 3 was computed',
        'Assigning -> Reconciling',
        'stable -> unreleasedTasks',
      ],
      ['orders-1-t1 was asked to revoke tasks', 'stable -> unrevokedTasks'],
      ['orders-1-t1 released 3 tasks', 'unrevokedTasks -> stable'],
      [
        'orders-2-t1 was the last member to reach its assignment',
        'Reconciling -> Stable',
        'unreleasedTasks -> stable',
      ],
    ]);
    expect(await steps({ member: ID(1), machine: 'group' })).to.deep.equal([
      ['orders-1-t1 joined the group', 'null -> Assigning', 'null -> stable'],
      ['the target assignment of epoch 2 was computed', 'Assigning -> Stable'],
    ]);
    expect((await steps({ member: ID(2) })).at(-1)).to.deep.equal([
      'orders-2-t1 left the group',
      'Stable -> Assigning',
      'stable -> removed',
    ]);
  });

  it('shows each member as it was after every event, while members join and leave', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 2, numStandbyReplicas: 1 });
    const observed = new Map<number, typeof group.live>();
    const observe = () => observed.set(group.entries.length - 1, group.live);
    for (let n = 1; n <= 5; n++) {
      await (n === 4 ? group.stop(1) : group.join(n));
      observe();
      for (let second = 0; second < n; second++) {
        await group.harness.clock.advance(1000);
        for (const [id, member] of group.members) {
          await group.send(id, member.offsetReport(0));
          observe();
        }
      }
    }
    const seen = new Set<string>();
    for (const { sequence: event } of (await inspect(group)).events) {
      const past = observed.get(event);
      for (const member of past?.members.values() ?? []) {
        const { moment } = await inspect(group, { event, member: member.memberId });
        const held = (role: 'active' | 'standby' | 'warmup') =>
          taskKeys(heldTasks(member, role), 99);
        expect(moment).to.deep.include({
          state: past?.state,
          groupEpoch: past?.groupEpoch,
          accuracy: 'exact',
          memberStates: [{ state: member.state, count: 1 }],
        });
        expect(moment?.members[0]?.held).to.deep.equal({
          active: held('active'),
          standby: held('standby'),
          warmup: held('warmup'),
        });
        seen.add(member.state);
      }
    }
    expect([...seen]).to.have.members(['stable', 'unrevokedTasks', 'unreleasedTasks']);
  });

  it('shows a member as absent before it joins, and as removed after it leaves', async () => {
    const group = await twoMembers();
    await group.stop(2);
    await group.join(2);
    const { firstSequence, moment, members } = await inspect(group, { member: ID(2) });
    expect(moment?.memberStates).to.deep.equal([{ state: 'removed', count: 1 }]);
    expect(members.map(({ name }) => name)).to.have.members([
      'orders-1-t1',
      'orders-2-t1',
      'orders-2-t1#id2xxx',
    ]);
    const before = await inspect(group, { member: ID(2), event: 0 });
    expect(firstSequence).to.be.above(0);
    expect(before.moment).to.deep.include({ memberStates: [], members: [] });
  });

  it('lists 200 events around the selection', async () => {
    const group = await twoMembers();
    const entries = Array.from({ length: 500 }, () => group.entries[0] as JournalEntry);
    const windowOf = async (event?: number) => {
      const { earlier, events, later } = await inspect(group, { event }, { entries });
      return [earlier, events.length, later];
    };
    expect([await windowOf(), await windowOf(3), await windowOf(250)]).to.deep.equal([
      [300, 200, 0],
      [0, 200, 300],
      [150, 200, 150],
    ]);
  });

  it('reports pruned entries, a missing event and a gap', async () => {
    const group = await twoMembers();
    expect(await inspect(group)).to.include({
      incompleteUntilMs: null,
      earlierReleaseUntilMs: null,
    });
    const pruned = { count: 3, latestAtMs: 17 };
    expect(await inspect(group, { event: 99 }, { pruned })).to.include({
      incompleteUntilMs: 17,
      moment: null,
    });
    const entries = group.entries.filter(
      ({ events }) => !events?.some(({ type }) => type === 'tasksMoved'),
    );
    expect((await inspect(group, { event: 0 }, { entries })).moment?.accuracy).to.equal(
      'approximate',
    );
  });

  it('calls a moment approximate while the entry of a target is pending', async () => {
    const group = await twoMembers();
    const target = group.entries.findLastIndex(({ events }) =>
      events?.some(({ type }) => type === 'targetPlanned'),
    );
    const entries = group.entries.slice(0, target);
    expect((await inspect(group, { event: target - 1 }, { entries })).moment?.accuracy).to.equal(
      'approximate',
    );
  });

  it('calls a moment approximate if a crash has lost the later entries of its epoch', async () => {
    const group = await twoMembers();
    const target = group.entries.findLastIndex(({ events }) =>
      events?.some(({ type }) => type === 'targetPlanned'),
    );
    const { length } = group.entries;
    await group.restart(5);
    await group.run(3);
    const accuracyWith = async (entries: readonly JournalEntry[]) =>
      (await inspect(group, { event: target - 1 }, { entries })).moment?.accuracy;
    expect(await accuracyWith(group.entries)).to.equal('exact');
    expect(await accuracyWith(group.entries.toSpliced(target, length - target))).to.equal(
      'approximate',
    );
  });

  it('does not call a state exact whose last change the journal has lost', async () => {
    const group = await twoMembers();
    const entries = group.entries.filter(
      ({ events }) =>
        !events?.some((event) => event.type === 'memberStateChanged' && event.to === 'stable'),
    );
    await group.join(3);
    entries.push(group.entries.at(-1) as JournalEntry);
    const query = { event: entries.length - 1, member: ID(1) };
    expect((await inspect(group, query, { entries })).moment).to.deep.include({
      accuracy: 'approximate',
      memberStates: [{ state: 'stable', count: 1 }],
    });
  });

  it('does not take a pruned state from the time after the member rejoined', async () => {
    const group = await twoMembers();
    await group.join(3);
    const entries = group.entries.slice(-1);
    const { length } = group.entries;
    await group.send(1, { memberEpoch: -1 });
    group.members.set(1, new SimulatedMember(ID(1), 'p1', topologyOf('T')));
    await group.run(3);
    entries.push(...group.entries.slice(length));
    const { moment } = await inspect(group, { event: 0, member: ID(1) }, { entries });
    expect(moment?.memberStates).to.deep.equal([{ state: null, count: 1 }]);
  });

  it('shows a group as native until its deletion, which records no phase', async () => {
    const group = await twoMembers();
    for (const n of [1, 2]) await group.stop(n);
    await group.harness.settle(group.harness.router.delete(['g']));
    for (const draft of group.harness.drafts.splice(0)) group.recorder.write(draft);
    const phaseAt = async (event: number) =>
      (await inspect(group, { event })).moment?.migrationPhase;
    expect([await phaseAt(0), await phaseAt(group.entries.length - 1)]).to.deep.equal([
      'Native',
      'Upstream',
    ]);
  });

  it('follows a takeover that an earlier release recorded', async () => {
    const file = 'test/compatibility/fixtures/ee3d0091/gateway-level.json';
    const { entries } = JSON.parse(readFileSync(file, 'utf8')).migration.journal;
    const group = await RecordedGroup.start();
    const { events } = await inspect(group, { machine: 'migration' }, { entries });
    const moments = [];
    for (const { sequence: event } of events)
      moments.push((await inspect(group, { event }, { entries })).moment);
    // The live group is missing, so the members cannot be exact.
    expect(moments.map((moment) => `${moment?.migrationPhase} ${moment?.accuracy}`)).to.deep.equal([
      'TakingOver approximate',
      'Hosted approximate',
    ]);
  });

  it('names the causes of a requested rebalance and of a swap', async () => {
    const group = await twoMembers();
    const { router } = group.harness;
    await group.harness.settle(router.rebalance('g'));
    await group.run(3);
    const swapping = router.decide('g', 'load balancing', (entry, context) => {
      const [busy, idle] = [ID(1), ID(2)].map((memberId) => {
        const partition = group.live?.targets.get(memberId)?.active[0]?.partitions[0] ?? 0;
        return { memberId, partition, taskRate: 1, memberRate: 1, processRate: 1 };
      }) as [SwapSide, SwapSide];
      const swap = { subtopologyId: '0', busy, idle, meanRate: 1 };
      const { incarnation = 0 } = entry?.transient ?? {};
      const { groupEpoch = 0 } = group.live ?? {};
      const settings = { ...context.settings, loadWindowMs: 30_000, numWarmupReplicas: 1 };
      const request = { groupId: 'g', incarnation, groupEpoch, swap };
      return decideSwap(entry, request, { ...context, settingsWith: () => settings });
    });
    expect(await group.harness.settle(swapping)).to.equal(true);
    await group.run(3);
    const { events } = await inspect(group, { machine: 'group' });
    expect(events.map(({ text }) => text)).to.include('an operator requested a rebalance');
    const swap = events.find(({ text }) => text.startsWith('load balancing swapped'));
    expect(swap?.text).to.contain('the input of orders-1-t1 was');
    const { moment } = await inspect(group, { event: swap?.sequence });
    expect(moment).to.include({ state: 'Reconciling', accuracy: 'exact' });
  });

  it('shows only the states of the group for entries without events', async () => {
    const group = await twoMembers();
    const entries = group.entries.map(({ events, names, lines, ...entry }) => entry);
    const { events, earlierReleaseUntilMs } = await inspect(group, {}, { entries });
    expect(earlierReleaseUntilMs).to.equal(entries.at(-1)?.atMs);
    expect(events.at(-1)?.changes).to.deep.equal([
      { machine: 'group', member: null, from: 'Reconciling', to: 'Stable' },
    ]);
    const { moment } = await inspect(group, { event: events.at(-1)?.sequence }, { entries });
    expect(moment).to.deep.include({
      state: 'Stable',
      accuracy: 'unknown',
      memberStates: [],
      members: [],
    });
  });
});
