import { reassign } from '../assignment/assignment-run.ts';
import { isFrozen } from '../membership/migration-phase.ts';
import { emptyGroupEntry } from '../model/empty.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';

export type RebalanceRefusal = {
  readonly kind: 'unavailable' | 'unknownGroup' | 'migration' | 'emptyGroup' | 'notReady';
  readonly message: string;
};

export type RebalanceOutcome =
  { readonly kind: 'started'; readonly groupEpoch: number } | RebalanceRefusal;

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
  const refusal = findRefusal(builder.group);
  if (refusal !== undefined) return respond(refusal);
  reassign(builder, 'An operator requested a rebalance');
  return respond({ kind: 'started', groupEpoch: builder.group.groupEpoch });
}

function findRefusal(group: Group): RebalanceRefusal | undefined {
  const refuse = (kind: RebalanceRefusal['kind'], problem: string): RebalanceRefusal => ({
    kind,
    message: `Cannot rebalance group "${group.groupId}": ${problem}`,
  });
  if (isFrozen(group)) return refuse('migration', 'it is being migrated. Try again.');
  if (group.members.size === 0) return refuse('emptyGroup', 'it has no members.');
  if (group.state !== 'NotReady') return undefined;
  return refuse('notReady', 'its topics are not ready. "headgate groups describe" shows why.');
}
