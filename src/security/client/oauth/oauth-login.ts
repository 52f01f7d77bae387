/** The client side of OAUTHBEARER (RFC 7628, KIP-255 and KIP-768). */

import { createReadStream } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Clock } from '../../../../actors/ports.ts';
import { decodeWholeText } from '../../../lib/decode-text.ts';
import { describeFileError } from '../../../lib/file-errors.ts';
import { collectBounded } from '../../../lib/read-bounded.ts';
import type { ClientProperties, SaslLogin, SaslRoundTrip } from '../client-security.ts';
import { findSecurityError, PropertyError, SecurityError } from '../errors.ts';
import { type JaasOptions, optionsWithPrefix } from '../jaas.ts';
import { expiryOf, unsecuredTokens } from './jwt.ts';
import { TokenCache, type TokenSource } from './token-cache.ts';
import { clientCredentialsGrant, TOKEN_URL } from './token-endpoint.ts';

const SEPARATOR = '\x01';

/** @throws {PropertyError} */
export function createOAuthLogin(
  properties: ClientProperties,
  jaas: JaasOptions,
  clock: Clock,
): SaslLogin {
  const tokens = createTokenSource(properties, jaas, clock);
  const extensions = readExtensions(jaas);
  const origin = properties.nameOf(
    properties.get(TOKEN_URL) === undefined ? 'sasl.jaas.config' : TOKEN_URL,
  );
  return {
    mechanism: 'OAUTHBEARER',
    source: `the issuer, audience, scope and expiry of the token from ${origin}`,
    async prepare() {
      const token = await tokens.get();
      if (!/^[\w.~+/-]+=*$/.test(token)) {
        throw new SecurityError(`the token is empty or malformed. Check ${origin}`);
      }
      return (roundTrip) =>
        present(roundTrip, [`auth=Bearer ${token}`, ...extensions]).catch((error: unknown) => {
          if (findSecurityError(error) !== undefined) tokens.markRejected?.();
          throw error;
        });
    },
  };
}

async function present(roundTrip: SaslRoundTrip, pairs: readonly string[]): Promise<void> {
  if ((await roundTrip(['n,,', ...pairs, SEPARATOR].join(SEPARATOR))) === '') return;
  // A non-empty response describes an error. The broker sends the error code only after the client
  // has acknowledged that response.
  await roundTrip(SEPARATOR);
  throw new SecurityError("the broker rejected the token. Check the broker's log", {
    error: 'SASL_AUTHENTICATION_FAILED',
  });
}

function createTokenSource(
  properties: ClientProperties,
  jaas: JaasOptions,
  clock: Clock,
): TokenSource {
  const text = properties.get(TOKEN_URL);
  if (text === undefined) {
    if (optionsWithPrefix(jaas, 'unsecuredLogin').length > 0) return unsecuredTokens(jaas, clock);
    throw new PropertyError(
      TOKEN_URL,
      'OAUTHBEARER needs the URL of a token endpoint or a token file. Java callback handlers cannot be used',
    );
  }
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol === 'file:' && url.host === '') return tokenFile(url, clock);
  if (url?.protocol !== 'https:' && url?.protocol !== 'http:') {
    throw new PropertyError(
      TOKEN_URL,
      'expected a URL that starts with https://, http:// or file:///',
    );
  }
  return new TokenCache(clientCredentialsGrant(url, properties, jaas, clock), clock);
}

/**
 * The file is read for every login, because another process renews it. While it is missing or
 * incomplete, the previous token is used until it expires.
 */
function tokenFile(url: URL, clock: Clock): TokenSource {
  let previous = '';
  const hasPrevious = () => (expiryOf(previous) ?? 0) > clock.nowMs();
  return {
    async get() {
      try {
        const token = await readTokenFile(url, clock);
        if (expiryOf(token) !== undefined || !hasPrevious()) previous = token;
      } catch (error) {
        if (!hasPrevious()) throw error;
      }
      return previous;
    },
    markRejected() {
      previous = '';
    },
  };
}

async function readTokenFile(url: URL, clock: Clock): Promise<string> {
  const path = fileURLToPath(url);
  const text = await collectBounded(createReadStream(path))
    .then(decodeWholeText)
    .catch((error: unknown) => {
      throw new SecurityError(`cannot read the token file ${path}: ${describeFileError(error)}`);
    });
  const token = text.trim();
  const expiresAtMs = expiryOf(token);
  if (expiresAtMs === undefined || expiresAtMs > clock.nowMs()) return token;
  throw new SecurityError(
    `the token in ${path} expired on ${new Date(expiresAtMs).toUTCString()}. Renew it`,
  );
}

/** Returns the SASL extensions (KIP-342) as `name=value`. */
function readExtensions(jaas: JaasOptions): readonly string[] {
  const pairs = ['extension_', 'unsecuredLoginExtension_']
    .flatMap((prefix) => optionsWithPrefix(jaas, prefix))
    .map(([name, value]) => `${name}=${value}`);
  if (pairs.every((pair) => /^(?!auth=)[A-Za-z]+=[ -~]+$/.test(pair))) return pairs;
  throw new PropertyError(
    'sasl.jaas.config',
    'an extension needs a name of letters, other than "auth", and a printable ASCII value',
  );
}
