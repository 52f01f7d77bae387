import { hasInvalidBytes } from '../lib/decode-text.ts';
import { Secret } from '../lib/secret.ts';
import { ConfigProviderError } from './config-providers.ts';
import { type SettingName, settingNames, settingsByName } from './definitions.ts';
import { type Entry, environmentKey } from './entries.ts';
import { ownSecretProblem } from './own-secrets.ts';
import { PROPERTY_NOT_UTF8 } from './properties.ts';
import type { ConfigIssue } from './resolve.ts';
import { containsSecret } from './secrets.ts';
import { syntaxHints } from './syntax-hints.ts';

export type ParsedEntry = Entry & {
  /** Undefined if the text is invalid. */
  readonly parsed: { readonly value: unknown } | undefined;
};

/** Replaces the references to config providers in a value. */
export type Expand = (text: string) => string;

const MISPLACED_TEXT =
  'the value appears to contain credentials or another setting. Remove them, or check for a trailing backslash or a missing line break.';

/** A setting's name or variable, and "=". A name without a dot could be the end of Base64 text. */
const ASSIGNMENT = new RegExp(
  `(${[...settingNames.filter((name) => name.includes('.')), ...settingNames.map(environmentKey)]
    .map(RegExp.escape)
    .join('|')})\\s*=`,
);

/** Parses the text of one setting. If the text is invalid, the reason is added to `issues`. */
export function parseEntry(entry: Entry, name: SettingName, issues: ConfigIssue[]): ParsedEntry {
  const { key, location, text } = entry;
  if (reportJoinedSetting(entry, issues)) return { ...entry, parsed: undefined };
  // Secrets are parsed later by `parseWithReferences`, once precedence is known. An overridden
  // entry may therefore refer to a file or an environment variable that does not exist.
  if (isSecret(name)) return { ...entry, parsed: undefined };
  if (reportInvalidBytes(entry, issues)) return { ...entry, parsed: undefined };
  // Reject a value that may contain a secret, even if it is valid for the setting, because accepted
  // values appear in logs and in DescribeConfigs.
  if (containsSecret(text) || includesNextSetting(entry)) {
    issues.push({ key, location, actual: null, reason: MISPLACED_TEXT });
    return { ...entry, parsed: undefined };
  }
  const parsed = settingsByName[name].parse(text.trim());
  if (parsed === undefined) issues.push(invalidValueIssue(entry, name));
  return { ...entry, parsed };
}

export function isSecret(name: SettingName): boolean {
  return settingsByName[name].type === 'password';
}

/** Parses an entry that may refer to files or environment variables. */
export function parseWithReferences(
  entry: Entry,
  name: SettingName,
  expand: Expand,
  issues: ConfigIssue[],
): ParsedEntry {
  if (reportInvalidBytes(entry, issues)) return { ...entry, parsed: undefined };
  const origin = { key: entry.key, location: entry.location, actual: null };
  try {
    const text = expand(entry.text).trim();
    // An empty file or variable must not turn off the protection that the setting provides.
    if (text === '' && entry.text.trim() !== '') {
      throw new ConfigProviderError('the value that it refers to is empty');
    }
    if (!isSecret(name)) return parseEntry({ ...entry, text }, name, issues);
    const reason = ownSecretProblem(name, text, entry.file);
    if (reason === undefined) return { ...entry, parsed: settingsByName[name].parse(text) };
    issues.push({ ...origin, reason });
    // The value is kept, so that other checks do not also report the secret as missing.
    return { ...entry, parsed: { value: new Secret(text) } };
  } catch (error) {
    if (!(error instanceof ConfigProviderError)) throw error;
    issues.push({ ...origin, reason: error.message });
    return { ...entry, parsed: undefined };
  }
}

/**
 * Adds an issue if the entry's value contains another setting, and returns whether it did. A secret,
 * a path or an ignored setting accepts any text, so a missing line break after one would silently
 * drop the next setting, which may be `acl.file`.
 */
export function reportJoinedSetting(
  { name, key, location, text }: Entry,
  issues: ConfigIssue[],
): boolean {
  // The options of a JAAS entry, which ends with a semicolon, can be named like settings.
  const start = name.endsWith('jaas.config') ? text.lastIndexOf(';') + 1 : 0;
  if (!ASSIGNMENT.test(text.slice(start))) return false;
  issues.push({ key, location, actual: null, reason: MISPLACED_TEXT });
  return true;
}

/** Adds an issue if the entry's key or value is not UTF-8, and returns whether it did. */
function reportInvalidBytes({ key, location, property }: Entry, issues: ConfigIssue[]): boolean {
  if (!hasInvalidBytes(property?.raw ?? '')) return false;
  issues.push({ key, location, actual: null, reason: PROPERTY_NOT_UTF8 });
  return true;
}

function includesNextSetting({ name, text, property }: Entry): boolean {
  const isMultiline = property?.isContinued === true || text.includes('\n');
  // Exempt `assignors.modules`, whose `name=path` entries could be mistaken for settings.
  return isMultiline && name !== 'assignors.modules' && /\.[a-z]+\s*=/.test(text);
}

function invalidValueIssue(entry: Entry, name: SettingName): ConfigIssue {
  const { key, location, text, property } = entry;
  const { allowed, unit, diagnose } = settingsByName[name];
  const expected = unit === undefined ? allowed : `${allowed} (${unit})`;
  if (property?.isContinued) {
    return {
      key,
      location,
      actual: null,
      expected,
      detail: 'the value continues on the next line',
    };
  }
  const mayContainSecret = /@|\.[a-z]+\s*=/.test(text);
  if (mayContainSecret) return { key, location, actual: null, expected };
  const detail = syntaxHints(entry)[0] ?? diagnose?.(text.trim());
  return { key, location, actual: text, expected, detail };
}
