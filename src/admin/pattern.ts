import { errorMessage } from '../../machines/lib/error-message.ts';
import { loadRe2 } from '../../workers/regex/re2.ts';
import { HttpError } from './http-error.ts';

const PATTERN_LENGTH_MAX = 256;

/**
 * Compiles a user's regular expression into a predicate. RE2 matches in linear time, so a pattern
 * cannot cause catastrophic backtracking. An absent or empty pattern matches everything.
 *
 * @throws {HttpError} 400 if the pattern is invalid or too long.
 */
export async function compilePattern(pattern = ''): Promise<(text: string) => boolean> {
  if (pattern === '') return () => true;
  if (pattern.length > PATTERN_LENGTH_MAX) {
    throw new HttpError(
      400,
      `The pattern has ${pattern.length} characters; the limit is ${PATTERN_LENGTH_MAX}`,
    );
  }
  const RE2 = await loadRe2();
  try {
    const compiled = new RE2(pattern, 'u');
    return (text) => compiled.test(text);
  } catch (cause) {
    const reason = errorMessage(cause);
    throw new HttpError(400, `Invalid pattern "${pattern}": ${reason}`, { cause });
  }
}
