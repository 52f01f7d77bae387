import type { Clock } from '../../../../actors/ports.ts';
import { errorMessage } from '../../../../machines/lib/error-message.ts';
import { invariant } from '../../../../machines/model/errors.ts';
import { DISTURBING_DELAY_MS } from '../../../../machines/model/timing.ts';
import { sleep } from '../../../lib/clock.ts';
import { SlowCalls } from '../../../lib/slow-calls.ts';
import type { FailureReason, SecurityRecorder } from '../../../security/security-recorder.ts';
import { apiByKey, apis } from '../../../wire/apis.ts';
import { errorCode } from '../../../wire/errors.ts';
import { decodeBody, reply } from '../../api-handler.ts';
import type {
  Handler,
  HandlerResult,
  IncomingConnection,
  IncomingRequest,
} from '../../dispatch.ts';
import { type HandlerEntry, handlerEntries } from '../../handler-table.ts';
import type { Stage } from '../../pipeline.ts';
import type { SaslBackend, SaslExchange, SaslStep } from './sasl-backend.ts';

export type GateOptions = {
  /** The mechanisms that clients may use, provided that the backend offers them too. */
  readonly mechanisms: readonly string[];
  /** The time allowed for an authentication or a re-authentication. */
  readonly timeoutMs: number;
  readonly recorder: SecurityRecorder;
  readonly clock: Clock;
};

/** A login whose credentials were rejected. Its names are the client's own text. */
export type LoginAttempt = {
  /** The user of the session in a re-authentication, and otherwise only a claim. */
  readonly principal: string | undefined;
  readonly clientId: string;
  readonly clientHost: string;
  readonly isReauthentication: boolean;
};

type RejectionListener = (attempt: LoginAttempt) => void;

/**
 * ```text
 * connected --SaslHandshake--> exchanging --last SaslAuthenticate--> authenticated
 *                                  ^---------SaslHandshake (KIP-368)------'
 * ```
 * Any other request before `authenticated`, a failed exchange, a missed deadline or a request after
 * the session has expired leads to `closed`, which is final.
 */
type State =
  | { readonly name: 'connected' }
  | { readonly name: 'exchanging'; readonly mechanism: string; readonly exchange: SaslExchange }
  | {
      readonly name: 'authenticated';
      readonly mechanism: string;
      readonly expiresMs: number | undefined;
    }
  | { readonly name: 'closed' };

/** Slows down password guessing, like a broker's `connection.failed.authentication.delay.ms`. */
const FAILURE_DELAY_MS = 100;

/** Keeps requests away from their handlers until their connection has authenticated with SASL. */
export class AuthenticationGate {
  /** The backend's part in re-authentications, during which a member can send no heartbeat. */
  readonly slowLogins: SlowCalls;
  readonly #options: GateOptions;
  readonly #connections = new WeakMap<IncomingConnection, ConnectionGate>();
  readonly #open = new Set<ConnectionGate>();
  #onRejection: RejectionListener | undefined;

  constructor(options: GateOptions) {
    this.slowLogins = new SlowCalls(options.clock, DISTURBING_DELAY_MS);
    this.#options = options;
  }

  /** Sets the one listener for rejected credentials. */
  onRejection(listener: RejectionListener): void {
    this.#onRejection = listener;
  }

