import { decodeBody } from '../../server/api-handler.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../../server/dispatch.ts';
import {
  type HandlerEntry,
  type HandlerTable,
  handlerEntries,
  handlerOf,
} from '../../server/handler-table.ts';
import {
  type ApiName,
  apis,
  type RequestInput,
  type RequestOf,
  type ResponseInput,
  type ResponseOf,
} from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { encodeResponseFrame } from '../../wire/headers.ts';
import type { Forwarder } from '../proxy/forward.ts';
import { respondLocally } from '../proxy/local-response.ts';
import type { ApiHandledAs } from '../routing.ts';

export type ConfigHandlersDependencies = {
  readonly forwarder: Forwarder;
  readonly local: HandlerTable;
};

const BROKER_RESOURCE = 4;
const CLIENT_METRICS_RESOURCE = 16;
const GROUP_RESOURCE = 32;
const RESOURCE_TYPES_SINCE = 1;

/** The prefix of the configs that Headgate stores, by resource type. */
const LOCAL_PREFIXES: ReadonlyMap<number, string> = new Map([
  [GROUP_RESOURCE, 'streams.'],
  [BROKER_RESOURCE, 'group.streams.'],
]);

type Resource = { readonly resourceType: number; readonly resourceName: string };

export function isLocalConfig({ resourceType }: Resource, name: string): boolean {
  const prefix = LOCAL_PREFIXES.get(resourceType);
  return prefix !== undefined && name.startsWith(prefix);
}

function resourceKey({ resourceType, resourceName }: Resource): string {
  return `${resourceType} ${resourceName}`;
}

type AlterApi = 'IncrementalAlterConfigs' | 'AlterConfigs';
type AlterResult = ResponseOf<AlterApi>['responses'][number];
type Change = { readonly name: string };
type AlterResource<C extends Change> = Resource & { readonly configs: readonly C[] };
type AlterBody<C extends Change> = {
  readonly resources: readonly AlterResource<C>[];
  readonly validateOnly: boolean;
};

/** Applies config changes, either locally or upstream. */
type Alter<C extends Change> = (body: AlterBody<C>) => Promise<readonly AlterResult[]>;

type DescribeResult = ResponseOf<'DescribeConfigs'>['results'][number];
type DescribeBody = RequestOf<'DescribeConfigs'>;
type DescribeResource = DescribeBody['resources'][number];

/**
 * Handles the config APIs. Headgate stores streams group configs and their broker-level defaults;
 * the cluster stores all others. Each resource is split by config name and the results are merged.
 * A request that involves no local config is forwarded unchanged.
 */
export class ConfigHandlers {
  private readonly deps: ConfigHandlersDependencies;

  constructor(deps: ConfigHandlersDependencies) {
    this.deps = deps;
  }

  handlers(): HandlerEntry[] {
    return handlerEntries<ApiHandledAs<'configs'>>({
      DescribeConfigs: this.route('DescribeConfigs', describesLocalConfig, (request, body) =>
        this.describe(request, body),
      ),
      IncrementalAlterConfigs: this.route(
        'IncrementalAlterConfigs',
        async (body, request) => altersLocalConfig(body) || !(await this.brokerSupports(request)),
        async (request, body) => ({
          responses: await alterBoth(
            body,
            this.alterTargets('IncrementalAlterConfigs', request),
            selectChanges,
          ),
        }),
      ),
      AlterConfigs: this.route('AlterConfigs', replacesLocalConfigs, async (request, body) => ({
        responses: await replaceBoth(body, this.alterTargets('AlterConfigs', request)),
      })),
      ListConfigResources: this.route(
        'ListConfigResources',
        () => true,
        (request, body) => this.list(request, body),
      ),
    });
  }

  private route<N extends ApiName>(
    name: N,
    hasLocalPart: (body: RequestOf<N>, request: IncomingRequest) => boolean | Promise<boolean>,
    respond: (request: IncomingRequest, body: RequestOf<N>) => Promise<ResponseInput<N>>,
  ): Handler {
    const { forwarder } = this.deps;
    const handle = async (request: IncomingRequest): Promise<HandlerResult> => {
      const { apiVersion, correlationId } = request;
      if (apiVersion < apis[name].minVersion) return forwarder.forward(request);
      const body = decodeBody(name, request);
      if (!(await hasLocalPart(body, request))) return forwarder.forward(request);
      const response = await respond(request, body);
      // Clients of the config APIs retry only after a disconnection.
      const { responses } = response as { responses?: readonly AlterResult[] };
      if (responses?.some(({ errorCode }) => errorCode === ERROR_CODES.NOT_COORDINATOR))
        return 'close';
      const throttleTimeMs = forwarder.throttleTimeMs(request);
      return encodeResponseFrame(name, apiVersion, correlationId, { ...response, throttleTimeMs });
    };
    return (request) => forwarder.inOrder(request, () => handle(request));
  }

