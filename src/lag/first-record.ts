import type { ResponseOf } from '../wire/apis.ts';
import { CONTROL_FLAG, splitBatches, TRANSACTIONAL_FLAG } from '../wire/record-batch.ts';
import type { RecordSearch } from './ports.ts';

type Fetched = Pick<
  ResponseOf<'Fetch'>['responses'][number]['partitions'][number],
  'records' | 'abortedTransactions'
>;

/** The positions of the header fields in a record batch. */
const HEADER = { magic: 16, attributes: 21, lastOffsetDelta: 23, producerId: 43, count: 57 };

/**
 * Finds the first committed record from `from` on in a Fetch response. Only batch headers are read.
 *
 * @throws WireError if a batch is malformed.
 */
export function firstRecord({ records, abortedTransactions }: Fetched, from: number): RecordSearch {
  if (records === null) return { offset: from, isRecord: false };
  // The older message formats have neither markers nor transactions.
  if ((records[HEADER.magic] ?? 2) < 2) return { offset: from, isRecord: true };
  let aborted = abortedTransactions ?? [];
  let offset = from;
  for (const batch of splitBatches(records)) {
    const baseOffset = Number(batch.readBigInt64BE(0));
    const nextOffset = baseOffset + batch.readInt32BE(HEADER.lastOffsetDelta) + 1;
    const attributes = batch.readInt16BE(HEADER.attributes);
    const producerId = batch.readBigInt64BE(HEADER.producerId);
    const isOfBatch = (transaction: (typeof aborted)[number]): boolean =>
      transaction.producerId === producerId && transaction.firstOffset < nextOffset;
    if (attributes & CONTROL_FLAG) aborted = aborted.filter((each) => !isOfBatch(each));
    else if (!(attributes & TRANSACTIONAL_FLAG && aborted.some(isOfBatch))) {
      // Compaction may have left only records before `offset`, so there must be more than fit there.
      const count = batch.readInt32BE(HEADER.count);
      if (nextOffset > offset && count > Math.max(0, offset - baseOffset))
        return { offset: Math.max(offset, baseOffset), isRecord: true };
    }
    offset = Math.max(offset, nextOffset);
  }
  return { offset, isRecord: false };
}
