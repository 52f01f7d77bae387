/** Finds what each member does in the moves of a refinement. `refine.ts` defines the terms. */

import { indexedOffsets } from '../model/lag.ts';
import type { GrantReason, TaskMove } from '../model/refinement.ts';
import { taskKey } from '../model/task-list.ts';
import type { IntermediateAssignment, MovePart } from '../model/transient-state.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

const READY_REASONS: ReadonlySet<GrantReason> = new Set(['caughtUp', 'atRest', 'sameProcess']);

export function findParts(
  builder: DecisionBuilder,
  moves: readonly TaskMove[],
): Pick<IntermediateAssignment, 'parts' | 'partCounts'> {
  const parts = new Map<string, Set<MovePart>>();
  const partCounts: Partial<Record<MovePart, number>> = {};
  const add = (memberId: string, part: MovePart): void => {
    const own = parts.getOrInsertComputed(memberId, () => new Set());
    if (own.has(part)) return;
    own.add(part);
    partCounts[part] = (partCounts[part] ?? 0) + 1;
  };
  const canMeasure = builder.context.changelogSizes !== undefined;
  for (const move of moves) {
    const { holder, owner = '', subtopologyId, partition } = move;
    if (move.kind === 'staged') {
      const { warming, interim, runner } = move;
      if (interim === 'drain') add(runner, 'readyReceiver');
      if (warming === 'noRoom' && builder.group.drainMarks.has(runner))
        add(runner, 'queuedInDrain');
      // The size is also measured while the owner has not been heard, as after a load.
      if (warming === 'measuring' || (warming === 'unheard' && canMeasure))
        add(owner, 'awaitingSizes');
      else if (warming === 'handover') add(owner, 'takingOver');
      else if (warming === 'warmup' || warming === 'standby' || warming === 'sameThread')
        add(owner, 'catchingUp');
    } else if (holder !== undefined && READY_REASONS.has(move.reason)) add(owner, 'readyReceiver');
    if (holder === undefined || (move.kind === 'staged' && move.runner === holder)) continue;
    // Clients report the end offset of an active task only while they restore it.
    const ends = indexedOffsets(builder.transientOf(holder).taskEndOffsets);
    if (ends.has(taskKey(subtopologyId, partition))) add(holder, 'restoringHolder');
  }
  return { parts, partCounts };
}
