/**
 * Explains OpenSSL's CERT_SIGNATURE_FAILURE. Unlike Java, OpenSSL selects one issuer by its subject
 * and key identifier, and tries no other. The result follows the words "the certificate".
 */
export function describeSignatureFailure(trustStore: string): string {
  return `was not signed by the first authority in ${trustStore} that has its issuer's name. If two authorities have the same subject, put the right one first, or reissue the certificate with an authority key identifier. Otherwise add the right one`;
}
