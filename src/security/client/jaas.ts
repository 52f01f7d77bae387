import { PropertyError } from './errors.ts';

export type JaasOptions = ReadonlyMap<string, string>;

type Token = { readonly kind: 'text' | '=' | ';'; readonly text: string };

const TOKEN =
  /\s+|\/\/.*|\/\*[\s\S]*?\*\/|(?<sign>[=;])|(?<word>[\p{L}\p{N}_$.-]+)|(?<quoted>"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*')|(?<other>.)/gu;
const CONTROL_FLAG = /^(required|requisite|sufficient|optional)$/i;
const ESCAPES: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
};

/**
 * Returns the options in a `sasl.jaas.config` value. Quotes, escapes and comments follow Java's
 * StreamTokenizer, which Kafka uses. The login module's name has no meaning outside Java.
 *
 * @throws {PropertyError} Without any of the text, because a syntax error can misplace a password.
 */
export function parseJaas(text: string): JaasOptions {
  const [loginModule, flag, ...rest] = tokenize(text);
  if (loginModule?.kind !== 'text' || !CONTROL_FLAG.test(flag?.text ?? '')) {
    fail('it does not start with a login module and a control flag');
  }
  const end = rest.findIndex(({ kind }) => kind === ';');
  if (end < 0) fail('the final semicolon, or a backslash at the end of a line, is missing');
  if (end < rest.length - 1) fail('there is text after the semicolon');
  const options = new Map<string, string>();
  for (let index = 0; index < end; index += 3) {
    const [name, sign, value] = rest.slice(index, index + 3);
    if (name?.kind !== 'text' || sign?.kind !== '=' || value?.kind !== 'text') {
      fail(`option ${index / 3 + 1} is malformed`);
    }
    options.set(name.text, value.text);
  }
  return options;
}

/** Returns the options whose names have a prefix, with the prefix removed. */
export function optionsWithPrefix(options: JaasOptions, prefix: string): [string, string][] {
  return [...options]
    .filter(([name]) => name.startsWith(prefix))
    .map(([name, value]) => [name.slice(prefix.length), value]);
}

function* tokenize(text: string): Iterable<Token> {
  for (const { groups = {} } of text.matchAll(TOKEN)) {
    const { sign, word, quoted, other } = groups;
    if (other !== undefined) fail('a value is not enclosed in a pair of straight quotes');
    if (sign === '=' || sign === ';') yield { kind: sign, text: sign };
    if (word !== undefined) yield { kind: 'text', text: word };
    if (quoted !== undefined) yield { kind: 'text', text: decodeEscapes(quoted.slice(1, -1)) };
  }
}

function decodeEscapes(text: string): string {
  return text.replace(/\\(?:([0-3][0-7]{2}|[0-7]{1,2})|(.))/g, (_, octal, character) =>
    octal === undefined
      ? (ESCAPES[character] ?? character)
      : String.fromCharCode(Number.parseInt(octal, 8)),
  );
}

function fail(reason: string): never {
  throw new PropertyError(
    'sasl.jaas.config',
    `${reason}; expected LoginModule required name="value" ...;`,
  );
}
