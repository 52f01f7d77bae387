import { decideDelete } from '../machines/admin/delete.ts';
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
import { problemOf } from '../machines/assignment/assignment-run.ts';
import { decideExtendSession } from '../machines/heartbeat/extend-session.ts';
import { decideHeartbeat } from '../machines/heartbeat/heartbeat.ts';
import { decideConvertToClassic } from '../machines/migration/convert-to-classic.ts';
import type { GroupProblem } from '../machines/model/assignment.ts';
import type { ErrorName } from '../machines/model/errors.ts';
import type { GroupEntry, GroupState } from '../machines/model/group.ts';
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
import type { ShardsOptions } from './environment.ts';
import type { GroupCoordinator, GroupView, ListFilter, ShardStatus } from './group-coordinator.ts';
import type { GroupCommand, Query } from './shard/messages.ts';
import type { ShardActor } from './shard/shard-actor.ts';
import type { ShardRegistry } from './shard-registry.ts';

type RouterOptions = Pick<
  ShardsOptions,
  'behaviour' | 'coordinator' | 'settings' | 'topics' | 'metrics'
>;

/** Finds the shard of a group and asks it: the coordinator as one thing. */
export class Router implements GroupCoordinator {
  readonly #shards: ShardRegistry;
  readonly #options: RouterOptions;

  constructor(shards: ShardRegistry, options: RouterOptions) {
    this.#shards = shards;
    this.#options = options;
  }

