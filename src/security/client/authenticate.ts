import { escapeLine } from '../../lib/escape.ts';
import type { RequestInput, ResponseOf } from '../../wire/apis.ts';
import { errorName } from '../../wire/errors.ts';
import type { ClientSecurity, SaslLogin } from './client-security.ts';
import { SecurityError } from './errors.ts';

const BROKER_TEXT_LENGTH_MAX = 300;

export type SaslRequester = <N extends 'SaslHandshake' | 'SaslAuthenticate'>(
  name: N,
  body: RequestInput<N>,
) => Promise<ResponseOf<N>>;

/**
 * Logs in on one connection, and returns the session's lifetime in milliseconds or Infinity.
 *
 * @throws {SecurityError} If there are no usable credentials or the broker rejects them.
 */
export async function authenticate(
  request: SaslRequester,
  login: SaslLogin,
  security: ClientSecurity,
): Promise<number> {
  const exchange = await login.prepare();
  checkHandshake(await request('SaslHandshake', { mechanism: login.mechanism }), security);
  let lifetimeMs = 0;
  await exchange(async (message) => {
    const response = await request('SaslAuthenticate', { authBytes: Buffer.from(message) });
    const error = errorName(response.errorCode);
    if (error !== 'NONE') {
      const reason = printable(response.errorMessage ?? error);
      throw new SecurityError(
        `the broker rejected the credentials (${reason}). Check ${login.source}`,
        { error },
      );
    }
    lifetimeMs = Number(response.sessionLifetimeMs);
    return Buffer.from(response.authBytes).toString();
  });
  return lifetimeMs === 0 ? Number.POSITIVE_INFINITY : lifetimeMs;
}

function checkHandshake(
  { errorCode, mechanisms }: ResponseOf<'SaslHandshake'>,
  security: ClientSecurity,
): void {
  const error = errorName(errorCode);
  if (error === 'NONE') return;
  const message =
    error === 'UNSUPPORTED_SASL_MECHANISM'
      ? `the listener does not offer this mechanism. Set ${security.nameOf('sasl.mechanism')} to one of: ${printable(mechanisms.join(', '))}`
      : withoutSasl(security);
  throw new SecurityError(message, { error });
}

export function withoutSasl({ protocol, nameOf }: ClientSecurity): string {
  return `the listener does not use SASL. Choose another port, or set ${nameOf('security.protocol')} to ${protocol.replace('SASL_', '')}`;
}

function printable(text: string): string {
  return escapeLine(text.slice(0, BROKER_TEXT_LENGTH_MAX));
}
