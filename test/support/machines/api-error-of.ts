import { ApiError, type ErrorName } from '../../../machines/model/errors.ts';

/**
 * Returns the `ApiError` that `run` throws, or undefined if it succeeds. Other errors propagate.
 */
export function apiErrorOf(
  run: () => unknown,
): { readonly error: ErrorName; readonly text: string | null } | undefined {
  try {
    run();
    return undefined;
  } catch (thrown) {
    if (!(thrown instanceof ApiError)) throw thrown;
    return { error: thrown.error, text: thrown.text };
  }
}
