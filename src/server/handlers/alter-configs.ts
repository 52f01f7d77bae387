import type { RequestOf, ResponseInput } from '../../wire/apis.ts';
import { errorCode } from '../../wire/errors.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import type { ConfigResources, Outcome } from '../ports.ts';
import type { Requester } from '../security/authorizer.ts';
import {
  authorizeConfigAccess,
  type ConfigKind,
  configKind,
  emptyGroupId,
  unknownKind,
  unknownResource,
} from './config-resources.ts';

type Dependencies = Pick<HandlerDependencies, 'configs' | 'authorizer'>;
type ResourceToAlter = RequestOf<'IncrementalAlterConfigs'>['resources'][number];
type ConfigChange = ResourceToAlter['configs'][number];
type ResourceId = { readonly resourceType: number; readonly resourceName: string };
type ResponseResource = NonNullable<ResponseInput<'IncrementalAlterConfigs'>['responses']>[number];
type Changes = ReadonlyMap<string, string | null>;

/** Wire values of the ConfigOperation field. */
const SET = 0;
const DELETE = 1;
const APPEND = 2;
const SUBTRACT = 3;

/**
 * Handles IncrementalAlterConfigs. Resources are altered in order, each atomically.
 *
 * - INVALID_REQUEST: a duplicate resource or key, a null value outside DELETE, or an empty group
 *   id.
 * - INVALID_CONFIG: APPEND or SUBTRACT on a group config, or on a config that is not a list.
 */
export function handleIncrementalAlterConfigs(
  dependencies: Dependencies,
): ApiHandler<'IncrementalAlterConfigs'> {
  return async ({ resources, validateOnly }, { connection }) => {
    const responses = await alterAll(
      dependencies,
      connection,
      resources,
      (resource, { kind, store }) => {
        const changes = resolveChanges(resource, kind, store);
        return 'error' in changes
          ? changes
          : store.alter(resource.resourceName, changes, { validateOnly });
      },
    );
    return { responses };
  };
}

/** Handles AlterConfigs, which replaces all overrides of a resource with the given values. */
export function handleAlterConfigs(dependencies: Dependencies): ApiHandler<'AlterConfigs'> {
  return async ({ resources, validateOnly }, { connection }) => {
    const responses = await alterAll(dependencies, connection, resources, (resource, { store }) => {
      const { resourceName: name, configs } = resource;
      const duplicate = findDuplicateName(configs);
      if (duplicate !== undefined) return invalidRequest(`"${duplicate}" appears more than once`);
      const changes = new Map<string, string | null>();
      for (const key of store.overrides(name).keys()) changes.set(key, null);
      for (const { name: key, value } of configs) {
        if (value === null) return invalidRequest(`"${key}" has no value`);
        changes.set(key, value);
      }
      return store.alter(name, changes, { validateOnly });
    });
    return { responses };
  };
}

type Target = { readonly kind: ConfigKind; readonly store: ConfigResources };

/** Runs the checks that both APIs share, and calls `alter` for each resource that passes them. */
async function alterAll<R extends ResourceId>(
  { configs, authorizer }: Dependencies,
  connection: Requester,
  resources: readonly R[],
  alter: (resource: R, target: Target) => Outcome | Promise<Outcome>,
): Promise<ResponseResource[]> {
  const counts = new Map<string, number>();
  for (const resource of resources)
    counts.set(idOf(resource), (counts.get(idOf(resource)) ?? 0) + 1);
  const responses: ResponseResource[] = [];
  for (const resource of resources) {
    const { resourceType, resourceName } = resource;
    const { error, message } = await alterOne(resource);
    responses.push({
      errorCode: errorCode(error),
      errorMessage: message,
      resourceType,
      resourceName,
    });
  }
  return responses;

  async function alterOne(resource: R): Promise<Outcome> {
    const { resourceType, resourceName: name } = resource;
    if ((counts.get(idOf(resource)) ?? 0) > 1)
      return invalidRequest('the resource appears more than once');
    const kind = configKind(resourceType);
    if (kind === undefined) return unknownKind(resourceType);
    const authorizationError = authorizeConfigAccess(authorizer, connection, 'ALTER_CONFIGS', {
      kind,
      name,
    });
    // A broker checks its own configs before the controller does, and sends no message.
    if (authorizationError !== undefined)
      return kind === 'broker' ? { ...authorizationError, message: null } : authorizationError;
    if (kind === 'group' && name === '') return emptyGroupId();
    const store = configs[kind];
    if (store.describe(name) === undefined) return unknownResource(kind, name);
    return alter(resource, { kind, store });
  }
}

function idOf({ resourceType, resourceName }: ResourceId): string {
  return `${resourceType} ${resourceName}`;
}

function invalidRequest(reason: string): Outcome {
  return { error: 'INVALID_REQUEST', message: `Cannot alter configs: ${reason}` };
}

function findDuplicateName(configs: readonly { readonly name: string }[]): string | undefined {
  const seen = new Set<string>();
  for (const { name } of configs) {
    if (seen.has(name)) return name;
    seen.add(name);
  }
  return undefined;
}

/**
 * Resolves operations to new values, where null removes an override, or returns the first error.
 */
function resolveChanges(
  { configs, resourceName }: ResourceToAlter,
  kind: ConfigKind,
  store: ConfigResources,
): Changes | Outcome {
  const duplicate = findDuplicateName(configs);
  if (duplicate !== undefined) return invalidRequest(`"${duplicate}" appears more than once`);
  const changes = new Map<string, string | null>();
  for (const change of configs) {
    const { name, configOperation: operation, value } = change;
    if (operation === DELETE) {
      changes.set(name, null);
      continue;
    }
    if (operation < SET || operation > SUBTRACT) return unknownOperation(kind, operation);
    if (value === null) return invalidRequest(`"${name}" has no value`);
    if (operation === SET) {
      changes.set(name, value);
      continue;
    }
    const outcome =
      kind === 'group' ? notAList(name) : editList({ ...change, value }, resourceName, store);
    if (typeof outcome !== 'string') return outcome;
    changes.set(name, outcome);
  }
  return changes;
}

/**
 * Returns Kafka's error for an unknown operation: INVALID_REQUEST for a broker resource, and
 * UNKNOWN_SERVER_ERROR for the resources that Kafka's controller handles.
 */
function unknownOperation(kind: ConfigKind, operation: number): Outcome {
  return kind === 'broker'
    ? invalidRequest(`unknown operation ${operation}, expected ${SET} to ${SUBTRACT}`)
    : { error: 'UNKNOWN_SERVER_ERROR', message: null };
}

function notAList(name: string): Outcome {
  const message = `Cannot append to or subtract from "${name}": only list-valued topic and broker configs support these operations`;
  return { error: 'INVALID_CONFIG', message };
}

/** Applies APPEND or SUBTRACT to a list. APPEND skips items that the list already contains. */
function editList(
  change: ConfigChange & { readonly value: string },
  resourceName: string,
  store: ConfigResources,
): string | Outcome {
  const entry = store.describe(resourceName)?.find(({ name }) => name === change.name);
  if (entry?.type !== 'list') return notAList(change.name);
  const before = parseList(entry.value ?? '');
  const items = parseList(change.value);
  const after =
    change.configOperation === APPEND
      ? [...before, ...items.filter((item) => !before.includes(item))]
      : before.filter((item) => !items.includes(item));
  return after.join(',');
}

function parseList(list: string): string[] {
  return list
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');
}
