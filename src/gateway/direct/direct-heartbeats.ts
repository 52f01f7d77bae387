import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock } from '../../../actors/ports.ts';
import { isMigrating } from '../../../machines/membership/migration-phase.ts';
import { JOIN_EPOCH } from '../../../machines/model/ids.ts';
import type { DirectFields } from '../../../machines/model/member.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import { subtractTasks, toTaskList } from '../../../machines/model/task-list.ts';
import { NO_TASKS, type TaskList } from '../../../machines/model/tasks.ts';
import { firstAddedPartitions } from '../../../machines/topology/added-partitions.ts';
import { topologyAt } from '../../../machines/topology/stored-topologies.ts';
import { namesOf } from '../../../machines/topology/topic-uses.ts';
import type { Config } from '../../config/config.ts';
import type { KeyedLocks } from '../../lib/keyed-locks.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import { decodeBody } from '../../server/api-handler.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import { replyWithError } from '../../server/reply-with-error.ts';
import {
  type HeartbeatFields,
  type LentIdentity,
  readDirectFields,
  withHeartbeatFields,
} from '../../wire/direct-mode.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import type { HeartbeatWithoutEndpoints } from '../../wire/heartbeat-response.ts';
import { partitionOfKey } from '../handlers/offset-commits.ts';
import type { PlaceholderStatus } from '../placeholder/placeholder.ts';
import type { Placeholders } from '../placeholder/placeholders.ts';
import { heartbeatResponseBody } from '../proxy/local-response.ts';
import { readMemberFields } from '../proxy/request-prefix.ts';
import type { CutOffGroups } from './cut-off-groups.ts';
import type { DrainRequests } from './drain-requests.ts';
import type { IdentityLoans } from './identity-loans.ts';

export type DirectHeartbeatsDependencies = {
  readonly coordinator: () => Pick<GroupCoordinator, 'view' | 'extendSession'>;
  readonly placeholders: Pick<Placeholders, 'identity' | 'ensureJoined'>;
  readonly loans: IdentityLoans;
  readonly cutOffGroups: Pick<CutOffGroups, 'heard'>;
  readonly drainRequests: Pick<DrainRequests, 'answer'>;
  /** The partition locks that `OffsetCommits` holds while a commit is in flight. */
  readonly locks: KeyedLocks;
  readonly settings: {
    group(groupId: string): Pick<GroupSettings, 'sessionTimeoutMs' | 'movableStores'>;
  };
  readonly config: Pick<Config, 'behaviour'>;
  readonly clock: Clock;
};

const HOLD_MAX_MS = 5_000;
const HOLDS_PER_SESSION = 3;
const WAITING_TEXT = 'Waiting until the upstream cluster accepts no commit of a previous owner';
const CONFLICT_TEXT = 'Another group has taken this group id in the upstream cluster';

/**
 * Adds direct mode to the StreamsGroupHeartbeat handler: it lends the placeholder's identity, answers
 * a request for a drain, names the movable stores and the added partitions, and holds back a response
 * that grants an active task while a commit of its previous owner can still be accepted. The new owner
 * would otherwise restore its state before that commit.
 */
export function directHeartbeats(deps: DirectHeartbeatsDependencies, next: Handler): Handler {
  const { loans, cutOffGroups } = deps;
  return async (request) => {
    const { groupId, memberId, memberEpoch } = readMemberFields(request);
    if (memberEpoch === JOIN_EPOCH) loans.joining(groupId, memberId);
    const result = await next(request);
    const direct = readDirectFields(request.frame);
    const isConcerned =
      direct !== undefined || loans.isRecalling(groupId) || loans.isInherited(groupId);
    const completed =
      isConcerned && typeof result !== 'string'
        ? await complete(deps, request, result, direct)
        : result;
    // Each silence extends the sessions once, so a refused version in a crash loop would keep stopped members for ever.
    const isOutsider =
      memberEpoch === JOIN_EPOCH && !deps.coordinator().view(groupId)?.group.members.has(memberId);
    if (!isOutsider) cutOffGroups.heard(groupId);
    return completed;
  };
}

