import type { Context } from 'mocha';
import { loadRe2 } from '../../workers/regex/re2.ts';

/** Skips the test, with a notice, if the optional re2 package is not installed. */
export async function skipWithoutRe2(test: Context): Promise<void> {
  try {
    await loadRe2();
  } catch {
    console.log('      skipped: the optional package re2 is not installed here');
    test.skip();
  }
}

/** The startup warning that the coordinator logs when re2 is missing. */
const WARNING = 'Source topic patterns will be rejected: the re2 package is not installed';

/** Removes the re2 warning from output or log lines, so that a test passes with or without re2. */
export function withoutRe2Warning<T extends string | { readonly text: string }>(
  lines: readonly T[],
): readonly T[] {
  return lines.filter((line) => !(typeof line === 'string' ? line : line.text).includes(WARNING));
}
