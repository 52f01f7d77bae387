import type { X509Certificate } from 'node:crypto';

/** Formats the subject as Kafka does (RFC 2253). Node.js escapes the values, but lists them in reverse. */
export function subjectOf({ subject = '' }: X509Certificate): string {
  return subject.split('\n').reverse().join(',').replaceAll(' + ', '+');
}

/**
 * Returns a text that two certificates share only if their subjects and alternative names are equal,
 * such as `<CN=orders> with URI:spiffe://acme/orders`. Some brokers identify a client by such a URI.
 *
 * The text is unambiguous, because Node.js escapes angle brackets in a subject, and commas in an
 * alternative name. It does not print every kind of alternative name. A certificate with an
 * unprinted name therefore equals only itself.
 */
export function certificateNames(certificate: X509Certificate): string {
  const names = certificate.subjectAltName?.split(', ').sort() ?? [];
  if (names.some((name) => /<(unsupported|invalid)/.test(name)))
    names.push(`fingerprint:${certificate.fingerprint256}`);
  const subject = `<${subjectOf(certificate)}>`;
  return names.length === 0 ? subject : `${subject} with ${names.join(', ')}`;
}
