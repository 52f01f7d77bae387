import { describeFileError } from '../../lib/file-errors.ts';
import { isClosedPipe } from '../../lib/tolerate-closed-pipes.ts';
import { CommandError, type CommandIo, type OutputStream } from '../command-io.ts';

const STREAM_NAMES = { out: 'standard output', err: 'standard error' };

/**
 * Prints offsets and waits until they are written. A command calls this before it changes any
 * offset, because the output may then be the only record of the old ones.
 *
 * @param options.isExport Whether the user has asked for a copy, with `--export` or `--json`. Other
 *   output may lose its reader, as in `| head`.
 * @throws {CommandError} If the output is incomplete.
 */
export async function printOffsets(
  io: CommandIo,
  text: string,
  { isExport, stream = 'out' }: { readonly isExport: boolean; readonly stream?: OutputStream },
): Promise<void> {
  if (text === '') return;
  try {
    await io.printDurably(stream, text);
  } catch (error) {
    if (!isExport && isClosedPipe(error)) return;
    throw new CommandError(
      `Cannot write the offsets to ${STREAM_NAMES[stream]}: ${describeFileError(error)}. Nothing was changed. Discard the incomplete output, and run the command again.`,
    );
  }
}
