import { fc } from '../support/fast-check.ts';
import type { TaskReport } from '../support/machines/simulated-member.ts';
import { times } from '../support/times.ts';
import { RandomHistory } from './random-history.ts';
import type { Step } from './random-steps.ts';

/**
 * To replay a failure, pass the seed and path that it printed, for example
 * `TEST_REPLAY='{"seed":1,"path":"3:1"}'`.
 */
const REPLAY: { readonly seed?: number; readonly path?: string } = JSON.parse(
  process.env['TEST_REPLAY'] ?? '{}',
);
/** Set `TEST_HISTORIES` to run more histories. */
const HISTORIES = Number(process.env['TEST_HISTORIES'] ?? times(15));

const memberIndex = fc.nat({ max: 6 });
const lost = fc.boolean();

function stepOfKind<K extends Step['kind']>(...kinds: readonly K[]): fc.Arbitrary<{ kind: K }> {
  return fc.record({ kind: fc.constantFrom(...kinds) });
}

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 14,
    arbitrary: fc.record({
      kind: fc.constant('heartbeat' as const),
      memberIndex,
      report: fc.constantFrom<TaskReport>('silent', 'told', 'told', 'all'),
      lost,
    }),
  },
  { weight: 8, arbitrary: stepOfKind('tick') },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('join' as const), memberIndex, lost }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constantFrom('leave', 'commit'), memberIndex }) },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('advanceClock' as const),
      ms: fc.nat({ max: 30_000 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('failAppend' as const),
      error: fc.constantFrom('NOT_ENOUGH_REPLICAS', 'KAFKA_STORAGE_ERROR', 'MESSAGE_TOO_LARGE'),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant('standbys' as const), count: fc.nat({ max: 1 }) }),
  },
  { weight: 3, arbitrary: stepOfKind('holdLog', 'releaseLog', 'releaseLog') },
  { weight: 3, arbitrary: stepOfKind('holdRuns', 'releaseRuns', 'releaseRuns', 'failRun') },
  { weight: 2, arbitrary: stepOfKind('addPartition', 'deleteSource', 'delete', 'restart') },
  {
    weight: 3,
    arbitrary: stepOfKind(
      'toggleExtraTopic',
      'toggleExtraTopic',
      'holdSearches',
      'releaseSearches',
      'failSearches',
    ),
  },
);

const history = fc.record({
  steps: fc.array(step, { minLength: 5, maxLength: 60 }),
  delayMs: fc.constantFrom(0, 0, 3000),
  intervalMs: fc.constantFrom(0, 0, 1000),
  warmups: fc.constantFrom(0, 2),
  rotateTasks: fc.boolean(),
});

for (const profile of ['kip', 'kafka'] as const) {
  describe(`coordinator invariants, profile ${profile}`, () => {
    it('hold throughout random histories with faults, after which every group converges', () =>
      fc.assert(
        fc.property(history, async ({ steps, ...options }) => {
          const run = await new RandomHistory({ profile, ...options }).start();
          for (const nextStep of steps) await run.play(nextStep);
          await run.converge();
        }),
        { numRuns: HISTORIES, ...REPLAY },
      )).timeout(60_000 + HISTORIES * 200);
  });
}
