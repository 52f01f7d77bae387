import type { IncomingConnection } from './dispatch.ts';

/**
 * Preserves request order for a handler that must wait before it passes its request on. The
 * connection's later requests are not dispatched until `work` calls `releaseNext` or settles, so
 * `work` must have a deadline. Releasing as soon as the request has been passed on keeps the later
 * requests from also waiting for its response.
 */
export async function holdConnection<T>(
  connection: Pick<IncomingConnection, 'holdUntil'>,
  work: (releaseNext: () => void) => Promise<T>,
): Promise<T> {
  let releaseNext = (): void => undefined;
  connection.holdUntil(
    new Promise<void>((resolve) => {
      releaseNext = resolve;
    }),
  );
  try {
    return await work(releaseNext);
  } finally {
    releaseNext();
  }
}
