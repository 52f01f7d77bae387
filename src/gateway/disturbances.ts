/**
 * Notices when a member's request may have kept it from sending heartbeats, so that its silence is not
 * taken for a failure. A client's heartbeats share a connection with its commits and offset fetches.
 */

import type { Clock } from '../../actors/ports.ts';
import type { GroupSettings } from '../../machines/model/settings.ts';
import { DISTURBING_DELAY_MS } from '../../machines/model/timing.ts';
import { SlowCalls } from '../lib/slow-calls.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../server/dispatch.ts';
import type { HandlerEntry } from '../server/handler-table.ts';
import type { Stage } from '../server/pipeline.ts';
import { apis, type ResponseOf } from '../wire/apis.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import { OFFSET_FETCH_GROUPS_SINCE } from '../wire/messages/offset-fetch.ts';
import { responseBody } from './proxy/local-response.ts';
import { readGroupId, readPrefix } from './proxy/request-prefix.ts';

const MEMBER_APIS = [
  'StreamsGroupHeartbeat',
  'StreamsGroupTopologyDescriptionUpdate',
  'OffsetCommit',
  'TxnOffsetCommit',
  'OffsetFetch',
] as const;

type MemberApi = (typeof MEMBER_APIS)[number];

type TakeoverSettings = {
  group(groupId: string): Pick<GroupSettings, 'takeoverTimeoutMs' | 'defaultTakeoverTimeoutMs'>;
};

const UNANSWERED = 'Headgate was slow to answer a request of the group';
/** No check asks for a disturbance that ended longer ago. */
const KEPT_MS = 10_000;
/** The error code follows the length, the correlation id, the header's tags and the throttle time. */
const HEARTBEAT_ERROR_OFFSET = 13;

export class Disturbances {
  readonly #settings: TakeoverSettings;
  readonly #clock: Clock;
  /** Each group's unanswered requests. A group without any has no entry. */
  #pending = new Map<string, SlowCalls>();
  /** Each group's latest disturbance, in the order of recording. */
  readonly #latest = new Map<string, { readonly endMs: number; readonly text: string }>();

  constructor(settings: TakeoverSettings, clock: Clock) {
    this.#settings = settings;
    this.#clock = clock;
  }

  /** Returns a disturbance of the group within the period, as a clause that follows "since". */
  find(groupId: string, periodMs: number): string | undefined {
    if (this.#pending.get(groupId)?.hasSlowPendingCall) return UNANSWERED;
    const nowMs = this.#clock.monotonicMs();
    const latest = this.#latest.get(groupId);
    return latest !== undefined && nowMs - latest.endMs <= periodMs ? latest.text : undefined;
  }

  readonly stage: Stage = (next) =>
    MEMBER_APIS.flatMap((api): HandlerEntry[] => {
      const handler = next.get(apis[api].key);
      if (handler === undefined) return [];
      const watching: Handler = (request) => {
        const groupId = groupIdOf(api, request);
        return groupId !== undefined && this.#mayHaveTakeovers(groupId)
          ? this.#watch(groupId, api, request, handler)
          : handler(request);
      };
      return [[apis[api].key, watching]];
    });

  #mayHaveTakeovers(groupId: string): boolean {
    const { takeoverTimeoutMs, defaultTakeoverTimeoutMs } = this.#settings.group(groupId);
    return takeoverTimeoutMs > 0 || defaultTakeoverTimeoutMs !== undefined;
  }

  async #watch(
    groupId: string,
    api: MemberApi,
    request: IncomingRequest,
    handler: Handler,
  ): Promise<HandlerResult> {
    const calls = this.#pending.get(groupId) ?? new SlowCalls(this.#clock, DISTURBING_DELAY_MS);
    this.#pending.set(groupId, calls);
    const endCall = calls.begin();
    try {
      const result = await handler(request);
      if (typeof result !== 'string' && !isAcceptedHeartbeat(api, result))
        this.#inspect(groupId, responseBody(api, request, result));
      return result;
    } finally {
      const wasSlow = endCall();
      if (calls.isIdle) this.#pending.delete(groupId);
      // V8 rebuilds a long-lived map's table in the old generation, which only a full collection frees.
      if (this.#pending.size === 0) this.#pending = new Map();
      if (wasSlow) this.#record(groupId, UNANSWERED);
    }
  }

  /** A client sends nothing on a throttled connection, and no heartbeat while it looks for its coordinator. */
  #inspect(groupId: string, response: ResponseOf<MemberApi>): void {
    const { throttleTimeMs } = response;
    if (throttleTimeMs > 0) this.#record(groupId, 'a broker throttled the group', throttleTimeMs);
    else if (errorCodesOf(response).some(startsLookup))
      this.#record(groupId, 'a member had to look up its coordinator');
  }

  #record(groupId: string, text: string, remainingMs = 0): void {
    const nowMs = this.#clock.monotonicMs();
    const endMs = nowMs + remainingMs;
    if (endMs < (this.#latest.get(groupId)?.endMs ?? endMs)) return;
    this.#latest.delete(groupId);
    for (const [id, earlier] of this.#latest) {
      if (nowMs - earlier.endMs < KEPT_MS) break;
      this.#latest.delete(id);
    }
    this.#latest.set(groupId, { endMs, text });
  }
}

/** A member fetches the offsets of only one group. Versions that cannot be decoded are not a member's. */
function groupIdOf(api: MemberApi, request: IncomingRequest): string | undefined {
  if (request.apiVersion < apis[api].minVersion || request.apiVersion > apis[api].maxVersion)
    return undefined;
  if (api !== 'OffsetFetch' || request.apiVersion < OFFSET_FETCH_GROUPS_SINCE)
    return readGroupId(request);
  return readPrefix(request, (reader) =>
    reader.uvarint() === 2 ? reader.compactStr() : undefined,
  );
}

/** A heartbeat is never throttled, so only a rejected one is worth decoding. */
function isAcceptedHeartbeat(api: MemberApi, result: Buffer | readonly Buffer[]): boolean {
  return (
    api === 'StreamsGroupHeartbeat' &&
    Buffer.isBuffer(result) &&
    result.readInt16BE(HEARTBEAT_ERROR_OFFSET) === ERROR_CODES.NONE
  );
}

function errorCodesOf(response: ResponseOf<MemberApi>): number[] {
  if ('groups' in response)
    return [response.errorCode, ...response.groups.map(({ errorCode }) => errorCode)];
  if ('errorCode' in response) return [response.errorCode];
  return response.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode));
}

function startsLookup(code: number): boolean {
  return code === ERROR_CODES.NOT_COORDINATOR || code === ERROR_CODES.COORDINATOR_NOT_AVAILABLE;
}
