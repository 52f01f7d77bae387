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
};

/**
 * Parses the format of `java.util.Properties`, including comments, line continuations and escapes.
 * As in Java, the last of several equal keys wins and values keep their trailing whitespace.
 *
 * @throws {PropertiesError} If `\u` is not followed by four hexadecimal digits, which is the only
 *   possible syntax error.
 */
export function parseProperties(text: string): ReadonlyMap<string, Property> {
  const entries = new Map<string, Property>();
  for (const { line, raw, isContinued } of logicalLines(text)) {
    const keyEnd = endOfKey(raw);
    const key = decodeEscapes(raw.slice(0, keyEnd), line);
    const value = decodeEscapes(raw.slice(keyEnd).replace(/^[ \t\f]*[=:]?[ \t\f]*/, ''), line);
    entries.set(key, { value, line, raw, isContinued });
  }
  return entries;
}

/** Joins continued lines and skips comments and blank lines. */
function* logicalLines(text: string): Iterable<Omit<Property, 'value'>> {
  const lines = text.split(/\r\n|\r|\n/);
  for (let index = 0; index < lines.length; index++) {
    const first = index;
    let content = withoutIndent(lines[index]);
    if (content === '' || content.startsWith('#') || content.startsWith('!')) continue;
    let raw = '';
    while (hasContinuation(content)) {
      raw += content.slice(0, -1);
      index++;
      content = withoutIndent(lines[index]);
    }
    raw += content;
    if (raw !== '') yield { line: first + 1, raw, isContinued: index > first };
  }
}

/**
 * Removes leading whitespace. Unlike in Java, that includes no-break spaces from pasted text and
 * byte order marks from concatenated files.
 */
function withoutIndent(line: string | undefined): string {
  return line?.trimStart() ?? '';
}

/** An odd number of trailing backslashes escapes the line break. */
function hasContinuation(content: string): boolean {
  let backslashes = 0;
  while (content.at(-1 - backslashes) === '\\') backslashes++;
  return backslashes % 2 === 1;
}

function endOfKey(content: string): number {
  for (let index = 0; index < content.length; index++) {
    const character = content.charAt(index);
    if (character === '\\') index++;
    else if (' \t\f=:'.includes(character)) return index;
  }
  return content.length;
}

const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' };

function decodeEscapes(text: string, line: number): string {
  return text.replace(/\\(u([0-9a-fA-F]{4})?|.)/gs, (match, escaped: string, digits?: string) => {
    if (digits !== undefined) return String.fromCharCode(Number.parseInt(digits, 16));
    if (escaped === 'u') {
      throw new PropertiesError(
        line,
        `Escape "${match}" must be followed by four hexadecimal digits`,
      );
    }
    return ESCAPES[escaped] ?? escaped;
  });
}
