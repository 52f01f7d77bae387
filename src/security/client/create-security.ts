import type { Clock } from '../../../actors/ports.ts';
import { systemClock } from '../../lib/clock.ts';
import {
  type ClientProperties,
  type ClientSecurity,
  SASL_MECHANISMS,
  type SaslExchange,
  type SaslLogin,
  type SecurityProtocol,
} from './client-security.ts';
import { createClientTls } from './client-tls.ts';
import { PropertyError } from './errors.ts';
import { type JaasOptions, parseJaas } from './jaas.ts';
import { createOAuthLogin } from './oauth/oauth-login.ts';
import { scramExchange } from './scram-exchange.ts';

/**
 * Loads the key stores and credentials that a security protocol needs. As in the Java client,
 * properties that the protocol does not use are ignored.
 *
 * @throws {PropertyError}
 */
export function createClientSecurity(
  protocol: SecurityProtocol,
  properties: ClientProperties,
  clock: Clock = systemClock,
): ClientSecurity {
  return {
    protocol,
    tls: protocol.endsWith('SSL') ? createClientTls(properties) : undefined,
    sasl: protocol.startsWith('SASL') ? createLogin(properties, clock) : undefined,
    nameOf: properties.nameOf,
  };
}

function createLogin(properties: ClientProperties, clock: Clock): SaslLogin {
  const { get, nameOf } = properties;
  const mechanism = SASL_MECHANISMS.find((name) => name === get('sasl.mechanism')?.toUpperCase());
  if (mechanism === undefined) {
    throw new PropertyError(
      'sasl.mechanism',
      `expected one of the supported mechanisms: ${SASL_MECHANISMS.join(', ')}`,
    );
  }
  const jaasText = get('sasl.jaas.config');
  const jaas: JaasOptions = jaasText === undefined ? new Map() : parseJaas(jaasText);
  if (mechanism === 'OAUTHBEARER') return createOAuthLogin(properties, jaas, clock);

  const username = get('sasl.username') ?? jaas.get('username');
  const password = get('sasl.password') ?? jaas.get('password');
  if (!username || !password) {
    throw new PropertyError(
      'sasl.jaas.config',
      `${mechanism} needs the options username and password. Set them here, or set ${nameOf('sasl.username')} and ${nameOf('sasl.password')}`,
    );
  }
  const isDelegationToken = jaas.get('tokenauth')?.toLowerCase() === 'true';
  const exchange =
    mechanism === 'PLAIN'
      ? plainExchange(username, password)
      : scramExchange(mechanism, { username, password, isDelegationToken });
  const property = get('sasl.password') === undefined ? 'sasl.jaas.config' : 'sasl.password';
  return {
    mechanism,
    source: `the user name and the password in ${nameOf(property)}`,
    prepare: async () => exchange,
  };
}

function plainExchange(username: string, password: string): SaslExchange {
  return async (roundTrip) => {
    await roundTrip(`\0${username}\0${password}`);
  };
}
