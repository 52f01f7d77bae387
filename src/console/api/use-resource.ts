import { useContext, useEffect, useState } from 'preact/hooks';
import type { UrlParameters } from '../lib/route.ts';
import { ConnectionStatus, changes } from './live-updates.ts';
import { apiUrl, type Responses, request } from './request.ts';

/** All fields are undefined while loading. After a failed refresh, `data` is the last response. */
export type Resource<Data> = {
  readonly data?: Data | undefined;
  readonly error?: string | undefined;
  readonly status?: number | undefined;
};

const RETRY_DELAY_MS = 3_000;

/** Whether a request that failed with this status, or without a response, may succeed later. */
export function isTemporary(status: number | undefined): boolean {
  return status === undefined || status === 429 || status >= 500;
}

/** Whether a response's status says that a parameter is invalid, or names something unknown. */
export function isBadLink(status: number | undefined): boolean {
  return status === 400 || status === 404;
}

/** Fetches a route, and fetches it again after each change. At most one request is in flight. */
export function useResource<Name extends keyof Responses>(
  route: Name,
  parameters: UrlParameters,
): Resource<Responses[Name]> {
  const url = apiUrl(route, parameters);
  const [state, setState] = useState<Resource<Responses[Name]> & { url?: string }>({});
  const connection = useContext(ConnectionStatus);

  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    let changed = false;
    let wake = () => {};
    changes.addEventListener(
      'change',
      () => {
        changed = true;
        wake();
      },
      { signal },
    );

    async function follow(): Promise<void> {
      let last: Responses[Name] | undefined;
      while (!signal.aborted) {
        changed = false;
        const { data, error, status } = await request<Responses[Name]>(url, signal);
        if (signal.aborted) return;
        const isRetriable = isTemporary(status);
        if (!isRetriable) last = data;
        setState({ url, data: last, error, status });
        if (changed) continue;
        await new Promise<void>((resolve) => {
          wake = resolve;
          if (isRetriable) setTimeout(resolve, RETRY_DELAY_MS);
        });
      }
    }

    void follow();
    return () => controller.abort();
  }, [url]);

  if (state.url !== url) return {};
  // The connection banner already explains why the data is stale.
  return connection === 'disconnected' && state.data !== undefined ? { data: state.data } : state;
}
