import { apis, type ResponseOf } from '../../wire/apis.ts';
import { decodeResponseFrame, encodeRequestFrame } from '../../wire/headers.ts';
import { authenticate, type SaslRequester, withoutSasl } from './authenticate.ts';
import type { ClientSecurity, SaslLogin } from './client-security.ts';
import { SecurityError } from './errors.ts';

/** What a session needs from its connection. */
export type SessionConnection = {
  readonly clientId: string;
  readonly clock: { monotonicMs(): number };
  /** Sends a frame ahead of any held requests. Frames have no length prefix. */
  exchange(frame: Buffer, timeoutMs: number | undefined): Promise<Buffer>;
  onAuthenticated(): void;
  onFailure(cause: unknown): void;
};

type State =
  | { readonly name: 'authenticating' }
  | { readonly name: 'authenticated'; readonly renewAtMs: number };

/** Every broker since Kafka 2.2 has this version of both APIs. It reports the session lifetime. */
const SASL_API_VERSION = 1;
const INT32_BYTES = 4;
const RENEW_FRACTION = 0.8;
/** A broker rejects more frequent re-authentication. */
const RENEW_INTERVAL_MIN_MS = 1_000;

/** Logs in on one connection, and logs in again before the session expires (KIP-368). */
export class SaslSession {
  readonly #login: SaslLogin;
  readonly #security: ClientSecurity;
  readonly #connection: SessionConnection;
  #state: State = { name: 'authenticating' };

  constructor(login: SaslLogin, security: ClientSecurity, connection: SessionConnection) {
    this.#login = login;
    this.#security = security;
    this.#connection = connection;
  }

  /** While this is true, other requests must be held, because the broker would disconnect. */
  get isAuthenticating(): boolean {
    return this.#state.name === 'authenticating';
  }

  /** @param timeoutMs Applies to each request of the first login. */
  start({ apiKeys }: ResponseOf<'ApiVersions'>, timeoutMs: number): void {
    if (apiKeys.some(({ apiKey }) => apiKey === apis.SaslAuthenticate.key)) {
      void this.#authenticate(timeoutMs);
      return;
    }
    const message = withoutSasl(this.#security);
    this.#connection.onFailure(new SecurityError(message, { error: 'ILLEGAL_SASL_STATE' }));
  }

  /**
   * Must be called before each request, whose deadline then also limits the re-authentication. An
   * idle connection needs no timer, because a broker renews even an expired session.
   */
  renewIfDue(): void {
    if (this.#state.name === 'authenticating') return;
    if (this.#connection.clock.monotonicMs() >= this.#state.renewAtMs) void this.#authenticate();
  }

  async #authenticate(timeoutMs?: number): Promise<void> {
    const connection = this.#connection;
    const header = { correlationId: 0, clientId: connection.clientId };
    const request: SaslRequester = async (name, body) => {
      const frame = encodeRequestFrame(name, SASL_API_VERSION, header, body).subarray(INT32_BYTES);
      const response = await connection.exchange(frame, timeoutMs);
      return decodeResponseFrame(name, SASL_API_VERSION, response);
    };
    this.#state = { name: 'authenticating' };
    try {
      const lifetimeMs = await authenticate(request, this.#login, this.#security);
      const delayMs = Math.max(RENEW_FRACTION * lifetimeMs, RENEW_INTERVAL_MIN_MS);
      this.#state = { name: 'authenticated', renewAtMs: connection.clock.monotonicMs() + delayMs };
      connection.onAuthenticated();
    } catch (cause) {
      connection.onFailure(cause);
    }
  }
}
