/** Both ends of a {@link ClientLink} that leads through another instance. */

import type { ClientLink, RawRequest } from '../../gateway/proxy/client-link.ts';
import type { BrokerVersions } from '../../upstream/broker-versions.ts';
import { decodeUpstreamResponse } from '../../upstream/decode-response.ts';
import { UpstreamError, type UpstreamFault } from '../../upstream/upstream-error.ts';
import {
  type ApiName,
  apiByKey,
  apis,
  decodeRequest,
  type RequestInput,
  type ResponseOf,
} from '../../wire/apis.ts';
import {
  decodeRequestHeader,
  encodeRequestFrame,
  encodeResponseFrame,
} from '../../wire/headers.ts';
import { Reader } from '../../wire/reader.ts';
import type { PeerChannel, PeerHandlers } from '../peer/peer-channel.ts';
import type { PeerError } from '../peer/peer-error.ts';
import type { Params, Result } from '../peer/protocol.ts';
import { callTimeoutMs } from './call-timeout.ts';

type LinkMethod = 'upstreamForward' | 'upstreamRequest' | 'upstreamVersions';

const LENGTH_BYTES = 4;

/**
 * Sends a shard owner's upstream requests back to the receiver, which is the instance that holds
 * the client's socket. The receiver sends them on the client's own upstream connection, so they
 * have exactly the client's rights and quotas.
 *
 * A request that fails as `lost` may still be sent at any later time, if the receiver was frozen.
 */
export class RemoteLink implements ClientLink {
  readonly #channel: PeerChannel;
  readonly #connectionId: number;

  constructor(channel: PeerChannel, connectionId: number) {
    this.#channel = channel;
    this.#connectionId = connectionId;
  }

  async forward({ frame, apiKey }: RawRequest): Promise<Buffer> {
    const params = { connectionId: this.#connectionId, frame };
    return (await this.#call('upstreamForward', params, apiKey)).response;
  }

  async request<N extends ApiName>(
    name: N,
    body: RequestInput<N>,
    version: number,
    clientId: string,
  ): Promise<ResponseOf<N>> {
    const framed = encodeRequestFrame(name, version, { correlationId: 0, clientId }, body);
    const params = { connectionId: this.#connectionId, frame: framed.subarray(LENGTH_BYTES) };
    const { response } = await this.#call('upstreamRequest', params, apis[name].key);
    return decodeUpstreamResponse(name, version, response);
  }

  async versions(): Promise<BrokerVersions> {
    const params = { connectionId: this.#connectionId };
    const versions = await this.#call('upstreamVersions', params, apis.ApiVersions.key);
    return {
      ...versions,
      ranges: new Map(versions.ranges.map(({ apiKey, ...range }) => [apiKey, range])),
    };
  }

  async #call<M extends LinkMethod>(
    method: M,
    params: Params<M>,
    apiKey: number,
  ): Promise<Result<M>> {
    const result = await this.#channel
      .call(method, params, callTimeoutMs(apiKey))
      .catch((cause: PeerError) => {
        const text = `Cannot reach the instance that holds the client's connection: ${cause.message}`;
        throw new UpstreamError(cause.fault === 'lost' ? 'lost' : 'unreachable', text, { cause });
      });
    const { upstreamError } = result as Result<LinkMethod>;
    if (upstreamError === null) return result;
    throw new UpstreamError(upstreamError.fault as UpstreamFault, upstreamError.message);
  }
}

/** Returns the receiver's handlers for the calls of a {@link RemoteLink}. */
export function remoteLinkHandlers(
  findLink: (connectionId: number, channel: PeerChannel) => ClientLink | undefined,
): PeerHandlers {
  const withLink =
    <P extends { readonly connectionId: number }, R>(
      use: (link: ClientLink, params: P) => Promise<R>,
    ) =>
    async (params: P, channel: PeerChannel) => {
      try {
        const link = findLink(params.connectionId, channel);
        if (link === undefined)
          throw new UpstreamError('unreachable', 'The client has disconnected');
        return await use(link, params);
      } catch (error) {
        if (!(error instanceof UpstreamError)) throw error;
        return { upstreamError: { fault: error.fault, message: error.message } };
      }
    };
  return {
    upstreamForward: withLink(async (link, { frame }: Params<'upstreamForward'>) => ({
      response: await link.forward({ ...decodeRequestHeader(frame), frame }),
    })),
    upstreamRequest: withLink(async (link, { frame }: Params<'upstreamRequest'>) => {
      const { apiKey, apiVersion, clientId, bodyOffset } = decodeRequestHeader(frame);
      const name = apiByKey(apiKey)?.name;
      if (name === undefined) throw new UpstreamError('unsupported', `Unknown API key ${apiKey}`);
      const body = decodeRequest(name, apiVersion, new Reader(frame, bodyOffset));
      const response = await link.request(name, body, apiVersion, clientId ?? '');
      return {
        response: encodeResponseFrame(name, apiVersion, 0, response).subarray(LENGTH_BYTES),
      };
    }),
    upstreamVersions: withLink(async (link) => {
      const versions = await link.versions();
      return {
        ...versions,
        ranges: [...versions.ranges].map(([apiKey, range]) => ({ apiKey, ...range })),
      };
    }),
  };
}
