import { deserialize, serialize } from 'node:v8';
import type { AssignableMember, GroupProblem } from '../../machines/model/assignment.ts';
import type { KeyValue } from '../../machines/model/topology.ts';
import { workspaceBytes } from '../buffer/layout.ts';
import type { EncodedProblem } from '../encoding/encode.ts';

/**
 * A request to the process that runs a custom assignor. It holds the encoded problem (see
 * workers/buffer/layout.ts) and the ids that the problem's numbers stand for.
 */
export type ModuleRequest = {
  /** A copy of the problem's buffer, so the module cannot corrupt the original. */
  readonly workspaceCopy: Uint8Array;
  readonly groupId: string;
  /** Indexed by subtopology number. */
  readonly subtopologyIds: readonly string[];
  /** Indexed by member number. */
  readonly members: readonly MemberIdentity[];
  readonly rackAwareAssignmentTags: readonly string[];
};

export type MemberIdentity = Pick<
  AssignableMember,
  'memberId' | 'processId' | 'instanceId' | 'rackId' | 'clientTags'
>;

/** Members are sent as columns, which serialize ten times faster than one object per member. */
type SerializedRequest = Omit<ModuleRequest, 'members'> & {
  readonly memberIds: readonly string[];
  readonly processIds: readonly string[];
  readonly instanceIds: readonly (string | null)[];
  readonly rackIds: readonly (string | null)[];
  /** Alternating keys and values of all client tags, in member order. */
  readonly tagStrings: readonly string[];
  /** The number of entries in `tagStrings` for each member. */
  readonly tagCounts: Int32Array;
};

/** Serializes a request with the V8 serializer. */
export function encodeModuleRequest(problem: GroupProblem, encoded: EncodedProblem): Buffer {
  const { memberIds } = encoded;
  const { buffer, size } = encoded.workspace;
  const processIds: string[] = [];
  const instanceIds: (string | null)[] = [];
  const rackIds: (string | null)[] = [];
  const tagStrings: string[] = [];
  const tagCounts = new Int32Array(memberIds.length);
  memberIds.forEach((memberId, m) => {
    const member = memberOf(problem, memberId);
    processIds.push(member.processId);
    instanceIds.push(member.instanceId);
    rackIds.push(member.rackId);
    for (const { key, value } of member.clientTags) tagStrings.push(key, value);
    tagCounts[m] = member.clientTags.length * 2;
  });
  const request: SerializedRequest = {
    workspaceCopy: new Uint8Array(buffer, 0, workspaceBytes(size)).slice(),
    groupId: problem.groupId,
    subtopologyIds: encoded.numbering.subtopologyIds,
    rackAwareAssignmentTags: problem.rackAwareAssignmentTags,
    memberIds,
    processIds,
    instanceIds,
    rackIds,
    tagStrings,
    tagCounts,
  };
  return serialize(request);
}

/** The inverse of {@link encodeModuleRequest}. */
export function decodeModuleRequest(bytes: Uint8Array): ModuleRequest {
  const { memberIds, processIds, instanceIds, rackIds, tagStrings, tagCounts, ...request } =
    deserialize(bytes) as SerializedRequest;
  let index = 0;
  return {
    ...request,
    members: memberIds.map((memberId, m) => {
      const clientTags: KeyValue[] = [];
      for (const end = index + (tagCounts[m] ?? 0); index < end; index += 2) {
        clientTags.push({ key: tagStrings[index] ?? '', value: tagStrings[index + 1] ?? '' });
      }
      return {
        memberId,
        processId: processIds[m] ?? '',
        instanceId: instanceIds[m] ?? null,
        rackId: rackIds[m] ?? null,
        clientTags,
      };
    }),
  };
}

function memberOf({ members }: GroupProblem, memberId: string): AssignableMember {
  const member = members.get(memberId);
  if (member === undefined)
    throw new Error(
      `Cannot encode the request for an assignor module: unknown member "${memberId}"`,
    );
  return member;
}
