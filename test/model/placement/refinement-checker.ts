import { isDeepStrictEqual } from 'node:util';
import { expect } from 'chai';
import { INITIAL_MEMBER_TRANSIENT } from '../../../machines/model/empty.ts';
import type { GroupEntry } from '../../../machines/model/group.ts';
import { STATIC_LEAVE_EPOCH } from '../../../machines/model/ids.ts';
import { NONE, type RefinerMember } from '../../../machines/model/movement-index.ts';
import { type Refinement, UNREFINED } from '../../../machines/model/refinement.ts';
import {
  isSubset,
  sameTasksByRole,
  subtractTasks,
  unionTasks,
} from '../../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE } from '../../../machines/model/tasks.ts';
import type { CachedRefinement } from '../../../machines/model/transient-state.ts';
import type { DecisionContext } from '../../../machines/state/decision.ts';
import type { RefinerInput } from '../../../machines/warmup/refine.ts';
import {
  taskEndLookup,
  taskSizeLookup,
  transactionLookup,
} from '../../../machines/warmup/task-sizes.ts';
import { materialize, refineOrThrow } from '../../support/warmup/refiner.ts';
import { checkRefinement } from '../../support/warmup/refiner-invariants.ts';

/**
 * Checks each of a coordinator's refinements against the invariants, and against a full refinement
 * of all members with their reports reversed. Call `check` after every decision.
 */
export class RefinementChecker {
  #last: CachedRefinement | undefined;
  #incarnation: number | undefined;
  /** The number of checked refinements in which tasks moved. */
  checked = 0;

  check({ transient }: GroupEntry, context: DecisionContext): void {
    const { cachedRefinement: cached, incarnation } = transient;
    // A failover discards the previous refinement without a decision.
    const before = incarnation === this.#incarnation ? this.#last : undefined;
    this.#incarnation = incarnation;
    this.#last = cached;
    if (cached === undefined || cached === before) return;
    const { limits, configured } = cached;
    if (limits.warmupsMax === 0 || configured === undefined || configured.problem) return;
    const input = inputOf(cached, transient.members, before?.refinement ?? UNREFINED, context);
    const { deferredStandbys, moves } = cached.refinement;
    if (cached.refinement === UNREFINED || (deferredStandbys && moves === UNREFINED.moves)) {
      // A group in which no member holds a task is not refined, so it lacks the list of its moves.
      expect(refineOrThrow(input).slices, 'a skipped refinement must stage nothing').to.be.empty;
      return;
    }
    const full = refineOrThrow(input);
    const refinement = withDeferredStandbys(cached, full);
    checkRefinement(input, refinement);
    const [actual, expected] = [materialize(refinement), materialize(full)];
    // Chai's comparison is slow, so use it only to print the diff.
    if (!isDeepStrictEqual(actual, expected))
      expect(actual, 'the cached refinement must equal a full refinement').to.deep.equal(expected);
    this.checked++;
  }
}

/** Standbys are deferred after the refiner has run. Checks that nothing else was omitted, and undoes that. */
function withDeferredStandbys(
  { refinement: cached, members, targets }: CachedRefinement,
  full: Refinement,
): Refinement {
  const { deferredStandbys, ...refinement } = cached;
  if (deferredStandbys === undefined) return cached;
  for (const { memberId, assigned } of members.values()) {
    const target = targets.get(memberId) ?? NO_TASKS_BY_ROLE;
    const actual = refinement.slices.get(memberId) ?? target;
    const expected = full.slices.get(memberId) ?? target;
    const omitted = subtractTasks(expected.standby, actual.standby);
    const mayBeOmitted = subtractTasks(deferredStandbys, assigned.standby);
    expect(isSubset(omitted, mayBeOmitted), 'only a new standby may be deferred').to.equal(true);
    const { active, standby, warmup } = actual;
    const restored = { active, standby: unionTasks(standby, omitted), warmup };
    expect(sameTasksByRole(restored, expected), 'a deferral must change nothing else').to.equal(
      true,
    );
  }
  return { ...refinement, slices: full.slices };
}

/** Rebuilds the refiner's input with all members and with their offset lists reversed. */
function inputOf(
  { members, targets, configured, limits, index, draining }: CachedRefinement,
  memberStates: GroupEntry['transient']['members'],
  { waits, standbyWaits, trails }: Refinement,
  context: DecisionContext,
): RefinerInput {
  return {
    subtopologies: configured?.subtopologies ?? [],
    members: [...members.values()]
      .sort((a, b) => (a.memberId < b.memberId ? -1 : 1))
      .map((member): RefinerMember => {
        const { memberId, processId, clientId, assigned, pendingRevocation } = member;
        // A static member that has temporarily left has no usable state.
        const hasLeft = member.memberEpoch === STATIC_LEAVE_EPOCH;
        const memberState = memberStates.get(memberId) ?? INITIAL_MEMBER_TRANSIENT;
        // The response changes these two fields, so they are read from the refiner's own input.
        const seen = index?.members[index.memberIndexById.get(memberId) ?? NONE];
        const { reportDueAtMs = Number.POSITIVE_INFINITY, isAttentive = false } = seen ?? {};
        return {
          memberId,
          processId,
          clientId,
          assigned,
          revokedActives: pendingRevocation.active,
          revokedWarmups: pendingRevocation.warmup,
          target: targets.get(memberId) ?? NO_TASKS_BY_ROLE,
          taskOffsets: hasLeft ? [] : memberState.taskOffsets.toReversed(),
          taskEndOffsets: hasLeft ? [] : memberState.taskEndOffsets.toReversed(),
          reportedAtMs: memberState.reportedAtMs,
          reportsOffsets: memberState.heartbeatVersion === undefined ? 'unknown' : 'yes',
          reportDueAtMs,
          isDraining: draining.has(processId),
          drainExpiresAtMs: seen?.drainExpiresAtMs,
          acceptsNewTasks: !hasLeft && !draining.has(processId) && targets.has(memberId),
          isAttentive,
        };
      }),
    isSubset: false,
    sizeOf: configured && taskSizeLookup(configured, context),
    measuredEndOf: configured && taskEndLookup(configured, context),
    transactionOf: configured && transactionLookup(configured, context),
    waits,
    standbyWaits,
    trails,
    ...limits,
  };
}
