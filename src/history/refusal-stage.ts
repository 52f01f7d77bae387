import { hash } from 'node:crypto';
import type { GroupCoordinator } from '../../actors/group-coordinator.ts';
import { JOIN_EPOCH } from '../../machines/model/ids.ts';
import { responseBody } from '../gateway/proxy/local-response.ts';
import { readGroupId, readPrefix } from '../gateway/proxy/request-prefix.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../server/dispatch.ts';
import type { Stage } from '../server/pipeline.ts';
import { RequestLimitError } from '../server/request-limits.ts';
import { apis, decodeRequest } from '../wire/apis.ts';
import { errorName, type WireErrorName } from '../wire/errors.ts';
import type { Reader } from '../wire/reader.ts';
import type { JoinRefusals } from './join-refusals.ts';
import { instanceName, type RejectedLogins } from './rejected-logins.ts';

const JOIN_APIS = [
  'StreamsGroupHeartbeat',
  'ConsumerGroupHeartbeat',
  'ShareGroupHeartbeat',
  'JoinGroup',
] as const;

const HEARTBEAT_APIS = ['StreamsGroupHeartbeat', 'Heartbeat'] as const;

type JoinApi = (typeof JOIN_APIS)[number];
type Recorder = Pick<JoinRefusals, 'refused' | 'delayed' | 'joined' | 'logins'>;

/** These errors ask a client to repeat its join. */
const ROUTINE_ERRORS: ReadonlySet<WireErrorName> = new Set([
  'COORDINATOR_LOAD_IN_PROGRESS',
  'MEMBER_ID_REQUIRED',
  'UNKNOWN_MEMBER_ID',
  'FENCED_MEMBER_EPOCH',
  'REBALANCE_IN_PROGRESS',
] as const);

/** The reasons for errors that come without a message. */
const REASONS: Readonly<Partial<Record<WireErrorName, string>>> = {
  GROUP_AUTHORIZATION_FAILED: 'READ is not authorized on the group',
  INCONSISTENT_GROUP_PROTOCOL: 'A streams group has this group id',
  UNSUPPORTED_VERSION: "The client's group protocol is not enabled",
};

/**
 * Reports the outcome of each join, whichever later stage decides it. The joins of other protocols
 * count only if they name a streams group. It also reports which authenticated instances are running.
 */
export function refusalStage(
  refusals: Recorder,
  coordinator: Pick<GroupCoordinator, 'view'>,
): Stage {
  const isWatched = (api: JoinApi, request: IncomingRequest): boolean => {
    if (request.apiVersion < apis[api].minVersion) return false;
    if (api !== 'JoinGroup' && readPrefix(request, readMemberEpoch) !== JOIN_EPOCH) return false;
    return api === 'StreamsGroupHeartbeat' || coordinator.view(readGroupId(request)) !== undefined;
  };
  return (next) => {
    const handlers = new Map<number, Handler>();
    for (const api of JOIN_APIS) {
      const handler = next.get(apis[api].key);
      if (handler === undefined) continue;
      const watching: Handler = (request) =>
        isWatched(api, request) ? watchJoin(api, request, handler, refusals) : handler(request);
      handlers.set(apis[api].key, watching);
    }
    for (const api of HEARTBEAT_APIS) {
      const { key } = apis[api];
      const handler = handlers.get(key) ?? next.get(key);
      if (handler !== undefined) handlers.set(key, watchSenders(api, handler, refusals.logins));
    }
    return handlers;
  };
}

/** Decodes a connection's responses only until one shows that a member of the group is the sender. */
function watchSenders(
  api: (typeof HEARTBEAT_APIS)[number],
  handler: Handler,
  logins: RejectedLogins,
): Handler {
  async function identify(request: IncomingRequest): Promise<HandlerResult> {
    const groupId = readGroupId(request);
    const result = await handler(request);
    if (typeof result === 'string') return result;
    if (errorName(responseBody(api, request, result).errorCode) === 'NONE')
      logins.accepted(request.connection, groupId, request.clientId);
    return result;
  }
  return (request) => {
    const { connection, clientId } = request;
    if (connection.session.generation === 0 || logins.heard(connection)) return handler(request);
    return instanceName(clientId) === undefined ? handler(request) : identify(request);
  };
}

/** Skips the group id and the member id, because every heartbeat would pay for decoding them. */
function readMemberEpoch(reader: Reader): number {
  for (let field = 0; field < 2; field++) {
    const length = Math.max(0, reader.uvarint() - 1);
    reader.offset += length;
  }
  return reader.i32();
}

/** The request must be one that a later stage has decoded, and so has checked against the limits. */
function digestTopology(request: IncomingRequest): string {
  const { topology } = readPrefix(request, (reader) =>
    decodeRequest('StreamsGroupHeartbeat', request.apiVersion, reader),
  );
  return hash('sha256', JSON.stringify(topology?.subtopologies ?? []));
}

async function watchJoin(
  api: JoinApi,
  request: IncomingRequest,
  handler: Handler,
  refusals: Recorder,
): Promise<HandlerResult> {
  const { clientId, connection } = request;
  const joiner = {
    groupId: readGroupId(request),
    clientId,
    clientHost: connection.clientHost,
    topologyDigest: api === 'StreamsGroupHeartbeat' ? () => digestTopology(request) : undefined,
  };
  let explanation: string | undefined;
  const explainRefusal = (reason: string): void => {
    explanation = reason;
  };
  let result: HandlerResult;
  try {
    result = await handler({ ...request, explainRefusal });
  } catch (error) {
    if (error instanceof RequestLimitError)
      refusals.refused(joiner, 'INVALID_REQUEST', error.message);
    throw error;
  }
  if (typeof result === 'string') return result;
  const response = responseBody(api, request, result);
  const error = errorName(response.errorCode);
  if (ROUTINE_ERRORS.has(error)) return result;
  const message = 'errorMessage' in response ? response.errorMessage : null;
  const isRetriable = error === 'NOT_COORDINATOR' || error === 'COORDINATOR_NOT_AVAILABLE';
  if (error === 'NONE') refusals.joined(joiner);
  else if (!isRetriable || explanation !== undefined)
    refusals.refused(joiner, error, explanation ?? message ?? REASONS[error] ?? '');
  // A shard that is changing its owner gives no message.
  else if (message !== null) refusals.delayed(joiner, error, message);
  return result;
}
