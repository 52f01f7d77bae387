import type { ShardState } from '../machines/charts/shard-machine.ts';
import type { GroupProblem } from '../machines/model/assignment.ts';
import type { ErrorName } from '../machines/model/errors.ts';
import type { Group, GroupState } from '../machines/model/group.ts';
import type { GroupTransientState } from '../machines/model/transient-state.ts';
import type {
  Client,
  CommitRequest,
  CommitResponse,
  DescribedGroup,
  HeartbeatRequest,
  HeartbeatResponse,
  ListedGroup,
  MaxOffsets,
  OffsetDeleteRequest,
  OffsetDeleteResponse,
  OffsetFetchRequest,
  OffsetFetchResponse,
  RequestedPartitions,
} from '../machines/state/commands.ts';

/** Filters of ListGroups; empty = no filter. */
export type ListFilter = { readonly states: readonly string[]; readonly types: readonly string[] };

export type ShardStatus = {
  readonly shard: number;
  readonly state: ShardState;
  /** Streams groups. */
  readonly groups: number;
  /** Ids that hold offsets alone, which are listed as empty classic groups. */
  readonly simpleGroups: number;
  readonly members: number;
  readonly committedOffsets: number;
  readonly groupsByState: Readonly<Record<GroupState, number>>;
  readonly queued: number;
};

/** A group as the console and the journal's reader see it: live, as of the last commit. */
export type GroupView = { readonly group: Group; readonly transient: GroupTransientState };

/**
 * The coordinator as the edge talks to it. Nothing here rejects for what a request says: errors are part of the
 * answers. A shard that is loading, closed, failed or full answers 14, 16 or 14 in each answer's own place.
 */
export interface GroupCoordinator {
  heartbeat(request: HeartbeatRequest, client: Client): Promise<HeartbeatResponse>;
  /** A member spoke while nothing can be judged: its session goes on (TMR-1). Nobody is told of anything. */
  extendSession(groupId: string, memberId: string): void;
  /** One entry per requested id, in any order; one id twice is answered twice. */
  describe(groupIds: readonly string[]): Promise<readonly DescribedGroup[]>;
  /** Of all shards; a shard that cannot tell gives an error for the whole answer. */
  list(
    filter: ListFilter,
  ): Promise<{ readonly error: ErrorName; readonly groups: readonly ListedGroup[] }>;
  /** One entry per distinct id. */
  delete(groupIds: readonly string[]): Promise<
    readonly {
      readonly groupId: string;
      readonly error: ErrorName;
      readonly message: string | null;
    }[]
  >;
  /**
   * Ends an empty streams group for a classic one that takes its id; its offsets stay. NONE, GROUP_ID_NOT_FOUND (there is
   * none), INCONSISTENT_GROUP_PROTOCOL (it has members) or a shard error.
   */
  convertToClassic(groupId: string): Promise<ErrorName>;
  commit(request: CommitRequest): Promise<CommitResponse>;
  /**
   * What a commit would be answered, without storing anything: a gateway's check before and after it forwards a
   * commit. It sees what is applied and is answered when that is committed.
   */
  validateCommit(request: CommitRequest): Promise<CommitResponse>;
  /** `stable`: waits until everything it has seen is committed (BA-4). */
  fetchOffsets(
    request: OffsetFetchRequest,
    options: { readonly stable: boolean },
  ): Promise<OffsetFetchResponse>;
  /**
   * The furthest offset that any group has committed, simple groups included, for each partition asked for. As of the
   * last commit; a shard that does not serve is left out.
   */
  maxOffsets(requested: readonly RequestedPartitions[]): Promise<MaxOffsets>;
  /** Checks member and epoch of a fetch that is answered elsewhere; NONE, UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH or a shard error. */
  validateFetch(request: OffsetFetchRequest): Promise<ErrorName>;
  deleteOffsets(request: OffsetDeleteRequest): Promise<OffsetDeleteResponse>;
  /** As {@link deleteOffsets}, without deleting: the check of a gateway. */
  validateOffsetDelete(request: OffsetDeleteRequest): Promise<OffsetDeleteResponse>;
  /** Whether the id is held by a streams group now (also an empty one), as of what is applied. */
  streamsGroup(
    groupId: string,
  ): Promise<{ readonly error: ErrorName; readonly state: GroupState | undefined }>;
  /** Drops offsets of deleted topics from every group (EX-7). */
  topicsDeleted(topics: readonly { readonly name: string; readonly topicId: string }[]): void;

  view(groupId: string): GroupView | undefined;
  /**
   * What an assignor would be asked about the group now, as of the last commit; undefined while nothing can be assigned:
   * there is no such group, or its topology is not ready.
   */
  problem(groupId: string): GroupProblem | undefined;
  /** Ids of all streams groups, sorted. */
  groupIds(): readonly string[];
  shards(): readonly ShardStatus[];
}
