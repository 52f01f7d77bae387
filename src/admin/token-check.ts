import { createHash, timingSafeEqual } from 'node:crypto';
import type { SecretPair } from '../config/secret-source.ts';
import type { ReloadingFiles } from '../security/reloading-files.ts';

export type AdminTokens = Pick<ReloadingFiles<SecretPair>, 'current' | 'onChange'>;

/** Returns the reason why an Authorization header is not accepted, or undefined if it is. */
export function tokenRejection(
  authorization: string | undefined,
  { current, previous = current }: SecretPair,
): string | undefined {
  const presented = /^Bearer +(\S+)$/i.exec(authorization ?? '')?.[1];
  if (presented === undefined)
    return 'The request has no token. Send the value of admin.token as "Authorization: Bearer TOKEN".';
  // Digests have equal lengths, so the comparison does not reveal the token's length either.
  const isValid = [current, previous].some((token) =>
    timingSafeEqual(digest(presented), digest(token.reveal())),
  );
  return isValid ? undefined : 'The token is incorrect. Use the value of admin.token.';
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
