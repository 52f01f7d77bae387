import { toCommonSyntax } from './common-syntax.ts';

/** The subset of the `re2` package's API that Headgate uses. */
export type Re2 = {
  /** Throws a `SyntaxError` for an invalid pattern. */
  new (pattern: string, flags: string): { test(text: string): boolean };
  /**
   * Matches several patterns at once; `match` returns the indexes of those that match. The
   * constructor throws if the set is too large.
   */
  readonly Set: new (
    patterns: readonly string[],
    flags: string,
    options: { readonly anchor: 'both' },
  ) => { test(text: string): boolean; match(text: string): readonly number[] };
};

let loading: Promise<Re2> | undefined;

/** Loads the engines on demand. */
export function loadRe2(): Promise<Re2> {
  loading ??= Promise.all([loadNativeRe2(), import('./portable-re2.ts')]).then(
    ([native, { PortableRe2 }]) => combineEngines(PortableRe2, native),
  );
  return loading;
}

/** `re2` is optional, because its installation needs a download from GitHub or a C++ compiler. */
export async function loadNativeRe2(): Promise<Re2 | undefined> {
  // A non-literal specifier stops TypeScript from resolving a package that may be missing.
  const name: string = 're2';
  try {
    const { default: RE2 }: { default: Re2 } = await import(name);
    return RE2;
  } catch {
    return undefined;
  }
}

/**
 * Returns an engine whose syntax does not depend on the presence of `native`, so that a stored
 * pattern stays valid on another installation. The JavaScript port knows more Unicode properties,
 * so it also gets the patterns that the native engine rejects.
 */
export function combineEngines(portable: Re2, native?: Re2): Re2 {
  function compile<T>(create: (engine: Re2) => T): T {
    try {
      if (native !== undefined) return create(native);
    } catch {
      // If the pattern is invalid, the port reports it in the same words on every installation.
    }
    return create(portable);
  }
  class CombinedSet {
    readonly #set: InstanceType<Re2['Set']>;

    constructor(patterns: readonly string[], flags: string, options: { readonly anchor: 'both' }) {
      const common = patterns.map(toCommonSyntax);
      this.#set = compile((engine) => new engine.Set(common, flags, options));
    }

    test(text: string): boolean {
      return this.#set.test(text);
    }

    match(text: string): readonly number[] {
      return this.#set.match(text);
    }
  }
  return class CombinedRe2 {
    static readonly Set = CombinedSet;
    readonly #pattern: InstanceType<Re2>;

    constructor(pattern: string, flags: string) {
      this.#pattern = compile((engine) => new engine(toCommonSyntax(pattern), flags));
    }

    test(text: string): boolean {
      return this.#pattern.test(text);
    }
  };
}
