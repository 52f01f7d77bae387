import { setImmediate } from 'node:timers/promises';
import { CLUSTER_RESOURCE } from '../../security/authorize.ts';
import type { RequestOf, ResponseInput } from '../../wire/apis.ts';
import { errorCode } from '../../wire/errors.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import type { ConfigEntry, ConfigSource, ConfigType, Outcome } from '../ports.ts';
import { responseEntryCounter } from '../request-limits.ts';
import type { Requester } from '../security/authorizer.ts';
import {
  authorizeConfigAccess,
  configKind,
  emptyGroupId,
  RESOURCE_TYPES,
  unknownKind,
  unknownResource,
} from './config-resources.ts';

type Dependencies = Pick<HandlerDependencies, 'configs' | 'authorizer'>;
type Request = RequestOf<'DescribeConfigs'>;
type RequestResource = Request['resources'][number];
type ResponseResource = NonNullable<ResponseInput<'DescribeConfigs'>['results']>[number];
type ResponseConfig = NonNullable<ResponseResource['configs']>[number];

/** The estimated heap use of one result with a few dozen configs and their synonyms. */
const RESULT_HEAP_BYTES = 10_000;
/** A large request yields to the event loop after this many resources. */
const RESOURCES_PER_TURN = 100;

const SOURCES = {
  TOPIC_CONFIG: 1,
  DYNAMIC_BROKER_CONFIG: 2,
  DYNAMIC_DEFAULT_BROKER_CONFIG: 3,
  STATIC_BROKER_CONFIG: 4,
  DEFAULT_CONFIG: 5,
  GROUP_CONFIG: 8,
} as const satisfies Record<ConfigSource, number>;

const TYPES = {
  boolean: 1,
  string: 2,
  int: 3,
  short: 4,
  long: 5,
  double: 6,
  list: 7,
  class: 8,
  password: 9,
} as const satisfies Record<ConfigType, number>;

/** Returns the wire value of a config source. */
export function configSourceCode(source: ConfigSource): number {
  return SOURCES[source];
}

/**
 * Handles DescribeConfigs. A group's configs are returned even if the group does not exist. Unknown
 * config names are ignored. On success, the error message is empty rather than null.
 */
export function handleDescribeConfigs({
  configs,
  authorizer,
}: Dependencies): ApiHandler<'DescribeConfigs'> {
  return async (request, { connection, limits }) => {
    connection.reportHeapUse(request.resources.length * RESULT_HEAP_BYTES);
    const countEntries = responseEntryCounter(limits);
    const results: ResponseResource[] = [];
    for (const requested of request.resources) {
      const result = describe(requested, request, connection);
      for (const { synonyms = [] } of result.configs ?? []) countEntries(1 + synonyms.length);
      results.push(result);
      if (results.length % RESOURCES_PER_TURN === 0) await setImmediate();
    }
    return { results };
  };

  function describe(
    requested: RequestResource,
    request: Request,
    connection: Requester,
  ): ResponseResource {
    const { resourceType, resourceName: name, configurationKeys: keys } = requested;
    const kind = configKind(resourceType);
    if (kind === undefined) return errorResult(requested, unknownKind(resourceType));
    const authorizationError = authorizeConfigAccess(authorizer, connection, 'DESCRIBE_CONFIGS', {
      kind,
      name,
    });
    if (authorizationError !== undefined) return errorResult(requested, authorizationError);
    if (kind === 'group' && name === '') return errorResult(requested, emptyGroupId());
    const entries = configs[kind].describe(name);
    if (entries === undefined) return errorResult(requested, unknownResource(kind, name));
    const selected =
      keys === null || keys.length === 0
        ? entries
        : entries.filter((entry) => keys.includes(entry.name));
    return {
      errorMessage: '',
      resourceType,
      resourceName: name,
      configs: selected.map((entry) => toResponseConfig(entry, request)),
    };
  }
}

function toResponseConfig(entry: ConfigEntry, request: Request): ResponseConfig {
  const { name, value, source, type, readOnly, sensitive, synonyms, documentation } = entry;
  const includedSynonyms = request.includeSynonyms ? synonyms : [];
  return {
    name,
    value: sensitive ? null : value,
    readOnly,
    configSource: SOURCES[source],
    isSensitive: sensitive,
    synonyms: includedSynonyms.map((synonym) => ({
      name: synonym.name,
      value: sensitive ? null : synonym.value,
      source: SOURCES[synonym.source],
    })),
    configType: TYPES[type],
    documentation: request.includeDocumentation ? documentation : null,
  };
}

function errorResult(requested: RequestResource, { error, message }: Outcome): ResponseResource {
  const { resourceType, resourceName } = requested;
  return { errorCode: errorCode(error), errorMessage: message, resourceType, resourceName };
}

const CLIENT_METRICS = 16;
const BROKER_LOGGER = 8;
/** The valid resource types. BROKER_LOGGER and CLIENT_METRICS never have any resources. */
const LISTABLE = new Set<number>([...Object.values(RESOURCE_TYPES), BROKER_LOGGER, CLIENT_METRICS]);
const MIN_VERSION_WITH_TYPES = 1;

/**
 * Handles ListConfigResources, listing the topics, this node and the groups that have overrides.
 * Version 0 lists only client metrics resources, so its response is always empty.
 */
export function handleListConfigResources(
  dependencies: Pick<HandlerDependencies, 'configs' | 'catalogue' | 'identity' | 'authorizer'>,
): ApiHandler<'ListConfigResources'> {
  const { configs, catalogue, identity, authorizer } = dependencies;

  return ({ resourceTypes }, { apiVersion, connection }) => {
    if (!authorizer.allows(connection, 'DESCRIBE_CONFIGS', 'CLUSTER', CLUSTER_RESOURCE)) {
      return { errorCode: errorCode('CLUSTER_AUTHORIZATION_FAILED') };
    }
    if (apiVersion < MIN_VERSION_WITH_TYPES) return {};
    if (!resourceTypes.every((type) => LISTABLE.has(type))) {
      return { errorCode: errorCode('UNSUPPORTED_VERSION') };
    }
    const types = resourceTypes.length === 0 ? LISTABLE : new Set(resourceTypes);
    return {
      configResources: [...types].flatMap((resourceType) =>
        namesOf(resourceType).map((resourceName) => ({ resourceName, resourceType })),
      ),
    };
  };

  function namesOf(resourceType: number): readonly string[] {
    switch (configKind(resourceType)) {
      case 'topic':
        return catalogue.list().map(({ name }) => name);
      case 'broker':
        return [String(identity.nodeId)];
      case 'group':
        return configs.group.overridden();
      default:
        return [];
    }
  }
}
