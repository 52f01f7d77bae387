import { decodeText, withoutInvalidBytes } from '../lib/decode-text.ts';
import { describeFileError } from '../lib/file-errors.ts';
import type { ReadFile } from '../security/reloading-files.ts';
import { type Entry, fileEntries } from './entries.ts';
import { nearestName } from './nearest-name.ts';
import { PROPERTY_NOT_UTF8, PropertiesError } from './properties.ts';
import type { ConfigIssue } from './resolve.ts';
import { clientSettings, isClientSetting, UPSTREAM_PREFIX } from './settings/upstream-security.ts';

export const CLIENT_PROPERTIES = Object.keys(clientSettings).map((name) =>
  name.slice(UPSTREAM_PREFIX.length),
);

/**
 * A file with one of these properties is a client's. Besides those that Headgate reads, they are the
 * ones with which a file for a cluster without security can be complete.
 */
const KNOWN_PROPERTIES = new Set([
  ...CLIENT_PROPERTIES,
  ...`bootstrap.servers application.id client.id group.id client.dns.lookup acks retries retry.backoff.ms
    request.timeout.ms default.api.timeout.ms connections.max.idle.ms metadata.max.age.ms`.split(
    /\s+/,
  ),
]);

/** Properties that tune the Java implementation and do not affect what is trusted or presented. */
const JAVA_TUNING =
  /^(ssl\.(protocol|provider|(key|trust)manager\.algorithm|secure\.random\.implementation)$|sasl\.(kerberos|login\.(refresh|retry|connect|read))\.|sasl\.oauthbearer\.\w+\.claim\.name$)/;
/** The classes of Apache Kafka whose behaviour is built in. */
const BUILT_IN_CLASS =
  /\.(OAuthBearer(Unsecured)?LoginCallbackHandler|(Default|File|ClientCredentials)JwtRetriever)$/;

/**
 * Reads a Java client properties file, and maps each property to the matching `upstream.*` setting.
 */
export function readClientFile(
  file: string,
  option: string,
  read: ReadFile,
  issues: ConfigIssue[],
): readonly Entry[] {
  try {
    const entries = fileEntries(file, decodeText(read(file))).map((entry): Entry => {
      // Unknown keys are ignored. An invalid byte, such as a no-break space in ISO-8859-1, must not
      // make `security.protocol` unknown, so the key is matched without it and is then rejected.
      const key = withoutInvalidBytes(entry.key);
      // Such a byte in an indent turns a property into a value, or a comment into a property.
      if (key !== entry.key && /^([#!]|$)/.test(key))
        throw new PropertiesError(entry.property.line, PROPERTY_NOT_UTF8);
      return { ...entry, key, name: UPSTREAM_PREFIX + key, source: 'upstream.config' };
    });
    // Any text parses as properties, so a wrong file would otherwise mean PLAINTEXT.
    if (entries.length > 0 && !entries.some(({ key }) => KNOWN_PROPERTIES.has(key)))
      throw new Error(
        'it has no known client property, such as bootstrap.servers or security.protocol. Check that it is the right file',
      );
    return entries;
  } catch (error) {
    const location = error instanceof PropertiesError ? `line ${error.line}` : option;
    issues.push({
      key: `Cannot read ${file}`,
      location,
      actual: null,
      reason: describeFileError(error),
    });
    return [];
  }
}

/**
 * Warns about entries that appear to concern security but have no effect. Their keys are not shown,
 * because a missing separator makes a password part of its key.
 */
export function clientFileWarnings(entries: readonly Entry[]): readonly string[] {
  return entries.flatMap(({ name, key, text, location }) => {
    if (isClientSetting(name) || JAVA_TUNING.test(key) || BUILT_IN_CLASS.test(text.trim()))
      return [];
    if (!/^\W*(ssl|sasl|security)[._-]/i.test(key)) return [];
    const nearest = nearestName(key.toLowerCase(), CLIENT_PROPERTIES);
    const suggestion = nearest === undefined ? '' : ` Did you mean ${nearest}?`;
    return [`Ignoring an unsupported security property (${location}).${suggestion}`];
  });
}
