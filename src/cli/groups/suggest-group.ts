import type { Command } from 'commander';
import type { ClassicGroupListResponse } from '../../admin/api/types.ts';
import { claimedGroupId } from '../../admin/group-token.ts';
import type { GroupsResponse } from '../../admin/views.ts';
import { ClientError } from '../../client/client-error.ts';
import { nearestName } from '../../config/nearest-name.ts';
import type { MigrationStatus } from '../../gateway/migration/status.ts';
import { escapeLine } from '../../lib/escape.ts';
import { unlessAborted } from '../../lib/unless-aborted.ts';
import type { CommandIo } from '../command-io.ts';
import { type AdminEndpoint, fetchAdmin, requestAdmin, UnknownGroupError } from '../fetch-admin.ts';
import { withAdminClient } from './client-command.ts';
import type { AddressFlags } from './connect.ts';

const LIST_TIMEOUT_MS = 3_000;
/** The most groups that the admin API lists at once. */
const GROUPS_MAX = 10_000;
/** Comparing two ids takes quadratic time, and nobody types a longer one. */
const ID_LENGTH_MAX = 200;

const OUTSIDE_GATEWAY =
  'The cluster has a group with this id, but it does not use the gateway, has not run since the gateway started, or is not a Kafka Streams application. Use "headgate groups offsets" for its offsets and lag. If the application uses the classic protocol, run it with the gateway as its bootstrap.servers to get a diagnosis.';
const NO_OFFSETS = 'The cluster has a group with this id, but it has no committed offsets.';

type Flags = AddressFlags & { readonly admin?: AdminEndpoint; readonly group?: string };

/** The known group ids, and whether the cluster coordinates the group that was not found. */
type Lookup = { readonly ids: readonly string[]; readonly isInCluster: boolean };

const NOTHING: Lookup = { ids: [], isInCluster: false };

/**
 * If a command has failed to find its group, says that the group does not use the gateway, or else
 * prints the most similar id. The ids are listed with the user's own credentials, so no hidden group
 * is revealed. Never rejects.
 */
export async function suggestGroup(error: unknown, command: Command, io: CommandIo): Promise<void> {
  const isUnknown =
    error instanceof UnknownGroupError ||
    (error instanceof ClientError && error.error === 'GROUP_ID_NOT_FOUND');
  const flags = command.opts<Flags>();
  const groupId = flags.group ?? command.args[0];
  if (!isUnknown || groupId === undefined || groupId.length > ID_LENGTH_MAX) return;
  const deadline = new AbortController();
  const cancel = io.after(LIST_TIMEOUT_MS, () => deadline.abort());
  const { ids, isInCluster } = await (flags.admin === undefined || flags.bootstrap !== undefined
    ? askBrokers(groupId, flags, deadline.signal)
    : askAdmin(groupId, flags, { ...flags.admin, deadline: deadline.signal })
  ).catch(() => NOTHING);
  cancel();
  if (isInCluster) {
    // The gateway words its error differently for a classic group that does use it.
    const isPlain =
      error instanceof ClientError
        ? error.message.endsWith(`Cannot find streams group "${groupId}"`)
        : error.message.startsWith('Cannot find');
    if (isPlain) io.err(`${command.name() === 'offsets' ? NO_OFFSETS : OUTSIDE_GATEWAY}\n`);
    return;
  }
  const nearest = ids.includes(groupId) ? undefined : nearestName(groupId, ids);
  if (nearest !== undefined) io.err(`Did you mean "${escapeLine(nearest)}"?\n`);
}

function askBrokers(groupId: string, flags: Flags, deadline: AbortSignal): Promise<Lookup> {
  const lookup = withAdminClient(flags, async (client) => {
    const ids = (await unlessAborted(client.listGroups([]), deadline)).map(
      (group) => group.groupId,
    );
    return { ids, isInCluster: ids.includes(groupId) && (await client.storesRecords()) };
  });
  return unlessAborted(lookup, deadline);
}

async function askAdmin(
  groupId: string,
  flags: Flags,
  admin: AdminEndpoint & { readonly deadline: AbortSignal },
): Promise<Lookup> {
  // The server would count a request with a group token as a failed login.
  if (claimedGroupId(admin.token?.reveal() ?? '') !== undefined) return NOTHING;
  const { groups } = await fetchAdmin<GroupsResponse>(admin, `/groups?limit=${GROUPS_MAX}`);
  const classicPath = `/api/classic-groups?limit=${GROUPS_MAX}`;
  const classic = await fetchAdmin<ClassicGroupListResponse>(admin, classicPath).catch(
    () => undefined,
  );
  const ids = [...groups, ...(classic?.groups ?? [])].map((group) => group.groupId);
  const isInCluster = async (): Promise<boolean> => {
    if (ids.includes(groupId)) return false;
    // This route needs no Kafka credentials, but finds only the classic groups of the cluster.
    const path = `/groups/${encodeURIComponent(groupId)}/migration`;
    const { status, body } = await requestAdmin(admin, path);
    if (status === 200) return (body as MigrationStatus).phase === 'Upstream';
    return (
      status === 404 && (await askBrokers(groupId, { ...flags, admin }, admin.deadline)).isInCluster
    );
  };
  return { ids, isInCluster: await isInCluster().catch(() => false) };
}
