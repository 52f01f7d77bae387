/** A Kafka ACL operation. */
export type Operation =
  | 'READ'
  | 'WRITE'
  | 'CREATE'
  | 'DELETE'
  | 'ALTER'
  | 'DESCRIBE'
  | 'DESCRIBE_CONFIGS'
  | 'ALTER_CONFIGS';

export type ResourceType = 'GROUP' | 'TOPIC' | 'CLUSTER';

/** The name of the only resource of type CLUSTER. */
export const CLUSTER_RESOURCE = 'kafka-cluster';

/** The principal of an unauthenticated connection. */
export const ANONYMOUS = 'User:ANONYMOUS';

/**
 * Decides whether a principal may perform an operation on a resource. It is consulted on every
 * request, so that a revoked permission takes effect immediately, and must not perform I/O.
 */
export interface Authorizer {
  allows(principal: string, operation: Operation, type: ResourceType, name: string): boolean;
}

/** The default when no authorizer is configured. */
export const allowAll: Authorizer = { allows: () => true };

/** Kafka's operation codes. Each is a bit position in the AuthorizedOperations field. */
const OPERATION_CODES = {
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
} as const satisfies Record<Operation, number>;

const OPERATIONS_BY_RESOURCE_TYPE = {
  GROUP: ['READ', 'DELETE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  TOPIC: [
    'READ',
    'WRITE',
    'CREATE',
    'DELETE',
    'ALTER',
    'DESCRIBE',
    'DESCRIBE_CONFIGS',
    'ALTER_CONFIGS',
  ],
  CLUSTER: ['CREATE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
} as const satisfies Record<ResourceType, readonly Operation[]>;

/** The value of AuthorizedOperations when the response does not report them. */
export const AUTHORIZED_OPERATIONS_OMITTED = -(2 ** 31);

/** Returns the AuthorizedOperations bit field of a resource for the given principal. */
export function authorizedOperations(
  authorizer: Authorizer,
  principal: string,
  type: ResourceType,
  name: string,
): number {
  let bits = 0;
  for (const operation of OPERATIONS_BY_RESOURCE_TYPE[type]) {
    if (authorizer.allows(principal, operation, type, name))
      bits |= 1 << OPERATION_CODES[operation];
  }
  return bits;
}
