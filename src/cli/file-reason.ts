/** Short descriptions of common file system errors. Other errors use their own message. */

const READING: Readonly<Record<string, string>> = {
  ENOENT: 'no such file',
  ENOTDIR: 'no such file',
  EISDIR: 'it is a directory',
  EACCES: 'permission denied',
};
const WRITING: Readonly<Record<string, string>> = {
  ENOENT: 'no such directory',
  ENOTDIR: 'no such directory',
  EISDIR: 'it is a directory',
  EACCES: 'permission denied',
  ENOSPC: 'no space left on device',
};

export function whyUnreadable(error: unknown): string {
  return reasonOf(error, READING);
}

export function whyUnwritable(error: unknown): string {
  return reasonOf(error, WRITING);
}

function reasonOf(error: unknown, words: Readonly<Record<string, string>>): string {
  if (!(error instanceof Error)) return String(error);
  const code = 'code' in error ? String(error.code) : '';
  return words[code] ?? error.message;
}
