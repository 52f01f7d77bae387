import { array, bool, i8, i16, i32, message, str, struct } from '../schema.ts';

/** Schema of the DescribeCluster request (API key 60). */
export const describeClusterRequest = message(
  { versions: [0, 2], flexibleSince: 0 },
  {
    includeClusterAuthorizedOperations: bool,
    // Type 1 stands for brokers and type 2 for controllers.
    endpointType: i8.since(1).default(1),
    includeFencedBrokers: bool.since(2),
  },
);

/** Schema of the DescribeCluster response (API key 60). */
export const describeClusterResponse = message(
  { versions: [0, 2], flexibleSince: 0 },
  {
    throttleTimeMs: i32,
    errorCode: i16,
    errorMessage: str.nullable(),
    endpointType: i8.since(1).default(1),
    clusterId: str,
    controllerId: i32.default(-1),
    brokers: array(
      struct({
        brokerId: i32,
        host: str,
        port: i32,
        rack: str.nullable(),
        isFenced: bool.since(2),
      }),
    ),
    // INT32_MIN means that the authorized operations were not requested.
    clusterAuthorizedOperations: i32.default(-2147483648),
  },
);
