/** Resource types, errors and authorization shared by the config handlers. */

import { CLUSTER_RESOURCE } from '../../security/authorize.ts';
import type { ConfigStore, Outcome } from '../ports.ts';
import type { Authorizer, Requester } from '../security/authorizer.ts';

export type ConfigKind = keyof ConfigStore;

/** Wire values of the ResourceType field. */
export const RESOURCE_TYPES = {
  topic: 2,
  broker: 4,
  group: 32,
} as const satisfies Record<ConfigKind, number>;

const KINDS = new Map<number, ConfigKind>([
  [RESOURCE_TYPES.topic, 'topic'],
  [RESOURCE_TYPES.broker, 'broker'],
  [RESOURCE_TYPES.group, 'group'],
]);

/** Returns undefined for a resource type that Headgate has no configs for. */
export function configKind(resourceType: number): ConfigKind | undefined {
  return KINDS.get(resourceType);
}

export function unknownKind(resourceType: number): Outcome {
  const expected = Object.values(RESOURCE_TYPES).join(', ');
  const message = `Cannot configure resource type ${resourceType}, expected one of ${expected}`;
  return { error: 'INVALID_REQUEST', message };
}

export function emptyGroupId(): Outcome {
  return { error: 'INVALID_REQUEST', message: 'Cannot configure a group: its id is empty' };
}

export function unknownResource(kind: ConfigKind, name: string): Outcome {
  return kind === 'topic'
    ? { error: 'UNKNOWN_TOPIC_OR_PARTITION', message: `Cannot find topic "${name}"` }
    : { error: 'INVALID_REQUEST', message: `Cannot find ${kind} "${name}"` };
}

/** The messages are Kafka's. */
const AUTHORIZATION_ERRORS = {
  topic: { error: 'TOPIC_AUTHORIZATION_FAILED', message: 'Topic authorization failed.' },
  broker: { error: 'CLUSTER_AUTHORIZATION_FAILED', message: 'Cluster authorization failed.' },
  group: { error: 'GROUP_AUTHORIZATION_FAILED', message: 'Group authorization failed.' },
} as const satisfies Record<ConfigKind, Outcome>;

/** Returns the authorization error for an operation, or undefined if it is allowed. */
export function authorizeConfigAccess(
  authorizer: Authorizer,
  connection: Requester,
  operation: 'DESCRIBE_CONFIGS' | 'ALTER_CONFIGS',
  resource: { readonly kind: ConfigKind; readonly name: string },
): Outcome | undefined {
  const { kind, name } = resource;
  const isAllowed =
    kind === 'broker'
      ? authorizer.allows(connection, operation, 'CLUSTER', CLUSTER_RESOURCE)
      : authorizer.allows(connection, operation, kind === 'topic' ? 'TOPIC' : 'GROUP', name);
  return isAllowed ? undefined : AUTHORIZATION_ERRORS[kind];
}
