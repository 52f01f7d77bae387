import { expect } from 'chai';
import type { Profile } from '../../machines/model/profile.ts';
import type { GroupSettings } from '../../machines/model/settings.ts';
import { taskKeys } from '../../machines/model/task-list.ts';
import { assignDirectly } from '../support/assignors/assignment.ts';
import { fc } from '../support/fast-check.ts';
import { BalancedGroup, SAMPLE_MS, WINDOW_MS } from '../support/machines/balanced-group.ts';
import { DrainFixture } from '../support/machines/drain-fixture.ts';
import { times } from '../support/times.ts';

type Options = {
  readonly tasks?: number;
  /** The number of members in each process. Process `p0` has the members `m0.0`, `m0.1` and so on. */
  readonly threads?: readonly number[];
  readonly zones?: readonly string[];
  readonly profile?: Profile;
  readonly settings?: Partial<GroupSettings>;
};

/** A stateful group at its target. By default, the first two tasks of `m0.0` are hot. */
class Skewed extends BalancedGroup {
  readonly fixture: DrainFixture;
  readonly names: string[] = [];
  rateOf: (task: string) => number;

  constructor({ tasks = 12, threads = [1, 1, 1], zones, profile, settings }: Options = {}) {
    const fixture = new DrainFixture({ in: tasks, topology: 'T', ...(profile && { profile }) });
    const rackAwareAssignmentTags = zones ? ['zone'] : [];
    super(fixture.coordinator, { numWarmupReplicas: 2, rackAwareAssignmentTags, ...settings });
    this.fixture = fixture;
    fixture.coordinator.assignor = assignDirectly;
    threads.forEach((count, process) => {
      const clientTags = zones ? [{ key: 'zone', value: zones[process] ?? '' }] : [];
      for (let thread = 0; thread < count; thread++) {
        this.names.push(`m${process}.${thread}`);
        fixture.join(`m${process}.${thread}`, { processId: `p${process}`, with: { clientTags } });
      }
    });
    this.settle();
    const hot = this.placement['m0.0']?.slice(0, 2) ?? [];
    this.rateOf = (task) => (hot.includes(task) ? 20 : 2);
  }

  settle(): void {
    const { fixture, names } = this;
    // These members report no state on disk, so a move between threads takes a detour.
    for (let round = 0; round < 300; round++) {
      for (const name of names)
        fixture.heartbeat(name, 'told', { with: fixture.member(name).offsetReport(0) });
      const { state, offTarget } = fixture.group;
      if (state === 'Stable' && offTarget.size === 0) return;
      fixture.coordinator.advance(100);
    }
    throw new Error('The group does not reach its target');
  }

  async sample(count = 1, edit = (ends: Map<string, number>): unknown => ends): Promise<void> {
    for (let i = 0; i < count; i++) {
      this.settle();
      this.fixture.coordinator.advance(SAMPLE_MS);
      this.produce(this.rateOf);
      const ends = new Map(this.ends);
      edit(ends);
      await this.observe(ends);
    }
  }

  /** Lets more than `warmup.wait.max.ms` pass while no replica makes progress. */
  stall(): void {
    const { fixture, names } = this;
    for (let round = 0; round < 160; round++) {
      for (const name of names)
        fixture.heartbeat(name, 'told', { with: fixture.member(name).offsetReport(50_000) });
      fixture.coordinator.advance(5_000);
    }
  }

  get running(): Record<string, readonly string[]> {
    const { members } = this.fixture.group;
    return Object.fromEntries(
      Array.from(members, ([id, { assigned }]) => [id, taskKeys(assigned.active, Infinity)]),
    );
  }

  /** Returns the number of readings that lead to the next swap. */
  async readingsUntilSwap(): Promise<number> {
    const { length } = this.swaps;
    for (let count = 1; count <= 40; count++) {
      await this.sample();
      if (this.swaps.length > length) return count;
    }
    return Infinity;
  }

  /** For each task, the processes that have a replica in the target. */
  get replicas(): Map<string, string[]> {
    const { targets, members } = this.fixture.group;
    const replicas = new Map<string, string[]>();
    for (const [memberId, { active, standby }] of targets) {
      for (const task of [active, standby].flatMap((tasks) => taskKeys(tasks, Infinity)))
        replicas.set(task, [...(replicas.get(task) ?? []), members.get(memberId)?.processId ?? '']);
    }
    return replicas;
  }
}

