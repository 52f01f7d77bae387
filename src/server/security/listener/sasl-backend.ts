import type { IncomingRequest } from '../../dispatch.ts';

/**
 * Verifies credentials for the authentication gate: against a users file in standalone mode, and
 * by passing them to the cluster in gateway mode.
 *
 * The gate makes one call at a time for each connection and enforces the deadline. A call rejects
 * if no verdict is available. The gate then closes the connection without a response, so that the
 * client retries instead of reporting invalid credentials.
 */
export interface SaslBackend {
  /** Starts an authentication or a re-authentication. */
  handshake(mechanism: string, request: IncomingRequest): Promise<SaslHandshakeResult>;
}

export type SaslHandshakeResult = {
  readonly mechanisms: readonly string[];
  /** Undefined if the requested mechanism is not available. */
  readonly exchange: SaslExchange | undefined;
};

export interface SaslExchange {
  /** Processes the payload of one SaslAuthenticate request. */
  step(authBytes: Buffer, request: IncomingRequest): Promise<SaslStep>;
  /** Returns the user that the client has named so far, for the log and the diagnosis. */
  claimedUser?(): string | undefined;
  /** Returns advice for the log, in case the client is rejected or disconnects at this point. */
  remedy?(): string | undefined;
}

export type SaslStep =
  | { readonly kind: 'challenge'; readonly authBytes: Uint8Array }
  | {
      readonly kind: 'authenticated';
      readonly authBytes: Uint8Array;
      /** The gate rejects a re-authentication that changes the principal. */
      readonly principal: string;
      /** 0 if the session does not expire. */
      readonly sessionLifetimeMs: number;
    }
  | {
      readonly kind: 'failed';
      /** Sent to the client and logged. */
      readonly message: string;
    };
