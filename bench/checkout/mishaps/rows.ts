import { FAILOVERS } from './failover-rows.ts';
import type { Row } from './row.ts';
import { STALE_COPIES, STORES } from './store-rows.ts';
import {
  CHANGED_VERSIONS,
  FROZEN_INSTANCE,
  LOST_TOPICS,
  PARTITION_COUNTS,
  RETENTION,
} from './topic-rows.ts';

/** The rows in the table's order. Those in which an application can stall come first, as they take longest. */
export const ROWS: readonly Row[] = [
  ...PARTITION_COUNTS,
  ...LOST_TOPICS,
  ...CHANGED_VERSIONS,
  ...RETENTION,
  ...STORES,
  ...STALE_COPIES,
  FROZEN_INSTANCE,
  ...FAILOVERS,
];
