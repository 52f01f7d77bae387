import type { Clock } from '../../../../actors/ports.ts';
import { PropertyError } from '../errors.ts';
import { type JaasOptions, optionsWithPrefix } from '../jaas.ts';
import type { TokenSource } from './token-cache.ts';

const UNSECURED_LIFETIME_SECONDS = '3600';

/** Returns the expiry time in milliseconds, unless the token is opaque. Nothing is verified. */
export function expiryOf(token: string): number | undefined {
  const { exp } = parseJsonObject(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString());
  return typeof exp === 'number' ? exp * 1_000 : undefined;
}

/** Returns an empty object for invalid JSON, because a syntax error would quote the token. */
export function parseJsonObject(text: string): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/** Creates the unsigned tokens that Kafka accepts by default, which are meant for development. */
export function unsecuredTokens(jaas: JaasOptions, clock: Clock): TokenSource {
  const claimsOf = (type: string, parse: (text: string) => unknown) =>
    optionsWithPrefix(jaas, `unsecuredLogin${type}Claim_`).map(([name, text]) => [
      name,
      parse(text),
    ]);
  const claims = Object.fromEntries([
    ...claimsOf('String', String),
    ...claimsOf('Number', parseNumber),
    // The first character of a list is its delimiter.
    ...claimsOf('List', (text) => text.slice(1).split(text.charAt(0))),
  ]);
  const lifetimeSeconds = parseNumber(
    jaas.get('unsecuredLoginLifetimeSeconds') ?? UNSECURED_LIFETIME_SECONDS,
  );
  const encode = (part: object) => Buffer.from(JSON.stringify(part)).toString('base64url');
  return {
    async get() {
      const iat = clock.nowMs() / 1_000;
      return `${encode({ alg: 'none' })}.${encode({ ...claims, iat, exp: iat + lifetimeSeconds })}.`;
    },
  };
}

function parseNumber(text: string): number {
  if (text !== '' && Number.isFinite(Number(text))) return Number(text);
  throw new PropertyError(
    'sasl.jaas.config',
    "the token's lifetime and its number claims must be numbers",
  );
}
