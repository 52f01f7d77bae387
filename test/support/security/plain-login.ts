import { ERROR_CODES } from '../../../src/wire/errors.ts';
import type { WireClient } from '../server/wire-client.ts';

/** Authenticates or re-authenticates a test user, whose password is `USER-secret`. */
export async function plainLogin(client: WireClient, user: string): Promise<WireClient> {
  await client.call('SaslHandshake', 1, { mechanism: 'PLAIN' });
  const { errorCode, errorMessage } = await client.call('SaslAuthenticate', 2, {
    authBytes: Buffer.from(`\0${user}\0${user}-secret`),
  });
  if (errorCode !== ERROR_CODES.NONE) throw new Error(`Cannot log in as ${user}: ${errorMessage}`);
  return client;
}