async function complete(
  deps: DirectHeartbeatsDependencies,
  request: IncomingRequest,
  result: Exclude<HandlerResult, string>,
  direct: DirectFields | undefined,
): Promise<HandlerResult> {
  const { groupId, memberId, memberEpoch } = readMemberFields(request);
  const response = heartbeatResponseBody(request, result);
  if (response.errorCode !== ERROR_CODES.NONE) return result;
  const movableStores = direct && deps.settings.group(groupId).movableStores;
  if (response.memberEpoch <= JOIN_EPOCH) return withFields(result, { movableStores });
  deps.loans.heard(groupId, memberId, direct);
  // This wait comes first, so that the fence and the loan are current when the response is sent.
  const drain =
    direct?.asksForDrain && memberEpoch > JOIN_EPOCH
      ? await deps.drainRequests.answer(groupId, memberId)
      : undefined;
  const isDirect = direct !== undefined;
  const granted = grantedTasks(request, response, deps.loans.movedTasks(groupId));
  if (granted.length > 0 || (isDirect && isRejoining(deps, groupId))) {
    const status = await awaitFence(deps, groupId, isDirect ? granted : NO_TASKS);
    // An accepted heartbeat would let a direct member write beside the other group's members.
    if (status === 'conflict' && isDirect)
      return reject(request, ERROR_CODES.UNKNOWN_MEMBER_ID, CONFLICT_TEXT);
    // A response without task lists is dropped only because it would end the member's loan.
    const needsNoIdentity = response.activeTasks !== null || direct?.holdsIdentity === true;
    const mayPass =
      status === 'joined' ||
      (granted.length === 0 && needsNoIdentity) ||
      // Without this rule, the tasks of a dropped response would never be sent again.
      !deps.config.behaviour.repeatTasksUntilAcknowledged;
    if (!mayPass) {
      deps.coordinator().extendSession(groupId, memberId);
      return reject(request, ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS, WAITING_TEXT);
    }
  }
  const identity = direct && loanFor(deps.loans, request, response, direct);
  const addedPartitions =
    isDirect && response.activeTasks?.length ? describeAdded(deps, groupId, memberId) : undefined;
  return withFields(result, { identity, drain, movableStores, addedPartitions });
}

function withFields(
  result: Exclude<HandlerResult, string>,
  fields: HeartbeatFields,
): HandlerResult {
  if (!Object.values(fields).some(Boolean)) return result;
  return withHeartbeatFields(Buffer.concat([result].flat()), fields);
}

/** Names only the inputs of the member's own topology, because it may not be allowed to know others. */
function describeAdded(
  { coordinator }: DirectHeartbeatsDependencies,
  groupId: string,
  memberId: string,
): readonly string[] | undefined {
  const group = coordinator().view(groupId)?.group;
  const member = group?.members.get(memberId);
  const topology = group && member && topologyAt(group, member.topologyEpoch);
  if (group === undefined || topology === undefined) return undefined;
  const inputs = namesOf(topology, 'input');
  const entries = [...firstAddedPartitions(group)].filter(([name]) => inputs.has(name));
  return entries.length === 0 ? undefined : entries.map((entry) => entry.join('='));
}

/** A member may keep any identity, because the broker rejects one that has been replaced. */
function loanFor(
  loans: IdentityLoans,
  request: IncomingRequest,
  { memberEpoch }: HeartbeatWithoutEndpoints,
  { holdsIdentity, isThroughGateway }: DirectFields,
): LentIdentity | 'keep' | undefined {
  if (isThroughGateway) return undefined;
  const { groupId, memberId } = readMemberFields(request);
  const identity = loans.lend(groupId, memberId, memberEpoch);
  return identity ?? (holdsIdentity && loans.mayKeep(groupId) ? 'keep' : undefined);
}

/**
 * Returns the active tasks in a response that the member may not be running yet. A report of a moved
 * task does not count: after a second join, a Java client reports its old tasks until it applies new ones.
 */
function grantedTasks(
  request: IncomingRequest,
  { activeTasks }: HeartbeatWithoutEndpoints,
  moved: TaskList,
): TaskList {
  if (activeTasks === null || activeTasks.length === 0) return NO_TASKS;
  const owned = decodeBody('StreamsGroupHeartbeat', request).activeTasks ?? NO_TASKS;
  return subtractTasks(toTaskList(activeTasks), subtractTasks(toTaskList(owned), moved));
}

/** A direct member waits for the next identity, because its own is about to be rejected. */
function isRejoining(deps: DirectHeartbeatsDependencies, groupId: string): boolean {
  const { coordinator, placeholders, loans } = deps;
  if (loans.isRecalling(groupId)) return true;
  if (loans.isInherited(groupId)) return false;
  const group = placeholders.identity(groupId) ? undefined : coordinator().view(groupId)?.group;
  return group !== undefined && !isMigrating(group);
}

/**
 * Waits for the commits of these tasks that are passing through the gateway, and then for the
 * placeholder, which rejoins after a recall and after a commit whose outcome is unknown.
 *
 * @returns Undefined after a timeout.
 */
function awaitFence(
  { locks, placeholders, settings, clock }: DirectHeartbeatsDependencies,
  groupId: string,
  tasks: TaskList,
): Promise<PlaceholderStatus | undefined> {
  const partitions = new Set(tasks.flatMap((task) => task.partitions));
  const keys = [...locks.lockedKeys(groupId)].filter((key) => partitions.has(partitionOfKey(key)));
  const fenced = locks
    .run(groupId, keys, async () => undefined)
    .then(() => placeholders.ensureJoined(groupId));
  const sessionShareMs = settings.group(groupId).sessionTimeoutMs / HOLDS_PER_SESSION;
  return withTimeout(clock, Math.min(HOLD_MAX_MS, sessionShareMs), fenced);
}

function reject(request: IncomingRequest, code: number, message: string): HandlerResult {
  return replyWithError('StreamsGroupHeartbeat', request, code, message);
}
