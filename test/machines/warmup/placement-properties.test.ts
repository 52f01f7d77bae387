import { expect } from 'chai';
import { hasTask } from '../../../machines/model/task-list.ts';
import { ROLES } from '../../../machines/model/tasks.ts';
import { fc } from '../../support/fast-check.ts';
import { times } from '../../support/times.ts';
import { PlacementFixture } from '../../support/warmup/placement-fixture.ts';
import { NOT_STARTED, readReports, readRoles } from '../../support/warmup/refiner.ts';

const NAMES = ['A', 'B', 'C'];
const ROUND_MS = 20_000;
const WAIT_MAX_MS = 3 * ROUND_MS;

const offset = fc.constantFrom(0n, 1000n, 1000n, 50_000n, 90_000n, 90_000n, 2n ** 62n, NOT_STARTED);
const report = fc.option(fc.tuple(offset, fc.option(offset, { nil: undefined })), {
  nil: undefined,
});
/** What a member reports for 0_1 in each role and without one, however long it has restored. */
const claims = fc.record({ active: report, standby: report, warmup: report, none: report });

/** The members that have 0_1 as an active task and as a standby. */
const placement = fc.shuffledSubarray(NAMES, { minLength: 2, maxLength: 2 });
const targetsOf = ([owner, standby]: readonly string[]): Record<string, string> =>
  Object.fromEntries(
    NAMES.map((name) => [name, name === owner ? '0:[0-1]' : name === standby ? '[]|0:[1]' : '[]']),
  );

describe('placement with wrong offsets', () => {
  it('always has an owner for a task, and comes to rest on the target', async () => {
    await fc.assert(
      fc.property(
        fc.tuple(placement, placement),
        fc.tuple(claims, claims, claims),
        fc.boolean(),
        fc.constantFrom<bigint | 'unknown' | undefined>(undefined, 'unknown', 50_000n, 90_000n),
        ([from, to], claimsByMember, usesPlacementRules, end) => {
          const fixture = new PlacementFixture({ usesPlacementRules }).start(targetsOf(from));
          const { coordinator } = fixture;
          const { coordinatorSettings } = coordinator;
          coordinator.coordinatorSettings = {
            ...coordinatorSettings,
            warmupWaitMaxMs: WAIT_MAX_MS,
          };
          if (end !== undefined) fixture.enableMeasurements();
          const has = (name: string, role: (typeof ROLES)[number]) =>
            hasTask(fixture.member(name).assigned[role], '0', 1);
          fixture.targets = targetsOf(to);
          fixture.heartbeat('A', 'told', { with: { rackId: 'changed' } });
          for (let round = 0, quietRounds = 0; quietRounds * ROUND_MS < 3 * WAIT_MAX_MS; round++) {
            expect(round, 'rounds until the epoch stops changing').to.be.below(80);
            const { length } = coordinator.log;
            NAMES.forEach((name, i) => {
              const role = ROLES.find((candidate) => has(name, candidate)) ?? 'none';
              const text = claimsByMember[i]?.[role]?.filter((value) => value !== undefined);
              const fields = readReports(text && `0_1:${text.join('/')}`);
              fixture.heartbeat(name, 'told', { with: fields });
            });
            if (end !== undefined && coordinator.changelogQuery) fixture.measure(end);
            fixture.coordinator.advance(ROUND_MS);
            for (const name of [...NAMES, ...NAMES]) fixture.heartbeat(name, 'told');
            if (coordinator.entry.group?.state === 'Stable')
              expect(NAMES.filter((name) => has(name, 'active'))).to.have.length(1);
            quietRounds = coordinator.log.length === length ? quietRounds + 1 : 0;
          }
          for (const name of NAMES)
            expect(fixture.member(name).assigned).to.deep.equal(readRoles(fixture.targets[name]));
        },
      ),
      { numRuns: times(15) },
    );
  });
});
