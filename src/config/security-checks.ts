/** Detects configurations that leave a server less protected than its operator expects. */

import { BlockList, isIPv6 } from 'node:net';
import type { Config } from './config.ts';
import type { Entry } from './entries.ts';
import { splitList } from './setting.ts';

/** The effective entry of each Kafka setting that Headgate ignores, by name. */
type IgnoredEntries = ReadonlyMap<string, Entry>;

/**
 * Returns the security feature, such as TLS, that a Kafka broker setting would enable, if any.
 * Headgate ignores these settings, so the operator has to be told that the feature is off.
 */
export function requestedProtection(
  { name, text }: Entry,
  ignored: IgnoredEntries,
): string | undefined {
  const value = text.trim().toUpperCase();
  if (value === '') return undefined;
  if (name === 'authorizer.class.name') return 'authorization';
  if (name === 'listeners' || name === 'advertised.listeners') {
    return hasSecureClientListener(value, ignored) ? 'TLS or SASL' : undefined;
  }
  // SASL and TLS settings take effect only on a secure listener. If `listeners` is set, the check
  // above already detects such a listener, so the individual settings need not be reported.
  if (ignored.has('listeners')) return undefined;
  if (name.endsWith('sasl.enabled.mechanisms')) return 'SASL authentication';
  if (name.endsWith('ssl.client.auth') && value !== 'NONE') return 'TLS client authentication';
  return /^(listener\.name\..+\.)?ssl\.keystore\.(location|key)$/.test(name) ? 'TLS' : undefined;
}

function hasSecureClientListener(listeners: string, ignored: IgnoredEntries): boolean {
  const listOf = (name: string) => splitList(ignored.get(name)?.text.toUpperCase() ?? '');
  const nameOf = (item: string) => /[\w-]+/.exec(item)?.[0] ?? '';
  const controllers = listOf('controller.listener.names');
  const protocols = new Map(
    listOf('listener.security.protocol.map').map((item) => [nameOf(item), item.split(':')[1]]),
  );
  return splitList(listeners)
    .map(nameOf)
    .some(
      (name) => !controllers.includes(name) && /SSL|TLS|SASL/.test(protocols.get(name) ?? name),
    );
}

/** Returns a warning for each setting that makes Headgate listen beyond the local machine. */
export function exposureWarnings({ listen, admin, upstream }: Config): readonly string[] {
  const addressesBySetting = {
    host: [listen],
    'admin.host': admin === undefined ? [] : [admin],
    'gateway.addresses': [...(upstream?.gatewayAddresses.values() ?? [])],
  };
  return Object.entries(addressesBySetting)
    .filter(([, addresses]) => addresses.some(({ host }) => !isLoopback(host)))
    .map(
      ([name]) =>
        `${name} is not limited to loopback, and connections are neither authenticated nor encrypted. Restrict network access to it.`,
    );
}

const LOOPBACK = new BlockList();
LOOPBACK.addSubnet('127.0.0.0', 8);
LOOPBACK.addAddress('::1', 'ipv6');

export function isLoopback(host: string): boolean {
  return host.toLowerCase() === 'localhost' || LOOPBACK.check(host, isIPv6(host) ? 'ipv6' : 'ipv4');
}
