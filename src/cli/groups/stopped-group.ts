import type { AdminClient, DescribedGroup } from '../../client/admin.ts';
import { ClientError } from '../../client/client-error.ts';
import { CommandError } from '../command-io.ts';

/**
 * Describes a streams group whose application is not running with either protocol.
 *
 * @param action Completes the message "Cannot ... of group".
 * @returns Undefined if the id is not a streams group's, and has no classic members either.
 * @throws {CommandError} If the group has members.
 */
export async function describeStoppedGroup(
  client: AdminClient,
  groupId: string,
  action: string,
): Promise<DescribedGroup | undefined> {
  const running = (reason: string) =>
    new CommandError(
      `Cannot ${action} of group ${JSON.stringify(groupId)}: ${reason}. Stop the application and wait until the group is Empty.`,
    );
  if ((await client.subscriptions(groupId, 'classic')).memberCount > 0)
    throw running('it has members that use the classic protocol');
  try {
    const { group } = await client.describe(groupId, { description: true });
    if (group.members.length === 0 && group.groupState === 'Empty') return group;
    throw running(`it still has members (state: ${group.groupState})`);
  } catch (error) {
    if (error instanceof ClientError && error.error === 'GROUP_ID_NOT_FOUND') return undefined;
    throw error;
  }
}
