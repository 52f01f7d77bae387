import { constants, fstatSync, readdirSync, statSync, writeSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32c } from '../../wire/crc32c.ts';
import { isZeroFilled } from './encoding.ts';
import { fileName, fileNumbers, WATERMARK_FILE } from './file-names.ts';

type LogPosition = { readonly logNumber: number; readonly bytes: number };
/** The inode tells a log from another file that has taken its name. It is undefined for a missing log. */
type LogEnd = LogPosition & { readonly inode: number | undefined };

/** The folder no longer holds the log to which LevelDB writes, so a restart would lack the write. */
export class LostLogError extends Error {
  override readonly name = 'LostLogError';

  constructor() {
    super(
      'its files were deleted, moved or replaced while Headgate was running. Stop Headgate, put the directory back or restore a backup, and start it again.',
    );
  }
}

const NO_POSITION: LogPosition = { logNumber: 0, bytes: 0 };
/** The file holds two positions, each as two 48-bit integers, and a CRC-32C. */
const FIELD_BYTES = 6;
const CRC_OFFSET = 4 * FIELD_BYTES;
const FILE_BYTES = CRC_OFFSET + 4;

/**
 * Records the synced length of LevelDB's write-ahead logs, of which at most two are in use. Without
 * this record, a truncated log that has lost acknowledged writes would look like the harmless
 * result of a crash during the last write.
 *
 * An outdated watermark is still a valid lower bound, so the file is synced only on close. Updates
 * use blocking calls because they touch only cached data, and each asynchronous call would delay a
 * commit by an event loop turn.
 */
export class Watermark {
  readonly #folder: string;
  readonly #file: FileHandle;
  #written: LogEnd;
  #synced = NO_POSITION;
  #previousLog = NO_POSITION;

  private constructor(folder: string, file: FileHandle) {
    this.#folder = folder;
    this.#file = file;
    this.#written = this.#endOfNewestLog();
  }

  /** The caller must hold the database lock. */
  static async open(folder: string): Promise<Watermark> {
    const flags = constants.O_WRONLY | constants.O_CREAT;
    return new Watermark(folder, await open(join(folder, WATERMARK_FILE), flags));
  }

  /**
   * Must be called after every write to the database, before the next one starts.
   *
   * @throws {@link LostLogError} if the write is not in the folder.
   */
  advance({ sync }: { readonly sync: boolean }): void {
    this.#written = this.#findLogEnd();
    if (!sync) return;
    if (this.#written.logNumber !== this.#synced.logNumber) this.#previousLog = this.#synced;
    this.#synced = this.#written;
    const contents = Buffer.alloc(FILE_BYTES);
    let offset = 0;
    for (const { logNumber, bytes } of [this.#previousLog, this.#synced]) {
      offset = contents.writeUIntBE(logNumber, offset, FIELD_BYTES);
      offset = contents.writeUIntBE(bytes, offset, FIELD_BYTES);
    }
    contents.writeUInt32BE(crc32c(contents, 0, CRC_OFFSET), CRC_OFFSET);
    writeSync(this.#file.fd, contents, 0, FILE_BYTES, 0);
  }

  /**
   * Whether the folder is still the one that was opened. The logs cannot tell, because LevelDB
   * replaces them, and another store's log can have any number.
   */
  isInFolder(): boolean {
    const named = statSync(join(this.#folder, WATERMARK_FILE), { throwIfNoEntry: false });
    return named !== undefined && named.ino === fstatSync(this.#file.fd).ino;
  }

  async close(): Promise<void> {
    // If the sync fails, the previous contents are still a valid lower bound.
    await this.#file.sync().catch(() => undefined);
    await this.#file.close();
  }

  /** Finds the end of the current log. If the known log has not grown, LevelDB has replaced it. */
  #findLogEnd(): LogEnd {
    const written = this.#written;
    const known = this.#endOf(written.logNumber);
    const isSameFile = known.inode === written.inode;
    if (isSameFile && known.bytes > written.bytes) return known;
    if (!this.isInFolder()) throw new LostLogError();
    const newest = this.#endOfNewestLog();
    // LevelDB starts a log just before it writes to it, so an empty one belongs to another store.
    if (newest.logNumber > written.logNumber && newest.bytes > 0) return newest;
    if (isSameFile) return known;
    throw new LostLogError();
  }

  #endOfNewestLog(): LogEnd {
    return this.#endOf(Math.max(0, ...fileNumbers(readdirSync(this.#folder), 'log')));
  }

  #endOf(logNumber: number): LogEnd {
    const path = join(this.#folder, fileName(logNumber, 'log'));
    const stats = statSync(path, { throwIfNoEntry: false });
    return { logNumber, bytes: stats?.size ?? 0, inode: stats?.ino };
  }
}

/** Returns the synced length by log number. Throws `RangeError` if the file is damaged. */
export function readWatermark(file: Buffer): ReadonlyMap<number, number> {
  // The file is blank until its first update reaches the disk.
  if (isZeroFilled(file)) return new Map();
  if (file.length !== FILE_BYTES || crc32c(file, 0, CRC_OFFSET) !== file.readUInt32BE(CRC_OFFSET)) {
    throw new RangeError('invalid checksum');
  }
  const field = (index: number) => file.readUIntBE(index * FIELD_BYTES, FIELD_BYTES);
  return new Map([0, 2].map((index) => [field(index), field(index + 1)]));
}