  private alterTargets<N extends AlterApi>(
    name: N,
    request: IncomingRequest,
  ): AlterTargets<ChangeOf<N>> {
    const { forwarder } = this.deps;
    // The cast is safe because the body is a subset of the client's request.
    const asRequest = (body: AlterBody<ChangeOf<N>>) => body as RequestInput<N>;
    return {
      local: async (body) =>
        (await respondLocally(handlerOf(this.deps.local, name), name, request, asRequest(body)))
          .responses,
      upstream: async (body) =>
        (await this.brokerSupports(request))
          ? (await forwarder.request(request, name, asRequest(body))).responses
          : body.resources.map((resource) => unsupportedResult(name, resource)),
    };
  }

  private async brokerSupports({ connection, apiKey }: IncomingRequest): Promise<boolean> {
    return (await this.deps.forwarder.link(connection).versions()).ranges.has(apiKey);
  }

  private async describe(
    request: IncomingRequest,
    body: DescribeBody,
  ): Promise<ResponseInput<'DescribeConfigs'>> {
    const name = 'DescribeConfigs';
    const subRequest = (selectKeys: typeof localConfigKeys): DescribeBody => ({
      ...body,
      resources: body.resources.flatMap((resource) => {
        const configurationKeys = selectKeys(resource);
        return configurationKeys === undefined ? [] : [{ ...resource, configurationKeys }];
      }),
    });
    const local = subRequest(localConfigKeys);
    const upstream = subRequest(upstreamConfigKeys);
    const { forwarder } = this.deps;
    // Describe the local configs first, so that a request that exceeds Headgate's limits is
    // rejected before it reaches the cluster.
    const { results: localResults } = await respondLocally(
      handlerOf(this.deps.local, name),
      name,
      request,
      local,
    );
    const upstreamResults =
      upstream.resources.length === 0
        ? []
        : (await forwarder.request(request, name, upstream)).results;
    const nextLocal = resultQueues(localResults);
    const nextUpstream = resultQueues(upstreamResults);
    return {
      results: body.resources.flatMap((resource) =>
        mergeResults(
          resource,
          localConfigKeys(resource) === undefined ? undefined : nextLocal(resource),
          upstreamConfigKeys(resource) === undefined ? undefined : nextUpstream(resource),
        ),
      ),
    };
  }

  /**
   * Lists the cluster's config resources plus the groups that have local configs. Version 0 lists
   * only client metrics resources.
   */
  private async list(
    request: IncomingRequest,
    { resourceTypes }: RequestOf<'ListConfigResources'>,
  ): Promise<ResponseInput<'ListConfigResources'>> {
    const name = 'ListConfigResources';
    const { apiVersion, connection } = request;
    const wantsAll = resourceTypes.length === 0;
    const wantsGroups =
      apiVersion >= RESOURCE_TYPES_SINCE && (wantsAll || resourceTypes.includes(GROUP_RESOURCE));
    const localResult = wantsGroups
      ? await respondLocally(handlerOf(this.deps.local, name), name, request, {
          resourceTypes: [GROUP_RESOURCE],
        })
      : { errorCode: ERROR_CODES.NONE, configResources: [] };
    const link = this.deps.forwarder.link(connection);
    const range = (await link.versions()).ranges.get(apis[name].key);
    if (localResult.errorCode !== ERROR_CODES.NONE || range === undefined) return localResult;
    const version = Math.min(range.max, apiVersion);
    const needsUpstream =
      version >= RESOURCE_TYPES_SINCE ||
      wantsAll ||
      resourceTypes.includes(CLIENT_METRICS_RESOURCE);
    if (!needsUpstream) return localResult;
    const body = version >= RESOURCE_TYPES_SINCE ? { resourceTypes } : {};
    const upstreamResult = await this.deps.forwarder.request(request, name, body, version);
    const localKeys = new Set(localResult.configResources.map(resourceKey));
    return {
      errorCode: upstreamResult.errorCode,
      configResources: [
        ...upstreamResult.configResources.filter(
          (resource) => !localKeys.has(resourceKey(resource)),
        ),
        ...localResult.configResources,
      ],
    };
  }
}

