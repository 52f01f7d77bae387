import type { RequestInput, ResponseOf } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { GROUP_RESOURCE } from '../admin.ts';
import { ClientError, firstEntry, throwIfError } from '../client-error.ts';
import type { ClusterClient } from '../cluster-client.ts';
import type { ClientConnection } from '../connection.ts';
import type { WireAssignment } from './claims.ts';
import type { DescribedTopology } from './member-topology.ts';
import type { OffsetReport } from './offset-reporter.ts';

const SESSION_TIMEOUT_CONFIG = 'streams.session.timeout.ms';

/** What the coordinator has on record for a member. */
export type DescribedMember = {
  /** It can include tasks that the member must revoke, but only if the member `isBehind`. */
  readonly assignment: WireAssignment;
  readonly targetAssignment: WireAssignment;
  /** Whether the member has yet to reach the epoch of the target assignment. */
  readonly isBehind: boolean;
  readonly topology: DescribedTopology | null;
};

/** The requests that keep a member in its group. Each is sent once and can reject with {@link ClientError}. */
export interface CoordinatorLink {
  heartbeat(
    request: RequestInput<'StreamsGroupHeartbeat'> & { readonly memberEpoch: number },
    timeoutMs: number,
  ): Promise<ResponseOf<'StreamsGroupHeartbeat'>>;
  describe(timeoutMs: number): Promise<DescribedMember>;
  sessionTimeoutMs(): Promise<number>;
}

type Identity = {
  readonly groupId: string;
  readonly memberId: string;
  readonly instanceId?: string | undefined;
};

export function coordinatorLink(
  cluster: ClusterClient,
  { groupId, memberId, instanceId }: Identity,
): CoordinatorLink {
  let lastConnection: ClientConnection | undefined;
  let lastReport: OffsetReport = { taskOffsets: null, taskEndOffsets: null };

  /** Returns the offset lists to send, given those that have changed. */
  function reportFor(connection: ClientConnection, changed: OffsetReport): OffsetReport {
    const isNew = connection !== lastConnection;
    lastConnection = connection;
    lastReport = {
      taskOffsets: changed.taskOffsets ?? lastReport.taskOffsets ?? null,
      taskEndOffsets: changed.taskEndOffsets ?? lastReport.taskEndOffsets ?? null,
    };
    // Brokers that have only version 0 do not support task offsets.
    if (connection.version('StreamsGroupHeartbeat') === 0)
      return { taskOffsets: null, taskEndOffsets: null };
    // Offsets are not stored, and the coordinator may have restarted between two heartbeats.
    return isNew ? lastReport : {};
  }

  return {
    heartbeat: (request, timeoutMs) =>
      cluster.atCoordinator(groupId, 'send a heartbeat to', async (connection, action) => {
        const body = {
          ...request,
          ...(request.memberEpoch >= 0 && reportFor(connection, request)),
          groupId,
          memberId,
          instanceId: instanceId ?? null,
        };
        const response = await connection.request('StreamsGroupHeartbeat', body, { timeoutMs });
        throwIfError(response, action);
        return response;
      }),

    describe: (timeoutMs) =>
      cluster.atCoordinator(groupId, 'describe', async (connection, action) => {
        const body = { groupIds: [groupId] };
        const { groups } = await connection.request('StreamsGroupDescribe', body, { timeoutMs });
        const group = firstEntry(groups, 'StreamsGroupDescribe');
        throwIfError(group, action);
        const member = group.members.find((candidate) => candidate.memberId === memberId);
        if (member !== undefined) {
          const { assignment, targetAssignment, memberEpoch } = member;
          const isBehind = memberEpoch < group.assignmentEpoch;
          return { assignment, targetAssignment, isBehind, topology: group.topology };
        }
        const message = `Member ${memberId} was removed from group "${groupId}"`;
        throw new ClientError('rejected', message, { error: 'UNKNOWN_MEMBER_ID' });
      }),

    async sessionTimeoutMs() {
      const hint = "Pass the group's session timeout as sessionTimeoutMs";
      const { results } = await cluster.requestAny('DescribeConfigs', {
        resources: [
          {
            resourceType: GROUP_RESOURCE,
            resourceName: groupId,
            configurationKeys: [SESSION_TIMEOUT_CONFIG],
          },
        ],
      });
      const { errorCode, configs } = firstEntry(results, 'DescribeConfigs');
      const errorMessage =
        errorCode === ERROR_CODES.GROUP_AUTHORIZATION_FAILED
          ? 'Grant the user DESCRIBE_CONFIGS on the group, or pass sessionTimeoutMs'
          : hint;
      throwIfError({ errorCode, errorMessage }, `read the session timeout of group "${groupId}"`);
      const timeoutMs = Number(configs.find(({ name }) => name === SESSION_TIMEOUT_CONFIG)?.value);
      if (timeoutMs > 0) return timeoutMs;
      throw new ClientError(
        'protocol',
        `The server does not report ${SESSION_TIMEOUT_CONFIG} and may not support streams groups. ${hint}`,
      );
    },
  };
}
