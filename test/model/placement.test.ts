import { expect } from 'chai';
import { receiverOf } from '../../machines/handover/receivers.ts';
import type { ExceptionId, Excuses } from '../support/exceptions.ts';
import { IS_EXTENDED } from '../support/extended.ts';
import { isReplay, seeds } from '../support/seeds.ts';
import { describeExcuses, ExcuseBudget } from './excuse-budget.ts';
import { Cluster } from './placement/cluster.ts';
import { PlacementChecker } from './placement/placement-checker.ts';
import {
  DISTURBANCES,
  type EventKind,
  type Family,
  generateScenario,
  generateSimpleScenario,
  takeoverAfter,
} from './placement/scenario.ts';
import { type Result, simulateOrThrow } from './placement/simulate.ts';
import { ACCEPTABLE_LAG } from './placement/stream-thread.ts';

/** For each family, the number of scenarios and what they must put to the test. */
const RUNS: readonly (readonly [Family, number, readonly (keyof Result['coverage'])[]])[] = [
  ['planned', 8, ['handovers', 'drainHandovers', 'safeProcesses']],
  ['restarts', 10, []],
  ['drains', 8, ['drainHandovers', 'safeProcesses']],
  ['stalls', 6, ['handovers', 'drainHandovers']],
  ['faults', 18, ['handovers', 'drainHandovers', 'safeProcesses']],
  ['lies', 10, ['safeProcesses']],
  ['threads', 20, ['handovers', 'threadMoves']],
  ['outages', 14, ['handovers', 'drainHandovers', 'safeProcesses']],
  ['takeovers', 6, ['exemptions']],
  ['departures', 3, ['handovers']],
  ['zones', 12, ['takeoversAfterDisturbance']],
];

/** Each budget is the count that the test printed when it was set, plus at most a quarter. */
const EXCUSE_BUDGETS: Record<Family, Excuses> = {
  planned: { overtakenStandby: 3 },
  restarts: { needlessDetour: 3, standalone: 4 },
  drains: { memberDown: 32, overtakenStandby: 2 },
  stalls: { overtakenStandby: 2, warmupTimeout: 3 },
  faults: { memberDown: 33, standalone: 3, warmupTimeout: 3 },
  rules: {},
  lies: { memberDown: 23 },
  threads: { standalone: 7, standbyMadeWay: 10, warmupTimeout: 7 },
  outages: { memberDown: 55, removedMemberRuns: 8, sessionTimeout: 12, standalone: 3 },
  takeovers: {
    memberDown: 10,
    overtakenStandby: 5,
    removedMemberRuns: 5,
    sessionTimeout: 3,
    standbyMadeWay: 2,
    takeoverTimeout: 3,
  },
  departures: {},
  zones: { memberDown: 12, removedMemberRuns: 34, standbyMadeWay: 2, takeoverTimeout: 42 },
};

/** The budgets for missing standbys, which are set in the same way. */
const STANDBY_BUDGETS: Partial<Record<Family, Excuses>> = {
  restarts: { memberDown: 60 },
  drains: { memberDown: 68 },
  stalls: { stalledStandby: 2, warmupTimeout: 2 },
  faults: { memberDown: 84 },
  threads: { memberDown: 25, standalone: 2 },
  outages: { memberDown: 89 },
  takeovers: { memberDown: 32 },
  departures: { memberDown: 15 },
  zones: { memberDown: 57 },
};

