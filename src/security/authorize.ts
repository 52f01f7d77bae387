/** The resources, operations and principals of Kafka's ACLs. */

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

/** An operation on a resource. */
export type Right = {
  readonly operation: Operation;
  readonly type: ResourceType;
  readonly name: string;
};

/** The name of the only resource of type CLUSTER. */
export const CLUSTER_RESOURCE = 'kafka-cluster';

/** The principal of an unauthenticated connection. */
export const ANONYMOUS = 'User:ANONYMOUS';

/** Kafka's operation codes. Each is a bit position in the AuthorizedOperations field. */
export const OPERATION_CODES = {
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
} as const satisfies Record<Operation, number>;

export const OPERATIONS_BY_RESOURCE_TYPE = {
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
