/**
 * Discards what is written to standard output or standard error after its reader has gone. The
 * process continues, because it may be serving clients or may be in the middle of a change.
 *
 * @param onFailure Receives any other write error, such as a full disk. By default it is thrown.
 * @returns A signal that aborts when standard output is first lost. Work that only prints can then stop.
 */
export function tolerateClosedPipes(onFailure?: (error: Error) => void): AbortSignal {
  const outputClosed = new AbortController();
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: Error) => {
      if (!isClosedPipe(error)) {
        if (onFailure === undefined) throw error;
        onFailure(error);
      }
      if (stream === process.stdout) outputClosed.abort(error);
    });
  }
  return outputClosed.signal;
}

export function isClosedPipe(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  // A socket reports ECONNRESET if its reader left data unread.
  return code === 'EPIPE' || code === 'ECONNRESET';
}
