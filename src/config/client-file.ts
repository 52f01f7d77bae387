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
    return fileEntries(file, decodeText(read(file))).map((entry) => {
      // Unknown keys are ignored. An invalid byte, such as a no-break space in ISO-8859-1, must not
      // make `security.protocol` unknown, so the key is matched without it and is then rejected.
      const key = withoutInvalidBytes(entry.key);
      // Such a byte in an indent turns a property into a value, or a comment into a property.
      if (key !== entry.key && /^([#!]|$)/.test(key))
        throw new PropertiesError(entry.property.line, PROPERTY_NOT_UTF8);
      return { ...entry, key, name: UPSTREAM_PREFIX + key, source: 'upstream.config' };
    });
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
