import type { HandoverView } from '../handover/view.ts';
import { truncateList } from '../lib/truncate-list.ts';
import type { DrainRefusal, ProcessSelector } from '../model/drain.ts';
import type { Group } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import { isConnected, type Presence, presenceOf } from '../model/presence.ts';
import { configuredClientId, STREAM_THREAD } from '../model/stream-thread.ts';
import { flooredIntervalMs, INTERVALS } from '../model/timing.ts';
import { markedProcesses } from '../state/draining.ts';
import { membersOfProcess } from '../state/process-members.ts';

/** Returns the time since a member's session was last extended. */
export type SilenceOf = (memberId: string) => number;

/** Kafka Streams appends this suffix to the configured instance id for each thread. */
const INSTANCE_ID_SUFFIX = /-\d+$/;

const LABELS = {
  processId: 'process id',
  clientId: 'client id',
  instanceId: 'instance id',
  host: 'host',
} as const;

/** Returns the distinct ids of the selected processes, or why a selector does not identify just one. */
export function selectProcesses(
  view: HandoverView,
  selectors: readonly ProcessSelector[],
  silenceMs: SilenceOf,
): readonly string[] | DrainRefusal {
  const { group } = view;
  const processIds = new Set<string>();
  const indexes: Partial<Record<ProcessSelector['kind'], ProcessIndex>> = {};
  for (const { kind, value } of selectors) {
    indexes[kind] ??= indexProcesses(group, kind);
    const { configured, other } = indexes[kind];
    const matches = [...(configured.get(value) ?? other.get(value) ?? [])].sort();
    const subject = `${LABELS[kind]} "${value}"`;
    if (matches[0] === undefined) {
      const known = [...configured.keys()].sort().map((name) => `"${name}"`);
      const none = kind === 'host' ? 'No member sets application.server' : 'No member has one';
      const hint = known.length === 0 ? none : `It has ${truncateList(known)}`;
      const message = `Group "${group.groupId}" has no process with ${subject}. ${hint}.`;
      return { kind: 'refused', reason: 'unknownProcess', message };
    }
    const choice = matches.length === 1 ? matches[0] : chooseProcess(view, matches, silenceMs);
    if (typeof choice !== 'string') {
      const advice =
        choice.reason === 'unavailable'
          ? 'It is not yet known which of them are running. Try again, or select'
          : 'Select';
      const message = `Group "${group.groupId}" has ${matches.length} processes with ${subject}. ${advice} one by its process id: ${truncateList(matches)}.`;
      return { kind: 'refused', reason: choice.reason, message };
    }
    processIds.add(choice);
  }
  return [...processIds];
}

/**
 * Chooses the only connected process among several with one name, because a crashed process can stay
 * in the group beside its successor. While another may still reconnect, the caller has to try again.
 *
 * A drain mark records an earlier choice, so a repeated request keeps its process unless another one
 * is connected or the marked one may have been succeeded.
 */
function chooseProcess(
  view: HandoverView,
  matches: readonly string[],
  silenceMs: SilenceOf,
): string | { readonly reason: 'unavailable' | 'ambiguousProcess' } {
  const { group, transient, context } = view;
  const allowedMs = INTERVALS.reconnection * flooredIntervalMs(context.settings);
  const silenceMaxMs = allowedMs + (context.ownDelayMs?.(allowedMs) ?? 0);
  const presenceOfMember = (member: Member): Presence => {
    const { memberId, classic } = member;
    // The heartbeats of a classic member are not recorded.
    if (classic !== undefined) return 'present';
    return presenceOf(member, transient.members.get(memberId), silenceMs(memberId) >= silenceMaxMs);
  };
  const having = (test: (presence: Presence) => boolean) =>
    matches.filter((id) => membersOfProcess(group, id).map(presenceOfMember).some(test));
  const connected = having(isConnected);
  const mayReconnect = having((presence) => presence === 'unheard' || presence === 'lost').some(
    (id) => !connected.includes(id),
  );
  const marked = markedProcesses(group);
  const [first, second] = connected.length > 0 ? connected : matches.filter((id) => marked.has(id));
  const isMarkedAndConnected = connected.some((id) => marked.has(id));
  if (mayReconnect && connected.length <= 1 && !isMarkedAndConnected)
    return { reason: 'unavailable' };
  return first !== undefined && second === undefined ? first : { reason: 'ambiguousProcess' };
}

/**
 * Process ids by name. The name that the application configured takes precedence, because the
 * instance id `app-1` may name a process and also the first thread of the process `app`.
 */
type ProcessIndex = Record<'configured' | 'other', Map<string, Set<string>>>;

function indexProcesses({ members }: Group, kind: ProcessSelector['kind']): ProcessIndex {
  const index: ProcessIndex = { configured: new Map(), other: new Map() };
  for (const member of members.values()) {
    namesOf(member, kind).forEach((name, position) => {
      const byName = position === 0 ? index.configured : index.other;
      byName.getOrInsertComputed(name, () => new Set()).add(member.processId);
    });
  }
  return index;
}

/** Returns the configured name, followed by the complete one. */
function namesOf(member: Member, kind: ProcessSelector['kind']): readonly string[] {
  const { processId, clientId, instanceId, userEndpoint } = member;
  switch (kind) {
    case 'processId':
      return [processId];
    case 'clientId':
      return [configuredClientId(clientId), clientId];
    case 'instanceId':
      if (instanceId === null) return [];
      return STREAM_THREAD.test(clientId)
        ? [instanceId.replace(INSTANCE_ID_SUFFIX, ''), instanceId]
        : [instanceId];
    case 'host':
      if (userEndpoint === null) return [];
      return [userEndpoint.host, `${userEndpoint.host}:${userEndpoint.port}`];
  }
}
