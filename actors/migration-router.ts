import {
  decideFinalStep,
  decideHandBack,
  type FinalStep,
} from '../machines/migration/change-phase.ts';
import { decideClassicJoin } from '../machines/migration/classic-join.ts';
import {
  decideClassicHeartbeat,
  decideClassicLeave,
  decideClassicSync,
} from '../machines/migration/classic-member.ts';
import type {
  ClassicJoinRequest,
  ClassicLeaveRequest,
  ClassicRequest,
  ClassicSender,
  TakeoverRequest,
} from '../machines/migration/commands.ts';
import { replicasOf } from '../machines/migration/offer.ts';
import { decideTakeover } from '../machines/migration/takeover.ts';
import { emptyGroupEntry } from '../machines/model/empty.ts';
import { ApiError } from '../machines/model/errors.ts';
import type { Group, GroupEntry } from '../machines/model/group.ts';
import type { StoredPlaceholder } from '../machines/model/migration.ts';
import type { PatternSearch } from '../machines/model/patterns.ts';
import type { TaskOffset } from '../machines/model/tasks.ts';
import type { DecisionContext, GroupDecision } from '../machines/state/decision.ts';
import { DecisionBuilder } from '../machines/state/decision-builder.ts';
import { hasPatterns, patternsOf } from '../machines/topology/resolve-topology.ts';
import { requiredTopics } from '../machines/topology/topology.ts';
import { changelogPartitions } from '../machines/warmup/task-sizes.ts';
import type { ShardOptions } from './environment.ts';
import type { GroupCoordinator } from './group-coordinator.ts';
import type { MigrationCoordinator } from './migration-coordinator.ts';
import type { DecisionCause } from './ports.ts';
import type { GroupCommand } from './shard/messages.ts';

/** A member does not commit while it waits in JoinGroup, so this wait is kept short. */
const END_OFFSETS_TIMEOUT_MS = 1_000;

type Decide<T> = (entry: GroupEntry | undefined, context: DecisionContext) => GroupDecision<T>;

type Dependencies = {
  readonly groups: Pick<GroupCoordinator, 'view' | 'extendSession'>;
  readonly env: Pick<ShardOptions, 'topics' | 'patterns' | 'changelogs' | 'behaviour'>;
  readonly post: <T>(command: GroupCommand<T>) => void;
  readonly onHandedBack: (deleted: Group) => void;
};

/** Fetches what a migration decision needs from the cluster, then sends it to the group's shard. */
export class MigrationRouter implements MigrationCoordinator {
  readonly #deps: Dependencies;

  constructor(dependencies: Dependencies) {
    this.#deps = dependencies;
  }

