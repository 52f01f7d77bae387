import { createHash, timingSafeEqual } from 'node:crypto';
import type { AdminTokenSet } from '../config/admin-token-files.ts';
import type { Secret } from '../lib/secret.ts';
import type { ReloadingFiles } from '../security/reloading-files.ts';
import { claimedGroupId, groupToken } from './group-token.ts';
import { HttpError } from './http-error.ts';
import { parseTarget, type Route } from './route.ts';

export type AdminTokens = Pick<ReloadingFiles<AdminTokenSet>, 'current' | 'onChange'>;

/** `none` also stands for an incorrect token, and for any token on a port that requires none. */
export type TokenKind = 'admin' | 'read-only' | 'group' | 'none';

/** Without a rejection, the request is allowed. */
export type TokenCheck = { readonly kind: TokenKind; readonly rejection?: HttpError };

const READ_ONLY =
  'The token is read-only, so it cannot make changes or download a backup. Use the value of admin.token.';

/**
 * Decides whether an Authorization header opens a route. A token other than the admin token opens
 * only the routes that declare it.
 *
 * @param tokens Undefined if the port requires no token.
 */
export function checkToken(
  authorization: string | undefined,
  tokens: AdminTokenSet | undefined,
  route: Route,
  url: string,
): TokenCheck {
  if (tokens === undefined || route.isPublic) return { kind: 'none' };
  // The token is checked against the path that the handler gets, not the router's parameters.
  const groupId = route.acceptsGroupToken
    ? parseTarget(url).path[route.path.indexOf(':groupId')]
    : undefined;
  const presented = /^Bearer +(\S+)$/i.exec(authorization ?? '')?.[1];
  const settings = route.acceptsReadToken ? 'admin.read.token or admin.token' : 'admin.token';
  if (presented === undefined) {
    const wanted = groupId === undefined ? '' : "the group's token or ";
    return unauthorized(
      'none',
      `The request has no token. Send ${wanted}the value of ${settings} as "Authorization: Bearer TOKEN".`,
    );
  }
  const admin = [tokens.current, tokens.previous ?? tokens.current];
  const readOnly = tokens.readOnly === undefined ? [] : [tokens.readOnly];
  // Digests have equal lengths, so the comparison does not reveal the token's length either.
  const matches = (secrets: readonly Secret[], derive = (token: Secret) => token.reveal()) =>
    secrets.some((token) => timingSafeEqual(digest(presented), digest(derive(token))));
  if (matches(admin)) return { kind: 'admin' };
  if (matches(readOnly)) {
    if (route.acceptsReadToken) return { kind: 'read-only' };
    return { kind: 'read-only', rejection: new HttpError(403, READ_ONLY, { code: 'readOnly' }) };
  }
  const claimed = claimedGroupId(presented);
  if (claimed === undefined)
    return unauthorized('none', `The token is incorrect. Use the value of ${settings}.`);
  const derive = (token: Secret) => groupToken(token, claimed);
  if (!matches(admin, derive)) {
    return unauthorized(
      'none',
      matches(readOnly, derive)
        ? 'The group token was derived from the read-only token. Only admin.token can derive one.'
        : 'The group token was not derived from this admin.token. Create a new one with "headgate groups token".',
    );
  }
  if (claimed === groupId) return { kind: 'group' };
  return unauthorized(
    'group',
    groupId === undefined
      ? "A group token opens only that group's drain, joined, scaling and accept-loss routes. Use the value of admin.token."
      : `The token is for group "${claimed}", not "${groupId}". Create the right one with "headgate groups token".`,
  );
}

function unauthorized(kind: TokenKind, message: string): TokenCheck {
  return { kind, rejection: new HttpError(401, message) };
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
