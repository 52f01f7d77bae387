import { RE2JSSyntaxException, RE2Set } from 're2js';

/**
 * The most syntax nodes and characters in one set, with repetitions expanded. The library allows
 * millions, which would exhaust the heap.
 */
const SIZE_MAX = 10_000;
/** The cache of each set's automaton. A topology has one set per pattern. */
const CACHE_BYTES = 1024 * 1024;
const LITERAL_OP = 2;

/** A node of a parsed pattern. The copies of a repeated node are the same object. */
type SyntaxNode = {
  readonly op: number;
  readonly subs: readonly SyntaxNode[];
  readonly runes: readonly number[];
};

class PortableSet {
  readonly #set: RE2Set;

  constructor(patterns: readonly string[], _flags: string, options?: { readonly anchor: 'both' }) {
    this.#set = new RE2Set(options ? RE2Set.ANCHOR_BOTH : RE2Set.UNANCHORED, 0, CACHE_BYTES);
    for (const pattern of patterns) {
      try {
        this.#set.add(pattern);
      } catch (error) {
        if (!(error instanceof RE2JSSyntaxException)) throw error;
        // This is the wording of the native package.
        throw new SyntaxError(`${error.getDescription()}: ${error.getPattern() ?? pattern}`);
      }
      if (isTooLarge(this.#set.regexps)) throw new SyntaxError('pattern too large');
    }
    this.#set.compile();
  }

  match(text: string): readonly number[] {
    return this.#set.match(text);
  }

  test(text: string): boolean {
    return this.match(text).length > 0;
  }
}

/** The API of the `re2` package, on a JavaScript port of RE2. */
export class PortableRe2 extends PortableSet {
  static readonly Set = PortableSet;

  constructor(pattern: string, flags: string) {
    super([pattern], flags);
  }
}

function isTooLarge(roots: readonly SyntaxNode[]): boolean {
  const pending = [...roots];
  let size = 0;
  for (let node = pending.pop(); node !== undefined && size <= SIZE_MAX; node = pending.pop()) {
    size += node.op === LITERAL_OP ? node.runes.length : 1;
    pending.push(...node.subs);
  }
  return size > SIZE_MAX;
}
