/** Short descriptions of common file system errors. Other errors use their own message. */

const READ_ERRORS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file',
  ENOTDIR: 'no such file',
  EISDIR: 'it is a directory',
  EACCES: 'permission denied',
};
const WRITE_ERRORS: Readonly<Record<string, string>> = {
  ENOENT: 'no such directory',
  ENOTDIR: 'no such directory',
  EISDIR: 'it is a directory',
  EACCES: 'permission denied',
  EROFS: 'read-only file system',
  ENOSPC: 'no space left on device',
};

export function describeReadError(error: unknown): string {
  return describeError(error, READ_ERRORS);
}

export function describeWriteError(error: unknown): string {
  return describeError(error, WRITE_ERRORS);
}

function describeError(error: unknown, descriptions: Readonly<Record<string, string>>): string {
  if (!(error instanceof Error)) return String(error);
  const code = 'code' in error ? String(error.code) : '';
  return descriptions[code] ?? error.message;
}
