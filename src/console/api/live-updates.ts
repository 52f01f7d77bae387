import { createContext } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { LiveEvent } from '../../admin/api/types.ts';
import { openEventStream, type ServerEvent } from './event-stream.ts';
import { apiUrl } from './request.ts';

export type Connection = 'connecting' | 'live' | 'paused' | 'disconnected';

const RECONNECT_DELAY_MS = 2_000;
/** The server sends an event at least every five seconds. */
const SILENCE_TIMEOUT_MS = 15_000;

export const ConnectionStatus = createContext<Connection>('connecting');

/** Emits `change` when the data on the page may be out of date. */
export const changes = new EventTarget();

/** Fetches the data on the page again, even while live updates are paused. */
export function refresh(): void {
  changes.dispatchEvent(new Event('change'));
}

/** Follows the changes of one group, or of the group list. */
export function useLiveUpdates(group: string | undefined, isPaused: boolean) {
  const [connection, setConnection] = useState<Connection>('connecting');
  const [lastEventAtMs, setLastEventAtMs] = useState<number>();
  // A browser allows six connections per host, so background tabs must release theirs.
  const isActive = useIsVisible() && !isPaused;

  useEffect(() => {
    if (!isActive) return;
    let source: { close(): void };
    let openedAtMs = 0;
    let timer: number | undefined;

    function schedule(action: () => void, delayMs: number): void {
      clearTimeout(timer);
      timer = window.setTimeout(action, delayMs);
    }

    function connect(): void {
      openedAtMs = performance.now();
      source = openEventStream(apiUrl('events', { group }), onEvent, onEnd);
      schedule(onFailure, SILENCE_TIMEOUT_MS);
    }

    function onEvent({ type, data }: ServerEvent): void {
      setConnection('live');
      setLastEventAtMs((JSON.parse(data) as LiveEvent).nowMs);
      schedule(onFailure, SILENCE_TIMEOUT_MS);
      if (type === 'changed') refresh();
    }

    // The server and proxies routinely close long-lived streams, so reconnect without reporting a
    // failure unless the stream was opened recently.
    function onEnd(): void {
      source.close();
      if (performance.now() - openedAtMs > SILENCE_TIMEOUT_MS) connect();
      else onFailure();
    }

    function onFailure(): void {
      source.close();
      setConnection('disconnected');
      schedule(connect, RECONNECT_DELAY_MS);
    }

    connect();
    return () => {
      source.close();
      clearTimeout(timer);
    };
  }, [group, isActive]);

  return { connection: isPaused ? 'paused' : connection, lastEventAtMs };
}

function useIsVisible(): boolean {
  const [isVisible, setIsVisible] = useState(!document.hidden);
  useEffect(() => {
    const update = () => setIsVisible(!document.hidden);
    update();
    document.addEventListener('visibilitychange', update);
    return () => document.removeEventListener('visibilitychange', update);
  }, []);
  return isVisible;
}
