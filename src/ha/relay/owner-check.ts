import type { ClientLink } from '../../gateway/proxy/client-link.ts';
import { NO_VERSIONS } from '../../upstream/broker-versions.ts';
import { UpstreamError } from '../../upstream/upstream-error.ts';
import { type ApiName, apis, type ResponseOf } from '../../wire/apis.ts';
import { encodeRequestFrame } from '../../wire/headers.ts';
import type { PeerChannel } from '../peer/peer-channel.ts';
import { PeerError } from '../peer/peer-error.ts';
import type { ClientDescription } from './remote-connection.ts';

/** The ids of real client connections are positive. */
export const TRIAL_CONNECTION_ID = -1;
const TIMEOUT_MS = 5_000;
const LENGTH_BYTES = 4;
const TRIAL_CLIENT: ClientDescription = {
  clientHost: '',
  software: { name: '', version: '' },
  listener: { nodeId: -1, host: '', port: 0 },
  session: { principal: 'User:(trial)', generation: 1, expiresAtMs: -1 },
  upstreamIdentity: 'sasl',
};

/**
 * Finds out whether a shard owner checks clients that have their own rights. An instance of an
 * earlier release does not if it runs without SASL, and it does not publish its security settings.
 *
 * The check relays a request that needs a right but involves no group, for a client that does not
 * exist. It passes if the owner sends the probe for that right. Nothing reaches the cluster.
 */
export class OwnerCheck {
  readonly #results = new WeakMap<PeerChannel, Promise<boolean>>();
  readonly #probed = new WeakSet<PeerChannel>();

  /** Rejects with `PeerError` unless the owner passes. Callers resume in the order of their calls. */
  async require(channel: PeerChannel): Promise<void> {
    const result = this.#results.get(channel) ?? this.#run(channel);
    this.#results.set(channel, result);
    if (await result) return;
    throw new PeerError(
      'incompatible',
      'The owner runs an earlier release without SASL, and would not check the rights of this client. Upgrade that instance, or restart it with SASL if the other instances use SASL.',
    );
  }

  /** Returns a stand-in for the trial client's upstream connection. */
  linkFor(channel: PeerChannel): ClientLink {
    const { key, minVersion: min, maxVersion: max } = apis.DescribeConfigs;
    return {
      versions: async () => ({ ...NO_VERSIONS, ranges: new Map([[key, { min, max }]]) }),
      request: async <N extends ApiName>(name: N) => {
        if (name === 'DescribeConfigs') this.#probed.add(channel);
        // A permission, unlike a denial or a failure, leaves no warning in the owner's log.
        return { results: [{}] } as unknown as ResponseOf<N>;
      },
      forward: () => Promise.reject(new UpstreamError('unreachable', 'The client does not exist')),
    };
  }

  async #run(channel: PeerChannel): Promise<boolean> {
    const connectionId = TRIAL_CONNECTION_ID;
    const header = { correlationId: 0, clientId: 'headgate' };
    const frame = encodeRequestFrame('ListConfigResources', 0, header, {}).subarray(LENGTH_BYTES);
    try {
      const params = { connectionId, client: TRIAL_CLIENT, shards: [], frame, isAbandoned: false };
      await channel.call('relay', params, TIMEOUT_MS);
      return this.#probed.has(channel);
    } catch (error) {
      this.#results.delete(channel);
      // The client's own request has not been sent, so it can be repeated.
      throw error instanceof PeerError ? new PeerError('unsent', error.message) : error;
    } finally {
      channel.notify('closeClient', {
        connectionId,
        reason: 'The check is complete',
        isClosedByClient: false,
      });
    }
  }
}
