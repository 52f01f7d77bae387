/** Value schemas of the records that Headgate adds to Kafka's. */

import { bool, i32, i64, message, str, struct } from '../schema.ts';

/** Record type 30100. */
export const groupMigrationValue = message(
  { versions: [0, 0], flexibleSince: 0 },
  {
    phase: str,
    sinceTimestamp: i64,
    placeholder: struct({ generationId: i32, memberId: str, instanceId: str }).nullable(),
  },
);

/** Record type 30101. */
export const classicMemberValue = message(
  { versions: [0, 0], flexibleSince: 0 },
  { sessionTimeoutMs: i32, metadataVersion: i32 },
);

/** Record type 30102. */
export const drainMarkValue = message(
  { versions: [0, 0], flexibleSince: 0 },
  {
    expireTimestamp: i64,
    inheritTimestamp: i64.default(-1n).tagged(0),
    departure: struct({ processId: str, clientId: str, timestamp: i64, mayHaveFailed: bool })
      .nullable()
      .default(null)
      .tagged(1),
    isRefused: bool.tagged(2),
  },
);
