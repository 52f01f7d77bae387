/** The `--format` and `--out` options of the commands that draw diagrams. */

import { writeFileSync } from 'node:fs';
import { extname } from 'node:path';
import { escapeLine } from '../../lib/escape.ts';
import { describeFileError } from '../../lib/file-errors.ts';
import { CommandError, type CommandIo, EXIT_USAGE } from '../command-io.ts';

type FormatFlags = { readonly format?: string | undefined; readonly out?: string | undefined };

const FORMAT_BY_EXTENSION: Readonly<Record<string, string>> = {
  '.svg': 'svg',
  '.dot': 'dot',
  '.gv': 'dot',
  '.mmd': 'mermaid',
  '.mermaid': 'mermaid',
  '.json': 'json',
};
const UNSUPPORTED_IMAGE = /^\.(a?png|avif|bmp|e?ps|gif|hei[cf]|ico|jpe?g|jxl|pdf|svgz|tiff?|webp)$/;

/**
 * Returns `format` if it is given, or else the format of the file's extension, or else the first
 * supported format.
 *
 * @throws {CommandError} If the format or the file's image type is not supported.
 */
export function selectFormat<Format extends string>(
  { format, out = '' }: FormatFlags,
  supported: readonly Format[],
): Format {
  const extension = extname(out).toLowerCase();
  if (UNSUPPORTED_IMAGE.test(extension)) {
    throw new CommandError(
      `Cannot write ${out}: ${extension} images are not supported. Write an .svg file and convert it, for example with rsvg-convert.`,
      { exitCode: EXIT_USAGE },
    );
  }
  const wanted = format ?? FORMAT_BY_EXTENSION[extension] ?? supported[0];
  const selected = supported.find((candidate) => candidate === wanted);
  if (selected !== undefined) return selected;
  throw new CommandError(
    `This output is not available as ${wanted}: expected one of ${supported.join(', ')}`,
    { exitCode: EXIT_USAGE },
  );
}

/** Warns if {@link selectFormat} chose `selected` only because it does not know the extension. */
export function warnOfUnknownExtension(
  { format, out = '' }: FormatFlags,
  selected: string,
  io: CommandIo,
): void {
  const extension = extname(out).toLowerCase();
  if (format !== undefined || extension === '' || extension in FORMAT_BY_EXTENSION) return;
  const known = Object.keys(FORMAT_BY_EXTENSION).join(', ');
  io.err(
    `Warning: writing ${selected}, because the extension ${escapeLine(extension)} names no format. Use --format, or one of ${known}.\n`,
  );
}

/** Writes to the file `out`, or to standard output. `subject` completes "Wrote ... to FILE". */
export function writeOutput(
  text: string,
  { out, subject }: { readonly out: string | undefined; readonly subject: string },
  io: CommandIo,
): void {
  if (out === undefined) {
    io.out(text);
    return;
  }
  try {
    writeFileSync(out, text);
  } catch (error) {
    throw new CommandError(`Cannot write ${out}: ${describeFileError(error)}`);
  }
  io.err(`Wrote ${subject} to ${out}\n`);
}
