import type { ResponseOf } from '../../../src/wire/apis.ts';
import type { WireClient } from '../server/wire-client.ts';

/** A broker's responses in a GSSAPI exchange. The client is logged in after the last one. */
export const KERBEROS_EXCHANGES = {
  mutual: ['ap-rep', 'layers', ''],
  'one-way': ['layers', ''],
  'empty-first': ['', 'layers', ''],
  'empty-middle': ['ap-rep', '', 'layers', ''],
} as const;
export type KerberosExchange = keyof typeof KERBEROS_EXCHANGES;

/** Returns the client's last token: a Wrap token with 12 bytes in place of a checksum. */
export function wrapToken(authorizationId: string): Buffer {
  const header = Buffer.from('050400ff000c0000000000000000000101010000', 'hex');
  return Buffer.concat([header, Buffer.from(authorizationId), Buffer.alloc(12, 0xab)]);
}

/** Returns a client's messages. The first stands for a ticket, and selects the broker's responses. */
export function kerberosTokens(user: string, exchange: KerberosExchange, name = ''): Buffer[] {
  const between = KERBEROS_EXCHANGES[exchange].slice(2).map(() => Buffer.alloc(0));
  return [Buffer.from(`ticket ${user} ${exchange}`), ...between, wrapToken(name)];
}

/** Starts an exchange, sends the tokens and returns the response to the last. */
export async function sendKerberosTokens(client: WireClient, tokens: readonly Buffer[]) {
  await client.call('SaslHandshake', 1, { mechanism: 'GSSAPI' });
  let response: ResponseOf<'SaslAuthenticate'> | undefined;
  for (const authBytes of tokens)
    response = await client.call('SaslAuthenticate', 2, { authBytes });
  return response;
}
