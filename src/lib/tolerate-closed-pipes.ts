/**
 * Discards what is written to standard output or standard error after its reader has gone. The
 * process continues, because it may be serving clients or may be in the middle of a change.
 *
 * @param toleratesAnyError Whether to discard output after other errors too, such as a full disk.
 * @returns A signal that aborts when standard output is first lost. Work that only prints can then stop.
 */
export function tolerateClosedPipes(toleratesAnyError = () => false): AbortSignal {
  const outputClosed = new AbortController();
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      // A socket reports ECONNRESET if its reader left data unread.
      const isClosed = error.code === 'EPIPE' || error.code === 'ECONNRESET';
      if (!isClosed && !toleratesAnyError()) throw error;
      if (stream === process.stdout) outputClosed.abort(error);
    });
  }
  return outputClosed.signal;
}
