import type { TLSSocket } from 'node:tls';
import { describeSignatureFailure } from '../../../security/signature-failure.ts';

const PLAINTEXT_CODES = /WRONG_VERSION_NUMBER|UNKNOWN_PROTOCOL|PACKET_LENGTH_TOO_LONG/;

/**
 * Returns the cause and the remedy of a failed handshake on a server. Returns undefined if the
 * client only disconnected, as TCP health checks do.
 */
export function describeTlsFailure(
  { code = 'unknown error' }: NodeJS.ErrnoException,
  socket: TLSSocket,
): string | undefined {
  if (socket.authorizationError) return describeRejectedCertificate(socket);
  if (code === 'ECONNRESET' || code === 'EPIPE') return undefined;
  if (code === 'ERR_SSL_HTTP_REQUEST')
    return 'The client sent plain HTTP to a TLS port. Check the port, and use an https:// URL.';
  if (PLAINTEXT_CODES.test(code))
    return "The client sent plaintext to a TLS port. Set the client's security.protocol to SSL or SASL_SSL.";
  if (code === 'ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE')
    return 'The client sent no certificate. Give it one that is issued by an authority in ssl.ca.location.';
  if (/ALERT_(UNKNOWN_CA|.*CERTIFICATE)/.test(code))
    return `The client rejected the server's certificate (${code}). Check its host names, its expiry date and the client's trust store.`;
  return `The TLS handshake failed (${code}). Check the client's TLS settings.`;
}

export function describeRejectedCertificate({ authorizationError }: TLSSocket): string {
  const code = String(authorizationError);
  if (code === 'CERT_SIGNATURE_FAILURE')
    return `The client's certificate is not trusted: it ${describeSignatureFailure('ssl.ca.location')}.`;
  return code === 'CERT_HAS_EXPIRED'
    ? "The client's certificate has expired. Renew it."
    : `The client's certificate is not trusted (${code}). Add its issuer to ssl.ca.location.`;
}
