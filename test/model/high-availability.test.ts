import { expect } from 'chai';
import type { Lease } from '../../src/ha/ownership/lease.ts';
import { DURABLE_STEPS } from '../support/ha-simulation/faults.ts';
import type { Violation } from '../support/ha-simulation/invariants.ts';
import { randomRun } from '../support/ha-simulation/random-run.ts';
import type { Mutation } from '../support/ha-simulation/world.ts';
import { isReplay, seeds } from '../support/seeds.ts';

const SEED_COUNT = 100;
/** About one seed in fifty exposes the rarest mutant, and the search stops at the first. */
const MUTANT_SEEDS_MAX = 1_000;
const HOUR_MS = 3_600_000;

const MUTANTS: readonly { fence: string; violation: Violation; mutate: Mutation }[] = [
  {
    fence: 'the producer epoch',
    violation: 'lost change',
    mutate({ id, storeClient }) {
      Object.assign(storeClient.names, { shardTransaction: (shard: number) => `${id}-${shard}` });
    },
  },
  {
    fence: 'the lease',
    violation: 'two task owners',
    mutate({ ownership }) {
      const lease = ownership.lease as Lease;
      const extendTo = lease.extendTo.bind(lease);
      lease.extendTo = (endMs) => extendTo(endMs + HOUR_MS);
    },
  },
  {
    fence: 'placeholder confirmation',
    violation: 'stale commit',
    mutate({ groups }) {
      groups.confirm = async () => {};
    },
  },
  {
    fence: 'a new identity after a commit in doubt',
    violation: 'stale commit',
    mutate({ placeholders }) {
      placeholders.replaceIdentity = () => {};
    },
  },
];

describe('several instances under random faults', () => {
  it('never share a task, lose an acknowledged change or accept a stale commit, and recover', async () => {
    const injected = new Set<string | undefined>();
    for (const seed of seeds(SEED_COUNT)) {
      const { violations, faults } = await randomRun('instances', seed);
      expect([...violations], [`TEST_SEED=${seed}`, ...faults].join('\n')).to.deep.equal([]);
      for (const fault of faults) injected.add(fault.split(':')[0]);
    }
    if (!isReplay)
      expect([...injected]).to.include.members(DURABLE_STEPS.map((step) => `crash after ${step}`));
  });

  it('behave identically for the same seed', async () => {
    expect(await randomRun('migration', 1)).to.deep.equal(await randomRun('migration', 1));
  });

  for (const { fence, violation, mutate } of isReplay ? [] : MUTANTS) {
    it(`report "${violation}" without ${fence}`, async () => {
      for (const seed of seeds(MUTANT_SEEDS_MAX)) {
        if ((await randomRun('instances', seed, mutate)).violations.has(violation)) return;
      }
      expect.fail('No seed found the violation');
    });
  }
});
