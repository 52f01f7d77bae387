import { gunzipSync } from 'node:zlib';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { decodeWholeText } from '../../lib/decode-text.ts';
import { describeFileError } from '../../lib/file-errors.ts';
import type { HostPort } from '../../lib/host-port.ts';
import { collectBounded, readBounded } from '../../lib/read-bounded.ts';
import type { ProblemFile } from '../../problem/problem-file.ts';
import {
  PROBLEM_BYTES_MAX,
  parseProblemFile,
  readProblemFile,
} from '../../problem/read-problem-file.ts';
import { ProblemFileError } from '../../problem/validators.ts';
import { CommandError, type CommandIo } from '../command-io.ts';
import { fetchAdmin } from '../fetch-admin.ts';

/** A problem file (`-` for standard input), or a live group to fetch from the admin API. */
export type ProblemSource =
  { readonly file: string } | { readonly group: string; readonly admin: HostPort };

const STANDARD_INPUT = '-';

/**
 * Reads and validates the input of `headgate assign` or `headgate bench assign`.
 *
 * @throws {CommandError} If the problem is unreadable or invalid.
 */
export async function readProblem(
  source: ProblemSource,
  io: Pick<CommandIo, 'input'>,
): Promise<ProblemFile> {
  if (!('file' in source)) return fetchProblem(source);
  const { file } = source;
  const isStdin = file === STANDARD_INPUT;
  try {
    const bytes = isStdin
      ? await collectBounded(io.input(), PROBLEM_BYTES_MAX)
      : readBounded(file, PROBLEM_BYTES_MAX);
    return parseProblemFile(decodeProblem(bytes));
  } catch (error) {
    throw new CommandError(
      `Cannot read ${isStdin ? 'standard input' : file}: ${describeFileError(error)}`,
    );
  }
}

const GZIP_MAGIC = Buffer.of(0x1f, 0x8b);

/** Decodes text that may be gzipped. The size limit also applies after decompression. */
function decodeProblem(bytes: Buffer): string {
  const isGzipped = bytes.subarray(0, GZIP_MAGIC.length).equals(GZIP_MAGIC);
  return decodeWholeText(isGzipped ? decompress(bytes) : bytes);
}

function decompress(bytes: Buffer): Buffer {
  try {
    return gunzipSync(bytes, { maxOutputLength: PROBLEM_BYTES_MAX });
  } catch (cause) {
    const isTooLong = cause instanceof RangeError;
    const reason = isTooLong
      ? `the content exceeds the limit of ${PROBLEM_BYTES_MAX} bytes`
      : errorMessage(cause);
    throw new ProblemFileError(`gzip decompression failed: ${reason}`);
  }
}

async function fetchProblem({
  group,
  admin,
}: {
  group: string;
  admin: HostPort;
}): Promise<ProblemFile> {
  const value = await fetchAdmin<unknown>(admin, `/groups/${encodeURIComponent(group)}/problem`);
  try {
    return readProblemFile(value);
  } catch (error) {
    throw new CommandError(`Cannot read the problem of group "${group}": ${errorMessage(error)}`);
  }
}
