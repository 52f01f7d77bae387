import type { Config } from './config.ts';
import type { SettingName } from './definitions.ts';
import { isLoopback } from './security-checks.ts';

/** The setting at fault, and what is wrong with it. */
type Problem = { readonly name: SettingName; readonly reason: string };

/** Checks that a client is as well protected through the gateway as on its own way to the brokers. */
export function gatewayProblem(config: Config): Problem | undefined {
  return identityProblem(config) ?? encryptionProblem(config);
}

/** Passwords and records that the brokers receive over TLS must not cross the network without it. */
function encryptionProblem({ listen, security, upstream, values }: Config): Problem | undefined {
  if (upstream?.security.tls === undefined || security.tls !== undefined) return undefined;
  if (values['gateway.allow.plaintext.clients']) return undefined;
  const addresses = [listen, ...upstream.gatewayAddresses.values()];
  if (addresses.every(({ host }) => isLoopback(host))) return undefined;
  const exposed = isLoopback(listen.host) ? 'gateway.addresses' : 'host';
  const protocol = security.sasl === undefined ? 'SSL' : 'SASL_SSL';
  return {
    name: 'security.protocol',
    reason: `the brokers use TLS, but clients would connect without it, and ${exposed} is not limited to loopback. Set security.protocol=${protocol}, with ssl.certificate.location and ssl.key.location. If a service mesh encrypts these connections, set gateway.allow.plaintext.clients=true.`,
  };
}

/**
 * Checks that the upstream cluster sees each client of the gateway under the client's own identity,
 * so that the right ACLs apply.
 */
function identityProblem(config: Config): Problem | undefined {
  const hasKeys = config.values['gateway.client.keys.dir'] !== undefined;
  const reason = hasKeys ? clientKeysProblem(config) : protocolProblem(config);
  if (reason === undefined) return undefined;
  return { name: hasKeys ? 'gateway.client.keys.dir' : 'security.protocol', reason };
}

function clientKeysProblem({ security, upstream }: Config): string | undefined {
  if (upstream === undefined)
    return 'a standalone coordinator connects to no broker, and takes the principal from the certificate of the client. Remove this setting, or set upstream.bootstrap.servers.';
  if (upstream.allowsSharedIdentity)
    return 'client keys give each client its own rights, so they exclude a shared identity. Remove gateway.allow.shared.identity.';
  if (security.protocol !== 'SSL' || security.tls?.clientAuth !== 'required')
    return 'every client must present a certificate, and must not use SASL. Set security.protocol=SSL, ssl.client.auth=required and ssl.ca.location.';
  const { protocol, nameOf } = upstream.security;
  if (protocol !== 'SSL')
    return `the upstream uses ${protocol}, which does not identify clients by certificate. Connect to an SSL listener of the cluster, and set ${nameOf('security.protocol')} to SSL.`;
  return undefined;
}

function protocolProblem({ security, upstream }: Config): string | undefined {
  if (upstream === undefined) return undefined;
  const { protocol, sasl, tls } = upstream.security;
  if (sasl !== undefined && security.sasl === undefined) {
    return `the upstream uses ${protocol}, but clients use ${security.protocol}. Headgate never lends its own login to clients. Set security.protocol to SASL_SSL or SASL_PLAINTEXT.`;
  }
  if (sasl === undefined && security.sasl !== undefined) {
    return `clients use ${security.protocol}, but the upstream uses ${protocol} and cannot verify their credentials. Connect to a SASL listener of the cluster with --upstream-config.`;
  }
  if (sasl === undefined && tls?.hasClientCertificate && !upstream.allowsSharedIdentity) {
    return "every client would get the rights of Headgate's upstream certificate. Give Headgate a key for each application in gateway.client.keys.dir, use SASL_SSL on both sides, or accept this with gateway.allow.shared.identity=true.";
  }
  return undefined;
}
