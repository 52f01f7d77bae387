/**
 * The admin token is kept in session storage and sent as a header. A cookie would also be sent to
 * every other port of the same host.
 */

import { useLayoutEffect, useState } from 'preact/hooks';

/** `anonymous` means that there is no token and that the server has not asked for one. */
export type Access =
  | { readonly state: 'anonymous' | 'signed-out' }
  | { readonly state: 'rejected'; readonly reason: string }
  | { readonly state: 'signed-in'; readonly token: string; readonly isReadOnly?: boolean };

/** Several coordinators can share an origin under different path prefixes. */
const STORAGE_KEY = `headgate-token:${location.pathname}`;
const UNAUTHORIZED = 401;

const listeners = new Set<(access: Access) => void>();
const storedToken = withStorage((storage) => storage.getItem(STORAGE_KEY));
let current: Access = storedToken
  ? { state: 'signed-in', token: storedToken }
  : { state: 'anonymous' };

export function setAccess(access: Access): void {
  current = access;
  withStorage((storage) =>
    access.state === 'signed-in'
      ? storage.setItem(STORAGE_KEY, access.token)
      : storage.removeItem(STORAGE_KEY),
  );
  for (const listener of listeners) listener(access);
}

export function useAccess(): Access {
  const [access, update] = useState(current);
  useLayoutEffect(() => {
    listeners.add(update);
    return () => void listeners.delete(update);
  }, []);
  return access;
}

/** Whether the server has said that the token cannot make changes. */
export function useIsReadOnly(): boolean {
  const access = useAccess();
  return access.state === 'signed-in' && access.isReadOnly === true;
}

/** Like `fetch`, but sends the token, and asks the user to sign in if the server rejects the request. */
export async function fetchWithToken(url: string, options: RequestInit): Promise<Response> {
  const access = current;
  const headers = new Headers(options.headers);
  if (access.state === 'signed-in') headers.set('authorization', `Bearer ${access.token}`);
  const response = await fetch(url, { ...options, headers });
  const reason = response.status === UNAUTHORIZED ? await reasonOf(response) : undefined;
  if (reason !== undefined && access === current) {
    if (access.state === 'signed-in') setAccess({ state: 'rejected', reason });
    else if (access.state === 'anonymous') setAccess({ state: 'signed-out' });
  } else if (response.ok && access === current && access.state === 'signed-in') {
    const isReadOnly = response.headers.get('headgate-access') === 'read-only';
    if (isReadOnly !== (access.isReadOnly ?? false)) setAccess({ ...access, isReadOnly });
  }
  return response;
}

/** Only the server knows whether a token is incorrect, or valid for something else. */
async function reasonOf(response: Response): Promise<string> {
  // An error page from a proxy is not JSON.
  const failure = await response
    .clone()
    .json()
    .catch(() => undefined);
  return String(failure?.error ?? 'The token was rejected.');
}

/** If the browser blocks storage, the token lasts until the page is reloaded. */
function withStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(sessionStorage);
  } catch {
    return undefined;
  }
}
