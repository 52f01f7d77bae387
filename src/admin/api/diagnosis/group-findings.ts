/** Findings about a group's topics, assignor and configuration. */

import { initialDelayKey } from '../../../../actors/shard/shard-timers.ts';
import {
  delayOf,
  handoverWaitMs,
  isDrainingReceiverBusy,
} from '../../../../machines/assignment/assignment-run.ts';
import { fallbackText } from '../../../../machines/model/assignors.ts';
import type { Member } from '../../../../machines/model/member.ts';
import {
  findMissingTags,
  RACK_AWARE_TAGS_KEY,
  storedTags,
} from '../../../../machines/state/client-tags.ts';
import { waitText } from '../../../history/wait-text.ts';
import { type Context, type Draft, duration, toClause, who } from './finding.ts';
import {
  staleFindings,
  unreadyUpdateAdvice,
  waitingUpdate,
  withdrawnTopics,
} from './rollout-findings.ts';
import {
  lostTopic,
  mispartitionedTopics,
  missingTopics,
  withStandaloneAdvice,
} from './topic-findings.ts';

export function groupFindings(context: Context): readonly (Draft | undefined)[] {
  const members = [...context.group.members.values()];
  const topology = lostTopic(context) ?? topologyFinding(context);
  const stale = staleFindings(context);
  return [
    shutdown(context),
    topology,
    stale.blocking && { ...stale.blocking, sortAs: 'blockingTopology' },
    topology === undefined ? assignmentFinding(context) : initialDelay(context),
    fallback(context),
    waitingUpdate(context),
    stale.degrading,
    withdrawnTopics(context),
    ...missingTags(members, context),
  ];
}

/** Explains why a group whose topics are ready has no target assignment for its epoch. */
export function assignmentFinding(context: Context): Draft | undefined {
  return initialDelay(context) ?? assignment(context);
}

function shutdown({ transient, names, departedRequester }: Context): Draft | undefined {
  const memberId = transient.shutdownRequestedBy;
  if (memberId === undefined) return undefined;
  const requester =
    departedRequester?.memberId === memberId ? departedRequester : names.refOf(memberId);
  return {
    kind: 'shutdown',
    severity: 'error',
    text: `${requester.name} requested an application shutdown`,
    advice:
      "Look for an uncaught exception in that member's log. Stop all instances before you restart any, because the request lasts until the group is empty.",
    members: [requester],
  };
}

function topologyFinding(context: Context): Draft | undefined {
  const { group, transient, topicCreator } = context;
  const { configured } = transient;
  // The problem of a loss that has been accepted remains until the next heartbeat.
  if (configured?.problem === undefined || configured.problem.isLoss) {
    if (group.state !== 'NotReady') return undefined;
    return {
      kind: 'topologyPending',
      severity: 'info',
      text: 'waiting for a heartbeat to check the topics again',
    };
  }
  const text = toClause(configured.problem.detail);
  switch (configured.problem.status) {
    case 'MISSING_SOURCE_TOPICS':
      return withUpdateAdvice(withStandaloneAdvice(missingTopics(text), context), context);
    case 'INCORRECTLY_PARTITIONED_TOPICS':
      return withUpdateAdvice(mispartitionedTopics(text), context);
    case 'MISSING_INTERNAL_TOPICS': {
      const kind = 'missingInternalTopics';
      const failure = topicCreator.failures(configured.missingInternalTopics);
      if (failure === undefined)
        return { kind, severity: 'info', text: `${text}; they are being created` };
      return {
        kind,
        severity: 'error',
        text: `${text}; ${failure}`,
        advice:
          "Check the application's replication factor and topic configs, and the permission to create topics.",
      };
    }
  }
}

function withUpdateAdvice(finding: Draft, context: Context): Draft {
  return { ...finding, advice: unreadyUpdateAdvice(context) ?? finding.advice };
}

function initialDelay({ group, transient, timers }: Context): Draft | undefined {
  if (!transient.inInitialDelay) return undefined;
  const remainingMs = timers.remainingMs(initialDelayKey(group.groupId)) ?? 0;
  return {
    kind: 'initialDelay',
    severity: 'info',
    text: `${waitText({ reason: 'initialDelay' })}; the initial rebalance delay ends in ${duration(remainingMs)}`,
    waits: [{ reason: 'initialDelay' }],
    remainingMs,
  };
}

function assignment({ group, transient, settings, nowMs }: Context): Draft | undefined {
  if (group.assignmentEpoch >= group.groupEpoch) return undefined;
  if (transient.runFailedAtMs !== undefined) {
    return {
      kind: 'assignorFailed',
      severity: 'error',
      text: `the assignor failed (${transient.runFailure})`,
      waits: [{ reason: 'assignorFailed' }],
      advice:
        'Members keep their tasks while the assignment is retried. See the coordinator log, or select another assignor.',
    };
  }
  const waiting = { kind: 'assigning', severity: 'info', waits: [{ reason: 'target' }] } as const;
  if (transient.run !== undefined)
    return { ...waiting, text: `computing the assignment for epoch ${transient.run.groupEpoch}` };
  const { intermediate } = transient;
  if (intermediate !== undefined && isDrainingReceiverBusy(group, transient, settings, nowMs)) {
    const remainingMs = intermediate.frozenAtMs + handoverWaitMs(settings) - nowMs;
    return {
      ...waiting,
      text: `waiting up to ${duration(remainingMs)} for a draining member to finish taking over a task`,
      waits: [{ reason: 'drainingReceiver' }],
      remainingMs,
    };
  }
  if (delayOf(group, transient, settings, nowMs) !== 'interval')
    return { ...waiting, text: 'waiting for a heartbeat to start the next assignment' };
  const remainingMs = group.assignmentTimestampMs + settings.assignmentIntervalMs - nowMs;
  return {
    ...waiting,
    text: `${waitText({ reason: 'interval' })}, which ends in ${duration(remainingMs)}`,
    waits: [{ reason: 'interval' }],
    remainingMs,
  };
}

function fallback({ transient }: Context): Draft | undefined {
  if (transient.fallback === undefined) return undefined;
  return {
    kind: 'assignorFallback',
    severity: 'warning',
    text: toClause(fallbackText(transient.fallback)),
    advice: 'The configured assignor is tried again at the next rebalance.',
  };
}

function missingTags(members: readonly Member[], context: Context): readonly Draft[] {
  const tags = storedTags(context.group.lastAssignmentConfigs);
  return findMissingTags(members, tags).map(({ tag, memberIds }) => {
    const lacking = memberIds.map((memberId) => ({ memberId }));
    return {
      kind: 'missingTags',
      severity: 'warning',
      text: `the client tag ${tag} is missing from ${who(lacking, context)}`,
      advice: `Set client.tag.${tag} in the application, or remove the tag from ${RACK_AWARE_TAGS_KEY}.`,
      members: lacking,
    };
  });
}
