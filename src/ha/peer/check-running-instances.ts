import type { UpstreamClient } from '../../upstream/client.ts';
import { decodeSubscription } from '../ownership/group-protocol.ts';
import type { Instance } from '../ownership/shard-directory.ts';
import { type ConnectOptions, connectToPeer } from './connect-to-peer.ts';
import type { PeerError } from './peer-error.ts';

/** An instance that does not respond may be frozen, and must not delay its replacement. */
const CHECK_TIMEOUT_MS = 2_000;

/**
 * Runs {@link checkInstances} before this instance joins the instance group, so that a wrong secret
 * does not make the others release shards. Kafka describes the members only while the group is
 * stable, so the check is repeated after the join.
 */
export async function checkRunningInstances(
  upstream: Pick<UpstreamClient, 'requestCoordinator'>,
  { groupId, shardCount }: { readonly groupId: string; readonly shardCount: number },
  options: ConnectOptions,
): Promise<void> {
  const response = await upstream
    .requestCoordinator(groupId, 'DescribeGroups', { groups: [groupId] })
    .catch(() => undefined);
  const instances = (response?.groups[0]?.members ?? []).flatMap(
    ({ memberMetadata }) => decodeSubscription(memberMetadata, shardCount)?.instance ?? [],
  );
  await checkInstances(instances, options);
}

/**
 * Authenticates to other instances. An instance with a wrong secret would otherwise own shards that
 * the others cannot reach. Connection failures are ignored, because an instance may have crashed.
 *
 * @throws PeerError (`incompatible`) if an instance rejects this one and none accepts it.
 */
export async function checkInstances(
  instances: readonly Instance[],
  options: ConnectOptions,
): Promise<void> {
  const attempts = instances.map(async (instance) => {
    const channel = await connectToPeer(instance, options, AbortSignal.timeout(CHECK_TIMEOUT_MS));
    channel.close('The check is complete');
  });
  await Promise.any(attempts).catch(({ errors }: { errors: readonly PeerError[] }) => {
    const rejection = errors.find(({ fault }) => fault === 'incompatible');
    if (rejection !== undefined) throw rejection;
  });
}
