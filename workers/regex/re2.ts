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

/**
 * Loads `re2` on demand. It is an optional native package, and none of its versions supports both
 * Node.js 20 and 26. A JavaScript port takes its place if it cannot load.
 */
export async function loadRe2(): Promise<Re2> {
  // A non-literal specifier stops TypeScript from resolving a package that may be missing.
  const name: string = 're2';
  try {
    const { default: RE2 }: { default: Re2 } = await import(name);
    return RE2;
  } catch {
    return (await import('./portable-re2.ts')).PortableRe2;
  }
}