  heartbeat(request: HeartbeatRequest, client: Client): Promise<HeartbeatResponse> {
    const { groupId, memberId } = request;
    return new Promise((reply) => {
      this.#shard(groupId).post({
        kind: 'command',
        groupId,
        cause: request.memberEpoch < 0 ? 'leave' : request.memberEpoch === 0 ? 'join' : 'heartbeat',
        memberId,
        // Joins and leaves change the group, and start runs.
        length: request.memberEpoch > 0 ? 'short' : 'long',
        decide: (entry, context) => decideHeartbeat(entry, request, client, context),
        refuse: heartbeatErrorResponse,
        reply,
      });
    });
  }

  extendSession(groupId: string, memberId: string): void {
    this.#shard(groupId).post({
      kind: 'command',
      groupId,
      cause: 'heard',
      memberId,
      length: 'short',
      decide: (entry, context) => decideExtendSession(entry, memberId, context),
      refuse: () => undefined,
      reply: () => {},
    });
  }

  describe(groupIds: readonly string[]): Promise<readonly DescribedGroup[]> {
    const { behaviour, settings } = this.#options;
    return Promise.all(
      groupIds.map((groupId) =>
        this.#ask<DescribedGroup>({
          groupId,
          of: 'committed',
          length: 'long',
          ask: (entry) =>
            entry?.group === undefined
              ? describeMissing(groupId)
              : describeGroup(entry, { behaviour, settings: settings.group(groupId) }),
          refuse: (error) => ({ ...describeMissing(groupId), error, errorMessage: null }),
        }),
      ),
    );
  }

  async list(filter: ListFilter) {
    const { behaviour } = this.#options;
    const perShard = await Promise.all(
      this.#shards.all.map((shard) =>
        this.#askShard<{ error: ErrorName; groups: ReturnType<typeof listGroup>[] }>(shard, {
          groupId: undefined,
          of: 'committed',
          length: 'long',
          ask: (slots) => ({ error: 'NONE', groups: [...slots.values()].map(listGroup) }),
          refuse: (error) => ({ error, groups: [] }),
        }),
      ),
    );
    const groups = perShard
      .flatMap((answer) => answer.groups)
      .filter((listed) => listed !== undefined)
      .filter((listed) => matchesFilter(listed, filter, behaviour))
      .sort((a, b) => byCodeUnits(a.groupId, b.groupId));
    const error = perShard.find((answer) => answer.error !== 'NONE')?.error ?? 'NONE';
    return { error, groups };
  }

  delete(groupIds: readonly string[]) {
    type Deleted = {
      readonly groupId: string;
      readonly error: ErrorName;
      readonly message: string | null;
    };
    return Promise.all(
      [...new Set(groupIds)].map((groupId) =>
        this.#command<Deleted>({
          groupId,
          cause: 'delete',
          length: 'long',
          decide: (entry) => ({
            ...decideDelete(entry),
            reply: { kind: 'answer', value: { groupId, error: 'NONE', message: null } },
          }),
          refuse: (error, message) => ({ groupId, error, message }),
        }),
      ),
    );
  }

  convertToClassic(groupId: string): Promise<ErrorName> {
    return this.#command<ErrorName>({
      groupId,
      cause: 'classic join',
      length: 'long',
      decide: (entry) => ({
        ...decideConvertToClassic(entry),
        reply: { kind: 'answer', value: 'NONE' },
      }),
      refuse: (error) => error,
    });
  }

  async commit(request: CommitRequest): Promise<CommitResponse> {
    const answer = await this.#command<CommitResponse>({
      groupId: request.groupId,
      cause: 'offset commit',
      length: 'short',
      decide: (entry, context) => decideCommit(entry, request, context),
      refuse: (error) => commitError(request, error),
    });
    const count = countAccepted(answer);
    if (count > 0) this.#options.metrics.offsetsCommitted(count);
    return answer;
  }

  validateCommit(request: CommitRequest): Promise<CommitResponse> {
    const { topics, coordinator } = this.#options;
    return this.#ask<CommitResponse>({
      groupId: request.groupId,
      of: 'applied',
      length: 'short',
      ask: (entry) => validateCommit(entry, request, topics.view(), coordinator),
      refuse: (error) => commitError(request, error),
    });
  }

  fetchOffsets(
    request: OffsetFetchRequest,
    options: { readonly stable: boolean },
  ): Promise<OffsetFetchResponse> {
    return this.#ask<OffsetFetchResponse>({
      groupId: request.groupId,
      of: options.stable ? 'applied' : 'committed',
      length: 'short',
      ask: (entry) => fetchOffsets(entry, request),
      // A stable fetch that cannot be sure answers 16: old clients retry neither 7 nor 15 here (records 5.2).
      refuse: (error) => ({
        error: error === 'COORDINATOR_NOT_AVAILABLE' ? 'NOT_COORDINATOR' : error,
        topics: [],
      }),
    });
  }

  async maxOffsets(asked: readonly RequestedPartitions[]): Promise<MaxOffsets> {
    const perShard = await Promise.all(
      this.#shards.all.map((shard) =>
        this.#askShard<MaxOffsets>(shard, {
          groupId: undefined,
          of: 'committed',
          length: 'long',
          ask: (slots) => maxOffsets(slots.values(), asked),
          refuse: () => maxOffsets([], asked),
        }),
      ),
    );
    return perShard.reduce(mergeMaxOffsets);
  }

  validateFetch(request: OffsetFetchRequest): Promise<ErrorName> {
    return this.#ask<ErrorName>({
      groupId: request.groupId,
      of: 'applied',
      length: 'short',
      ask: (entry) => validateFetch(entry, request),
      refuse: (error) => error,
    });
  }

  async deleteOffsets(request: OffsetDeleteRequest): Promise<OffsetDeleteResponse> {
    const answer = await this.#command<OffsetDeleteResponse>({
      groupId: request.groupId,
      cause: 'offset delete',
      length: 'short',
      decide: (entry, context) => decideOffsetDelete(entry, request, context),
      refuse: (error) => ({ error, topics: [] }),
    });
    const count = countAccepted(answer);
    if (count > 0) this.#options.metrics.offsetsDeleted(count);
    return answer;
  }

  validateOffsetDelete(request: OffsetDeleteRequest): Promise<OffsetDeleteResponse> {
    return this.#ask<OffsetDeleteResponse>({
      groupId: request.groupId,
      of: 'applied',
      length: 'short',
      ask: (entry) => validateOffsetDelete(entry, request, this.#options.topics.view()),
      refuse: (error) => ({ error, topics: [] }),
    });
  }

  streamsGroup(groupId: string) {
    return this.#ask<{ error: ErrorName; state: GroupState | undefined }>({
      groupId,
      of: 'applied',
      length: 'short',
      ask: (entry) => ({ error: 'NONE', state: entry?.group?.state }),
      refuse: (error) => ({ error, state: undefined }),
    });
  }

  topicsDeleted(topics: readonly { readonly name: string; readonly topicId: string }[]): void {
    for (const shard of this.#shards.all) shard.tell({ kind: 'topicsDeleted', topics });
  }

  view(groupId: string): GroupView | undefined {
    const entry = this.#shard(groupId).committed.get(groupId);
    return entry?.group === undefined
      ? undefined
      : { group: entry.group, transient: entry.transient };
  }

  problem(groupId: string): GroupProblem | undefined {
    const view = this.view(groupId);
    const configured = view?.transient.configured;
    if (view === undefined || configured === undefined || configured.problem !== undefined) {
      return undefined;
    }
    const { behaviour, settings } = this.#options;
    return problemOf(view, configured, { behaviour, settings: settings.group(groupId) });
  }

  groupIds(): readonly string[] {
    return this.#shards.all
      .flatMap((shard) => [...shard.committed.values()])
      .filter((entry) => entry.group !== undefined)
      .map((entry) => entry.groupId)
      .sort(byCodeUnits);
  }

  shards(): readonly ShardStatus[] {
    return this.#shards.all.map((shard) => shard.status());
  }

  #shard(groupId: string): ShardActor {
    const shard = this.#shards.all[shardOf(groupId, this.#shards.all.length)];
    if (shard === undefined) throw new Error('There are no shards');
    return shard;
  }

  #command<T>(command: Omit<GroupCommand<T>, 'kind' | 'memberId' | 'reply'>): Promise<T> {
    return new Promise((reply) => {
      const shard = this.#shard(command.groupId);
      shard.post({ ...command, kind: 'command', memberId: null, reply });
    });
  }

  #ask<T>({ ask, ...question }: GroupQuestion<T>): Promise<T> {
    const { groupId } = question;
    return this.#askShard(this.#shard(groupId), {
      ...question,
      ask: (slots) => ask(slots.get(groupId)),
    });
  }

  #askShard<T>(shard: ShardActor, question: Omit<Query<T>, 'kind' | 'reply'>): Promise<T> {
    return new Promise((reply) => {
      shard.post({ ...question, kind: 'question', reply });
    });
  }
}

type GroupQuestion<T> = Omit<Query<T>, 'kind' | 'groupId' | 'ask' | 'reply'> & {
  readonly groupId: string;
  readonly ask: (entry: GroupEntry | undefined) => T;
};

function countAccepted({ topics }: CommitResponse | OffsetDeleteResponse): number {
  return topics.flatMap(({ partitions }) => partitions).filter(({ error }) => error === 'NONE')
    .length;
}

/** A commit of which every partition has the same error. */
function commitError(request: CommitRequest, error: ErrorName): CommitResponse {
  return {
    topics: request.topics.map((topic) => ({
      name: topic.name,
      partitions: topic.partitions.map(({ partition }) => ({ partition, error })),
    })),
  };
}