  /** Registers a new connection and starts its deadline. */
  register(connection: IncomingConnection): void {
    const gate = new ConnectionGate(connection, this.#options, this.slowLogins, (attempt) =>
      this.#onRejection?.(attempt),
    );
    this.#connections.set(connection, gate);
    this.#open.add(gate);
    connection.onClose(() => this.#open.delete(gate));
  }

  /** Closes the connections that have logged in as a principal that `isEnded` selects. `detail` is logged. */
  endSessions(isEnded: (principal: string) => boolean, detail: string): void {
    for (const gate of this.#open) gate.endSession(isEnded, detail);
  }

  /** Guards every handler, and adds the handlers of SaslHandshake and SaslAuthenticate. */
  stage(backend: SaslBackend): Stage {
    const gateOf = ({ connection, clientId }: IncomingRequest) => {
      const gate = this.#connections.get(connection);
      invariant(gate !== undefined, 'the listener registers every connection');
      gate.clientId = clientId;
      return gate;
    };
    return (next) => [
      ...Array.from(
        next,
        ([key, handler]): HandlerEntry => [
          key,
          (request) => gateOf(request).pass(request, handler),
        ],
      ),
      ...handlerEntries({
        SaslHandshake: (request) => gateOf(request).handshake(request, backend),
        SaslAuthenticate: (request) => gateOf(request).authenticate(request),
      }),
    ];
  }
}

/** The authentication state machine of one connection. */
class ConnectionGate {
  /** The client id of the latest request. */
  clientId: string | undefined;
  readonly #connection: IncomingConnection;
  readonly #options: GateOptions;
  readonly #slowLogins: SlowCalls;
  readonly #onRejection: RejectionListener;
  #state: State = { name: 'connected' };
  #cancelDeadline: () => void;
  #pendingRequests = 0;
  #onDrained: (() => void) | undefined;
  readonly #completeRequest = () => {
    this.#pendingRequests -= 1;
    if (this.#pendingRequests === 0) this.#onDrained?.();
  };

  constructor(
    connection: IncomingConnection,
    options: GateOptions,
    slowLogins: SlowCalls,
    onRejection: RejectionListener,
  ) {
    this.#onRejection = onRejection;
    this.#slowLogins = slowLogins;
    this.#connection = connection;
    this.#options = options;
    this.#cancelDeadline = this.#startDeadline();
    connection.onClose(() => {
      this.#cancelDeadline();
      if (this.#state.name === 'exchanging')
        this.#fail('protocol', this.#withRemedy('The connection ended during the SASL exchange.'));
    });
  }

  /** Passes a request other than the two SASL requests to its handler, if the state allows it. */
  pass(request: IncomingRequest, handler: Handler): ReturnType<Handler> {
    if (!this.#admits(request.apiKey)) return 'close';
    const result = handler(request);
    if (result instanceof Promise) {
      this.#pendingRequests += 1;
      result.then(this.#completeRequest, this.#completeRequest);
    }
    return result;
  }

  endSession(isEnded: (principal: string) => boolean, detail: string): void {
    const { generation, principal } = this.#connection.session;
    if (generation === 0 || !isEnded(principal)) return;
    this.#fail('expired', detail);
    this.#connection.closeSoon('session ended');
  }

  #admits(apiKey: number): boolean {
    const state = this.#state;
    if (state.name === 'authenticated') {
      const { expiresMs } = state;
      if (expiresMs === undefined || this.#options.clock.monotonicMs() < expiresMs) return true;
      this.#fail(
        'expired',
        'The session has expired. The client must re-authenticate in time or reconnect.',
      );
      return false;
    }
    if (state.name === 'connected' && apiKey === apis.ApiVersions.key) return true;
    const api = apiByKey(apiKey)?.name ?? `API key ${apiKey}`;
    this.#fail(
      'protocol',
      state.name === 'connected'
        ? `The client sent ${api} without authenticating. Set its security.protocol to SASL_SSL or SASL_PLAINTEXT.`
        : `The client sent ${api} during the SASL exchange.`,
    );
    return false;
  }

  handshake(request: IncomingRequest, backend: SaslBackend): ReturnType<Handler> {
    const state = this.#state;
    if (state.name === 'closed') return 'close';
    const { mechanism } = decodeBody('SaslHandshake', request);
    const violation = handshakeViolation(state, mechanism, request.apiVersion);
    if (violation !== undefined) {
      this.#fail('protocol', violation.detail);
      return this.#respondAndClose(
        reply('SaslHandshake', request, { errorCode: errorCode(violation.error) }),
      );
    }
    const enabled = this.#options.mechanisms;
    if (!enabled.includes(mechanism)) return this.#rejectMechanism(request, enabled);
    const begin = () => this.#timed(backend.handshake(mechanism, request));
    const verdict =
      state.name === 'authenticated' ? this.#prepareReauthentication().then(begin) : begin();
    return this.#consult(verdict, (result) => {
      const mechanisms = result.mechanisms.filter((name) => enabled.includes(name));
      if (result.exchange === undefined) return this.#rejectMechanism(request, mechanisms);
      this.#state = { name: 'exchanging', mechanism, exchange: result.exchange };
      return reply('SaslHandshake', request, { mechanisms });
    });
  }

