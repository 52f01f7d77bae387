import type { IncomingConnection } from '../../server/dispatch.ts';
import type { SaslBackend, SaslExchange } from '../../server/security/listener/sasl-backend.ts';
import type { UpstreamConnection } from '../../upstream/connection.ts';
import { formatErrorCode, UpstreamError } from '../../upstream/upstream-error.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import type { ReservedConnection } from '../proxy/client-link.ts';
import type { Forwarder } from '../proxy/forward.ts';
import { authorizationId, principalRemedy } from './kerberos.ts';

type Mechanism = {
  /**
   * Whether a response without an error code completes the exchange. A broker also reports no
   * error with SCRAM's first challenge, and when it rejects a bearer token.
   */
  readonly isComplete: (round: number, response: string) => boolean;
  /** Asks the broker, if `isComplete` is not proof. Rejects unless the client is logged in. */
  readonly confirm?: (upstream: UpstreamConnection) => Promise<void>;
  /** Extracts the user from the client's first or last message. No right depends on the name. */
  readonly userOf: (first: string, last: Buffer) => string | undefined;
  /** Advice for a login that fails before the broker has accepted a message. */
  readonly remedy?: (advertisedHost: string) => string;
};

const SCRAM: Mechanism = {
  isComplete: (round, response) => round === 2 && response.startsWith('v='),
  userOf: (message) => /^[^,]*,[^,]*,(?:m=[^,]*,)?n=([^,]*),/.exec(message)?.[1],
};

const GSSAPI: Mechanism = {
  // The security layer is negotiated after the ticket, so the first response is never the last.
  isComplete: (round, response) => round > 1 && response === '',
  confirm: confirmLogin,
  userOf: (_, last) => authorizationId(last),
  remedy: principalRemedy,
};

/** The client sends one signed request, which names an access key but not the principal. */
const AWS_MSK_IAM: Mechanism = {
  isComplete: (round) => round === 1,
  confirm: confirmLogin,
  userOf: () => undefined,
};

/** Other mechanisms are refused, because the gateway cannot tell when they have succeeded. */
const MECHANISMS: ReadonlyMap<string, Mechanism> = new Map([
  ['PLAIN', { isComplete: (round) => round === 1, userOf: plainUser }],
  ['SCRAM-SHA-256', SCRAM],
  ['SCRAM-SHA-512', SCRAM],
  ['OAUTHBEARER', { isComplete: (_, response) => response === '', userOf: tokenSubject }],
  ['GSSAPI', GSSAPI],
  ['AWS_MSK_IAM', AWS_MSK_IAM],
]);

const HANDSHAKE_VERSION = 1;

/** Authenticates a client by relaying its SASL exchange over its own upstream connection. */
export function saslPassThrough(forwarder: Pick<Forwarder, 'directLink'>): SaslBackend {
  return {
    async handshake(name, { connection, clientId }) {
      const reserved = await forwarder.directLink(connection).reserveForAuthentication();
      const { errorCode, mechanisms } = await reserved.upstream.request(
        'SaslHandshake',
        { mechanism: name },
        { cap: HANDSHAKE_VERSION, clientId },
      );
      if (errorCode !== ERROR_CODES.NONE && errorCode !== ERROR_CODES.UNSUPPORTED_SASL_MECHANISM) {
        throw new UpstreamError(
          'rejected',
          `The upstream broker rejected SaslHandshake with ${formatErrorCode(errorCode)}`,
        );
      }
      const mechanism = errorCode === ERROR_CODES.NONE ? MECHANISMS.get(name) : undefined;
      return {
        mechanisms: mechanisms.filter((offered) => MECHANISMS.has(offered)),
        exchange: mechanism && relayExchange(mechanism, reserved, connection),
      };
    },
  };
}

function relayExchange(
  mechanism: Mechanism,
  { upstream, release }: ReservedConnection,
  { session, listener }: IncomingConnection,
): SaslExchange {
  /** The number of messages that the broker has accepted. */
  let round = 0;
  let firstMessage: string | undefined;
  let user: string | undefined;
  return {
    claimedUser: () => user,
    remedy: () =>
      round === 0 && session.generation === 0 ? mechanism.remedy?.(listener.host) : undefined,
    async step(message, { clientId }) {
      firstMessage ??= message.toString();
      user = mechanism.userOf(firstMessage, message);
      // The client's own version may be too old to report the session lifetime, so use the latest.
      const response = await upstream.request(
        'SaslAuthenticate',
        { authBytes: message },
        { clientId },
      );
      const { errorCode, errorMessage, authBytes } = response;
      if (errorCode !== ERROR_CODES.NONE)
        return { kind: 'failed', message: errorMessage ?? formatErrorCode(errorCode) };
      round += 1;
      if (!mechanism.isComplete(round, authBytes.toString()))
        return { kind: 'challenge', authBytes };
      await mechanism.confirm?.(upstream);
      if (session.generation === 0) await upstream.verifyCluster();
      release();
      // The broker knows the real principal, and rejects a re-authentication that changes it.
      const principal = session.generation > 0 ? session.principal : `User:${user ?? '(unknown)'}`;
      return {
        kind: 'authenticated',
        authBytes,
        principal,
        sessionLifetimeMs: Number(response.sessionLifetimeMs),
      };
    },
  };
}

/**
 * Rejects unless the broker serves requests on this connection. Kafka reports the end of a GSSAPI
 * exchange with an empty token, but passes on any other empty token of its GSS library in the same way.
 * The broker's side of AWS_MSK_IAM is not public, so a response without an error is no proof either.
 *
 * During an exchange, a broker answers Metadata with an error response. Before version 13 that has
 * no error code, so only the broker list is proof.
 */
async function confirmLogin(upstream: UpstreamConnection): Promise<void> {
  const { brokers } = await upstream.request('Metadata', { topics: [] });
  if (brokers.length === 0)
    throw new UpstreamError('rejected', 'The upstream broker did not confirm the login');
}

/** In any message other than `[authzid] NUL user NUL password`, the second field may be the password. */
function plainUser(message: string): string | undefined {
  const [, user, password, extra] = message.split('\0', 4);
  return password && extra === undefined ? user : undefined;
}

function tokenSubject(message: string): string | undefined {
  const claims = /auth=Bearer [\w-]+\.([\w-]+)\./.exec(message)?.[1] ?? '';
  return /"sub"\s*:\s*"([^"]*)"/.exec(Buffer.from(claims, 'base64url').toString())?.[1];
}