describe('placement model', () => {
  for (const [family, count, covered] of RUNS) {
    const list = seeds(IS_EXTENDED ? 10 * count : count);
    it(`keeps the promises and converges in ${list.length} scenarios of the family "${family}"`, function () {
      if (IS_EXTENDED) this.timeout(600_000);
      const budget = new ExcuseBudget(count, EXCUSE_BUDGETS[family]);
      const standbyBudget = new ExcuseBudget(count, STANDBY_BUDGETS[family] ?? {});
      const results = list.map((seed) => {
        const result = simulateOrThrow(generateScenario(family, seed));
        budget.add(seed, result.excuses);
        standbyBudget.add(seed, result.standbyExcuses);
        return result;
      });
      console.log(`      ${describeExcuses(budget.total)}`);
      console.log(`      missing standbys ${describeExcuses(standbyBudget.total)}`);
      budget.check();
      standbyBudget.check();
      for (const name of isReplay ? [] : covered) {
        const total = results.reduce((sum, { coverage }) => sum + coverage[name], 0);
        expect(total, name).to.be.at.least(5);
      }
    });
  }

  for (const [id, title, family, seed] of [
    ['standbyMadeWay', 'an owner whom the next target replaces', 'planned', 867_276_638],
    ['standbyMadeWay', 'a slow assignor run that chooses a sibling', 'drains', 307_904_081],
    ['standbyMadeWay', 'a cancelled move in standalone mode', 'faults', 345],
    ['overtakenStandby', 'a standby between two threads', 'planned', 3],
    ['overtakenStandby', 'such a standby in a drain', 'stalls', 340_874_495],
    ['replacedThreadReturns', 'a restart just after a replaced thread', 'departures', 912_000_020],
    ['needlessDetour', 'stores on disk beside an expired changelog', 'restarts', 1_063_398_538],
    ['needlessWarmup', 'a process that returns with its disk', 'restarts', 12],
    ['warmupTimeout', 'a replica that a busy changelog outpaces', 'stalls', 276],
    ['warmupTimeout', 'a standby whose replacement is outpaced', 'stalls', 307_904_252],
    ['standalone', 'a standby released for a slow replica', 'drains', 1_063_398_542],
    ['standalone', 'a stalled replica that resumes during its handover', 'stalls', 1_063_398_564],
    ['standalone', 'a restoration after a misjudged handover', 'stalls', 307_904_174],
    ['standalone', 'a pause beside a misjudged task', 'planned', 307_904_188],
    ['standalone', 'a standby released during an unseen restoration', 'outages', 279_832_743],
    ['standalone', 'a copy closed after a slightly misjudged handover', 'threads', 237_831_672],
    ['standalone', 'a standby released beside an expired changelog', 'stalls', 785_320_107],
  ] as const satisfies readonly (readonly [ExceptionId, string, Family, number])[]) {
    it(`counts ${id} for ${title}`, () => {
      expect(simulateOrThrow(generateScenario(family, seed)).excuses).to.have.property(id);
    });
  }

  it('removes a process that is cut off for 20 s only at a disconnect timeout that was set', () => {
    const cutOff = takeoverAfter('cutOff', 20_000);
    const scenario = { ...generateSimpleScenario('outages', 1), ...cutOff, isStatic: false };
    expect(simulateOrThrow(scenario).excuses).to.have.property('disconnectTimeout');
    const byDefault = simulateOrThrow({ ...scenario, hasDefaultDisconnectTimeout: true });
    expect(byDefault.excuses).to.deep.equal({});
  });

  for (const family of ['faults', 'outages'] as const) {
    it(`keeps the promises with the default disconnect timeout in the family "${family}"`, () => {
      for (const seed of seeds(4))
        simulateOrThrow({ ...generateScenario(family, seed), hasDefaultDisconnectTimeout: true });
    });
  }

  it('counts redirectedHandover for a handover that gets another receiver', () => {
    const scenario = { ...generateScenario('planned', 307_904_283), seed: 55 };
    expect(simulateOrThrow(scenario).excuses).to.have.property('redirectedHandover');
  });

  it('counts stalledStandby once for a copy that falls behind on a stalled process', () => {
    const { standbyExcuses } = simulateOrThrow(generateScenario('stalls', 1));
    expect(standbyExcuses).to.deep.equal({ stalledStandby: 1 });
  });

  for (const how of ['kill', 'leave'] as const) {
    it(`warms up again if a static receiver restarts without its in-memory state (${how})`, () => {
      const cluster = new Cluster({
        ...generateSimpleScenario('planned', 1),
        assignor: 'sticky',
        isGateway: true,
        isStatic: true,
        standbys: 0,
        threads: 1,
        stores: [{ isPersistent: false, changelog: 'plain' }],
        changelogs: [0, 1].map(() => ({ records: 60_000, recordsPerSecond: 0 })),
      });
      const checker = new PlacementChecker(cluster);
      const runUntil = (isDone: () => boolean): void => {
        for (let ticks = 0; !isDone(); ticks++) {
          expect(ticks).to.be.below(1000);
          cluster.tick();
          checker.check();
        }
      };
      cluster.start();
      runUntil(() => cluster.nowMs >= 60_000);
      const receiver = cluster.start();
      runUntil(() => {
        const { group, transient } = cluster.coordinator.entry;
        const receives = (task: string) => group && receiverOf({ group, transient }, task);
        return ['0_0', '0_1'].some(receives);
      });
      cluster.stop(receiver, how);
      const [successor] = cluster.start(receiver).threads;
      runUntil(() => [0, 1].some((task) => cluster.ownerOf(task) === successor));
      expect(checker.promises.excuses).to.deep.equal({});
    });
  }

  it('hands over without a pause when a drain gives one thread 18 warm-ups', () => {
    const { excuses, coverage } = simulateOrThrow({
      ...generateSimpleScenario('planned', 1),
      assignor: 'sticky',
      isGateway: true,
      processes: 1,
      threads: 1,
      standbys: 0,
      drainWarmupsMax: 20,
      changelogs: Array.from({ length: 18 }, () => ({ records: 30_000, recordsPerSecond: 4 })),
      events: [
        { kind: 'add', choice: 0, downtimeMs: 0, gapMs: 2000 },
        { kind: 'retire', choice: 0, downtimeMs: 0, gapMs: 'untilSettled' },
      ],
    });
    expect(excuses).to.deep.equal({});
    expect(coverage.drainHandovers).to.be.at.least(18);
  });

  describe('with a takeover timeout', () => {
    function outcomeOf(kind: EventKind, downtimeMs: number): object {
      const { coverage, excuses } = simulateOrThrow({
        ...generateSimpleScenario('takeovers', 1),
        ...takeoverAfter(kind, downtimeMs),
      });
      return { takeovers: coverage.takeovers, exemptions: coverage.exemptions, excuses };
    }

    it('counts takeoverTimeout for a frozen process, which then rejoins', () => {
      const excuses = { takeoverTimeout: 1, removedMemberRuns: 1 };
      expect(outcomeOf('freeze', 14_000)).to.deep.equal({ takeovers: 1, exemptions: 0, excuses });
    });

    it('counts standbyWait for each task that lacks a standby after a host has failed', () => {
      const excuses = { standbyWait: 3 };
      expect(outcomeOf('hostFailure', 0)).to.deep.equal({ takeovers: 1, exemptions: 0, excuses });
    });

    it('takes over large tasks without a standby', () => {
      const scenario = {
        ...generateScenario('zones', 2),
        ...takeoverAfter('freeze', 14_000),
        standbys: 0,
      };
      expect(simulateOrThrow(scenario).coverage.takeoversWithoutStandby).to.equal(1);
    });

    it('returns the tasks to their disk after every crash of a loop', () => {
      const tasks = Array.from({ length: 12 }, (_, task) => task);
      const cluster = new Cluster({
        ...generateSimpleScenario('zones', 1),
        assignor: 'sticky',
        hasSlowRuns: false,
        takeoverTimeoutMs: 4_000,
        standbys: 0,
        threads: 2,
        changelogs: tasks.map(() => ({ records: 1_000_000, recordsPerSecond: 20 })),
      });
      const run = (durationMs: number): void => {
        for (const endMs = cluster.nowMs + durationMs; cluster.nowMs < endMs;) cluster.tick();
      };
      const isPaused = (task: number) =>
        cluster.ownerOf(task)?.tasks.get(task)?.runningSinceMs === undefined;
      let [victim = expect.fail()] = Array.from({ length: 4 }, () => cluster.start());
      run(450_000);
      for (let crash = 1; crash <= 5; crash++) {
        cluster.stop(victim, 'kill');
        run(8_000);
        victim = cluster.start(victim);
        run(6_000);
        expect(tasks.filter(isPaused), `after crash ${crash}`).to.deep.equal([]);
      }
    });

    it('counts the doubled timeout of a process that freezes again, and demands its takeover', () => {
      const scenario = {
        ...generateSimpleScenario('takeovers', 1),
        ...takeoverAfter('freeze', 20_000),
      };
      const events = [...scenario.events, ...scenario.events];
      expect(simulateOrThrow({ ...scenario, events }).coverage).to.include({
        takeovers: 2,
        doubledTimeouts: 1,
      });
    });

    for (const kind of DISTURBANCES) {
      it(`keeps a process that returns late from the disturbance "${kind}"`, () => {
        expect(outcomeOf(kind, 500)).to.deep.equal({ takeovers: 0, exemptions: 1, excuses: {} });
      });
    }
  });

  it('pauses a task for at most 5 s if a crash suspends a warm-up that is nearly caught up', () => {
    const cluster = new Cluster({
      ...generateSimpleScenario('planned', 1),
      assignor: 'sticky',
      isGateway: true,
      isStatic: false,
      hasSlowRuns: false,
      standbys: 0,
      threads: 1,
      changelogs: [0, 1].map(() => ({ records: 200_000, recordsPerSecond: 0 })),
    });
    const runUntil = (isDone: () => boolean): number => {
      const startMs = cluster.nowMs;
      while (!isDone()) {
        expect(cluster.nowMs - startMs).to.be.below(300_000);
        cluster.tick();
      }
      return cluster.nowMs - startMs;
    };
    const isRunning = (task: number) =>
      cluster.ownerOf(task)?.tasks.get(task)?.runningSinceMs !== undefined;
    const [holder, other] = [cluster.start(), cluster.start()];
    runUntil(() => [0, 1].every(isRunning));
    const task = cluster.ownerOf(0)?.process === holder ? 0 : 1;
    const receiver = cluster.start();
    runUntil(() => cluster.group?.members.size === 3);
    cluster.setDraining(holder, true);
    runUntil(() => cluster.lagOn(receiver, task) <= 15_000);
    cluster.stop(other, 'leave');
    runUntil(() => !isRunning(task));
    expect(cluster.lagOn(receiver, task)).to.be.within(1, ACCEPTABLE_LAG);
    expect(runUntil(() => isRunning(task))).to.be.at.most(5_000);
  });
});
