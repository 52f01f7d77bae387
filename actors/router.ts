import { decideDelete, decideExpiredUpstream } from '../machines/admin/delete.ts';
import {
  describeGroup,
  describeMissing,
  listGroup,
  matchesFilter,
} from '../machines/admin/describe.ts';
import { maxOffsets, mergeMaxOffsets } from '../machines/admin/max-offsets.ts';
import {
  decideCommit,
  decideOffsetDelete,
  fetchOffsets,
  validateCommit,
  validateFetch,
  validateOffsetDelete,
} from '../machines/admin/offsets.ts';
import { decideRebalance, type RebalanceOutcome } from '../machines/admin/rebalance.ts';
import { problemOf } from '../machines/assignment/assignment-run.ts';
import { decideExtendSession } from '../machines/heartbeat/extend-session.ts';
import { decideHeartbeat } from '../machines/heartbeat/heartbeat.ts';
import { requireGroup } from '../machines/membership/find-member.ts';
import { isNewKindOfCommit } from '../machines/membership/late-writes.ts';
import { decideConvertToClassic } from '../machines/migration/convert-to-classic.ts';
import type { GroupProblem } from '../machines/model/assignment.ts';
import { ApiError, type ErrorName } from '../machines/model/errors.ts';
import type { Group, GroupEntry, GroupState } from '../machines/model/group.ts';
import { byCodeUnits, shardOf } from '../machines/model/ids.ts';
import type {
  Client,
  CommitRequest,
  CommitResponse,
  DescribedGroup,
  HeartbeatRequest,
  HeartbeatResponse,
  MaxOffsets,
  OffsetDeleteRequest,
  OffsetDeleteResponse,
  OffsetFetchRequest,
  OffsetFetchResponse,
  RequestedPartitions,
} from '../machines/state/commands.ts';
import { heartbeatErrorResponse } from '../machines/state/commands.ts';
import type { DecisionContext, GroupDecision } from '../machines/state/decision.ts';
import { DecisionBuilder } from '../machines/state/decision-builder.ts';
import { settingsForStores } from '../machines/state/reported-stores.ts';
import type { ClosedConnection } from '../machines/takeover/closed-connections.ts';
import { decideDeniedUpdate } from '../machines/topology/guard-update.ts';
import { DrainRouter } from './drain-router.ts';
import { createDecisionContext, type ShardOptions } from './environment.ts';
import type {
  DrainCoordinator,
  GroupCoordinator,
  GroupView,
  KnownTopicsCoordinator,
  ListFilter,
  ShardStatus,
} from './group-coordinator.ts';
import { KnownTopicsRouter } from './known-topics-router.ts';
import type { MigrationCoordinator } from './migration-coordinator.ts';
import { MigrationRouter } from './migration-router.ts';
import type { DecisionCause } from './ports.ts';
import type { GroupCommand, Query } from './shard/messages.ts';
import type { ShardActor } from './shard/shard-actor.ts';
import { sessionKey } from './shard/shard-timers.ts';
import type { ShardRegistry } from './shard-registry.ts';

export type RouterOptions = Pick<
  ShardOptions,
  'behaviour' | 'coordinator' | 'settings' | 'topics' | 'metrics' | 'clock'
> & {
  /** Called when a commit has been stored, or has passed validation in a gateway. */
  readonly onCommit?: (groupId: string, memberId: string) => void;
};

/** Implements {@link GroupCoordinator} by sending each request to the shard that owns its group. */
export class Router implements GroupCoordinator {
  readonly migration: MigrationCoordinator;
  readonly drains: DrainCoordinator;
  readonly knownTopics: KnownTopicsCoordinator;
  readonly #shards: ShardRegistry;
  readonly #options: RouterOptions;

  constructor(shards: ShardRegistry, options: RouterOptions) {
    this.#shards = shards;
    this.#options = options;
    this.drains = new DrainRouter(this, options);
    this.knownTopics = new KnownTopicsRouter(this);
    this.migration = new MigrationRouter({
      groups: this,
      env: shards.environment,
      post: (command) => this.#shardFor(command.groupId).post(command),
      onHandedBack: (group) => this.onHandedBack(group),
    });
  }

