import type { WireErrorName } from '../../wire/errors.ts';

/** A client property that is missing or unusable. The message never contains a secret. */
export class PropertyError extends Error {
  override readonly name = 'PropertyError';
  readonly property: string;

  constructor(property: string, reason: string) {
    super(reason);
    this.property = property;
  }
}

/** A failed TLS handshake or login. The message gives the cause and the remedy. */
export class SecurityError extends Error {
  override readonly name = 'SecurityError';
  /** Set if the login was rejected, in which case repeating it does not help. */
  readonly error: WireErrorName | undefined;

  constructor(
    message: string,
    options: { readonly error?: WireErrorName; readonly cause?: unknown } = {},
  ) {
    super(message, options);
    this.error = options.error;
  }
}

/** A failed TLS handshake. Unlike a failed login, it also affects the connections of clients. */
export class TlsError extends SecurityError {}

/** Whether a broker responded, but the credentials were unavailable or it rejected them. */
export function isLoginFailure(error: unknown): boolean {
  if (error instanceof SecurityError) return !(error instanceof TlsError);
  if (error instanceof AggregateError) return error.errors.some(isLoginFailure);
  return error instanceof Error && isLoginFailure(error.cause);
}

/** Searches an error and its causes. */
export function findSecurityError(error: unknown): SecurityError | undefined {
  if (error instanceof SecurityError) return error;
  if (error instanceof AggregateError) return error.errors.map(findSecurityError).find(Boolean);
  return error instanceof Error ? findSecurityError(error.cause) : undefined;
}
