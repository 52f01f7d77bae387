import { expect } from 'chai';
import type { ExceptionId, Excuses } from '../support/exceptions.ts';
import {
  DIRECT_FAULTS,
  DURABLE_STEPS,
  INSTANCE_FAULTS,
  MEMBER_FAULTS,
  METADATA_FAULTS,
  PEER_FAULTS,
  TOPIC_FAULTS,
} from '../support/ha-simulation/faults.ts';
import { TOPIC_ROLES } from '../support/ha-simulation/parameters.ts';
import { describeFailure, randomRun, type Scenario } from '../support/ha-simulation/random-run.ts';
import { isReplay, seeds } from '../support/seeds.ts';
import { describeExcuses, ExcuseBudget } from './excuse-budget.ts';

/** Each scenario's seeds must reach these steps between them. */
const SCENARIOS: readonly { scenario: Scenario; seedCount: number; steps: readonly string[] }[] = [
  {
    scenario: 'instances',
    seedCount: 50,
    steps: [
      ...Object.keys(INSTANCE_FAULTS),
      ...DURABLE_STEPS.map((step) => `crash after ${step}`),
      'transaction committed',
      'transaction committed late',
      'transaction aborted',
      'transaction timed out',
      'fetch during a transaction',
    ],
  },
  {
    scenario: 'relay',
    seedCount: 30,
    steps: [
      ...Object.keys(PEER_FAULTS),
      'relayed OffsetCommit',
      'relayed TxnOffsetCommit',
      'instance excluded',
      'read ahead',
      'request relayed',
      'request lost',
      'request unavailable',
    ],
  },
  {
    scenario: 'members',
    seedCount: 30,
    steps: Object.keys(MEMBER_FAULTS),
  },
  {
    scenario: 'migration',
    seedCount: 50,
    steps: [
      'takeover completed',
      'hand_back completed',
      'load in phase TakingOver',
      'load in phase HandingBack',
    ],
  },
  {
    scenario: 'direct',
    seedCount: 40,
    steps: [
      ...Object.keys(DIRECT_FAULTS),
      'identity inherited',
      'identity kept',
      ...['OffsetCommit', 'TxnOffsetCommit'].flatMap((api) => [
        `direct ${api} accepted`,
        `direct ${api} rejected`,
      ]),
    ],
  },
  {
    scenario: 'topics',
    seedCount: 60,
    steps: [
      ...Object.keys({ ...TOPIC_FAULTS, ...METADATA_FAULTS }),
      ...TOPIC_ROLES.flatMap((role) => [`stop for a lost ${role}`, `refusal for a lost ${role}`]),
      ...['through Headgate', 'on the brokers', 'accept'].map((route) => `way out: ${route}`),
      'planned loss',
      'topic omitted',
      'deleted topic reported',
      'changelog created again',
      'repartition created again',
      'direct OffsetCommit accepted',
    ],
  },
];

/** Each budget is the count that the test printed when it was set, plus at most a quarter. */
const EXCUSE_BUDGETS: Record<Scenario, Excuses> = {
  instances: { removedMemberRuns: 50, revocationTimeout: 3, sessionTimeout: 73 },
  relay: { disconnectTimeout: 1, removedMemberRuns: 30, sessionTimeout: 35 },
  members: {
    disconnectTimeout: 4,
    removedMemberRuns: 32,
    revocationTimeout: 2,
    sessionTimeout: 54,
  },
  migration: { removedMemberRuns: 40, revocationTimeout: 3, sessionTimeout: 26 },
  direct: {
    lateClassicRequest: 3,
    removedMemberRuns: 38,
    sessionTimeout: 52,
    silentDirectGroup: 10,
  },
  topics: {
    disconnectTimeout: 1,
    removedMemberRuns: 1,
    revocationTimeout: 3,
    sessionTimeout: 12,
    silentDirectGroup: 22,
    topicsNotReady: 2,
    unknownStop: 8,
  },
};

describe('several instances under random faults', () => {
  for (const { scenario, seedCount, steps } of SCENARIOS) {
    it(`keep their guarantees and recover in the scenario "${scenario}"`, async () => {
      const reached = new Set<string>();
      const budget = new ExcuseBudget(seedCount, EXCUSE_BUDGETS[scenario]);
      for (const seed of seeds(seedCount)) {
        const run = await randomRun({ scenario }, seed);
        if (run.violations.size > 0)
          expect.fail(`${describeFailure(run)}\nReplay this run with TEST_SEED=${seed}.`);
        budget.add(seed, run.excuses);
        for (const step of run.steps) reached.add(step);
      }
      console.log(`      ${describeExcuses(budget.total)}`);
      budget.check();
      if (!isReplay) expect(steps.filter((step) => !reached.has(step))).to.deep.equal([]);
    });
  }

  for (const [id, scenario, fault, seed] of [
    ['lateLeave', 'instances', ['resubscription', 'reset connections'], 1794],
    // The member has reconnected, but has yet to repeat its first heartbeat.
    ['lateLeave', 'instances', ['resubscription', 'reset connections'], 509],
    ['lateClassicRequest', 'migration', ['late heartbeats', 'late commits'], 32],
    ['forgottenReader', 'topics', ['lost input', 'blank broker and failover'], 6],
    ['commitDuringMigration', 'migration', ['late heartbeats', 'late commits'], 1411],
  ] as const satisfies readonly (readonly [ExceptionId, Scenario, readonly string[], number])[]) {
    it(`count ${id} after ${fault.join(' and ')} (seed ${seed})`, async () => {
      const { violations, excuses } = await randomRun({ scenario, fault }, seed);
      expect([...violations]).to.deep.equal([]);
      expect(excuses).to.have.property(id);
    });
  }

  it('lose no commit if a receiver falls silent while its commit is late', async () => {
    const plan = { scenario: 'relay', fault: ['outbound partition', 'late commits'] } as const;
    for (const seed of seeds(5))
      expect([...(await randomRun(plan, seed)).violations], `seed ${seed}`).to.deep.equal([]);
  });

  it('behave identically for the same seed', async () => {
    const run = () => randomRun({ scenario: 'migration' }, 1);
    expect(await run()).to.deep.equal(await run());
  });
});