  heartbeat(request: HeartbeatRequest, client: Client): Promise<HeartbeatResponse> {
    const { groupId, memberId } = request;
    return new Promise((reply) => {
      this.#shardFor(groupId).post({
        kind: 'command',
        groupId,
        cause: request.memberEpoch < 0 ? 'leave' : request.memberEpoch === 0 ? 'join' : 'heartbeat',
        memberId,
        // Joins and leaves change the group and can start an assignor run.
        cost: request.memberEpoch > 0 ? 'short' : 'long',
        heartbeat: {
          request,
          receivedAtMs: client.receivedAtMs ?? this.#options.clock.monotonicMs(),
        },
        decide: (entry, context) => decideHeartbeat(entry, request, client, context),
        errorResponse: heartbeatErrorResponse,
        reply,
      });
    });
  }

  validateFirstJoin(request: HeartbeatRequest, client: Client): Promise<ApiError | undefined> {
    const { groupId } = request;
    return this.#queryGroup<ApiError | undefined>({
      groupId,
      isolation: 'committed',
      cost: 'long',
      read: (entry) => {
        if ((entry?.group?.members.size ?? 0) > 0) return undefined;
        const context = createDecisionContext(groupId, this.#shards.environment);
        try {
          decideHeartbeat(entry, request, client, context);
          return undefined;
        } catch (error) {
          if (!(error instanceof ApiError)) throw error;
          return error.error === 'COORDINATOR_LOAD_IN_PROGRESS' ? undefined : error;
        }
      },
      errorResponse: (error) => new ApiError(error, null),
    });
  }

  extendSession(groupId: string, memberId: string): void {
    this.#shardFor(groupId).post({
      kind: 'command',
      groupId,
      cause: 'heard',
      memberId,
      cost: 'short',
      decide: (entry, context) => decideExtendSession(entry, memberId, context),
      errorResponse: () => undefined,
      reply: () => {},
    });
  }

  async delayDeniedUpdate(request: HeartbeatRequest, detail: string): Promise<string | undefined> {
    const result = await this.decide(request.groupId, 'join', (entry, context) =>
      decideDeniedUpdate(entry, request, detail, context),
    );
    if (!(result instanceof ApiError)) return result.errorMessage ?? detail;
    // An unavailable shard cannot tell, so the member must ask again.
    return result.error === 'TOPIC_AUTHORIZATION_FAILED' ? undefined : detail;
  }

  journal(groupId: string, cause: DecisionCause, line: string): void {
    void this.decide(groupId, cause, (entry, context) => {
      const builder = new DecisionBuilder(requireGroup(entry, groupId), context);
      builder.explain(line);
      return builder.build({ kind: 'response', value: undefined });
    });
  }

  connectionClosed(groupId: string, closed: ClosedConnection): void {
    this.#shardFor(groupId).notify({ kind: 'connectionClosed', groupId, closed });
  }

  describe(groupIds: readonly string[]): Promise<readonly DescribedGroup[]> {
    const { behaviour, settings } = this.#options;
    return Promise.all(
      groupIds.map((groupId) =>
        this.#queryGroup<DescribedGroup>({
          groupId,
          isolation: 'committed',
          cost: 'long',
          read: (entry) =>
            entry?.group === undefined
              ? describeMissing(groupId)
              : describeGroup(entry, { behaviour, settings: settings.group(groupId) }),
          errorResponse: (error) => ({ ...describeMissing(groupId), error, errorMessage: null }),
        }),
      ),
    );
  }

  async list(filter: ListFilter) {
    const { behaviour } = this.#options;
    const perShard = await Promise.all(
      // The groups of an unloaded shard are listed by the instance that owns it.
      this.#shards.all
        .filter(({ state }) => state !== 'unloaded')
        .map((shard) =>
          this.#queryShard<{ error: ErrorName; groups: ReturnType<typeof listGroup>[] }>(shard, {
            groupId: undefined,
            isolation: 'committed',
            cost: 'long',
            read: (entries) => ({ error: 'NONE', groups: [...entries.values()].map(listGroup) }),
            errorResponse: (error) => ({ error, groups: [] }),
          }),
        ),
    );
    const groups = perShard
      .flatMap((response) => response.groups)
      .filter((listed) => listed !== undefined)
      .filter((listed) => matchesFilter(listed, filter, behaviour))
      .sort((a, b) => byCodeUnits(a.groupId, b.groupId));
    const error = perShard.find((response) => response.error !== 'NONE')?.error ?? 'NONE';
    return { error, groups };
  }

  delete(groupIds: readonly string[]) {
    type DeleteResult = {
      readonly groupId: string;
      readonly error: ErrorName;
      readonly message: string | null;
    };
    return Promise.all(
      [...new Set(groupIds)].map((groupId) =>
        this.#sendCommand<DeleteResult>({
          groupId,
          cause: 'delete',
          cost: 'long',
          decide: (entry) => ({
            ...decideDelete(entry),
            reply: { kind: 'response', value: { groupId, error: 'NONE', message: null } },
          }),
          errorResponse: (error, message) => ({ groupId, error, message }),
        }),
      ),
    );
  }

  expire(groupId: string): Promise<ErrorName> {
    return this.#sendCommand<ErrorName>({
      groupId,
      cause: 'expired',
      cost: 'long',
      decide: (entry) => ({
        ...decideExpiredUpstream(entry),
        reply: { kind: 'response', value: 'NONE' },
      }),
      errorResponse: (error) => error,
    });
  }

  convertToClassic(groupId: string): Promise<ErrorName> {
    return this.#sendCommand<ErrorName>({
      groupId,
      cause: 'classic join',
      cost: 'long',
      decide: (entry) => ({
        ...decideConvertToClassic(entry),
        reply: { kind: 'response', value: 'NONE' },
      }),
      errorResponse: (error) => error,
    });
  }

  /** Runs the group's assignor again. Resolves once the new group epoch is durable. */
  async rebalance(groupId: string): Promise<RebalanceOutcome> {
    const outcome = await this.decide(groupId, 'rebalance requested', (entry, context) =>
      decideRebalance(entry, groupId, context),
    );
    if (!(outcome instanceof ApiError)) return outcome;
    const message = `Group "${groupId}" is unavailable (${outcome.error}). Try again.`;
    return { kind: 'unavailable', message };
  }

  /** Makes a decision in the group's shard. Resolves to its response once that is durable. */
  decide<T>(
    groupId: string,
    cause: DecisionCause,
    decide: (entry: GroupEntry | undefined, context: DecisionContext) => GroupDecision<T>,
  ): Promise<T | ApiError> {
    return this.#sendCommand<T | ApiError>({
      groupId,
      cause,
      cost: 'short',
      decide,
      errorResponse: (error, text) => new ApiError(error, text),
    });
  }

  async commit(request: CommitRequest): Promise<CommitResponse> {
    const response = await this.#sendCommand<CommitResponse>({
      groupId: request.groupId,
      cause: 'offset commit',
      cost: 'short',
      decide: (entry, context) => decideCommit(entry, request, context),
      errorResponse: (error) => commitErrorResponse(request, error),
    });
    const count = countAccepted(response);
    if (count > 0) {
      this.#options.metrics.offsetsCommitted(count);
      this.#options.onCommit?.(request.groupId, request.memberId);
    }
    return response;
  }

  async validateCommit(request: CommitRequest): Promise<CommitResponse> {
    const { topics, coordinator, behaviour, onCommit } = this.#options;
    const { groupId, memberId, transactional } = request;
    const [response, isNewKind] = await this.#queryGroup<readonly [CommitResponse, boolean]>({
      groupId,
      isolation: 'applied',
      cost: 'short',
      read: (entry) => [
        validateCommit(entry, request, topics.view(), coordinator, behaviour),
        isNewKindOfCommit(entry, request),
      ],
      errorResponse: (error) => [commitErrorResponse(request, error), false],
    });
    if (response.topics[0]?.partitions[0]?.error !== 'NONE') return response;
    onCommit?.(groupId, memberId);
    if (isNewKind) {
      const commit = { memberId, transactional };
      this.#shardFor(groupId).notify({ kind: 'commitAccepted', groupId, commit });
    }
    return response;
  }

  fetchOffsets(
    request: OffsetFetchRequest,
    options: { readonly stable: boolean },
  ): Promise<OffsetFetchResponse> {
    return this.#queryGroup<OffsetFetchResponse>({
      groupId: request.groupId,
      isolation: options.stable ? 'applied' : 'committed',
      cost: 'short',
      read: (entry) => fetchOffsets(entry, request),
      // Old clients do not retry an OffsetFetch on COORDINATOR_NOT_AVAILABLE.
      errorResponse: (error) => ({
        error: error === 'COORDINATOR_NOT_AVAILABLE' ? 'NOT_COORDINATOR' : error,
        topics: [],
      }),
    });
  }

  async maxOffsets(requested: readonly RequestedPartitions[]): Promise<MaxOffsets> {
    const perShard = await Promise.all(
      this.#shards.all.map((shard) =>
        this.#queryShard<MaxOffsets>(shard, {
          groupId: undefined,
          isolation: 'committed',
          cost: 'long',
          read: (entries) => maxOffsets(entries.values(), requested),
          errorResponse: () => maxOffsets([], requested),
        }),
      ),
    );
    return perShard.reduce(mergeMaxOffsets);
  }

  validateFetch(request: OffsetFetchRequest): Promise<ErrorName> {
    return this.#queryGroup<ErrorName>({
      groupId: request.groupId,
      isolation: 'applied',
      cost: 'short',
      read: (entry) => validateFetch(entry, request),
      errorResponse: (error) => error,
    });
  }

  async deleteOffsets(request: OffsetDeleteRequest): Promise<OffsetDeleteResponse> {
    const response = await this.#sendCommand<OffsetDeleteResponse>({
      groupId: request.groupId,
      cause: 'offset delete',
      cost: 'short',
      decide: (entry, context) => decideOffsetDelete(entry, request, context),
      errorResponse: (error) => ({ error, topics: [] }),
    });
    const count = countAccepted(response);
    if (count > 0) this.#options.metrics.offsetsDeleted(count);
    return response;
  }

  validateOffsetDelete(request: OffsetDeleteRequest): Promise<OffsetDeleteResponse> {
    return this.#queryGroup<OffsetDeleteResponse>({
      groupId: request.groupId,
      isolation: 'applied',
      cost: 'short',
      read: (entry) => validateOffsetDelete(entry, request, this.#options.topics.view()),
      errorResponse: (error) => ({ error, topics: [] }),
    });
  }

  streamsGroup(groupId: string) {
    return this.#queryGroup<{ error: ErrorName; state: GroupState | undefined }>({
      groupId,
      isolation: 'applied',
      cost: 'short',
      read: (entry) => ({ error: 'NONE', state: entry?.group?.state }),
      errorResponse: (error) => ({ error, state: undefined }),
    });
  }

  topicsDeleted(topics: readonly { readonly name: string; readonly topicId: string }[]): void {
    for (const shard of this.#shards.all) shard.notify({ kind: 'topicsDeleted', topics });
  }

  view(groupId: string): GroupView | undefined {
    const entry = this.#shardFor(groupId).committed.get(groupId);
    if (entry?.group === undefined) return undefined;
    const { ownDelayMs, grantObstacle } = this.#shards.environment;
    return { group: entry.group, transient: entry.transient, ownDelayMs, grantObstacle };
  }

  /** Returns the time since a member's session was last extended, or since its group was loaded. */
  silenceMs(groupId: string, memberId: string): number {
    return this.#shardFor(groupId).timers.elapsedMs(sessionKey(groupId, memberId)) ?? 0;
  }

  problem(groupId: string): GroupProblem | undefined {
    const view = this.view(groupId);
    const configured = view?.transient.configured;
    if (view === undefined || configured === undefined || configured.problem !== undefined) {
      return undefined;
    }
    const { behaviour, settings } = this.#options;
    const inEffect = settingsForStores(view.group, settings.group(groupId));
    return problemOf(view, configured, { behaviour, settings: inEffect });
  }

  groupIds(): readonly string[] {
    const groupIds: string[] = [];
    for (const { committed } of this.#shards.all) {
      committed.forEach((groupId, { group }) => {
        if (group !== undefined) groupIds.push(groupId);
      });
    }
    // The default order is that of code units, and needs no call for each comparison.
    return groupIds.sort();
  }

  shards(): readonly ShardStatus[] {
    return this.#shards.all.map((shard) => shard.status());
  }

  /** Lets a subclass clean up after a hand-back has deleted a group. */
  protected onHandedBack(_deleted: Group): void {}

  #shardFor(groupId: string): ShardActor {
    const shard = this.#shards.all[shardOf(groupId, this.#shards.all.length)];
    if (shard === undefined) throw new Error('Cannot route a request: the shard registry is empty');
    return shard;
  }

  #sendCommand<T>(command: Omit<GroupCommand<T>, 'kind' | 'memberId' | 'reply'>): Promise<T> {
    return new Promise((reply) => {
      const shard = this.#shardFor(command.groupId);
      shard.post({ ...command, kind: 'command', memberId: null, reply });
    });
  }

  #queryGroup<T>({ read, ...query }: GroupQuery<T>): Promise<T> {
    const { groupId } = query;
    return this.#queryShard(this.#shardFor(groupId), {
      ...query,
      read: (entries) => read(entries.get(groupId)),
    });
  }

  #queryShard<T>(shard: ShardActor, query: Omit<Query<T>, 'kind' | 'reply'>): Promise<T> {
    return new Promise((reply) => {
      shard.post({ ...query, kind: 'query', reply });
    });
  }
}

type GroupQuery<T> = Omit<Query<T>, 'kind' | 'groupId' | 'read' | 'reply'> & {
  readonly groupId: string;
  readonly read: (entry: GroupEntry | undefined) => T;
};

function countAccepted({ topics }: CommitResponse | OffsetDeleteResponse): number {
  return topics.flatMap(({ partitions }) => partitions).filter(({ error }) => error === 'NONE')
    .length;
}

/** Builds a response that has the same error for every partition. */
function commitErrorResponse(request: CommitRequest, error: ErrorName): CommitResponse {
  return {
    topics: request.topics.map((topic) => ({
      name: topic.name,
      partitions: topic.partitions.map(({ partition }) => ({ partition, error })),
    })),
  };
}
