import { invariant } from '../../../machines/model/errors.ts';
import type { ClientSecurity } from '../client/client-security.ts';
import type { ClientKey } from './key-table.ts';

/** Returns Headgate's upstream TLS settings, with a client key in place of its own certificate. */
export function presentingKey(
  { protocol, tls, nameOf }: ClientSecurity,
  key: ClientKey,
): ClientSecurity {
  invariant(tls !== undefined, 'Client keys are used only with TLS');
  return {
    protocol,
    tls: {
      ...tls,
      context: () => tls.contextWith(key),
      clientCertificate: () => key.chain[0],
      hasClientCertificate: true,
    },
    sasl: undefined,
    nameOf: (property) => (property === 'ssl.keystore.location' ? key.file : nameOf(property)),
  };
}
