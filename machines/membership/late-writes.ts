/**
 * Keeps the default disconnect timeout from removing a member whose writes nothing would fence.
 *
 * A process whose connections have closed may be alive and cut off. Suppose that it has a count of 1 in
 * its cache, and reconnects after 20 s. If it was removed after 10 s, the task's new owner may have
 * written 2 by then, which the process overwrites with 1. Kafka would have kept the process for its
 * session of 45 s. Only exactly-once discards such a late write.
 *
 * Headgate learns the processing guarantee from the Java library's report, and from the commits that
 * pass through a gateway. It forgets the commits when it loads a group.
 */

import { DISCONNECT_TIMEOUT } from '../config/streams-group-configs.ts';
import { copyMemberTransient, copyTransient } from '../model/copy.ts';
import { INITIAL_MEMBER_TRANSIENT } from '../model/empty.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import { holdsActiveTask, type Member } from '../model/member.ts';
import type { GroupSettings } from '../model/settings.ts';
import type { GroupTransientState } from '../model/transient-state.ts';
import type { CommitRequest } from '../state/commands.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { hasStoreReports, reportsExactlyOnce } from '../state/reported-stores.ts';

export type AcceptedCommit = Pick<CommitRequest, 'memberId' | 'transactional'>;

type View = {
  readonly group: Group;
  readonly transient: GroupTransientState;
  readonly context: { readonly settings: GroupSettings };
};

const RISK = `and could overwrite newer results if it is alive; set ${DISCONNECT_TIMEOUT} to accept that`;

/** Whether a member has committed for the first time, or in another way than before. */
export function isNewKindOfCommit(
  entry: GroupEntry | undefined,
  { memberId, transactional }: AcceptedCommit,
): boolean {
  return (
    entry?.group?.members.has(memberId) === true &&
    entry.transient.members.get(memberId)?.commitsInTransactions !== transactional
  );
}

/** Records how a member commits. Returns undefined if that is known, or if the member has gone. */
export function recordKindOfCommit(
  entry: GroupEntry,
  commit: AcceptedCommit,
): GroupTransientState | undefined {
  if (!isNewKindOfCommit(entry, commit)) return undefined;
  const { members } = entry.transient;
  const state = copyMemberTransient(members.get(commit.memberId) ?? INITIAL_MEMBER_TRANSIENT, {
    commitsInTransactions: commit.transactional,
  });
  return copyTransient(entry.transient, { members: members.set(commit.memberId, state) });
}

/**
 * Returns why the disconnect timeout does not remove these members of one process, as a clause that
 * follows "because". Returns undefined if it may remove them.
 */
export function findLateWriteRisk(
  members: readonly Member[],
  { group, transient, context }: View,
): string | undefined {
  const [member] = members;
  if (member === undefined || context.settings.isDisconnectTimeoutSet) return undefined;
  if (!members.some(holdsActiveTask)) return undefined;
  const isReported = reportsExactlyOnce(group);
  const hasAtLeastOnce =
    (hasStoreReports(group) && !isReported) ||
    [...transient.members.values()].some((state) => state.commitsInTransactions === false);
  if (hasAtLeastOnce) return `it is in a group that uses at-least-once, ${RISK}`;
  // The commits of other processes prove nothing during a change of the guarantee, because an
  // at-least-once process first commits after 30 s.
  const hasTransactions = membersOfProcess(group, member.processId).some(
    ({ memberId }) => transient.members.get(memberId)?.commitsInTransactions,
  );
  return isReported || hasTransactions ? undefined : `it is not known to use exactly-once, ${RISK}`;
}
