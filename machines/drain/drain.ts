/** The decisions that start a drain and undo it. */

import { reassign } from '../assignment/assignment-run.ts';
import { hasConnectedReceiver } from '../handover/receivers.ts';
import { truncateList } from '../lib/truncate-list.ts';
import { hasClassicMembers, isFrozen } from '../membership/migration-phase.ts';
import {
  findSharedProcess,
  SHARED_PROCESS_ADVICE,
  sharedProcessText,
} from '../membership/shared-process.ts';
import { hasTemporarilyLeft } from '../membership/static-member.ts';
import type { DrainDecision, DrainMark, DrainRefusal, DrainRequest } from '../model/drain.ts';
import { emptyGroupEntry } from '../model/empty.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { markedProcesses } from '../state/draining.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { describeUnmovableStores, unmovableStores } from '../state/reported-stores.ts';
import { describeMarkedLoss } from '../topology/lost-topics.ts';
import { unmarkProcesses } from './marks.ts';
import { isStateful } from './progress.ts';
import { areRemainingTasksProtected } from './remaining-tasks.ts';
import { type SilenceOf, selectProcesses } from './select-processes.ts';

/**
 * Marks the members of the selected processes. A process that is already marked or has shut down is
 * left as it is, so a repeated request writes nothing. In particular, it does not mark the members
 * that have joined since, which may belong to a restarted process (`drain-succession.ts`).
 *
 * A stopping process is marked even if it is refused as the last one, so that no other drain waits for
 * it. Suppose that two pods each run the applications X and Y, and are stopped together. If the first
 * pod were the last process of X, and the second that of Y, each would receive the other's tasks.
 */
export function decideDrain(
  entry: GroupEntry | undefined,
  request: DrainRequest,
  context: DecisionContext,
  silenceMs: SilenceOf = () => 0,
): GroupDecision<DrainDecision> {
  return decideForProcesses(entry, request, context, silenceMs, (builder, processIds) => {
    const { group } = builder;
    const marked = markedProcesses(group);
    const membersOf = (processId: string) => membersOfProcess(group, processId);
    const isAccepted = ({ memberId }: Member): boolean => {
      const mark = group.drainMarks.get(memberId);
      return mark !== undefined && !mark.isRefused;
    };
    const running = processIds.filter((id) => !membersOf(id).every(hasTemporarilyLeft));
    const added = running.filter((id) => !membersOf(id).some(isAccepted));
    const refusal =
      refuseIfUnsafe(builder) ??
      (added.length > 0 ? findRefusal(builder) : undefined) ??
      refuseIfShared(builder, added.map(membersOf)) ??
      (running.length > 0 ? refuseIfLast(builder, new Set([...marked, ...added])) : undefined);
    const { nowMs, coordinator, settings } = context;
    if (refusal === undefined) {
      markProcesses(builder, added, { expiresAtMs: nowMs + coordinator.drainExpiryMs });
    } else if (refusal.reason === 'lastProcess' && request.isStopping) {
      // The caller may keep the process running, so its mark expires soon.
      const expiresAtMs = nowMs + Math.min(settings.sessionTimeoutMs, coordinator.drainExpiryMs);
      const unmarked = added.filter((id) => !marked.has(id));
      markProcesses(builder, unmarked, { expiresAtMs, isRefused: true });
    }
    return refusal;
  });
}

function markProcesses(
  builder: DecisionBuilder,
  processIds: readonly string[],
  value: DrainMark,
): void {
  if (processIds.length === 0) return;
  const { group } = builder;
  const memberIds = processIds.flatMap((id) => membersOfProcess(group, id)).map((m) => m.memberId);
  for (const memberId of memberIds.sort(byCodeUnits))
    builder.write({ type: 'drainMark', groupId: group.groupId, memberId, value });
  const result = value.isRefused ? ', but no other process can take the tasks' : '';
  reassign(builder, `A drain of ${processesText(processIds)} was requested${result}`);
}

/** Removes the marks of the selected processes. A process without a mark is left as it is. */
export function decideUndrain(
  entry: GroupEntry | undefined,
  request: DrainRequest,
  context: DecisionContext,
  silenceMs: SilenceOf = () => 0,
): GroupDecision<DrainDecision> {
  return decideForProcesses(entry, request, context, silenceMs, (builder, processIds) => {
    const { group } = builder;
    const marked = markedProcesses(group);
    const undone = processIds.filter((id) => marked.has(id));
    if (undone.length === 0) return undefined;
    if (isFrozen(group)) {
      const message = `Cannot undo a drain while group "${group.groupId}" is being migrated. Try again.`;
      return { kind: 'refused', reason: 'migration', message };
    }
    unmarkProcesses(builder, new Set(undone));
    reassign(builder, `The drain of ${processesText(undone)} was undone`);
    return undefined;
  });
}

export function unknownGroup(groupId: string): DrainRefusal {
  const message = `Cannot find streams group "${groupId}"`;
  return { kind: 'refused', reason: 'unknownGroup', message };
}

