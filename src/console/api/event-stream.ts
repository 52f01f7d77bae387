import { createParser } from 'eventsource-parser';
import { fetchWithToken } from './token.ts';

export type ServerEvent = { readonly type: string; readonly data: string };

/**
 * Reads the coordinator's server-sent events. `EventSource` is not used because it cannot send an
 * Authorization header.
 *
 * @param onEnd Called when the stream fails or ends, unless it was closed by the caller.
 */
export function openEventStream(
  url: string,
  onEvent: (event: ServerEvent) => void,
  onEnd: () => void,
): { close(): void } {
  const controller = new AbortController();
  const { signal } = controller;
  const end = () => {
    if (!signal.aborted) onEnd();
  };
  readEvents(url, signal, onEvent).then(end, end);
  return { close: () => controller.abort() };
}

async function readEvents(
  url: string,
  signal: AbortSignal,
  onEvent: (event: ServerEvent) => void,
): Promise<void> {
  const headers = { accept: 'text/event-stream' };
  const { ok, body } = await fetchWithToken(url, { signal, headers, cache: 'no-store' });
  if (!ok || body === null) return;
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  const parser = createParser({
    onEvent: ({ event = 'message', data }) => onEvent({ type: event, data }),
  });
  for (let chunk = await reader.read(); !chunk.done && !signal.aborted; chunk = await reader.read())
    parser.feed(chunk.value);
}
