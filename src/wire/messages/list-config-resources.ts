import { array, i8, i16, i32, message, str, struct } from '../schema.ts';

/** Schema of the ListConfigResources request (API key 74). */
export const listConfigResourcesRequest = message(
  { versions: [0, 1], flexibleSince: 0 },
  {
    resourceTypes: array(i8).since(1),
  },
);

/** Schema of the ListConfigResources response (API key 74). */
export const listConfigResourcesResponse = message(
  { versions: [0, 1], flexibleSince: 0 },
  {
    throttleTimeMs: i32,
    errorCode: i16,
    configResources: array(
      struct({
        resourceName: str,
        // Type 16 is CLIENT_METRICS, the only resource type that version 0 lists.
        resourceType: i8.since(1).default(16).ignorable(),
      }),
    ),
  },
);
