/** Explains connection failures that are caused by security settings. */

import type { PeerCertificate } from 'node:tls';
import { describeSignatureFailure } from '../signature-failure.ts';
import type { ClientSecurity } from './client-security.ts';

type SocketError = NodeJS.ErrnoException & { readonly cert?: PeerCertificate };

/** A broker closes a connection above its limits without a response, as it does after a TLS mismatch. */
const CONNECTION_LIMIT_HINT =
  "If these settings have worked before, check the broker's max.connections.per.ip and connection_creation_rate quota instead";

/** Returns the cause and remedy of an error in the TLS handshake, if they are known. */
export function diagnoseTlsError(
  { code = '', cert }: SocketError,
  security: ClientSecurity,
): string | undefined {
  const { tls, protocol, nameOf } = security;
  if (tls === undefined) return undefined;
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    const names = cert?.subjectaltname ?? `CN=${cert?.subject?.CN}`;
    return `the broker's certificate is valid only for ${names}. Connect by one of these names, or add this host to the certificate`;
  }
  if (code === 'CERT_HAS_EXPIRED') {
    return "the certificate of the broker or of its issuer has expired. Renew it, or correct this machine's clock";
  }
  if (code === 'CERT_NOT_YET_VALID') {
    return "the broker's certificate is not valid yet. Check this machine's clock";
  }
  if (code === 'CERT_SIGNATURE_FAILURE')
    return `the broker's certificate ${describeSignatureFailure(nameOf('ssl.truststore.location'))}`;
  if (/SELF_SIGNED|^UNABLE_TO_|^CERT_/.test(code)) {
    return `the broker's certificate is not trusted (${code}). Add its certificate authority to ${nameOf('ssl.truststore.location')}`;
  }
  if (/ECONNRESET|WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/.test(code)) {
    const plaintext = protocol === 'SSL' ? 'PLAINTEXT' : 'SASL_PLAINTEXT';
    const limitHint = code === 'ECONNRESET' ? `. ${CONNECTION_LIMIT_HINT}` : '';
    return `the broker did not complete the TLS handshake. If the listener does not use TLS, choose another port or set ${nameOf('security.protocol')} to ${plaintext}${limitHint}`;
  }
  if (/ALERT.*(CERTIFICATE|UNKNOWN_CA)/.test(code)) {
    return `the broker ended the TLS handshake. ${tlsSettingsHint(security)}`;
  }
  if (!code.startsWith('ERR_SSL_')) return undefined;
  return `the TLS handshake failed (${code}). Check ${nameOf('ssl.enabled.protocols')}, the cipher suites and whether the listener requires a client certificate`;
}

/**
 * Explains a disconnect at ApiVersions. In TLS 1.3, a client learns only then that its certificate
 * was rejected.
 */
export function handshakeHint(security: ClientSecurity): string {
  return `${tlsSettingsHint(security)}. ${CONNECTION_LIMIT_HINT}`;
}

function tlsSettingsHint({ tls, protocol, nameOf }: ClientSecurity): string {
  if (tls === undefined) {
    const encrypted = protocol === 'PLAINTEXT' ? 'SSL' : 'SASL_SSL';
    return `The listener may require TLS; set ${nameOf('security.protocol')} to ${encrypted}`;
  }
  const certificate = tls.clientCertificate();
  const keyStore = nameOf('ssl.keystore.location');
  if (certificate === undefined)
    return `The listener may require a client certificate; set ${keyStore}`;
  return Date.parse(certificate.validTo) < Date.now()
    ? `The client certificate expired on ${certificate.validTo}; renew it`
    : `The broker may not trust the client certificate; check its trust store and ${keyStore}`;
}

/**
 * Explains a disconnect at the first request after ApiVersions. A SASL listener closes the
 * connection at that point if the client has not logged in.
 */
export function firstRequestHint({ protocol, nameOf }: ClientSecurity): string | undefined {
  if (protocol.startsWith('SASL_')) return undefined;
  return `The listener may require a login; set ${nameOf('security.protocol')} to SASL_${protocol} and provide credentials. A gateway also closes connections while it cannot reach its brokers`;
}
