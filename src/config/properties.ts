/** A syntax error in a properties file. Line numbers start at 1. */
export class PropertiesError extends Error {
  override readonly name = 'PropertiesError';
  readonly line: number;
  constructor(line: number, message: string) {
    super(message);
    this.line = line;
  }
}

/**
 * Parses the format of `java.util.Properties`, including comments, line continuations and escapes.
 * As in Java, the last of several equal keys wins and values keep their trailing whitespace.
 *
 * @throws {PropertiesError} If `\u` is not followed by four hexadecimal digits, which is the only
 *   possible syntax error.
 */
export function parseProperties(text: string): ReadonlyMap<string, string> {
  const entries = new Map<string, string>();
  for (const { line, content } of logicalLines(text)) {
    const keyEnd = endOfKey(content);
    const key = decodeEscapes(content.slice(0, keyEnd), line);
    const value = content.slice(keyEnd).replace(/^[ \t\f]*[=:]?[ \t\f]*/, '');
    entries.set(key, decodeEscapes(value, line));
  }
  return entries;
}

type LogicalLine = { readonly line: number; readonly content: string };

/** Joins continued lines and skips comments and blank lines. `line` is where each one starts. */
function* logicalLines(text: string): Iterable<LogicalLine> {
  const lines = text.split(/\r\n|\r|\n/);
  for (let index = 0; index < lines.length; index++) {
    const first = index;
    let content = withoutIndent(lines[index]);
    if (content === '' || content.startsWith('#') || content.startsWith('!')) continue;
    while (hasContinuation(content)) {
      index++;
      content = content.slice(0, -1) + withoutIndent(lines[index]);
    }
    yield { line: first + 1, content };
  }
}

function withoutIndent(line: string | undefined): string {
  return line?.replace(/^[ \t\f]+/, '') ?? '';
}

/** An odd number of trailing backslashes escapes the line break. */
function hasContinuation(content: string): boolean {
  const backslashes = /\\*$/.exec(content)?.[0].length ?? 0;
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