type ChangeOf<N extends AlterApi> = RequestOf<N>['resources'][number]['configs'][number];
type AlterTargets<C extends Change> = { readonly local: Alter<C>; readonly upstream: Alter<C> };

function unsupportedResult(name: AlterApi, { resourceType, resourceName }: Resource): AlterResult {
  return {
    resourceType,
    resourceName,
    errorCode: ERROR_CODES.UNSUPPORTED_VERSION,
    errorMessage: `The cluster does not support ${name}, so this request can change only Headgate's streams configs. Change other configs with the cluster's own tools.`,
  };
}

export function altersLocalConfig({ resources }: AlterBody<Change>): boolean {
  return resources.some(
    (resource) =>
      (resource.resourceType === GROUP_RESOURCE && resource.configs.length === 0) ||
      resource.configs.some(({ name }) => isLocalConfig(resource, name)),
  );
}

function replacesLocalConfigs({ resources }: AlterBody<Change>): boolean {
  return resources.some(({ resourceType }) => LOCAL_PREFIXES.has(resourceType));
}

export function describesLocalConfig({ resources }: DescribeBody): boolean {
  return resources.some((resource) => localConfigKeys(resource) !== undefined);
}

/** Returns a function that dequeues a resource's next result. Requests may repeat a resource. */
function resultQueues(
  results: readonly DescribeResult[],
): (resource: Resource) => DescribeResult | undefined {
  const queues = new Map<string, DescribeResult[]>();
  for (const result of results) {
    const queue = queues.get(resourceKey(result));
    if (queue === undefined) queues.set(resourceKey(result), [result]);
    else queue.push(result);
  }
  return (resource) => queues.get(resourceKey(resource))?.shift();
}

/** Returns the config names to describe locally: null for all, undefined for none. */
function localConfigKeys(resource: DescribeResource): readonly string[] | null | undefined {
  const { resourceType, configurationKeys: keys } = resource;
  if (!LOCAL_PREFIXES.has(resourceType)) return undefined;
  if (keys === null || keys.length === 0) return null;
  const localKeys = keys.filter((name) => isLocalConfig(resource, name));
  return localKeys.length === 0 ? undefined : localKeys;
}

/** Returns the config names to describe upstream: null or empty for all, undefined for none. */
function upstreamConfigKeys(resource: DescribeResource): readonly string[] | null | undefined {
  const { configurationKeys: keys } = resource;
  if (keys === null || keys.length === 0) return keys;
  const upstreamKeys = keys.filter((name) => !isLocalConfig(resource, name));
  return upstreamKeys.length === 0 ? undefined : upstreamKeys;
}

/**
 * Merges the local and upstream results for a resource. An upstream error is ignored for a group,
 * because older clusters have no group configs. It is returned for a broker, which may not exist.
 */
function mergeResults(
  resource: DescribeResource,
  localResult: DescribeResult | undefined,
  upstreamResult: DescribeResult | undefined,
): readonly DescribeResult[] {
  if (localResult === undefined) return upstreamResult === undefined ? [] : [upstreamResult];
  if (localResult.errorCode !== ERROR_CODES.NONE || upstreamResult === undefined) {
    return [localResult];
  }
  const localConfigs = localResult.configs.filter(({ name }) => isLocalConfig(resource, name));
  if (upstreamResult.errorCode !== ERROR_CODES.NONE) {
    return resource.resourceType === BROKER_RESOURCE
      ? [upstreamResult]
      : [{ ...localResult, configs: localConfigs }];
  }
  const upstreamConfigs = upstreamResult.configs.filter(
    ({ name }) => !isLocalConfig(resource, name),
  );
  return [{ ...localResult, configs: [...upstreamConfigs, ...localConfigs] }];
}

/**
 * Applies an AlterConfigs request, which replaces all overrides of a resource. If the request has
 * only local configs, the upstream overrides are cleared with an empty list, and vice versa.
 */
