import type { Config } from './config.ts';

/**
 * Checks that the upstream cluster sees each client of the gateway under the client's own identity,
 * so that the right ACLs apply. Returns a description of the problem, or undefined if there is
 * none.
 */
export function identityProblem({ security, upstream }: Config): string | undefined {
  if (upstream === undefined) return undefined;
  const { protocol, sasl, tls } = upstream.security;
  if (sasl !== undefined && security.sasl === undefined) {
    return `the upstream uses ${protocol}, but clients use ${security.protocol}. Headgate never lends its own login to clients. Set security.protocol to SASL_SSL or SASL_PLAINTEXT.`;
  }
  if (sasl === undefined && security.sasl !== undefined) {
    return `clients use ${security.protocol}, but the upstream uses ${protocol} and cannot verify their credentials. Connect to a SASL listener of the cluster with --upstream-config.`;
  }
  if (sasl === undefined && tls?.hasClientCertificate && !upstream.allowsSharedIdentity) {
    return "every client would get the rights of Headgate's upstream certificate. Use SASL_SSL on both sides, or accept this with gateway.allow.shared.identity=true.";
  }
  return undefined;
}
