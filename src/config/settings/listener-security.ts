import { choice, flag, int, list, long, optional, type Setting, secret } from '../setting.ts';
import { file } from './value-rules.ts';

/** An empty value selects the default, so that `--set NAME=` can override a broker's file. */
function orEmpty<T>(setting: Setting<T>): Setting<T> {
  const parse = (text: string) =>
    text === '' ? { value: setting.defaultFor('kip') } : setting.parse(text);
  return { ...setting, parse };
}

/** The settings that protect the client ports. */
export const listenerSecuritySettings = {
  'security.protocol': choice(
    ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'],
    'PLAINTEXT',
    {},
    'The protocol of all client ports.',
  ),
  'ssl.certificate.location': optional(
    file,
    'The PEM file with the certificate of the client ports, followed by any intermediate certificates. It is reloaded when it changes.',
  ),
  'ssl.key.location': optional(file, 'The PEM file with the private key of the client ports.'),
  'ssl.key.password': secret('The password of ssl.key.location, if the key is encrypted.'),
  'ssl.ca.location': optional(
    file,
    'The PEM file with the authorities that issue client certificates.',
  ),
  'ssl.client.auth': orEmpty(
    choice(
      ['none', 'requested', 'required'],
      'none',
      {},
      'Whether clients must present a certificate. With "requested", a client may omit it, but an invalid one is rejected.',
    ),
  ),
  'sasl.enabled.mechanisms': list<string>(
    [],
    { entries: 'SASL mechanisms' },
    'The SASL mechanisms that clients may use. If empty, they are PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and, in gateway mode, OAUTHBEARER and AWS_MSK_IAM. A gateway also passes GSSAPI (Kerberos) through if it is listed.',
  ),
  'connection.authentication.timeout.ms': int(
    10_000,
    { unit: 'ms', min: 100, max: 120_000 },
    'The time that a client has for the TLS handshake, and again for each SASL exchange.',
  ),
  'sasl.users.file': optional(
    file,
    'In standalone mode, the file of salted credentials that "headgate users" maintains. It is reloaded when it changes.',
  ),
  'connections.max.reauth.ms': long(
    0,
    { unit: 'ms', min: 0 },
    'In standalone mode, the lifetime of a SASL session, within which the client must re-authenticate. With 0, sessions do not expire.',
  ),
  'acl.file': optional(
    file,
    'In standalone mode, the file of access control rules. It is reloaded when it changes. Without it, every operation is allowed.',
  ),
  'super.users': optional<readonly string[]>(
    {
      allowed: 'a semicolon-separated list of principals, such as User:alice;User:bob',
      parse: (text) =>
        text
          .split(';')
          .map((item) => item.trim())
          .filter((item) => item !== ''),
      format: (principals) => principals.join(';'),
    },
    'The principals that may do everything, regardless of acl.file.',
  ),
  'allow.everyone.if.no.acl.found': flag(
    false,
    {},
    'Whether everyone may access a resource that no rule in acl.file matches.',
  ),
} as const;
