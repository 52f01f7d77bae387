import { getSystemErrorMap } from 'node:util';

/**
 * Describes a system error without its path, as in "permission denied". Any other error is described
 * by its own message.
 */
export function describeFileError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { errno = 0, syscall }: NodeJS.ErrnoException = error;
  return (syscall && getSystemErrorMap().get(errno)?.[1]) || error.message;
}
