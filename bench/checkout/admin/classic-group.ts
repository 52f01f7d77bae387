/** A large Streams group on the classic protocol, which a gateway observes. */

import { throwIfError } from '../../../src/client/client-error.ts';
import { ClientConnection } from '../../../src/client/connection.ts';
import type { HostPort } from '../../../src/lib/host-port.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import {
  classicAssignment,
  classicJoin,
} from '../../../test/support/migration/scripted-members.ts';

export const CLASSIC = 'classic';

const TASKS_PER_MEMBER = 10;
/** The members send no heartbeats, so they take the longest session that a broker allows. */
const SESSION_TIMEOUT_MS = 1_800_000;
const OPTIONS = { clientId: 'classic', connectTimeoutMs: 60_000, requestTimeoutMs: 300_000 };

export async function createClassicGroup(bootstrap: HostPort, size: number): Promise<void> {
  const lookup = await ClientConnection.open(bootstrap, OPTIONS);
  const { coordinators } = await lookup.request('FindCoordinator', { coordinatorKeys: [CLASSIC] });
  const connections: ClientConnection[] = [];
  while (connections.length < size)
    connections.push(await ClientConnection.open(coordinators[0] as HostPort, OPTIONS));
  await Promise.all(connections.map((connection) => joinAndSync(connection, size)));
}

/** The leader starts another round until all members have joined. */
async function joinAndSync(connection: ClientConnection, size: number): Promise<void> {
  const request = { ...classicJoin(), groupId: CLASSIC, sessionTimeoutMs: SESSION_TIMEOUT_MS };
  for (let memberId = ''; ;) {
    const joined = await connection.request('JoinGroup', { ...request, memberId });
    memberId = joined.memberId;
    if (joined.errorCode === ERROR_CODES.MEMBER_ID_REQUIRED) continue;
    throwIfError(joined, 'join the classic group');
    if (joined.leader === memberId && joined.members.length < size) continue;
    const synced = await connection.request('SyncGroup', {
      groupId: CLASSIC,
      memberId,
      generationId: joined.generationId,
      protocolType: joined.protocolType,
      protocolName: joined.protocolName,
      assignments: joined.members.map((member, index) => ({
        memberId: member.memberId,
        assignment: classicAssignment(
          Array.from({ length: TASKS_PER_MEMBER }, (_, task) => index * TASKS_PER_MEMBER + task),
        ),
      })),
    });
    if (synced.errorCode === ERROR_CODES.REBALANCE_IN_PROGRESS) continue;
    throwIfError(synced, 'get a classic assignment');
    return;
  }
}
