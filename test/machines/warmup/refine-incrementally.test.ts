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
import { plain, refinedSoundly } from '../../support/warmup/refiner.ts';
import { inputOf, LAG, PROCESSES, start } from '../../support/warmup/refiner-states.ts';

const NOT_STARTED = 2n ** 63n - 1n;

const saying = (...offsets: readonly bigint[]) =>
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
const offsets = saying(0n, 50n, 5_000n, 9_950n, 10_000n, NOT_STARTED);
const ends = saying(10_000n, NOT_STARTED, NOT_STARTED);

/** Generates a member's report, optionally followed by a refinement. */
const event = fc.record({
  member: fc.nat({ max: PROCESSES.length - 1 }),
  taskOffsets: offsets,
  taskEndOffsets: ends,
  reportsOffsets: fc.constantFrom<RefinerMember['reportsOffsets']>('yes', 'yes', 'no'),
  afterMs: fc.constantFrom(0, 1_000, 10_000, 80_000, 600_000),
  isAskedFor: fc.constantFrom(true, true, false),
});
type Event = typeof event extends fc.Arbitrary<infer T> ? T : never;

/** The state that the coordinator keeps between refinements. */
type Kept = {
  readonly input: RefinerInput;
  readonly refined: RefinerResult;
  /** The members that have sent a relevant report since the last refinement. */
  readonly reporters: ReadonlyMap<string, RefinerMember>;
};

function hear(kept: Kept, { member, afterMs, ...said }: Event): Kept {
  const { input, refined } = kept;
  const nowMs = input.nowMs + afterMs;
  const before = input.members[member];
  if (before === undefined) throw new Error('Member index out of range');
  const { taskOffsets, taskEndOffsets, reportsOffsets } = said;
  const after = {
    ...before,
    taskOffsets,
    taskEndOffsets,
    reportsOffsets: reportsOffsets,
    reportedAtMs: nowMs,
  };
  const { state: basis } = refined;
  const isCounted = basis !== undefined && isReportRelevant(basis.index, before, after, LAG);
  const reporters = new Map(kept.reporters);
  if (isCounted || reporters.has(before.memberId)) reporters.set(before.memberId, after);
  return {
    input: { ...input, nowMs, members: input.members.with(member, after) },
    refined,
    reporters,
  };
}

function ask({ input, refined, reporters }: Kept): Kept {
  const { state: basis, refinement } = refined;
  const anew = refinedSoundly({ ...input, waits: refinement.waits });
  const isWaitOver = input.nowMs >= refinement.expiresAtMs;
  if (basis === undefined || (reporters.size === 0 && !isWaitOver)) {
    expect(plain(anew.refinement)).to.deep.equal(plain(refinement));
    return { input, refined, reporters };
  }
  const again = refineIncrementally({ refinement, state: basis }, [...reporters.values()], input);
  expect(again && plain(again.refinement)).to.deep.equal(plain(anew.refinement));
  return { input, refined: again ?? anew, reporters: new Map() };
}

describe('refineIncrementally()', () => {
  it('matches a full refinement after any sequence of reports and delays (WU-2)', () => {
    const seen = new Set<string>();
    fc.assert(
      fc.property(start, fc.array(event, { minLength: 1, maxLength: 12 }), (given, events) => {
        // Exclude tasks that have neither a holder nor a target owner.
        const subtopologies = [
          { subtopologyId: '0', taskCount: given.tasks.length, stateful: true },
        ];
        const input = { ...inputOf(given), subtopologies };
        let kept: Kept = { input, refined: refinedSoundly(input), reporters: new Map() };
        for (const each of events) {
          kept = hear(kept, each);
          if (each.isAskedFor) kept = ask(kept);
          for (const move of kept.refined.refinement.moves) {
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
