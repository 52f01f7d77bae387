/** The Kafka port's part of the log of changes. See docs/reference/security.md#log-of-changes. */

import type { Clock, Log } from '../../actors/ports.ts';
import { isLocalConfig } from '../gateway/handlers/configs.ts';
import { responseBody } from '../gateway/proxy/local-response.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { decodeWithinLimits } from '../server/decode-within-limits.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../server/dispatch.ts';
import type { HandlerEntry } from '../server/handler-table.ts';
import { RESOURCE_TYPES } from '../server/handlers/config-resources.ts';
import type { Stage } from '../server/pipeline.ts';
import { apis, isFlexibleApi, type RequestOf, type ResponseOf } from '../wire/apis.ts';
import { ERROR_CODES, errorName } from '../wire/errors.ts';
import { Reader } from '../wire/reader.ts';

type AlterApi = 'AlterConfigs' | 'IncrementalAlterConfigs';
type AuditedApi = AlterApi | 'DeleteGroups' | 'LeaveGroup' | 'OffsetCommit' | 'OffsetDelete';
type Result = { readonly errorCode: number; readonly errorMessage?: string | null };
type Outcome = 'accepted' | 'partial' | 'refused' | 'unknown';

/** What a request asks of one group, or of the defaults of all groups. */
type Change = {
  readonly subject: { readonly groupId: string } | { readonly broker: string };
  readonly items?: readonly string[];
  /** Empty if the response is missing or does not mention the subject. */
  readonly results: readonly Result[];
};

type Describe<N extends AuditedApi> = (
  request: RequestOf<N>,
  response: ResponseOf<N> | undefined,
) => readonly Change[];

/** Whether this instance knows the group as a Kafka Streams application, under either protocol. */
export type IsApplication = (groupId: string) => boolean;

const TEXT_LENGTH_MAX = 256;
const ITEMS_MAX = 20;
const CHANGES_PER_INTERVAL = 200;
const REFUSALS_PER_INTERVAL = 20;
const LIMITS_MAX = 1_000;
const CLIENT_ID_OFFSET = 8;
const OPERATIONS = ['set', 'delete', 'append', 'subtract'];
/** The reason that Java's admin client gives unless its caller sets another. */
const REMOVED_BY_ADMIN = 'member was removed by an admin';

const DESCRIBERS: { readonly [N in AuditedApi]: Describe<N> } = {
  AlterConfigs: (request, response) => describeConfigs(request, response, true),
  IncrementalAlterConfigs: (request, response) => describeConfigs(request, response, false),
  DeleteGroups({ groupsNames }, response) {
    const results = new Map(response?.results.map((result) => [result.groupId, [result]]));
    return [...new Set(groupsNames)].map((groupId) => ({
      subject: { groupId },
      results: results.get(groupId) ?? [],
    }));
  },
  LeaveGroup({ groupId, members }, response) {
    // A member that leaves names only itself, and by its member id.
    const isRemoval =
      members.length > 1 ||
      members.some(({ memberId, reason }) => memberId === '' || reason === REMOVED_BY_ADMIN);
    if (!isRemoval) return [];
    const items = members.map(({ memberId, groupInstanceId }) => groupInstanceId ?? memberId);
    const results = response?.errorCode ? [response] : (response?.members ?? []);
    return [{ subject: { groupId }, items, results }];
  },
  OffsetCommit({ groupId, memberId, topics }, response) {
    const results = response?.topics.flatMap(({ partitions }) => partitions) ?? [];
    // A member that has lost its epoch still sends its id. Its commit matters only if it succeeds.
    if (memberId !== '' && outcomeOf(results) === 'refused') return [];
    const items = topics.flatMap(({ name, topicId, partitions }) =>
      partitions.map((each) => `${name || topicId}:${each.partitionIndex}=${each.committedOffset}`),
    );
    return [{ subject: { groupId }, items, results }];
  },
  OffsetDelete({ groupId, topics }, response) {
    const items = topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex }) => `${name}:${partitionIndex}`),
    );
    const results = response?.errorCode
      ? [response]
      : (response?.topics.flatMap(({ partitions }) => partitions) ?? []);
    return [{ subject: { groupId }, items, results }];
  },
};

/**
 * Logs the requests that change a group from outside, whichever later stage decides them. The stage
 * precedes the relay, so a relayed request has one line, on the instance that its caller reached.
 */
