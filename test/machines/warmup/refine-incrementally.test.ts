import { expect } from 'chai';
import fc from 'fast-check';
import type { RefinerMember } from '../../../machines/model/movement-index.ts';
import {
  type RefinerInput,
  type RefinerResult,
  refineIncrementally,
} from '../../../machines/warmup/refine.ts';
import { isReportRelevant } from '../../../machines/warmup/relevant-reports.ts';
import { times } from '../../support/times.ts';
import { materialize, refineWithState } from '../../support/warmup/refiner.ts';
import { groupSpec, inputOf, LAG, PROCESSES } from '../../support/warmup/refiner-states.ts';

const NOT_STARTED = 2n ** 63n - 1n;

const offsetList = (...offsets: readonly bigint[]) =>
  fc.uniqueArray(
    fc.record({
      subtopologyId: fc.constantFrom('0', '0', '0', '1'),
      partition: fc.nat({ max: 2 }),
      offset: fc.constantFrom(...offsets),
    }),
    {
      selector: ({ subtopologyId, partition }) => `${subtopologyId}_${partition}`,
      maxLength: 4,
    },
  );
const offsets = offsetList(0n, 50n, 5_000n, 9_950n, 10_000n, NOT_STARTED);
const ends = offsetList(10_000n, NOT_STARTED, NOT_STARTED);

/** Generates a member's report, optionally followed by a refinement. */
const event = fc.record({
  member: fc.nat({ max: PROCESSES.length - 1 }),
  taskOffsets: offsets,
  taskEndOffsets: ends,
  reportsOffsets: fc.constantFrom<RefinerMember['reportsOffsets']>('yes', 'yes', 'no'),
  afterMs: fc.constantFrom(0, 1_000, 10_000, 80_000, 600_000),
  shouldRefine: fc.constantFrom(true, true, false),
});
type Event = typeof event extends fc.Arbitrary<infer T> ? T : never;

/** The state that the coordinator keeps between refinements. */
type Cache = {
  readonly input: RefinerInput;
  readonly refined: RefinerResult;
  /** The members that have sent a relevant report since the last refinement. */
  readonly reporters: ReadonlyMap<string, RefinerMember>;
};

function applyReport(cache: Cache, { member, afterMs, ...report }: Event): Cache {
  const { input, refined } = cache;
  const nowMs = input.nowMs + afterMs;
  const before = input.members[member];
  if (before === undefined) throw new Error('Member index out of range');
  const { taskOffsets, taskEndOffsets, reportsOffsets } = report;
  const after = {
    ...before,
    taskOffsets,
    taskEndOffsets,
    reportsOffsets,
    reportedAtMs: nowMs,
  };
  const { state } = refined;
  const isRelevant = state !== undefined && isReportRelevant(state.index, before, after, LAG);
  const reporters = new Map(cache.reporters);
  if (isRelevant || reporters.has(before.memberId)) reporters.set(before.memberId, after);
  return {
    input: { ...input, nowMs, members: input.members.with(member, after) },
    refined,
    reporters,
  };
}

function refineAndCompare({ input, refined, reporters }: Cache): Cache {
  const { state, refinement } = refined;
  const full = refineWithState({ ...input, waits: refinement.waits });
  const hasExpired = input.nowMs >= refinement.expiresAtMs;
  if (state === undefined || (reporters.size === 0 && !hasExpired)) {
    expect(materialize(full.refinement)).to.deep.equal(materialize(refinement));
    return { input, refined, reporters };
  }
  const incremental = refineIncrementally({ refinement, state }, [...reporters.values()], input);
  expect(incremental && materialize(incremental.refinement)).to.deep.equal(
    materialize(full.refinement),
  );
  return { input, refined: incremental ?? full, reporters: new Map() };
}

describe('refineIncrementally()', () => {
  it('matches a full refinement after any sequence of reports and delays (WU-2)', () => {
    const seen = new Set<string>();
    fc.assert(
      fc.property(groupSpec, fc.array(event, { minLength: 1, maxLength: 12 }), (spec, events) => {
        // Exclude tasks that have neither a holder nor a target owner.
        const subtopologies = [
          { subtopologyId: '0', taskCount: spec.tasks.length, stateful: true },
        ];
        const input = { ...inputOf(spec), subtopologies };
        let cache: Cache = { input, refined: refineWithState(input), reporters: new Map() };
        for (const nextEvent of events) {
          cache = applyReport(cache, nextEvent);
          if (nextEvent.shouldRefine) cache = refineAndCompare(cache);
          for (const move of cache.refined.refinement.moves) {
            seen.add(move.kind === 'staged' ? move.warming : move.reason);
          }
        }
      }),
      { numRuns: times(700) },
    );
    expect(seen).to.include.keys('warmup', 'standby', 'noRoom', 'unheard');
    expect(seen).to.include.keys('caughtUp', 'atRest', 'waited', 'neverReports', 'onDisk', 'cold');
  });
});