  async validateTakeover(request: TakeoverRequest) {
    const resolved = await this.#resolveTopics(request);
    if (resolved instanceof ApiError) return resolved;
    return this.#send(request, 'migration', (entry, context) => {
      decideTakeover(entry, resolved, context);
      const unchanged = new DecisionBuilder(entry ?? emptyGroupEntry(request.groupId), context);
      return unchanged.build({ kind: 'response', value: undefined });
    });
  }

  async beginTakeover(request: TakeoverRequest) {
    const resolved = await this.#resolveTopics(request);
    if (resolved instanceof ApiError) return resolved;
    return this.#send(request, 'migration', (entry, context) =>
      decideTakeover(entry, resolved, context),
    );
  }

  completeTakeover(groupId: string) {
    return this.#finish({ groupId, type: 'TAKEN_OVER' });
  }

  abortTakeover(groupId: string, reason: string) {
    return this.#finish({ groupId, type: 'ABORT_TAKEOVER', reason });
  }

  beginHandBack(groupId: string, placeholder: StoredPlaceholder | null) {
    return this.#send({ groupId }, 'migration', (entry, context) =>
      decideHandBack(entry, { groupId, placeholder }, context),
    );
  }

  abortHandBack(groupId: string, reason: string) {
    return this.#finish({ groupId, type: 'ABORT_HAND_BACK', reason });
  }

  async completeHandBack(groupId: string) {
    const group = this.#deps.groups.view(groupId)?.group;
    const error = await this.#finish({ groupId, type: 'HANDED_BACK' });
    if (error === undefined && group !== undefined) this.#deps.onHandedBack(group);
    return error;
  }

  async join(request: ClassicJoinRequest) {
    const endOffsets = await this.#readEndOffsets(request);
    return this.#sendWithTopics(request, 'join', (entry, context) =>
      decideClassicJoin(entry, request, endOffsets, context),
    );
  }

  sync(request: ClassicRequest) {
    return this.#send(request, 'heartbeat', (entry, context) =>
      decideClassicSync(entry, request, context),
    );
  }

  heartbeat(request: ClassicRequest) {
    return this.#sendWithTopics(request, 'heartbeat', (entry, context) =>
      decideClassicHeartbeat(entry, request, context),
    );
  }

  leave(request: ClassicLeaveRequest) {
    const cause = request.removalReason === undefined ? 'leave' : 'migration';
    return this.#send(request, cause, (entry, context) =>
      decideClassicLeave(entry, request, context),
    );
  }

  #finish(step: FinalStep) {
    return this.#send(step, 'migration', (entry, context) => decideFinalStep(entry, step, context));
  }

  async #resolveTopics(request: TakeoverRequest): Promise<TakeoverRequest | ApiError> {
    const { topics, patterns, behaviour } = this.#deps.env;
    const { topology } = request.join;
    if (topology === null) return request;
    if (!(await topics.ensureKnown(requiredTopics(topology)))) return metadataUnavailable();
    if (!behaviour.resolveSourceTopicRegex || !hasPatterns(topology)) return request;
    const patternSearch = onlySubscribed(await patterns.search(patternsOf(topology)), request);
    return { ...request, join: { ...request.join, patternSearch } };
  }

  /** Sums the changelog end offsets of each of the member's replicas, omitting unknown sums. */
  async #readEndOffsets({ groupId, memberId }: ClassicSender): Promise<readonly TaskOffset[]> {
    const { groups, env } = this.#deps;
    const group = groups.view(groupId)?.group;
    const member = group?.members.get(memberId);
    if (member === undefined || env.changelogs === undefined) return [];
    const replicas = replicasOf(member.assigned).flatMap(({ subtopologyId, partitions }) => {
      const subtopology = group?.topology?.subtopologies.find(
        (candidate) => candidate.subtopologyId === subtopologyId,
      );
      return partitions.map((partition) => ({
        subtopologyId,
        partition,
        changelogs: changelogPartitions(subtopology, partition),
      }));
    });
    const partitions = replicas.flatMap(({ changelogs }) => changelogs);
    if (partitions.length === 0) return [];
    const endOf = await env.changelogs.endOffsets(groupId, {
      partitions,
      timeoutMs: END_OFFSETS_TIMEOUT_MS,
    });
    return replicas.flatMap(({ changelogs, ...task }) => {
      const ends = changelogs.map(endOf).filter((end) => end !== undefined);
      return ends.length < changelogs.length
        ? []
        : [{ ...task, offset: ends.reduce((sum, end) => sum + end, 0n) }];
    });
  }

  /**
   * Fetches the metadata of the group's topics first if the decision will read it, as it does after
   * a load. Topics that were never fetched would look missing, which stops a classic client.
   */
  async #sendWithTopics<T>(
    sender: ClassicSender,
    cause: DecisionCause,
    decide: Decide<T>,
  ): Promise<T | ApiError> {
    const { groups, env } = this.#deps;
    const view = groups.view(sender.groupId);
    const topology = view?.group.topology;
    if (
      topology !== undefined &&
      (view?.transient.configured === undefined || view.transient.refreshDue)
    ) {
      groups.extendSession(sender.groupId, sender.memberId);
      if (!(await env.topics.ensureKnown(requiredTopics(topology)))) return metadataUnavailable();
      await env.topics.confirmIds?.(view?.group.knownTopics.topics ?? []);
    }
    return this.#send(sender, cause, decide);
  }

  #send<T>(
    { groupId, memberId }: { readonly groupId: string; readonly memberId?: string },
    cause: DecisionCause,
    decide: Decide<T>,
  ): Promise<T | ApiError> {
    return new Promise((reply) => {
      this.#deps.post<T | ApiError>({
        kind: 'command',
        groupId,
        cause,
        memberId: memberId ?? null,
        cost: cause === 'heartbeat' ? 'short' : 'long',
        decide,
        errorResponse: (error, text) => new ApiError(error, text),
        reply,
      });
    });
  }
}

/**
 * Drops the matches that no member subscribes to, because ACLs may hide them from the application.
 * The result counts as outdated, so the next search replaces it.
 */
function onlySubscribed(search: PatternSearch, { members }: TakeoverRequest): PatternSearch {
  if (search.kind !== 'found') return search;
  const subscribed = new Set(members.flatMap(({ subscription }) => subscription.topics));
  const matches = search.matches.map(({ pattern, topics }) => ({
    pattern,
    topics: topics.filter((topic) => subscribed.has(topic)),
  }));
  return { kind: 'found', topicsVersion: -1, matches };
}

function metadataUnavailable(): ApiError {
  return new ApiError(
    'COORDINATOR_LOAD_IN_PROGRESS',
    "Cannot read the metadata of the group's topics",
  );
}
