/** Writes the CSV of `groups reset-offsets`, and reads it also after a spreadsheet has saved it. */

import type { TopicPartition } from '../../client/client-api.js';
import { OFFSET_MAX } from '../../client/offsets.ts';
import { partitionKey } from '../../client/partitions.ts';
import {
  decodeText,
  hasInvalidBytes,
  NOT_UTF8,
  withoutInvalidBytes,
} from '../../lib/decode-text.ts';
import { describeFileError } from '../../lib/file-errors.ts';
import { readBounded } from '../../lib/read-bounded.ts';
import { CommandError, EXIT_USAGE } from '../command-io.ts';

/** A null offset means that the partition has no committed offset. */
export type OffsetRow = TopicPartition & { readonly offset: bigint | null };

export type Warn = (message: string) => void;

/** Kafka's tools reject this word, whereas they could mistake a number for an offset. */
const NO_COMMIT = 'none';
const COLUMNS = ['topic', 'partition', 'offset'];
const TOPIC_NAME = /^[\w.-]+$/;
const PARTITION_MAX = 2n ** 31n - 1n;
const VALUE_SHOWN_MAX = 60;
/** Every release builds an undo file as one ASCII string, and Node.js allows no string this long. */
export const OFFSETS_FILE_BYTES_MAX = 512 << 20;
/** With these limits, a large file of another kind is refused without parsing all of it. */
const TITLE_LINES_MAX = 1_000;
const LINE_LENGTH_MAX = 65_536;

export function formatOffsetRows(rows: readonly OffsetRow[]): string {
  return rows
    .map(({ topic, partition, offset }) => `${topic},${partition},${offset ?? NO_COMMIT}\n`)
    .join('');
}

/** @throws {CommandError} If the file is unreadable, invalid or empty. */
export function readOffsetsFile(path: string, warn?: Warn): readonly OffsetRow[] {
  let text: string;
  try {
    text = decodeText(readBounded(path, OFFSETS_FILE_BYTES_MAX));
  } catch (error) {
    throw usageError(`Cannot read ${path}: ${describeFileError(error)}`);
  }
  return parseOffsets(text, path, warn);
}

/**
 * Parses one partition per line, and skips comments. With a header row, columns may be reordered or
 * added, and a title may come first.
 */
export function parseOffsets(text: string, path: string, warn?: Warn): readonly OffsetRow[] {
  const entries = new Map<string, OffsetRow>();
  let header: readonly string[] | undefined;
  const top = splitLines(text, path)
    .take(TITLE_LINES_MAX + 1)
    .toArray();
  // Only a header shows where a title ends. Nothing that resembles an offset is taken for a title.
  const first = top.findIndex(({ cells }) => headerOf(cells) || resemblesOffset(cells));
  const titleLines = headerOf(top[first]?.cells ?? []) ? first : 0;
  for (const { index, line, cells } of splitLines(text, path)) {
    const location = `${path}, line ${index + 1}`;
    if (index < titleLines) {
      if (startsWithPartition(cells))
        warn?.(`${location}: skipped ${quote(line)} as a title, because it has no offset`);
      continue;
    }
    // Excel reads the separator from a first line such as "sep=;".
    if (cells.length === 0 || (index === 0 && /^"?sep=.?"?$/i.test(line))) continue;
    const isSkipped = isComment(cells, header);
    const names = entries.size === 0 && !(header && isSkipped) && headerOf(cells);
    if (names) {
      // Without the invalid bytes, a column may be one that the next checks reject.
      const damaged = names.filter(hasInvalidBytes).map((name) => withoutInvalidBytes(name).trim());
      if (damaged.map(columnName).some((name) => name === 'group' || COLUMNS.includes(name)))
        throw usageError(`${location}: ${NOT_UTF8}`);
      if (COLUMNS.some((name) => names.indexOf(name) !== names.lastIndexOf(name)))
        throw usageError(`${location}: more than one column is a topic, partition or offset`);
      if (names.includes('group'))
        throw usageError(`${location}: remove the group column and the rows of other groups`);
      header = names;
      continue;
    }
    if (isSkipped) continue;
    const columns = header ?? COLUMNS;
    const row = header ? cells : cells.slice(cells.findIndex(Boolean));
    const used = header ? COLUMNS.map((name) => row[columns.indexOf(name)] ?? '') : row;
    if (used.some(hasInvalidBytes)) throw usageError(`${location}: ${NOT_UTF8}`);
    if (header ? row.length > header.length : row.length !== COLUMNS.length)
      throw usageError(
        `${location}: expected TOPIC,PARTITION,OFFSET, found ${quote(line)}. A title or comment must start with #`,
      );
    const [topic = '', partition = '', offset = ''] = used;
    if (!TOPIC_NAME.test(topic))
      throw usageError(`${location}: ${quote(topic)} is not a topic name`);
    const entry = {
      topic,
      partition: Number(parseInteger(partition, PARTITION_MAX, `${location}: the partition`)),
      offset:
        offset.toLowerCase() === NO_COMMIT
          ? null
          : parseInteger(offset, OFFSET_MAX, `${location}: the offset`),
    };
    // The rest of such a cell would be read as further rows.
    if (line.split('"').length % 2 === 0)
      throw usageError(`${location}: a quote is not closed. Remove line breaks from the cells`);
    const key = partitionKey(entry);
    if (entries.has(key)) throw usageError(`${location}: ${key} is listed twice`);
    entries.set(key, entry);
  }
  if (entries.size === 0) throw usageError(`${path} contains no offsets`);
  return [...entries.values()];
}