describe('LoadBalancer', () => {
  it('swaps a hot task after one window, gives the rates, and warms both tasks up', async () => {
    const group = new Skewed({ tasks: 4, threads: [1, 1] });
    const before = group.placement;
    const [hot, cold] = [before['m0.0']?.[0], before['m1.0']?.[0]];
    const { groupEpoch } = group.fixture.group;
    expect(await group.readingsUntilSwap()).to.equal(6);
    expect(group.swaps[0]?.[0]).to.equal(
      `Load balancing swapped ${hot} (20 records/s) with ${cold} (2 records/s): the input of m0.0 was 40 records/s and that of m1.0 4 records/s, against a mean of 22 records/s; group epoch ${groupEpoch} -> ${groupEpoch + 1}`,
    );
    group.fixture.runWithLag(15_000, ...group.names);
    const { active, warmup } = group.fixture.member('m1.0').assigned;
    expect([taskKeys(active, 9), taskKeys(warmup, 9)]).to.deep.equal([before['m1.0'], [hot]]);
    expect(await group.readingsUntilSwap()).to.equal(Infinity);
  });

  const duringStall: Readonly<Record<string, (group: Skewed) => unknown>> = {
    'nothing else happens': () => {},
    'the coordinator fails over': ({ fixture }) => fixture.coordinator.failOver(),
    'the group opts out': ({ fixture: { coordinator } }) => {
      coordinator.settings = { ...coordinator.settings, loadWindowMs: 0 };
    },
  };
  for (const [title, disturb] of Object.entries(duringStall)) {
    it(`does not force a stalled swap if ${title}, and a rebalance abandons it`, async () => {
      const group = new Skewed({ tasks: 4, threads: [1, 1] });
      const before = group.placement;
      await group.readingsUntilSwap();
      group.stall();
      disturb(group);
      group.stall();
      expect(group.running).to.deep.equal(before);
      group.rebalance();
      group.stall();
      expect([group.placement, group.running]).to.deep.equal([before, before]);
      expect(group.fixture.group.offTarget.size).to.equal(0);
    });
  }

  it("still forces an assignor's move whose warm-up stalls", () => {
    const group = new Skewed({ tasks: 4, threads: [1] });
    group.names.push('m1.0');
    group.fixture.join('m1.0', { processId: 'p1' });
    group.stall();
    expect(group.running['m1.0']).to.have.length(2);
  });

  it('spreads hot tasks that have a thread each in one process', async () => {
    const group = new Skewed({ tasks: 4, threads: [2, 2] });
    const hot = ['m0.0', 'm0.1'].flatMap((name) => group.placement[name] ?? []);
    group.rateOf = (task) => (hot.includes(task) ? 20 : 2);
    await group.sample(20);
    expect(group.swaps).to.have.length(1);
    expect(group.swaps[0]?.[0]).to.contain('20 records/s and that of m1.0 2 records/s');
    expect(hot.flatMap((task) => group.replicas.get(task))).to.have.members(['p0', 'p1']);
  });

  const restarts: Readonly<Record<string, (group: Skewed) => unknown>> = {
    'an unknown offset': (group) => group.sample(1, (ends) => ends.delete('0_11')),
    'an offset that goes back': (group) => group.ends.set('0_11', -1_000),
    'a failover': (group) => group.fixture.coordinator.failOver(),
    'a rebalance': (group) => group.rebalance(),
    'a drain that is undone': ({ fixture }) => [fixture.drain('p2'), fixture.undrain('p2')],
    'new partitions': ({ fixture }) =>
      ['in', 'app-store-changelog'].map((topic) => fixture.coordinator.setTopic(topic, 15)),
    'a gap in the readings': ({ fixture }) => fixture.coordinator.advance(WINDOW_MS),
    'a change of the window': ({ fixture: { coordinator } }) => {
      coordinator.settings = { ...coordinator.settings, loadWindowMs: WINDOW_MS + 1 };
    },
  };
  for (const [title, disturb] of Object.entries(restarts)) {
    it(`starts the window again after ${title}`, async () => {
      const group = new Skewed();
      await group.sample(5);
      await disturb(group);
      expect(await group.readingsUntilSwap()).to.equal(6);
    });
  }

  it('waits for a whole window even if readings arrive more often', async () => {
    const group = new Skewed({ settings: { loadWindowMs: 3 * WINDOW_MS } });
    expect(await group.readingsUntilSwap()).to.equal(16);
  });

  const refusals: Readonly<Record<string, Options>> = {
    'the setting is off': { settings: { loadWindowMs: 0 } },
    'the assignor is balanced': { settings: { assignorName: 'balanced', assignorSelected: true } },
    'its custom assignor is missing': { settings: { assignorMissing: 'mine' } },
    'there are no warm-ups': { settings: { numWarmupReplicas: 0 } },
    'the profile is kafka': { profile: 'kafka' },
  };
  for (const [title, options] of Object.entries(refusals)) {
    it(`moves nothing if ${title}`, async () => {
      const group = new Skewed(options);
      await group.sample(8);
      expect(group.swaps).to.deep.equal([]);
    });
  }

  it('moves nothing for a tiny load, a burst or during a drain', async () => {
    const group = new Skewed();
    const skewed = group.rateOf;
    group.rateOf = (task) => skewed(task) / 10;
    await group.sample(8);
    group.rateOf = (task) => skewed(task) * 1_000;
    await group.sample(4);
    group.rateOf = () => 1_000;
    await group.sample(4);
    group.rateOf = skewed;
    group.fixture.drain('p2');
    await group.sample(8);
    expect(group.swaps).to.deep.equal([]);
  });

  it('drops a swap if the group changes during the search', async () => {
    const group = new Skewed();
    group.beforeDecision = () => group.rebalance();
    await group.sample(6);
    expect(group.swaps).to.deep.equal([]);
  });

  it('leaves swapped tasks in place for six windows', async () => {
    const group = new Skewed({ tasks: 4, threads: [1, 1] });
    for (const expected of [6, 6, 24]) {
      const hot = group.placement['m0.0'] ?? [];
      group.rateOf = (task) => (hot.includes(task) ? 20 : 2);
      expect(await group.readingsUntilSwap()).to.be.within(expected, expected + 1);
    }
  });

  it('ends under a noisy load, keeps replicas apart, and survives the assignor', async () => {
    let swaps = 0;
    const scenario = fc.record({
      threads: fc.array(fc.integer({ min: 1, max: 2 }), { minLength: 2, maxLength: 4 }),
      zones: fc.array(fc.constantFrom('a', 'b'), { minLength: 4, maxLength: 4 }),
      rates: fc.array(fc.constantFrom(20, 20, 50, 200), { minLength: 8, maxLength: 12 }),
      noise: fc.iterator(fc.noBias(fc.integer({ min: 70, max: 130 })), {
        minLength: Number.POSITIVE_INFINITY,
      }),
      numStandbyReplicas: fc.integer({ min: 0, max: 2 }),
      assignorName: fc.constantFrom('sticky', 'highly_available'),
    });
    const property = fc.property(scenario, async ({ threads, zones, rates, ...rest }) => {
      const { noise, ...settings } = rest;
      const options = { ...settings, assignorSelected: true };
      const group = new Skewed({ tasks: rates.length, threads, zones, settings: options });
      group.rateOf = (task) =>
        ((rates[Number(task.slice(2))] ?? 0) * Number(noise.next().value)) / 100;
      const countZones = (processIds: readonly string[] = []) =>
        new Set(processIds.map((id) => zones[Number(id.slice(1))])).size;
      const seen = new Set([JSON.stringify(group.placement)]);
      for (let before = group.replicas; (await group.readingsUntilSwap()) < Infinity; swaps++) {
        const { placement, replicas } = group;
        expect(seen).not.to.include(JSON.stringify(placement));
        seen.add(JSON.stringify(placement));
        for (const [task, processIds] of replicas) {
          expect(new Set(processIds).size).to.equal(before.get(task)?.length);
          expect(countZones(processIds)).to.be.at.least(countZones(before.get(task)));
        }
        group.settle();
        group.rebalance();
        group.settle();
        expect(group.placement).to.deep.equal(placement);
        before = group.replicas;
      }
    });
    await fc.assert(property, { numRuns: times(10) });
    expect(swaps).to.be.at.least(5);
  });
});
