import { ApiError, type ErrorName } from '../../../machines/model/errors.ts';

/** Error and text of the refusal that was thrown; undefined when nothing was. Anything else that is thrown passes. */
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
