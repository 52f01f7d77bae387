import { createHash } from 'node:crypto';
import { formatHostPort, type HostPort } from '../../lib/host-port.ts';

/** The address at which clients reach each broker through one instance, by node id. */
export type BrokerAddresses = ReadonlyMap<number, HostPort>;

/**
 * Chooses the instance through which clients reach each broker. A client that knew only one
 * instance's addresses would never find the others after that instance froze.
 *
 * This is rendezvous hashing with a limit per instance. All instances make the same choice, few
 * brokers move when an instance joins or leaves, and no instance gets much more than an even share.
 * Behind a load balancer, all instances have the same addresses and the choice has no effect.
 */
export function spreadBrokers(
  nodeIds: readonly number[],
  instances: readonly BrokerAddresses[],
): BrokerAddresses {
  const share = Math.ceil(nodeIds.length / instances.length);
  const loads = instances.map((addresses) => ({ addresses, brokers: 0 }));
  const chosen = new Map<number, HostPort>();
  for (const nodeId of nodeIds) {
    const ranked = loads
      .flatMap((load) => {
        const address = load.addresses.get(nodeId);
        return address === undefined ? [] : [{ load, address, weight: weightOf(address) }];
      })
      .sort((a, b) => b.weight - a.weight);
    const best = ranked.find(({ load }) => load.brokers < share) ?? ranked[0];
    if (best === undefined) continue;
    best.load.brokers += 1;
    chosen.set(nodeId, best.address);
  }
  return chosen;
}

/** An address identifies both a broker and an instance, and it survives the instance's restart. */
function weightOf(address: HostPort): number {
  return createHash('sha256').update(formatHostPort(address)).digest().readUIntBE(0, 6);
}