function* splitLines(text: string, path: string) {
  const lineEnd = /\r\n?|\n/g;
  for (let index = 0, start = 0; start < text.length; index++) {
    const match = lineEnd.exec(text);
    const line = text.slice(start, match?.index);
    if (line.length > LINE_LENGTH_MAX)
      throw usageError(
        `${path}, line ${index + 1}: it exceeds the limit of ${LINE_LENGTH_MAX} characters. Check that it is the right file`,
      );
    yield { index, line, cells: splitCells(line) };
    start = match === null ? text.length : lineEnd.lastIndex;
  }
}

/** Returns the column names if the line is a header, which may be written as a comment. */
function headerOf(cells: readonly string[]): readonly string[] | undefined {
  const names = cells.map(columnName);
  return COLUMNS.every((name) => names.includes(name)) ? names : undefined;
}

function columnName(cell: string): string {
  return cell.toLowerCase().replace(/^(#\s*)?(new[ _-]?)?/, '');
}

function startsWithPartition(cells: readonly string[]): boolean {
  const [topic = '', partition = ''] = cells.filter(Boolean);
  return TOPIC_NAME.test(topic) && /^\d+$/.test(partition);
}

function resemblesOffset(cells: readonly string[]): boolean {
  return startsWithPartition(cells) && cells.filter(Boolean).length >= COLUMNS.length;
}

function isComment(cells: readonly string[], header: readonly string[] = []): boolean {
  const column = cells.findIndex(Boolean);
  // A spreadsheet writes a failed formula as #N/A or #REF!, which must not make its row disappear.
  if (!/^#(?!N\/A$|[A-Z/0]+[!?]$)/.test(cells[column] ?? '')) return false;
  // A complete row can begin with a note, such as a ticket number, in a column of its own.
  const isNote = header.length > 0 && !COLUMNS.includes(header[column] ?? '');
  return !(isNote && COLUMNS.every((name) => cells[header.indexOf(name)]));
}

/**
 * Returns a line's cells without quotes, padding and trailing empty cells. No topic or number
 * contains a line break or a separator, so the first separator is the line's separator.
 */
function splitCells(line: string): readonly string[] {
  const separator = /[,;\t]/.exec(line.trim())?.[0];
  const cells: string[] = [];
  let cell = '';
  let isQuoted = false;
  for (const character of line) {
    if (character === '"') isQuoted = !isQuoted;
    if (character === separator && !isQuoted) {
      cells.push(cell);
      cell = '';
    } else cell += character;
  }
  const values = [...cells, cell].map((each) =>
    each
      .trim()
      .replace(/^"([^"]*)"$/, '$1')
      .trim(),
  );
  return values.slice(0, values.findLastIndex(Boolean) + 1);
}

function parseInteger(text: string, max: bigint, subject: string): bigint {
  // Three zeros after a point or comma may be a group of thousands, so they are not accepted.
  const digits = /^(\d{1,19})(?:[.,]00?)?$/.exec(text)?.[1];
  if (digits !== undefined && BigInt(digits) <= max) return BigInt(digits);
  let problem = `is not an integer from 0 to ${max}`;
  if (/^\d+([.,]\d+)?e[+-]?\d+$/i.test(text)) {
    problem =
      'was rounded by a spreadsheet, which has lost its last digits. Export the offsets again, and import that column as text';
  } else if (/^\d{1,3}([.,'’\s]\d{3})+([.,]00?)?$/.test(text)) {
    problem = 'has a thousands separator or decimals. Save the column as plain digits';
  }
  throw usageError(`${subject} ${quote(text)} ${problem}`);
}

function quote(text: string): string {
  return JSON.stringify(text.slice(0, VALUE_SHOWN_MAX));
}

function usageError(message: string): CommandError {
  return new CommandError(message, { exitCode: EXIT_USAGE });
}
