import { request as httpRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import { request as httpsRequest } from 'node:https';
import type { Clock } from '../../../../actors/ports.ts';
import { describeSignatureFailure } from '../../signature-failure.ts';
import type { ClientProperties, ClientTls } from '../client-security.ts';
import { createClientTls } from '../client-tls.ts';
import { PropertyError, SecurityError } from '../errors.ts';
import type { JaasOptions } from '../jaas.ts';
import { tlsOptions } from '../open-socket.ts';
import { expiryOf, parseJsonObject } from './jwt.ts';
import type { IssuedToken } from './token-cache.ts';

export const TOKEN_URL = 'sasl.oauthbearer.token.endpoint.url';
const CLIENT_ID = 'sasl.oauthbearer.client.credentials.client.id';
const CLIENT_SECRET = 'sasl.oauthbearer.client.credentials.client.secret';

const TIMEOUT_MS = 10_000;
const RESPONSE_LENGTH_MAX = 1 << 20;
/** Applies if neither the response nor the token states a lifetime. */
const DEFAULT_LIFETIME_MS = 60_000;
/** Only these standard codes are shown, because other parts of a response may echo the secret. */
const OAUTH_ERROR =
  /^(invalid_(request|client|grant|scope)|unauthorized_client|unsupported_grant_type|access_denied)$/;

/**
 * Returns a function that requests a token with the client credentials grant (RFC 6749).
 *
 * @throws {PropertyError}
 */
export function clientCredentialsGrant(
  url: URL,
  properties: ClientProperties,
  jaas: JaasOptions,
  clock: Clock,
): () => Promise<IssuedToken> {
  const headers = {
    authorization: basicAuthorization(properties, jaas),
    accept: 'application/json',
    'content-type': 'application/x-www-form-urlencoded',
  };
  const scope = properties.get('sasl.oauthbearer.scope') ?? jaas.get('scope');
  const form = new URLSearchParams({
    grant_type: 'client_credentials',
    ...(scope ? { scope } : {}),
  });
  const tls = url.protocol === 'https:' ? endpointTls(jaas, properties) : undefined;
  const endpoint = `the token endpoint ${url.origin}${url.pathname}`;
  const urlName = properties.nameOf(TOKEN_URL);
  return async () => {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const options = { headers, signal, ...(tls && tlsOptions(tls)) };
    const { status, text } = await post(url, options, String(form)).catch(
      (error: NodeJS.ErrnoException) => {
        const reason = signal.aborted
          ? `timed out after ${TIMEOUT_MS} ms`
          : (error.code ?? error.message);
        if (reason === 'CERT_SIGNATURE_FAILURE') {
          const advice = describeSignatureFailure('the JAAS option ssl.truststore.location');
          throw new SecurityError(`the certificate of ${endpoint} ${advice}`);
        }
        const culprit = /CERT|SIGNATURE/.test(reason)
          ? 'its certificate and the JAAS option ssl.truststore.location'
          : urlName;
        throw new SecurityError(`the request to ${endpoint} failed (${reason}). Check ${culprit}`);
      },
    );
    const { access_token: token, expires_in: seconds, error } = parseJsonObject(text);
    if (status < 300 && typeof token === 'string') {
      return { token, lifetimeMs: lifetimeOf(token, Number(seconds), clock) };
    }
    const code = typeof error === 'string' && OAUTH_ERROR.test(error) ? `, ${error}` : '';
    const culprit =
      code !== '' || status === 401 ? 'the client id, the client secret and the scope' : urlName;
    throw new SecurityError(
      `${endpoint} returned no token (HTTP ${status}${code}). Check ${culprit}`,
    );
  };
}

function basicAuthorization({ get, nameOf }: ClientProperties, jaas: JaasOptions): string {
  const id = get(CLIENT_ID) ?? jaas.get('clientId');
  const secret = get(CLIENT_SECRET) ?? jaas.get('clientSecret');
  if (!id || !secret) {
    throw new PropertyError(
      TOKEN_URL,
      `a token endpoint needs the JAAS options clientId and clientSecret, or ${nameOf(CLIENT_ID)} and ${nameOf(CLIENT_SECRET)}`,
    );
  }
  const encode = get('sasl.oauthbearer.header.urlencode') === 'true' ? encodeURIComponent : String;
  return `Basic ${Buffer.from(`${encode(id)}:${encode(secret)}`).toString('base64')}`;
}

/** As in Java, the endpoint's `ssl.*` settings are JAAS options, separate from the brokers'. */
function endpointTls(jaas: JaasOptions, { readFile }: ClientProperties): ClientTls {
  try {
    return createClientTls({ get: (name) => jaas.get(name), nameOf: (name) => name, readFile });
  } catch (error) {
    if (!(error instanceof PropertyError)) throw error;
    throw new PropertyError('sasl.jaas.config', `option ${error.property}: ${error.message}`);
  }
}

function lifetimeOf(token: string, statedSeconds: number, clock: Clock): number {
  if (statedSeconds > 0) return statedSeconds * 1_000;
  const expiresAtMs = expiryOf(token);
  return expiresAtMs === undefined ? DEFAULT_LIFETIME_MS : expiresAtMs - clock.nowMs();
}

/** Follows no redirects, so that the secret goes only to the configured address. */
async function post(url: URL, options: RequestOptions, body: string) {
  const request = url.protocol === 'https:' ? httpsRequest : httpRequest;
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { ...options, method: 'POST', agent: false }, resolve)
      .on('error', reject)
      .end(body);
  });
  let text = '';
  for await (const chunk of response.setEncoding('utf8')) {
    text += chunk;
    if (text.length > RESPONSE_LENGTH_MAX) throw new Error('the response is too large');
  }
  return { status: response.statusCode ?? 0, text };
}