  authenticate(request: IncomingRequest): ReturnType<Handler> {
    const state = this.#state;
    if (state.name === 'closed') return 'close';
    if (state.name !== 'exchanging') {
      const message = 'SaslAuthenticate must follow SaslHandshake.';
      this.#fail('protocol', message);
      const body = { errorCode: errorCode('ILLEGAL_SASL_STATE'), errorMessage: message };
      return this.#respondAndClose(reply('SaslAuthenticate', request, body));
    }
    const authBytes = Buffer.from(decodeBody('SaslAuthenticate', request).authBytes);
    return this.#consult(this.#timed(state.exchange.step(authBytes, request)), (step) =>
      this.#advance(step, state.mechanism, request),
    );
  }

  /**
   * Waits for the connection's earlier requests to complete, and then starts the deadline of the
   * re-authentication. Starting the exchange sooner could deadlock: those requests may need the
   * upstream connection, which accepts only SASL requests during an exchange, while the SASL
   * responses would be queued behind their responses.
   */
  async #prepareReauthentication(): Promise<void> {
    if (this.#pendingRequests > 0) {
      await new Promise<void>((resolve) => {
        this.#onDrained = resolve;
      });
      this.#onDrained = undefined;
    }
    if (this.#connection.isClosed) throw new Error('the client has disconnected');
    this.#cancelDeadline = this.#startDeadline();
  }

  #timed<T>(call: Promise<T>): Promise<T> {
    return this.#connection.session.generation > 0 ? this.#slowLogins.watch(call) : call;
  }

  #advance(step: SaslStep, mechanism: string, request: IncomingRequest): ReturnType<Handler> {
    if (step.kind === 'failed') return this.#rejectCredentials(request, step.message);
    const body = { errorMessage: null, authBytes: step.authBytes };
    if (step.kind === 'challenge') return reply('SaslAuthenticate', request, body);
    const { principal, sessionLifetimeMs } = step;
    const { session } = this.#connection;
    if (session.generation > 0 && session.principal !== principal)
      return this.#rejectCredentials(request, 'The user cannot change during re-authentication.');
    const { clock } = this.#options;
    const expires = sessionLifetimeMs > 0;
    const expiresMs = expires ? clock.monotonicMs() + sessionLifetimeMs : undefined;
    this.#cancelDeadline();
    this.#state = { name: 'authenticated', mechanism, expiresMs };
    this.#connection.session = {
      principal,
      generation: session.generation + 1,
      ...(expires && { expiresAtMs: clock.nowMs() + sessionLifetimeMs }),
    };
    return reply('SaslAuthenticate', request, {
      ...body,
      sessionLifetimeMs: BigInt(sessionLifetimeMs),
    });
  }

  /**
   * Applies the backend's result when it arrives. The connection's later requests wait until then.
   */
  #consult<T>(
    verdict: Promise<T>,
    apply: (verdict: T) => ReturnType<Handler>,
  ): Promise<HandlerResult> {
    const result = verdict
      .then((value) => (this.#state.name === 'closed' ? 'close' : apply(value)))
      .catch((error: unknown): HandlerResult => {
        this.#fail('unavailable', `The credentials could not be checked: ${errorMessage(error)}`);
        return 'close';
      });
    this.#connection.holdUntil(result);
    return result;
  }

  #rejectMechanism(request: IncomingRequest, mechanisms: readonly string[]): Promise<Buffer> {
    this.#fail(
      'mechanism',
      `The client's SASL mechanism is not enabled. Set its sasl.mechanism to one of: ${mechanisms.join(', ')}.`,
    );
    const body = { errorCode: errorCode('UNSUPPORTED_SASL_MECHANISM'), mechanisms };
    return this.#respondAndClose(reply('SaslHandshake', request, body));
  }

  #rejectCredentials(request: IncomingRequest, message: string): Promise<Buffer> {
    this.#fail('credentials', this.#withRemedy(message));
    const body = { errorCode: errorCode('SASL_AUTHENTICATION_FAILED'), errorMessage: message };
    return this.#respondAndClose(reply('SaslAuthenticate', request, body));
  }

  #withRemedy(detail: string): string {
    const remedy = this.#state.name === 'exchanging' ? this.#state.exchange.remedy?.() : undefined;
    return remedy === undefined ? detail : `${detail.replace(/\.$/, '')}. ${remedy}`;
  }

  async #respondAndClose(response: Buffer): Promise<Buffer> {
    const { clock } = this.#options;
    await sleep(clock, FAILURE_DELAY_MS);
    clock.soon(() => this.#connection.closeSoon('authentication failed'));
    return response;
  }

  #startDeadline(): () => void {
    const { clock, timeoutMs } = this.#options;
    return clock.after(timeoutMs, () => {
      this.#fail('timeout', `The client had not authenticated after ${timeoutMs} ms.`);
      this.#connection.closeSoon('authentication timed out');
    });
  }

  /** Enters `closed`. Only the first failure of a connection is recorded. */
  #fail(reason: FailureReason, detail: string): void {
    const state = this.#state;
    if (state.name === 'closed') return;
    this.#state = { name: 'closed' };
    const { clientHost: client, session } = this.#connection;
    const { clientId } = this;
    const isReauthentication = session.generation > 0;
    const user = state.name === 'exchanging' ? state.exchange.claimedUser?.() : undefined;
    const claimed = user ? `User:${user}` : undefined;
    const principal = isReauthentication ? session.principal : claimed;
    this.#options.recorder.authenticationFailed({
      port: 'client',
      reason,
      client,
      clientId,
      principal,
      detail,
    });
    if (reason === 'credentials' && clientId !== undefined)
      this.#onRejection({ principal, clientId, clientHost: client, isReauthentication });
  }
}

function handshakeViolation(
  state: State,
  mechanism: string,
  apiVersion: number,
): { error: 'UNSUPPORTED_VERSION' | 'ILLEGAL_SASL_STATE'; detail: string } | undefined {
  // Version 0 is followed by raw SASL tokens. It is advertised only because librdkafka looks for it.
  if (apiVersion === 0)
    return {
      error: 'UNSUPPORTED_VERSION',
      detail: 'SaslHandshake version 0 is not supported. Upgrade the client.',
    };
  if (state.name === 'exchanging')
    return {
      error: 'ILLEGAL_SASL_STATE',
      detail: 'The client sent SaslHandshake during the SASL exchange.',
    };
  if (state.name === 'authenticated' && state.mechanism !== mechanism)
    return {
      error: 'ILLEGAL_SASL_STATE',
      detail: 'The mechanism cannot change during re-authentication.',
    };
  return undefined;
}
