import type { RequestInput, ResponseOf } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { GROUP_RESOURCE } from '../admin.ts';
import { ClientError, firstEntry, throwIfError } from '../client-error.ts';
import type { ClusterClient } from '../cluster-client.ts';
import type { TaskIds } from '../tasks.ts';

const SESSION_TIMEOUT_CONFIG = 'streams.session.timeout.ms';

/** The requests that keep a member in its group. Each is sent once and can reject with {@link ClientError}. */
export interface CoordinatorLink {
  heartbeat(
    request: RequestInput<'StreamsGroupHeartbeat'>,
    timeoutMs: number,
  ): Promise<ResponseOf<'StreamsGroupHeartbeat'>>;
  /** The active tasks that the coordinator has on record for the member. */
  assignment(timeoutMs: number): Promise<TaskIds>;
  sessionTimeoutMs(): Promise<number>;
}

export function coordinatorLink(
  cluster: ClusterClient,
  { groupId, memberId }: { readonly groupId: string; readonly memberId: string },
): CoordinatorLink {
  return {
    heartbeat: (request, timeoutMs) =>
      cluster.atCoordinator(groupId, 'send a heartbeat to', async (connection, action) => {
        const body = { ...request, groupId, memberId };
        const response = await connection.request('StreamsGroupHeartbeat', body, { timeoutMs });
        throwIfError(response, action);
        return response;
      }),

    assignment: (timeoutMs) =>
      cluster.atCoordinator(groupId, 'describe', async (connection, action) => {
        const body = { groupIds: [groupId] };
        const { groups } = await connection.request('StreamsGroupDescribe', body, { timeoutMs });
        const group = firstEntry(groups, 'StreamsGroupDescribe');
        throwIfError(group, action);
        const member = group.members.find((candidate) => candidate.memberId === memberId);
        if (member !== undefined) return member.assignment.activeTasks;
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
