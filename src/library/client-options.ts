import type { ClientOptions } from '../client/client-api.js';
import type { ClusterOptions } from '../client/cluster-client.ts';
import { invalidArgument, rejectUnknownOptions, requireText } from '../client/validate.ts';
import { type HostPort, parseHostPort } from '../config/host-port.ts';

/**
 * Validates the connection options that `connectAdmin` and `joinGroup` share.
 *
 * @param otherNames The options that the caller accepts besides {@link ClientOptions}.
 */
export function parseClientOptions(
  options: ClientOptions,
  otherNames: readonly string[] = [],
): { readonly addresses: readonly HostPort[]; readonly cluster: ClusterOptions } {
  rejectUnknownOptions(options, ['bootstrap', 'clientId', ...otherNames]);
  const addresses = requireText('bootstrap', options.bootstrap)
    .split(',')
    .map((text) => {
      const address = parseHostPort(text.trim());
      if (address === undefined) throw invalidArgument('bootstrap address', text, 'host:port');
      return address;
    });
  const clientId = requireText('clientId', options.clientId ?? 'headgate-client');
  return { addresses, cluster: { clientId, retryConnectionFailures: true } };
}
