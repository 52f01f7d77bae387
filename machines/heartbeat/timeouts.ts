import { startRun } from '../assignment/assignment-run.ts';
import { installEmptyTarget } from '../assignment/install.ts';
import { removeMember } from '../membership/remove-member.ts';
import type { GroupEntry } from '../model/group.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { withStoredConfigs } from '../state/group-epoch.ts';

const SILENT = { kind: 'answer', value: undefined } as const;

/**
 * The session timer of a member fired: it is removed (FENCE-1).
 *
 * @returns undefined when there is nothing to do (FENCE-3).
 */
export function decideSessionExpired(
  entry: GroupEntry | undefined,
  memberId: string,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  if (entry?.group?.members.has(memberId) !== true) return undefined;
  const builder = new DecisionBuilder(entry, context);
  const { sessionTimeoutMs } = context.settings;
  removeMember(
    builder,
    memberId,
    `${memberId} was silent for ${sessionTimeoutMs} ms and is removed`,
  );
  return builder.build(SILENT);
}

/**
 * The rebalance timer of a member fired: it is removed if it is still at the epoch at which it was told to give
 * tasks up (section 10, FENCE-1).
 *
 * @param armedEpoch the member's epoch when the timer was armed.
 */
export function decideRebalanceExpired(
  entry: GroupEntry | undefined,
  memberId: string,
  armedEpoch: number,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  const member = entry?.group?.members.get(memberId);
  if (entry === undefined || member === undefined || member.memberEpoch !== armedEpoch) {
    return undefined;
  }
  const builder = new DecisionBuilder(entry, context);
  const reason = `${memberId} did not give up its tasks within ${member.rebalanceTimeoutMs} ms and is removed`;
  removeMember(builder, memberId, reason);
  return builder.build(SILENT);
}

/**
 * The initial rebalance delay is over: the members that gathered get their first target, by the configs that the
 * group's record has (ASG-5, WR-8). They learn of it at their next heartbeat.
 *
 * @returns undefined when no delay was running.
 */
export function decideInitialDelayExpired(
  entry: GroupEntry | undefined,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  if (entry?.group === undefined || !entry.transient.delaying) return undefined;
  const builder = new DecisionBuilder(entry, context);
  builder.updateTransient({ delaying: false });
  const { group, transient } = builder;
  const { configured } = transient;
  const isDue = group.members.size > 0 && group.assignmentEpoch < group.groupEpoch;
  if (!isDue || configured === undefined) return builder.build(SILENT);
  const { size } = group.members;
  builder.explain(`The initial delay is over with ${size} ${size === 1 ? 'member' : 'members'}`);
  if (configured.problem !== undefined) {
    installEmptyTarget(builder);
  } else if (transient.run === undefined) {
    const stored = group.lastAssignmentConfigs;
    const settings = withStoredConfigs(context.settings, stored, context.behaviour);
    startRun(builder, configured, settings, undefined);
  }
  return builder.build(SILENT);
}
