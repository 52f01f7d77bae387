/**
 * Key schemas of `__consumer_offsets` records. Keys have a single, non-flexible version. The record
 * type that precedes each key is not part of its schema.
 */

import { i32, message, str } from '../schema.ts';

export const groupKey = message({ versions: [0, 0] }, { groupId: str });

export const memberKey = message({ versions: [0, 0] }, { groupId: str, memberId: str });

/** The key of GroupMetadata (record type 2), which names the field differently. */
export const classicGroupKey = message({ versions: [0, 0] }, { group: str });

export const offsetKey = message({ versions: [0, 0] }, { group: str, topic: str, partition: i32 });

export const regularExpressionKey = message(
  { versions: [0, 0] },
  { groupId: str, regularExpression: str },
);
