import type { Clock } from '../../../actors/ports.ts';
import type { HostPort } from '../../lib/host-port.ts';
import type { PeerChannel, PeerHandlers } from '../peer/peer-channel.ts';
import { type BrokerAddresses, spreadBrokers } from './spread-brokers.ts';

const POLL_MS = 1_000;
const POLL_TIMEOUT_MS = 10_000;

/**
 * Spreads the advertised brokers over this instance and the connected ones. Each instance reports
 * its own addresses, because instances that share a host have different ports.
 */
export class AdvertisedBrokers {
  readonly #ownAddresses: () => BrokerAddresses;
  readonly #clock: Clock;
  readonly #peerAddresses = new Map<PeerChannel, BrokerAddresses>();
  #cached: { readonly key: string; readonly chosen: BrokerAddresses } | undefined;

  constructor(ownAddresses: () => BrokerAddresses, clock: Clock) {
    this.#ownAddresses = ownAddresses;
    this.#clock = clock;
  }

  handlers(): PeerHandlers {
    return {
      addresses: () => ({
        nodes: [...this.#ownAddresses()].map(([nodeId, address]) => ({ nodeId, ...address })),
      }),
    };
  }

  /** Returns undefined for a broker that is not among `aliveIds`. */
  choose(nodeId: number, aliveIds: readonly number[]): HostPort | undefined {
    const key = aliveIds.join();
    if (this.#cached?.key !== key) {
      const instances = [this.#ownAddresses(), ...this.#peerAddresses.values()];
      this.#cached = { key, chosen: spreadBrokers(aliveIds, instances) };
    }
    return this.#cached.chosen.get(nodeId);
  }

  /** Includes a peer's addresses until it leaves. Its channel can take longer to close. */
  async follow(channel: PeerChannel): Promise<void> {
    let cancelPoll = (): void => undefined;
    const poll = async () => {
      cancelPoll = this.#clock.after(POLL_MS, () => void poll());
      const result = await channel.call('addresses', {}, POLL_TIMEOUT_MS).catch(() => undefined);
      if (result === undefined || !this.#peerAddresses.has(channel)) return;
      this.#peerAddresses.set(
        channel,
        new Map(result.nodes.map(({ nodeId, ...address }) => [nodeId, address])),
      );
      this.#cached = undefined;
    };
    this.#peerAddresses.set(channel, new Map());
    void poll();
    await channel.closing;
    cancelPoll();
    this.#peerAddresses.delete(channel);
    this.#cached = undefined;
  }
}
