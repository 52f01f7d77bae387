import {
  CONTROL_FLAG,
  decodeRecordBatches,
  type LogRecord,
  TRANSACTIONAL_FLAG,
} from '../../wire/record-batch.ts';
import { WireError } from '../../wire/wire-error.ts';

/** The positions of the header fields of a batch in message format v2. */
const AT = { attributes: 21, lastDelta: 23, producerId: 43, epoch: 51, count: 57 };

/** A batch whose records are decoded on demand, so that a reader can pass one that it cannot decode. */
export class FetchedBatch {
  readonly baseOffset: bigint;
  readonly nextOffset: bigint;
  readonly producerId: bigint;
  readonly producerEpoch: number;
  readonly isTransactional: boolean;
  readonly isControl: boolean;
  readonly isEmpty: boolean;
  readonly #bytes: Buffer;

  constructor(bytes: Buffer) {
    const attributes = bytes.readInt16BE(AT.attributes);
    this.baseOffset = bytes.readBigInt64BE();
    this.nextOffset = this.baseOffset + BigInt(bytes.readInt32BE(AT.lastDelta) + 1);
    this.producerId = bytes.readBigInt64BE(AT.producerId);
    this.producerEpoch = bytes.readInt16BE(AT.epoch);
    this.isTransactional = (attributes & TRANSACTIONAL_FLAG) !== 0;
    this.isControl = (attributes & CONTROL_FLAG) !== 0;
    this.isEmpty = bytes.readInt32BE(AT.count) === 0;
    this.#bytes = bytes;
  }

  /** Returns undefined if the batch is corrupt, or too large to decompress. */
  records(): readonly LogRecord[] | undefined {
    try {
      return decodeRecordBatches(this.#bytes)[0]?.records;
    } catch (error) {
      if (error instanceof WireError) return undefined;
      throw error;
    }
  }
}
