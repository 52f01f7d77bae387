import type { Clock } from '../../../actors/ports.ts';
import { CLASSIC_PROTOCOL_NAME } from '../../../machines/model/classic-metadata.ts';
import { reply } from '../../server/api-handler.ts';
import { decodeWithinLimits } from '../../server/decode-within-limits.ts';
import type { HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import type { UpstreamClient } from '../../upstream/client.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import type { Forwarder } from '../proxy/forward.ts';
import { responseBody } from '../proxy/local-response.ts';
import { groupErrorCode } from './failure.ts';
import type { Placeholders } from './placeholders.ts';
import { describeMembership, type UpstreamMembership } from './upstream-group.ts';

export type StrayPlaceholdersDependencies = {
  readonly forwarder: Pick<Forwarder, 'forward'>;
  readonly placeholders: Pick<Placeholders, 'joiner' | 'reportListed'>;
  readonly upstream: Pick<UpstreamClient, 'withCoordinator'>;
  readonly clock: Pick<Clock, 'after'>;
};

/** This exceeds the broker's default initial rebalance delay. */
const SLOW_JOIN_MS = 5_000;

/**
 * Finds this gateway's placeholders in groups that the cluster coordinates. A placeholder joins
 * before its streams group is stored, so it is left behind if the first member or the gateway stops
 * in between. The join of a paused instance can also arrive at any time.
 *
 * The cluster then rejects classic members, shows the placeholder to their leader, or makes them
 * wait until it expires. The first two would stop a client, so it is told to retry instead.
 */
export class StrayPlaceholders {
  readonly #deps: StrayPlaceholdersDependencies;
  /** The groups that were described recently because of a slow join. */
  readonly #recentlyChecked = new Set<string>();

  constructor(deps: StrayPlaceholdersDependencies) {
    this.#deps = deps;
  }

  /** Returns the response for a JoinGroup that has been forwarded. */
  async watchJoin(
    request: IncomingRequest,
    groupId: string,
    forwarded: Promise<HandlerResult>,
  ): Promise<HandlerResult> {
    const { placeholders, forwarder, clock } = this.#deps;
    const cancel = clock.after(SLOW_JOIN_MS, () => {
      // The join continues whether or not the check succeeds.
      this.#checkSlowJoin(request, groupId).catch(() => undefined);
    });
    const response = await forwarded.finally(cancel);
    const { errorCode, members } = responseBody('JoinGroup', request, response);
    const { instanceId } = placeholders.joiner.owner(groupId);
    if (!members.some(({ groupInstanceId }) => groupInstanceId === instanceId)) {
      if (errorCode !== ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL) return response;
      const group = await this.#describe(groupId).catch(groupErrorCode);
      if (group === ERROR_CODES.GROUP_AUTHORIZATION_FAILED) return response;
      if (typeof group === 'number') return rejectJoin(request, group);
      if (group.placeholder?.isForeign) return response;
      // The placeholder may have left since the rejection.
      if (group.placeholder === undefined) return forwarder.forward(request);
    }
    placeholders.reportListed(groupId);
    return rejectJoin(request, ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS);
  }

  /** Only a Streams application can share a group with a placeholder. */
  async #checkSlowJoin(request: IncomingRequest, groupId: string): Promise<void> {
    if (this.#recentlyChecked.has(groupId)) return;
    const { protocols } = decodeWithinLimits('JoinGroup', request, request.limits).body;
    if (!protocols.some(({ name }) => name === CLASSIC_PROTOCOL_NAME)) return;
    this.#recentlyChecked.add(groupId);
    this.#deps.clock.after(SLOW_JOIN_MS, () => this.#recentlyChecked.delete(groupId));
    const { placeholder } = await this.#describe(groupId);
    if (placeholder?.isForeign === false) this.#deps.placeholders.reportListed(groupId);
  }

  #describe(groupId: string): Promise<UpstreamMembership> {
    const { upstream, placeholders } = this.#deps;
    const owner = placeholders.joiner.owner(groupId);
    return upstream.withCoordinator(groupId, (broker) => describeMembership(broker, owner));
  }
}

function rejectJoin(request: IncomingRequest, errorCode: number): HandlerResult {
  return reply('JoinGroup', request, { errorCode, protocolName: '' });
}
