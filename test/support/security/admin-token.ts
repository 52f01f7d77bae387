/** A server that authenticates its clients needs a token. The fixtures of such servers use this one. */
export const ADMIN_TOKEN = 'admin-token-of-the-tests';
export const ADMIN_TOKEN_FLAGS = ['--set', `admin.token=${ADMIN_TOKEN}`] as const;

/** Like `fetch`, with {@link ADMIN_TOKEN}. A server without a token ignores it. */
export function fetchWithToken(url: string | URL, init: RequestInit = {}): Promise<Response> {
  const headers = new Headers(init.headers);
  headers.set('authorization', `Bearer ${ADMIN_TOKEN}`);
  return fetch(url, { ...init, headers });
}
