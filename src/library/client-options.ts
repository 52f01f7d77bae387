import type { ClientOptions } from '../client/client-api.js';
import type { ClusterOptions } from '../client/cluster-client.ts';
import { invalidArgument, rejectUnknownOptions, requireText } from '../client/validate.ts';
import { CLIENT_PROPERTIES } from '../config/client-file.ts';
import { loadClientProperties } from '../config/client-properties.ts';
import { ConfigError } from '../config/resolve.ts';
import { type HostPort, parseHostPort } from '../lib/host-port.ts';
import type { ClientSecurity } from '../security/client/client-security.ts';

/**
 * Validates the connection options that `connectAdmin` and `joinGroup` share.
 *
 * @param otherNames The options that the caller accepts besides {@link ClientOptions}.
 */
export function parseClientOptions(
  options: ClientOptions,
  otherNames: readonly string[] = [],
): { readonly addresses: readonly HostPort[]; readonly cluster: ClusterOptions } {
  rejectUnknownOptions(options, ['bootstrap', 'clientId', 'configFile', 'security', ...otherNames]);
  const addresses = requireText('bootstrap', options.bootstrap)
    .split(',')
    .map((text) => {
      const address = parseHostPort(text.trim());
      if (address === undefined) throw invalidArgument('bootstrap address', text, 'host:port');
      return address;
    });
  const clientId = requireText('clientId', options.clientId ?? 'headgate-client');
  return {
    addresses,
    cluster: { clientId, security: parseSecurity(options), retryConnectionFailures: true },
  };
}

/** These errors omit the invalid value, because it may be a secret. */
function parseSecurity({ configFile, security = {} }: ClientOptions): ClientSecurity {
  if (typeof security !== 'object' || security === null) {
    throw new TypeError('Invalid security: expected an object of client properties');
  }
  rejectUnknownOptions(security, CLIENT_PROPERTIES);
  for (const [name, value = ''] of Object.entries(security)) {
    if (typeof value !== 'string') throw new TypeError(`Invalid ${name}: expected a string`);
  }
  if (configFile !== undefined && typeof configFile !== 'string') {
    throw new TypeError('Invalid configFile: expected a file path');
  }
  try {
    const loaded = loadClientProperties({ file: configFile, properties: { ...security } });
    for (const warning of loaded.warnings) process.emitWarning(warning);
    return loaded.security;
  } catch (error) {
    throw error instanceof ConfigError ? new TypeError(error.message) : error;
  }
}
