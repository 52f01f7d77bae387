import { Properties } from 'properties-file/parser';
import { unescapeContent } from 'properties-file/unescape';
import { NOT_UTF8 } from '../lib/decode-text.ts';

export const PROPERTY_NOT_UTF8 = `${NOT_UTF8}, or write the character as an escape such as \\u00e4, which Java reads too.`;

/**
 * The whitespace at the start of a line. Unlike in Java, it includes no-break spaces from pasted
 * text and byte order marks from concatenated files.
 */
const INDENT = /(?<=^|[\r\n])[^\S\r\n]+/g;

/** A syntax error in a properties file. Line numbers start at 1. */
export class PropertiesError extends Error {
  override readonly name = 'PropertiesError';
  readonly line: number;
  constructor(line: number, message: string) {
    super(message);
    this.line = line;
  }
}

export type Property = {
  readonly value: string;
  /** The line on which the entry starts. */
  readonly line: number;
  /** The key, separator and value, with continued lines joined and escapes not decoded. */
  readonly raw: string;
  /** Whether the entry spans several lines. */
  readonly isContinued: boolean;
  /** The previous entry with the same key, which has no effect. */
  readonly replaces: Property | undefined;
};

/**
 * Parses the format of `java.util.Properties`, including comments, line continuations and escapes.
 * As in Java, the last of several equal keys wins and values keep their trailing whitespace.
 *
 * @throws {PropertiesError} If `\u` is not followed by four hexadecimal digits, which is the only
 *   possible syntax error.
 */
export function parseProperties(text: string): ReadonlyMap<string, Property> {
  // The library's error for a bad `\u` has no line and quotes the value, which may be a password.
  // These escapes are therefore hidden from its parser, and decoded for each entry below.
  const hidden = text.replace(INDENT, ' ').replaceAll('\\u', '\\\0');
  const entries = new Map<string, Property>();
  for (const node of new Properties(hidden).getProperties()) {
    const line = node.startingLineNumber;
    const key = node.escapedKey.replaceAll('\\\0', '\\u');
    const value = node.escapedValue.replaceAll('\\\0', '\\u');
    const separator = node.separatorLeading + (node.separatorChar ?? '') + node.separatorTrailing;
    const raw = key + separator + value;
    if (raw === '') continue;
    const isContinued = node.endingLineNumber > line;
    const name = decodeEscapes(key, line);
    entries.set(name, {
      value: decodeEscapes(value, line),
      line,
      raw,
      isContinued,
      replaces: entries.get(name),
    });
  }
  return entries;
}

function decodeEscapes(text: string, line: number): string {
  try {
    return unescapeContent(text);
  } catch {
    throw new PropertiesError(line, 'Escape "\\u" must be followed by four hexadecimal digits');
  }
}
