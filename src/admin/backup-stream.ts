import { Readable } from 'node:stream';
import { withFailureMarker } from '../store/recovery/backup-format.ts';
import { StoreError } from '../store/store-error.ts';
import { HttpError } from './http-error.ts';

export type BackupSource = () => AsyncIterable<Buffer>;

/**
 * The stores that are being backed up. A backup reads the whole store and holds a snapshot, so each
 * store serves one backup at a time.
 */
const running = new WeakSet<BackupSource>();

/**
 * Starts a backup. It waits for the first chunk, so that a damaged store gets an error response.
 * The caller must consume or destroy the stream.
 */
export async function openBackupStream(
  source: BackupSource | undefined,
  reportsFailure = false,
): Promise<Readable> {
  if (source === undefined) throw new HttpError(409, 'Cannot back up a server with store=memory');
  if (running.has(source)) throw new HttpError(429, 'Another backup is running; try again later');
  running.add(source);
  const stream = Readable.from(reportsFailure ? withFailureMarker(source()) : source(), {
    objectMode: false,
  });
  stream.once('close', () => running.delete(source));
  await new Promise((resolve, reject) => {
    stream.once('readable', resolve).once('error', (cause) => {
      reject(cause instanceof StoreError ? new HttpError(500, cause.message, { cause }) : cause);
    });
  });
  return stream;
}
