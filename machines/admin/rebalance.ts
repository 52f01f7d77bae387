import { reassign } from '../assignment/assignment-run.ts';
import { isFrozen } from '../membership/migration-phase.ts';
import { emptyGroupEntry } from '../model/empty.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';

export type RebalanceRefusal = {
  readonly kind: 'unavailable' | 'unknownGroup' | 'refused';
  readonly message: string;
};

export type RebalanceOutcome =
  | { readonly kind: 'started'; readonly groupEpoch: number }
  | RebalanceRefusal;

/** Bumps the group epoch on an operator's request, so that the assignor runs again. */
export function decideRebalance(
  entry: GroupEntry | undefined,
  groupId: string,
  context: DecisionContext,
): GroupDecision<RebalanceOutcome> {
  const builder = new DecisionBuilder(entry ?? emptyGroupEntry(groupId), context);
  const respond = (value: RebalanceOutcome) => builder.build({ kind: 'response', value });
  if (!builder.hasGroup)
    return respond({ kind: 'unknownGroup', message: `Cannot find streams group "${groupId}"` });
  const problem = findProblem(builder.group);
  if (problem !== undefined)
    return respond({ kind: 'refused', message: `Cannot rebalance group "${groupId}": ${problem}` });
  reassign(builder, 'An operator requested a rebalance');
  return respond({ kind: 'started', groupEpoch: builder.group.groupEpoch });
}

function findProblem(group: Group): string | undefined {
  if (isFrozen(group)) return 'it is being migrated. Try again.';
  if (group.members.size === 0) return 'it has no members.';
  if (group.state !== 'NotReady') return undefined;
  return 'its topics are not ready. "headgate groups describe" shows why.';
}