/** Resolves the selectors and responds with their processes, unless `change` refuses. */
function decideForProcesses(
  entry: GroupEntry | undefined,
  { groupId, selectors, checksProtection }: DrainRequest,
  context: DecisionContext,
  silenceMs: SilenceOf,
  change: (builder: DecisionBuilder, processIds: readonly string[]) => DrainRefusal | undefined,
): GroupDecision<DrainDecision> {
  const builder = new DecisionBuilder(entry ?? emptyGroupEntry(groupId), context);
  const respond = (value: DrainDecision) => builder.build({ kind: 'response', value });
  if (!builder.hasGroup) return respond(unknownGroup(groupId));
  const processIds = selectProcesses(builder, selectors, silenceMs);
  if ('kind' in processIds) return respond(processIds);
  const refusal = change(builder, processIds);
  if (refusal !== undefined) return respond(refusal);
  const isProtected = checksProtection && areRemainingTasksProtected(builder, processIds);
  return respond({ kind: 'accepted', processIds, ...(isProtected && { isProtected }) });
}

type GroupView = {
  readonly group: Group;
  readonly context: Pick<DecisionContext, 'behaviour' | 'settings'>;
};

/** Returns a refusal that also applies to a drain under way, because nothing may call it safe. */
export function refuseIfUnsafe(view: GroupView): DrainRefusal | undefined {
  return refuseIfLost(view) ?? refuseIfUnmovable(view);
}

function refuseIfUnmovable({ group, context }: GroupView): DrainRefusal | undefined {
  const { behaviour, settings } = context;
  if (!behaviour.drains || group.members.size === 0) return undefined;
  const text = describeUnmovableStores(group.groupId, unmovableStores(group, settings), settings);
  if (text === undefined) return undefined;
  const message = `Cannot drain a process of group "${group.groupId}": ${text.cause}. ${text.remedy}`;
  return { kind: 'refused', reason: 'unmovableStore', message };
}

/** The process's disk may hold the only copy of a lost changelog's state. */
function refuseIfLost(view: GroupView): DrainRefusal | undefined {
  const loss = describeMarkedLoss(view.group, view.context.behaviour);
  if (loss === undefined) return undefined;
  return refuse(
    view,
    'lostTopic',
    `it has lost a topic. ${loss.cause}. ${loss.remedy.slice(0, -1)}`,
  );
}

/** Returns why the group's tasks cannot move without a pause, if that is so. */
function findRefusal(builder: DecisionBuilder): DrainRefusal | undefined {
  const { group, transient, context } = builder;
  if (!context.behaviour.drains)
    return refuse(builder, 'disabled', 'drains are disabled. Set drain.enable to true');
  if (isFrozen(group) || hasClassicMembers(group)) {
    const text = 'it is being migrated. Wait until all its members use the streams protocol';
    return refuse(builder, 'migration', text);
  }
  if (!isStateful(group)) return undefined;
  if (!context.behaviour.warmups) {
    const text = 'its state cannot be copied without warm-ups. Set protocol.profile to kip';
    return refuse(builder, 'noWarmups', text);
  }
  if (context.settings.numWarmupReplicas === 0) {
    const text =
      'its state cannot be copied without warm-ups. Set the group config streams.num.warmup.replicas to 1 or more';
    return refuse(builder, 'noWarmups', text);
  }
  const clientIds = [...transient.members]
    .filter(
      ([memberId, { heartbeatVersion }]) => heartbeatVersion === 0 && builder.hasMember(memberId),
    )
    .map(([memberId]) => `"${builder.member(memberId).clientId}"`);
  if (clientIds.length === 0) return undefined;
  const text = `some clients report no task offsets, so the end of a warm-up cannot be detected (${truncateList(clientIds.sort())}). Upgrade them to Kafka Streams 4.4 or later`;
  return refuse(builder, 'noOffsets', text);
}

/** A drain of one instance would also drain the other. */
function refuseIfShared(
  builder: DecisionBuilder,
  processes: readonly (readonly Member[])[],
): DrainRefusal | undefined {
  for (const members of processes) {
    const pair = findSharedProcess(builder.group, members);
    if (pair === undefined) continue;
    const text = `${sharedProcessText(pair)}. ${SHARED_PROCESS_ADVICE.slice(0, -1)}`;
    return refuse(builder, 'sharedProcessId', text);
  }
  return undefined;
}

function refuseIfLast(
  builder: DecisionBuilder,
  marked: ReadonlySet<string>,
): DrainRefusal | undefined {
  if (hasConnectedReceiver(builder, marked)) return undefined;
  const text =
    'no other process can take the tasks. Start one, or stop without a drain. A process that is draining, has shut down or disconnected, or has a stale topology does not count';
  return refuse(builder, 'lastProcess', text);
}

function refuse(
  { group }: { readonly group: Group },
  reason: DrainRefusal['reason'],
  text: string,
): DrainRefusal {
  const message = `Cannot drain a process of group "${group.groupId}": ${text}.`;
  return { kind: 'refused', reason, message };
}

function processesText(processIds: readonly string[]): string {
  return `${processIds.length === 1 ? 'process' : 'processes'} ${truncateList(processIds)}`;
}
