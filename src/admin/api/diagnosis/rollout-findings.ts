/** Findings about the rollout of a changed topology, and about its withdrawal. */

import { truncateList } from '../../../../machines/lib/truncate-list.ts';
import type { Member } from '../../../../machines/model/member.ts';
import { taskKey } from '../../../../machines/model/task-list.ts';
import { hasPatterns } from '../../../../machines/topology/resolve-topology.ts';
import { topologyAt } from '../../../../machines/topology/stored-topologies.ts';
import { requiredTopics } from '../../../../machines/topology/topology.ts';
import {
  highestEpochUpTo,
  mayReturn,
  planReturn,
  planReturnTo,
} from '../../../../machines/topology/topology-return.ts';
import { findStaleInputs, findWithdrawnTopics } from '../../../lag/stale-inputs.ts';
import { formatCount } from '../../../lib/format.ts';
import { type Context, type Draft, toClause, who } from './finding.ts';

const START_NEW_VERSION = 'Start an instance of the new version.';

/** A return that is due. Without an obstacle, it is a heartbeat or a lookup away. */
type DueReturn = { readonly epoch: number; readonly obstacle?: string; readonly remedy?: string };

export function hasStaleMembers({ group }: Context): boolean {
  const epoch = group.topology?.epoch ?? 0;
  return [...group.membersByTopologyEpoch.keys()].some((key) => Number(key) < epoch);
}

/** Returns the findings about stale members: one if tasks have no owner, and one about the rest. */
export function staleFindings(context: Context): Partial<Record<'blocking' | 'degrading', Draft>> {
  if (!hasStaleMembers(context)) return {};
  const epoch = context.group.topology?.epoch ?? 0;
  const members = [...context.group.members.values()].filter((m) => m.topologyEpoch < epoch);
  const [due, orphans] = [dueReturn(context), tasksWithoutEligibleMember(context)];
  if (due !== undefined && due.obstacle === undefined) {
    const text = `no member has topology epoch ${epoch}, so the group is about to return to epoch ${due.epoch}`;
    return { blocking: { kind: 'staleTopology', severity: 'info', text, members, tasks: orphans } };
  }
  const degrading = staleTopology(members, due, context);
  if (orphans.length === 0) return { degrading };
  const blocking: Draft = {
    kind: 'noEligibleMember',
    severity: 'error',
    text: `no member can take ${formatCount(orphans.length, 'task')}, because none has topology epoch ${epoch}`,
    advice: due?.remedy ?? START_NEW_VERSION,
    tasks: orphans,
  };
  return { blocking, degrading };
}

function staleTopology(
  members: readonly Member[],
  due: DueReturn | undefined,
  context: Context,
): Draft {
  const epoch = context.group.topology?.epoch ?? 0;
  const [topics, tasks] = [new Set<string>(), new Set<string>()];
  for (const [subtopologyId, { unread }] of findStaleInputs(context)) {
    for (const [topic, partitions] of unread) {
      topics.add(topic);
      for (const partition of partitions) tasks.add(taskKey(subtopologyId, partition));
    }
  }
  const unread =
    tasks.size === 0
      ? ''
      : `; ${formatCount(tasks.size, 'task')} ${tasks.size === 1 ? 'does' : 'do'} not read ${truncateList([...topics])} yet`;
  const finding = { kind: 'staleTopology', members, tasks: [...tasks] } as const;
  if (due === undefined) {
    const text = `waiting for ${who(members, context)} to upgrade to topology epoch ${epoch}${unread}`;
    return { ...finding, severity: 'info', text, advice: 'Complete the rolling upgrade.' };
  }
  const text = `no member has topology epoch ${epoch}, and the group cannot return to epoch ${due.epoch}, because ${due.obstacle}${unread}`;
  return { ...finding, severity: 'warning', text, advice: due.remedy };
}

/** To the coordinator, a topic looks missing until it has been looked up, or if Headgate may not. */
function dueReturn(context: Context): DueReturn | undefined {
  const { group, transient, topics, behaviour, limits } = context;
  const plan = planReturn(context, { behaviour, topics: topics.view(), limits });
  const earlier = plan && topologyAt(group, plan.epoch);
  if (plan === undefined || 'topology' in plan || !earlier || !mayReturn(behaviour)) return plan;
  const { epoch } = plan;
  const names = requiredTopics(earlier).filter((name) => !topics.view().topic(name));
  const denial = topics.authorizationFailure?.(names);
  if (denial !== undefined)
    return { epoch, obstacle: toClause(denial), remedy: "Grant it to Headgate's principal." };
  const isSearching = hasPatterns(earlier) && transient.updates.search?.result === undefined;
  return isSearching || topics.isCached?.(names) === false ? { epoch } : plan;
}

function tasksWithoutEligibleMember({ group, transient, behaviour }: Context): readonly string[] {
  const { configured } = transient;
  if (configured === undefined || configured.problem !== undefined) return [];
  const { topologyEpoch, subtopologies } = configured;
  if (behaviour.assignToStaleMembers || group.membersByTopologyEpoch.has(String(topologyEpoch)))
    return [];
  return subtopologies
    .flatMap(({ subtopologyId, taskCount: length }) =>
      Array.from({ length }, (_, partition) => taskKey(subtopologyId, partition)),
    )
    .filter((task) => !group.holders.active.has(task));
}

/** Returns the advice for a group that is not ready only because of an update. */
export function unreadyUpdateAdvice(context: Context): string | undefined {
  const { group, transient, topics, behaviour, limits } = context;
  if (!hasStaleMembers(context)) return undefined;
  const epoch = highestEpochUpTo(group, (group.topology?.epoch ?? 0) - 1);
  const plan = planReturnTo(
    epoch,
    { group, transient },
    { behaviour, topics: topics.view(), limits },
  );
  if (plan === undefined || 'obstacle' in plan) return undefined;
  return `Stop every instance of the new version, so that the group returns to topology epoch ${plan.epoch}. Then create or correct the topics that only the new version uses, and leave the others as they are.`;
}

/** A client repeats its join every second, so an update that has been silent for a session is gone. */
export function waitingUpdate({ transient, settings, nowMs }: Context): Draft | undefined {
  const { waiting } = transient.updates;
  if (waiting === undefined || nowMs - waiting.atMs > settings.sessionTimeoutMs) return undefined;
  return {
    kind: 'topologyUpdateWaiting',
    severity: 'warning',
    text: `the update to topology epoch ${waiting.topologyEpoch} is waiting: ${toClause(waiting.detail)}`,
    advice:
      'Create the missing topics, or grant the missing permission. Leave the existing topics as they are. The new instance then joins by itself, and the running ones are not affected.',
  };
}

export function withdrawnTopics({ group, topics }: Context): Draft | undefined {
  for (const withdrawn of findWithdrawnTopics(group)) {
    const names = withdrawn.names.filter((name) => topics.view().topic(name) !== undefined);
    if (names.length === 0) continue;
    const subject = names.length === 1 ? 'topic' : 'topics';
    return {
      kind: 'withdrawnTopic',
      severity: 'warning',
      text: `the withdrawn topology epoch ${withdrawn.epoch} may have left unread records in the repartition ${subject} ${truncateList(names)}`,
      advice: `Deploy that version again to read them. Deleting the ${subject} discards them, so do that only if "headgate groups lag" says that the application is idle or keeping up.`,
    };
  }
  return undefined;
}
