import {
  clientProof,
  createScramNonce,
  deriveScramKeys,
  equalInConstantTime,
  escapeScramName,
  SCRAM_ITERATIONS_MIN,
  type ScramMechanism,
  serverSignature,
} from '../scram.ts';
import type { SaslExchange } from './client-security.ts';
import { SecurityError } from './errors.ts';

export type ScramCredentials = {
  readonly username: string;
  readonly password: string;
  /** Whether the credentials are the id and HMAC of a delegation token (KIP-48). */
  readonly isDelegationToken?: boolean;
};

/** Declares no channel binding and no authorization identity. */
const GS2_HEADER = 'n,,';
/** Limits the work that a broker can demand. */
const ITERATIONS_MAX = 1_000_000;

/** The client side of SCRAM. It succeeds only if the broker proves that it knows the credentials. */
export function scramExchange(
  mechanism: ScramMechanism,
  { username, password, isDelegationToken }: ScramCredentials,
  createNonce = createScramNonce,
): SaslExchange {
  return async (roundTrip) => {
    const clientNonce = createNonce();
    const extensions = isDelegationToken ? ',tokenauth=true' : '';
    const clientFirst = `n=${escapeScramName(username)},r=${clientNonce}${extensions}`;
    const serverFirst = await roundTrip(GS2_HEADER + clientFirst);
    const { nonce, salt, iterations } = parseServerFirst(serverFirst, clientNonce);
    const keys = await deriveScramKeys(mechanism, password, salt, iterations);
    const clientFinal = `c=${btoa(GS2_HEADER)},r=${nonce}`;
    const authMessage = [clientFirst, serverFirst, clientFinal].join();
    const proof = clientProof(mechanism, keys, authMessage).toString('base64');
    const serverFinal = await roundTrip(`${clientFinal},p=${proof}`);
    const signature = Buffer.from(/^v=([^,]+)/.exec(serverFinal)?.[1] ?? '', 'base64');
    if (!equalInConstantTime(signature, serverSignature(mechanism, keys.serverKey, authMessage))) {
      fail('did not prove that it knows the password');
    }
  };
}

function parseServerFirst(message: string, clientNonce: string) {
  const [, nonce = '', salt = '', count] =
    /^r=([^,]+),s=([^,]+),i=(\d{1,10})(?:,|$)/.exec(message) ?? [];
  if (!nonce.startsWith(clientNonce)) fail('sent an invalid SCRAM challenge');
  const iterations = Number(count);
  if (iterations < SCRAM_ITERATIONS_MIN || iterations > ITERATIONS_MAX) {
    fail(
      `asked for ${iterations} iterations instead of ${SCRAM_ITERATIONS_MIN} to ${ITERATIONS_MAX}`,
    );
  }
  return { nonce, salt: Buffer.from(salt, 'base64'), iterations };
}

function fail(behaviour: string): never {
  const message = `the broker ${behaviour}. Check that this address belongs to your cluster`;
  throw new SecurityError(message, { error: 'SASL_AUTHENTICATION_FAILED' });
}
