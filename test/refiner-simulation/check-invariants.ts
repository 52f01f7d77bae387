import { isDeepStrictEqual } from 'node:util';
import { expect } from 'chai';
import { INITIAL_MEMBER_TRANSIENT } from '../../machines/model/empty.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { RefinerMember } from '../../machines/model/movement-index.ts';
import { UNREFINED } from '../../machines/model/refinement.ts';
import { NO_TASKS_BY_ROLE } from '../../machines/model/tasks.ts';
import type { CachedRefinement } from '../../machines/model/transient-state.ts';
import type { RefinerInput } from '../../machines/warmup/refine.ts';
import { plain, refineSoundly } from '../support/warmup/refiner.ts';
import { checkRefinement } from '../support/warmup/refiner-invariants.ts';

/**
 * Holds every refinement of a coordinator to the laws, and to what is found from all members, their reports read backwards
 * (P11). To be called after each decision.
 */
export class RefinementWatch {
  #last: CachedRefinement | undefined;
  /** How many refinements were held to the laws in which tasks move. */
  checked = 0;

  look({ transient }: GroupEntry): void {
    const { cachedRefinement: derived } = transient;
    const before = this.#last;
    this.#last = derived;
    if (derived === undefined || derived === before || derived.refinement === UNREFINED) return;
    const input = inputOf(derived, transient.members, before?.refinement.waits ?? UNREFINED.waits);
    checkRefinement(input, derived.refinement);
    const [found, again] = [plain(derived.refinement), plain(refineSoundly(input))];
    // Where they differ, chai says how.
    if (!isDeepStrictEqual(found, again)) expect(found, 'P11').to.deep.equal(again);
    this.checked++;
  }
}

/** What the refinement follows from, told of every member and backwards. */
function inputOf(
  { members, targets, configured, limits }: CachedRefinement,
  heard: GroupEntry['transient']['members'],
  waits: RefinerInput['waits'],
): RefinerInput {
  return {
    subtopologies: configured?.subtopologies ?? [],
    members: [...members.values()]
      .sort((a, b) => (a.memberId < b.memberId ? -1 : 1))
      .map(({ memberId, processId, assigned, pendingRevocation }): RefinerMember => {
        const said = heard.get(memberId) ?? INITIAL_MEMBER_TRANSIENT;
        return {
          memberId,
          processId,
          assigned,
          revokedWarmups: pendingRevocation.warmup,
          target: targets.get(memberId) ?? NO_TASKS_BY_ROLE,
          taskOffsets: said.taskOffsets.toReversed(),
          taskEndOffsets: said.taskEndOffsets.toReversed(),
          reportedAtMs: said.reportedAtMs,
          reportsOffsets: said.heartbeatVersion === undefined ? 'unknown' : 'yes',
        };
      }),
    isSubset: false,
    waits,
    ...limits,
  };
}
