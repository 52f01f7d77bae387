/**
 * Detects secrets that a typo in a properties file has misplaced, so that they are never printed. A
 * missing separator or backslash turns part of a secret into a key, and a stray backslash appends
 * the secret to the value of the previous setting.
 */

const SECRET_NAME = String.raw`(?:password|passphrase|secret|license|jaas\.config|user\.info|(?:keystore|secret|master|api)\.key)`;

const NAME_JOINED_TO_SECRET = new RegExp(`${SECRET_NAME}[^.]`, 'i');

const SECRET_PATTERNS = [
  // The lookahead excludes an address such as kafka.license:9092.
  new RegExp(String.raw`\.${SECRET_NAME}(?!:\d{1,5}\s*(?:,|$))[\s=:]`, 'i'),
  /(password|client_?secret)\s*=/i,
  /PRIVATE KEY-----/,
  // The credentials in user:password@host.
  /:[^\s:/\\]+@/,
];

/** Tests whether a value contains credentials or the assignment of a secret setting. */
export function containsSecret(text: string): boolean {
  return SECRET_PATTERNS.some((pattern) => pattern.test(text));
}

/** Tests whether an unrecognized key and its value have the form of a setting. */
export function looksLikeSetting(key: string, value: string): boolean {
  // The last line of Base64 text parses as a key whose value is empty or only padding.
  return (
    /^[a-z][\w.-]{0,199}$/i.test(key) && !NAME_JOINED_TO_SECRET.test(key) && /[^\s=]/.test(value)
  );
}
