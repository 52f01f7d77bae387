import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { HostPort } from '../config/host-port.ts';
import type { ProblemFile } from '../problem/problem-file.ts';
import {
  PROBLEM_BYTES_MAX,
  parseProblemFile,
  readProblemFile,
} from '../problem/read-problem-file.ts';
import { ProblemFileError } from '../problem/shape.ts';
import { askAdmin } from './admin-http.ts';
import { CommandError, type CommandIo } from './command-io.ts';
import { whyUnreadable } from './file-reason.ts';

/** A problem file (`-` for standard input), or a live group to fetch from the admin API. */
export type ProblemSource =
  | { readonly file: string }
  | { readonly group: string; readonly admin: HostPort };

const STANDARD_INPUT = '-';

/**
 * Reads and validates the input of `headgate assign`.
 *
 * @throws {CommandError} If the problem is unreadable or invalid.
 */
export async function readProblem(from: ProblemSource, io: CommandIo): Promise<ProblemFile> {
  if (!('file' in from)) return askFor(from);
  const { file } = from;
  const isInput = file === STANDARD_INPUT;
  try {
    return parseProblemFile(isInput ? await readInput(io) : readFile(file));
  } catch (error) {
    throw new CommandError(
      `Cannot read ${isInput ? 'standard input' : file}: ${whyUnreadable(error)}`,
    );
  }
}

function readFile(file: string): string {
  const { size } = statSync(file);
  if (size > PROBLEM_BYTES_MAX) {
    throw new ProblemFileError(
      `the file size of ${size} bytes exceeds the limit of ${PROBLEM_BYTES_MAX} bytes`,
    );
  }
  return unpacked(readBounded(file));
}

const PART_BYTES = 1 << 20;

/** Enforces the size limit while reading, because pipes and devices do not report a size. */
function readBounded(file: string): Buffer {
  const parts: Buffer[] = [];
  const descriptor = openSync(file, 'r');
  try {
    for (let size = 0; ; ) {
      const part = Buffer.allocUnsafe(PART_BYTES);
      const length = readSync(descriptor, part);
      if (length === 0) return Buffer.concat(parts);
      size += length;
      if (size > PROBLEM_BYTES_MAX) throw tooLong();
      parts.push(part.subarray(0, length));
    }
  } finally {
    closeSync(descriptor);
  }
}

function tooLong(): ProblemFileError {
  return new ProblemFileError(`the input exceeds the limit of ${PROBLEM_BYTES_MAX} bytes`);
}

const GZIP_MAGIC = Buffer.of(0x1f, 0x8b);

/** Decodes UTF-8 text that may be gzipped. The size limit also applies after decompression. */
function unpacked(bytes: Buffer): string {
  if (!bytes.subarray(0, GZIP_MAGIC.length).equals(GZIP_MAGIC)) return bytes.toString('utf8');
  try {
    return gunzipSync(bytes, { maxOutputLength: PROBLEM_BYTES_MAX }).toString('utf8');
  } catch (cause) {
    const isTooLong = cause instanceof RangeError;
    const reason = isTooLong
      ? `the content exceeds the limit of ${PROBLEM_BYTES_MAX} bytes`
      : errorMessage(cause);
    throw new ProblemFileError(`gzip decompression failed: ${reason}`);
  }
}

async function readInput(io: CommandIo): Promise<string> {
  const parts: Uint8Array[] = [];
  let size = 0;
  for await (const part of io.input()) {
    size += part.length;
    if (size > PROBLEM_BYTES_MAX) throw tooLong();
    parts.push(part);
  }
  return unpacked(Buffer.concat(parts));
}

async function askFor({ group, admin }: { group: string; admin: HostPort }): Promise<ProblemFile> {
  const value = await askAdmin<unknown>(admin, `/groups/${encodeURIComponent(group)}/problem`);
  try {
    return readProblemFile(value);
  } catch (error) {
    throw new CommandError(`Cannot read the problem of group "${group}": ${errorMessage(error)}`);
  }
}