export function auditStage(
  isApplication: IsApplication,
  log: Log,
  clock: Pick<Clock, 'monotonicMs'>,
): Stage {
  const limits = new Map<string, Pick<Log, 'warn'>>();

  /** Separate limits keep a flood from hiding other principals, other APIs and other outcomes. */
  function limitedLog(principal: string, api: AuditedApi, outcome: Outcome): Pick<Log, 'warn'> {
    const key = `${api} ${outcome} ${principal}`;
    const known = limits.get(key);
    if (known !== undefined) return known;
    if (limits.size >= LIMITS_MAX) limits.clear();
    const limited =
      outcome === 'refused'
        ? rateLimitedWarnings(log, clock, REFUSALS_PER_INTERVAL)
        : rateLimitedWarnings({ warn: log.info.bind(log) }, clock, CHANGES_PER_INTERVAL);
    limits.set(key, limited);
    return limited;
  }

  function write(api: AuditedApi, request: IncomingRequest, change: Change): void {
    const { subject, items = [], results } = change;
    const principal = shorten(request.connection.principal);
    const outcome = outcomeOf(results);
    const failure = results.find(({ errorCode }) => errorCode !== ERROR_CODES.NONE);
    const fields = {
      principal,
      client: request.connection.clientHost,
      clientId: shorten(request.clientId),
      api,
      ...Object.fromEntries(Object.entries(subject).map(([key, name]) => [key, shorten(name)])),
      ...(items.length > 0 && { changes: items.slice(0, ITEMS_MAX).map(shorten) }),
      ...(items.length > ITEMS_MAX && { moreChanges: items.length - ITEMS_MAX }),
      outcome,
      ...(failure && { code: errorName(failure.errorCode) }),
      ...(failure?.errorMessage && { reason: shorten(failure.errorMessage) }),
    };
    const text = outcome === 'refused' ? 'Admin request refused' : 'Admin request';
    limitedLog(principal, api, outcome).warn(fields, text);
  }

  async function watch(
    api: AuditedApi,
    request: IncomingRequest,
    handler: Handler,
    isLogged = () => true,
  ): Promise<HandlerResult> {
    let result: HandlerResult = 'close';
    try {
      result = await handler(request);
      return result;
    } finally {
      if (isLogged())
        for (const change of changesOf(api, request, result)) write(api, request, change);
    }
  }

  function watchCommits(handler: Handler): Handler {
    return (request) => {
      const groupId = groupOfOutsideCommit(request.frame);
      if (groupId === undefined) return handler(request);
      let isRelayedReset = false;
      const onRelayedReset = (): void => {
        isRelayedReset = true;
      };
      const isLogged = () => isRelayedReset || isApplication(groupId);
      return watch('OffsetCommit', { ...request, onRelayedReset }, handler, isLogged);
    };
  }

  return (next) =>
    (Object.keys(DESCRIBERS) as AuditedApi[]).flatMap((api): HandlerEntry[] => {
      const { key } = apis[api];
      const handler = next.get(key);
      if (handler === undefined) return [];
      if (api === 'OffsetCommit') return [[key, watchCommits(handler)]];
      return [[key, (request) => watch(api, request, handler)]];
    });
}

/**
 * Whether a request resets an application's offsets. A consumer that assigns its own partitions sends
 * the same request as a reset, so only the group tells them apart.
 */
export function isOffsetReset(frame: Buffer, isApplication: IsApplication): boolean {
  const groupId = groupOfOutsideCommit(frame);
  return groupId !== undefined && isApplication(groupId);
}

/** Returns the group of an OffsetCommit without a member epoch. A member's commit decodes no text. */
function groupOfOutsideCommit(frame: Buffer): string | undefined {
  const { key } = apis.OffsetCommit;
  try {
    if (frame.readInt16BE(0) !== key) return undefined;
    const version = frame.readInt16BE(2);
    const isFlexible = isFlexibleApi(key, version);
    const reader = new Reader(frame, CLIENT_ID_OFFSET);
    skip(reader, reader.i16());
    for (let tags = isFlexible ? reader.uvarint() : 0; tags > 0; tags--) {
      reader.uvarint();
      skip(reader, reader.uvarint());
    }
    const bodyOffset = reader.offset;
    skip(reader, isFlexible ? reader.uvarint() - 1 : reader.i16());
    if (version > 0 && reader.i32() >= 0) return undefined;
    reader.offset = bodyOffset;
    return isFlexible ? reader.compactStr() : reader.str();
  } catch {
    // A later stage rejects the malformed request.
    return undefined;
  }
}

function skip(reader: Reader, length: number): void {
  reader.offset += Math.max(0, length);
}

function changesOf<N extends AuditedApi>(
  api: N,
  request: IncomingRequest,
  result: HandlerResult,
): readonly Change[] {
  if (request.apiVersion < apis[api].minVersion) {
    // A gateway forwards commits that are too old to decode.
    const groupId = groupOfOutsideCommit(request.frame);
    return groupId === undefined ? [] : [{ subject: { groupId }, results: [] }];
  }
  const body = undefinedIfThrown(() => decodeWithinLimits(api, request, request.limits).body);
  // The dispatcher logs a request that is malformed or exceeds a limit.
  if (body === undefined) return [];
  return DESCRIBERS[api](
    body,
    undefinedIfThrown(() => responseBody(api, request, result)),
  );
}

function undefinedIfThrown<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch {
    return undefined;
  }
}

/** Of a broker's configs, only the defaults of streams groups are logged. Others may be secrets. */
function describeConfigs(
  { resources, validateOnly }: RequestOf<AlterApi>,
  response: ResponseOf<AlterApi> | undefined,
  replacesAll: boolean,
): readonly Change[] {
  if (validateOnly) return [];
  const keyOf = (resource: { resourceType: number; resourceName: string }) =>
    `${resource.resourceType} ${resource.resourceName}`;
  const results = new Map(response?.responses.map((result) => [keyOf(result), [result]]));
  return resources.flatMap((resource) => {
    const { resourceType, resourceName, configs } = resource;
    const isGroup = resourceType === RESOURCE_TYPES.group;
    if (!isGroup && resourceType !== RESOURCE_TYPES.broker) return [];
    const items = configs.flatMap((config) => {
      const { name, value } = config;
      if (!isGroup && !isLocalConfig(resource, name)) return [];
      const operation = 'configOperation' in config ? config.configOperation : 0;
      return `${OPERATIONS[operation] ?? operation} ${name}${value === null ? '' : `=${value}`}`;
    });
    if (items.length === 0 && !replacesAll) return [];
    const subject = isGroup ? { groupId: resourceName } : { broker: resourceName };
    return { subject, items, results: results.get(keyOf(resource)) ?? [] };
  });
}

function outcomeOf(results: readonly Result[]): Outcome {
  if (results.length === 0) return 'unknown';
  const failures = results.filter(({ errorCode }) => errorCode !== ERROR_CODES.NONE).length;
  if (failures === 0) return 'accepted';
  return failures < results.length ? 'partial' : 'refused';
}

function shorten(text: string): string {
  return text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX - 1)}…` : text;
}