async function replaceBoth<C extends Change>(
  body: AlterBody<C>,
  targets: AlterTargets<C>,
): Promise<readonly AlterResult[]> {
  const group = body.resources.find(
    ({ resourceType, resourceName }) => resourceType === GROUP_RESOURCE && resourceName !== '',
  );
  const clearsUpstreamGroups =
    group !== undefined && (await supportsResource(targets.upstream, group));
  return alterBoth(body, targets, (resource, isLocal) => {
    const { resourceType } = resource;
    const selected = selectChanges(resource, isLocal);
    const mayHaveOverrides = isLocal
      ? LOCAL_PREFIXES.has(resourceType)
      : resourceType !== GROUP_RESOURCE || clearsUpstreamGroups;
    return selected.length === 0 && mayHaveOverrides ? [{ ...resource, configs: [] }] : selected;
  });
}

/**
 * Checks with a dry run whether the resource's type is supported. The check is a separate request,
 * because an unknown resource type can fail a whole request.
 */
async function supportsResource<C extends Change>(
  alter: Alter<C>,
  resource: Resource,
): Promise<boolean> {
  const results = await alter({ resources: [{ ...resource, configs: [] }], validateOnly: true });
  return results.every(({ errorCode }) => errorCode !== ERROR_CODES.INVALID_REQUEST);
}

/**
 * Applies each resource's changes locally, upstream or both.
 *
 * A resource with both kinds of config is validated upstream, then changed locally, then changed
 * upstream, so that a rejection by either side changes nothing. If the last step fails despite the
 * validation, the local change remains and the client gets the error.
 *
 * If a request lists a resource twice, both entries go to the local handler, which rejects them.
 * Splitting them could send one entry to each side, and neither would detect the duplicate.
 *
 * @returns One result per resource, with its first error if there was one.
 */
async function alterBoth<C extends Change>(
  { resources, validateOnly }: AlterBody<C>,
  { local, upstream }: AlterTargets<C>,
  select: typeof selectChanges<C>,
): Promise<readonly AlterResult[]> {
  const failed = new Map<string, AlterResult>();
  const succeeded = new Map<string, AlterResult>();
  const apply = async (target: Alter<C>, batch: readonly AlterResource<C>[], isDryRun: boolean) => {
    const remaining = batch.filter((resource) => !failed.has(resourceKey(resource)));
    if (remaining.length === 0) return;
    for (const result of await target({ resources: remaining, validateOnly: isDryRun })) {
      (result.errorCode === ERROR_CODES.NONE ? succeeded : failed).set(resourceKey(result), result);
    }
  };
  const duplicates = findDuplicateKeys(resources);
  const isDuplicate = (resource: Resource) => duplicates.has(resourceKey(resource));
  const unique = resources.filter((resource) => !isDuplicate(resource));
  const localChanges = [
    ...resources.filter(isDuplicate),
    ...unique.flatMap((resource) => select(resource, true)),
  ];
  const upstreamChanges = unique.flatMap((resource) => select(resource, false));
  const localKeys = new Set(localChanges.map(resourceKey));
  const mixed = upstreamChanges.filter((resource) => localKeys.has(resourceKey(resource)));
  await apply(upstream, mixed, true);
  await apply(local, localChanges, validateOnly);
  await apply(upstream, upstreamChanges, validateOnly);
  return resources.flatMap((resource) => {
    const result = failed.get(resourceKey(resource)) ?? succeeded.get(resourceKey(resource));
    return result === undefined ? [] : [result];
  });
}

function findDuplicateKeys(resources: readonly Resource[]): ReadonlySet<string> {
  const seen = new Set<string>();
  const duplicates = new Set<string>();
  for (const id of resources.map(resourceKey)) (seen.has(id) ? duplicates : seen).add(id);
  return duplicates;
}

/**
 * Narrows a resource to its local or upstream changes. A resource without changes is handled
 * locally if it is a group, and upstream otherwise.
 */
function selectChanges<C extends Change>(
  resource: AlterResource<C>,
  isLocal: boolean,
): readonly AlterResource<C>[] {
  const { resourceType, configs } = resource;
  const selected = configs.filter(({ name }) => isLocalConfig(resource, name) === isLocal);
  const keepsEmptyResource = configs.length === 0 && (resourceType === GROUP_RESOURCE) === isLocal;
  return selected.length === 0 && !keepsEmptyResource ? [] : [{ ...resource, configs: selected }];
}
