/** Describes, for the journal, why a member was removed and why the group epoch was bumped. */

import type { DecisionCause, GroupChange, UnwordedEntry } from '../../actors/ports.ts';
import type { RemovalReason, Trigger } from '../../machines/explain/events.ts';
import { hasTemporarilyLeft } from '../../machines/membership/static-member.ts';
import type { Member } from '../../machines/model/member.ts';
import { joinText } from '../../machines/model/member-steps.ts';
import type { GroupSettings } from '../../machines/model/settings.ts';
import { disconnectTimeoutOf } from '../../machines/model/timing.ts';
import { sessionTimeoutOf } from '../../machines/state/session-timer.ts';
import { formatDuration } from './entry-text.ts';
import { withNames } from './member-names.ts';

/**
 * A join that removes a member without inheriting its tasks follows a restart. For a classic member,
 * that is a migration step. A dynamic member has inherited them if the join started no epoch.
 */
export function removalCause(
  cause: DecisionCause,
  { classic, instanceId }: Member,
  { after, epochReasons }: GroupChange,
): DecisionCause {
  if (cause !== 'join') return cause;
  if (classic === undefined)
    return instanceId === null && epochReasons !== undefined ? 'process restarted' : cause;
  return instanceId !== null && after?.staticMembers.has(instanceId) ? cause : 'migration';
}

/** Describes why a member was removed. `predicate` is a phrase such as "left the group". */
export function describeRemoval(
  cause: DecisionCause,
  member: Member,
  settings: GroupSettings,
  { transientAfter }: GroupChange,
): { readonly reason: RemovalReason; readonly predicate: string } {
  switch (cause) {
    case 'session expired': {
      const verb = hasTemporarilyLeft(member) ? 'shut down and did not return within' : 'missed';
      const predicate = `${verb} its session timeout (${formatDuration(sessionTimeoutOf(member, settings))})`;
      return { reason: 'sessionTimeout', predicate };
    }
    case 'rebalance timed out': {
      const timeout = formatDuration(member.rebalanceTimeoutMs);
      const predicate = `did not revoke its tasks within its rebalance timeout (${timeout})`;
      return { reason: 'rebalanceTimeout', predicate };
    }
    case 'connection closed': {
      const timeout = formatDuration(disconnectTimeoutOf(settings));
      const predicate = `closed its connection and did not reconnect within ${timeout}`;
      return { reason: 'disconnected', predicate };
    }
    case 'process silent': {
      const removal = transientAfter?.silentRemovals?.get(member.memberId);
      const timeout = formatDuration(removal?.timeoutMs ?? settings.takeoverTimeoutMs);
      return { reason: 'silent', predicate: `was silent for its takeover timeout (${timeout})` };
    }
    case 'process restarted':
      return { reason: 'restarted', predicate: 'restarted without leaving the group' };
    case 'leave':
      return { reason: 'left', predicate: 'left the group' };
    case 'migration':
      return { reason: 'left', predicate: 'left the streams group during a migration' };
    case 'join':
      return { reason: 'replaced', predicate: 'restarted' };
    default:
      return { reason: 'fenced', predicate: 'was fenced for sending an invalid member epoch' };
  }
}

/**
 * Whether the epoch was bumped only to advance warm-ups. Any other bump requires a new target
 * assignment, so it cannot leave the group in the state Reconciling or Stable, unless it is a swap,
 * which brings its target with it.
 */
export function isWarmupStep(cause: DecisionCause, { after, epochReasons }: GroupChange): boolean {
  if (cause === 'load balancing') return false;
  return (
    epochReasons !== undefined && (after?.state === 'Reconciling' || after?.state === 'Stable')
  );
}

/**
 * Returns why the group epoch was bumped, or undefined if it was not. `entry.events` must already
 * contain the join and removal events.
 */
export function findTrigger(entry: UnwordedEntry, change: GroupChange): Trigger | undefined {
  const { memberId, events = [], names, processNames } = entry;
  if (change.epochReasons === undefined) return undefined;
  const removed = events.find((event) => event.type === 'memberRemoved');
  const joined = events.find((event) => event.type === 'memberJoined');
  if (joined === undefined && removed !== undefined && removed.reason !== 'replaced') {
    return { kind: removed.reason, memberId, text: removed.text };
  }
  const toClause = (reason: string): string => {
    const startsWithId = memberId !== null && reason.startsWith(`${memberId} `);
    return withNames(
      startsWithId ? reason : reason.charAt(0).toLowerCase() + reason.slice(1),
      names,
      processNames,
    );
  };
  if (joined === undefined || removed?.reason === 'replaced') {
    const { cause } = entry;
    const kind = cause === 'drain' ? 'drain' : isWarmupStep(cause, change) ? 'warmup' : 'changed';
    return { kind, memberId: null, text: change.epochReasons.map(toClause).join(' and ') };
  }
  // The first reason is the join itself. If the join created the group, omit the remaining reasons,
  // which only describe the group's initial setup.
  const others = change.before === undefined ? [] : change.epochReasons.slice(1).map(toClause);
  const text = [joinText(joined.member.name), ...others].join(' and ');
  return { kind: 'joined', memberId, text };
}
