import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KafkaCluster } from '../../../../test/support/kafka/cluster.ts';
import { WireClient } from '../../../../test/support/server/wire-client.ts';
import { waitFor } from '../../../../test/support/wait-for.ts';
import type { OverlappingEvent } from './events.ts';

const WAIT = { timeoutMs: 240_000, pause: () => sleep(1000) };

/** Takes one broker down, and resolves when it is back in every in-sync replica set. */
export async function strikeBroker(
  cluster: KafkaCluster,
  event: OverlappingEvent<'broker'>,
  id: number,
): Promise<void> {
  const { action, lengthMs } = event;
  if (action === 'freeze') await cluster.pause(id);
  else await (action === 'kill' ? cluster.kill(id) : cluster.shutDown(id));
  await sleep(lengthMs);
  await (action === 'freeze' ? cluster.resume(id) : cluster.restart(id));
  // Another broker is asked, because one that has just woken up still has its old metadata.
  const isInSync = () =>
    ask(cluster, (id % cluster.addresses.length) + 1, async (client) => {
      const { topics } = await client.call('Metadata', 12, { topics: null });
      const partitions = topics.flatMap((topic) => topic.partitions);
      return partitions.every(
        ({ isrNodes, replicaNodes }) => isrNodes.length === replicaNodes.length,
      );
    });
  await waitFor(`broker ${id} to be in sync`, isInSync, WAIT);
}

/** @param groupId The group whose coordinator the event may strike. */
export async function findBroker(
  cluster: KafkaCluster,
  { target, choice }: OverlappingEvent<'broker'>,
  groupId: string,
): Promise<number> {
  const chosen = (choice % cluster.addresses.length) + 1;
  if (target === 'any') return chosen;
  const findController = () => {
    const file = join(cluster.directory, `${chosen}/data/__cluster_metadata-0/quorum-state`);
    return (JSON.parse(readFileSync(file, 'utf8')) as { leaderId: number }).leaderId;
  };
  const findCoordinator = () =>
    ask(cluster, chosen, async (client) => {
      const request = { keyType: 0, coordinatorKeys: [groupId] };
      return (await client.call('FindCoordinator', 4, request)).coordinators[0]?.nodeId ?? -1;
    });
  const find = async () => {
    const id = target === 'controller' ? findController() : await findCoordinator();
    return id > 0 && id;
  };
  return waitFor(`the ${target}`, find, WAIT);
}

async function ask<T>(
  { addresses }: KafkaCluster,
  brokerId: number,
  send: (client: WireClient) => Promise<T>,
): Promise<T> {
  const client = await WireClient.connect(Number(addresses[brokerId - 1]?.split(':')[1]));
  return send(client).finally(() => client.destroy());
}
