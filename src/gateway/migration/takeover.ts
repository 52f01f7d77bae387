/**
 * Moves a running classic group to the gateway. See docs/internals/mixed-groups.md#takeover.
 *
 * 1. The gateway holds the group's new requests, waits for those that it has forwarded, and checks for
 *    blockers again.
 * 2. It stores the members with their ids, generation and tasks, in the phase TakingOver. It answers
 *    their heartbeats itself, and also forwards them, so that their upstream sessions outlast a slow store.
 * 3. The placeholder joins the upstream group. The members never see the rebalance that this starts.
 * 4. The gateway removes the members from the upstream group and closes that group to classic members.
 * 5. It stores the phase Hosted and releases the held requests.
 */

import type { TakeoverRequest } from '../../../machines/migration/commands.ts';
import type { ApiError } from '../../../machines/model/errors.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import { toFailure } from '../placeholder/failure.ts';
import type { JoinOutcome } from '../placeholder/requests.ts';
import type { UpstreamMember, UpstreamMembership } from '../placeholder/upstream-group.ts';
import {
  blockersText,
  inspectClassicGroup,
  isClassicApplication,
  memberBlocker,
  REBALANCING,
} from './blockers.ts';
import { GATED_APIS } from './gated-requests.ts';
import {
  COMPLETED,
  failureBlocker,
  importBlockers,
  joinBlocker,
  type MigrationRun,
  type RunDependencies,
  type RunResult,
} from './migration-run.ts';
import type { Blocker } from './status.ts';

/** How long each poll waits for the response to the placeholder's JoinGroup. */
const JOIN_POLL_MS = 10;

/** Checks every precondition without affecting the group. */
export async function takeoverBlockers(
  deps: RunDependencies,
  join: HeartbeatRequest,
  group: UpstreamMembership,
): Promise<readonly Blocker[]> {
  return submit(deps, join, group, (request) =>
    deps.coordinator().migration.validateTakeover(request),
  );
}

/** Imports the group and takes it over. The group's requests wait meanwhile. */
export function takeOver(run: MigrationRun, join: HeartbeatRequest): Promise<RunResult> {
  const { groupId, deps } = run;
  return deps.gate.hold(groupId, async () => {
    await run.placeholders.suspend(groupId);
    // Check the preconditions again, because the group may have changed before the hold began.
    const blockers = (await deps.gate.drain(groupId, GATED_APIS))
      ? await submit(deps, join, await run.describe(), (request) =>
          run.commands.beginTakeover(request),
        )
      : [failureBlocker("The cluster has not answered the group's earlier requests")];
    return blockers.length > 0 ? { outcome: 'blocked', blockers } : finish(run);
  });
}

/** Continues with a group that was loaded in the phase TakingOver. */
export function resumeTakeover(run: MigrationRun): Promise<RunResult> {
  return run.deps.gate.hold(run.groupId, () => finish(run));
}

async function submit(
  { observer, gate }: RunDependencies,
  join: HeartbeatRequest,
  group: UpstreamMembership,
  command: (request: TakeoverRequest) => Promise<ApiError | undefined>,
): Promise<readonly Blocker[]> {
  const { groupId } = join;
  const isRejoining = gate.inFlight(groupId, ['JoinGroup', 'SyncGroup']).length > 0;
  const observed = observer.members(groupId);
  if (isRejoining || !isClassicApplication(group, observed)) return [REBALANCING];
  const { blockers, ...imported } = inspectClassicGroup(group, observed);
  if (blockers.length > 0) return blockers;
  return importBlockers(await command({ groupId, join, ...imported }));
}

async function finish(run: MigrationRun): Promise<RunResult> {
  const { groupId } = run;
  const blockers = await run.until(() => replaceMembers(run));
  if (blockers.length === 0) {
    await run.store(() => run.commands.completeTakeover(groupId));
    return COMPLETED;
  }
  // Remove the placeholder before clearing the phase. In the other order, a restart between the two
  // steps would leave the placeholder in the classic group.
  await run.removePlaceholder('The takeover was aborted');
  await run.store(() => run.commands.abortTakeover(groupId, blockersText(blockers)));
  return { outcome: 'aborted', blockers };
}

/**
 * Takes the next step towards an upstream group whose only member is the placeholder, with a
 * protocol that classic members cannot share. The step depends only on the members that the cluster
 * lists, so the same code resumes an interrupted takeover.
 *
 * @returns An empty list on success, the reasons to abort, or undefined if steps remain.
 */
async function replaceMembers(run: MigrationRun): Promise<readonly Blocker[] | undefined> {
  const { groupId } = run;
  await run.placeholders.suspend(groupId);
  const { members, placeholder } = await run.describe();
  if (placeholder?.isForeign) return [joinBlocker({ kind: 'fenced' })];
  const newcomers = members.filter(({ memberId }) => !run.group?.members.has(memberId));
  const hasImportedMembers = members.length > newcomers.length;
  // Once the imported members are gone, an abort would cost them their tasks. A newcomer is then
  // removed instead. It has no tasks, because no leader can assign any beside the placeholder.
  if (hasImportedMembers && newcomers.length > 0) return newcomers.map(newcomerBlocker);
  if (placeholder === undefined) {
    return hasImportedMembers
      ? addPlaceholder(run)
      : [failureBlocker('The sessions of all classic members have expired')];
  }
  if (members.length > 0) {
    await run.remove(
      [...members, ...pendingMembers(run, members)],
      'Headgate coordinates this group',
    );
    return undefined;
  }
  // An instance that has resumed from a freeze must not replace the next owner's placeholder.
  await run.deps.ownership?.confirm(groupId);
  run.placeholders.resume(groupId);
  const status = await run.placeholders.ensureJoined(groupId);
  if (status !== 'joined') throw new Error(`The placeholder cannot close the group (${status})`);
  return [];
}

/**
 * Sends the placeholder's JoinGroup and waits until the cluster lists it. The response arrives only
 * after the other members have been removed, unless the join fails.
 */
async function addPlaceholder(run: MigrationRun): Promise<readonly Blocker[] | undefined> {
  const join = run.joinOpen().catch((error: unknown) => toFailure(run.groupId, error));
  const outcome = await run.until<JoinOutcome | 'listed'>(async () => {
    const answered = await withTimeout(run.deps.clock, JOIN_POLL_MS, join);
    return answered ?? ((await run.describe()).placeholder && 'listed');
  });
  return outcome === 'listed' || outcome.kind === 'joined' ? undefined : [joinBlocker(outcome)];
}

/** The broker would also wait for clients that were given a member id but have not joined with it. */
function pendingMembers({ deps, groupId }: MigrationRun, listed: readonly UpstreamMember[]) {
  const listedIds = new Set(listed.map(({ memberId }) => memberId));
  return [...deps.observer.members(groupId).keys()]
    .filter((memberId) => !listedIds.has(memberId))
    .map((memberId) => ({ memberId, groupInstanceId: null }));
}

function newcomerBlocker(member: UpstreamMember): Blocker {
  const remedy = 'Restart the instance with the gateway as bootstrap.servers.';
  return memberBlocker(
    'directMember',
    member,
    'joined without the gateway during the takeover',
    remedy,
  );
}
