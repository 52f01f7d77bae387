import type { Profile } from '../../machines/model/profile.ts';
import { buildConfig, type Config } from './config.ts';
import { ConfigProviderError, expandReferences } from './config-providers.ts';
import { findConflicts } from './constraints.ts';
import {
  isSettingName,
  type SettingName,
  type SettingValues,
  settingNames,
  settingsByName,
} from './definitions.ts';
import {
  type Entry,
  type Environment,
  environmentEntries,
  type Flags,
  fileEntries,
  flagEntries,
} from './entries.ts';
import { isIgnoredSetting } from './ignored-settings.ts';
import { PropertiesError } from './properties.ts';
import { containsSecret } from './secrets.ts';
import {
  exposureWarnings,
  ineffectiveSettingWarnings,
  securityProblems,
} from './security-checks.ts';
import { syntaxHints } from './syntax-hints.ts';
import { describeUnknownSetting, ignoredSettingWarnings } from './unused-settings.ts';

export type ConfigInput = {
  /** Command-line values by setting name. If a name is repeated, the last value wins. */
  readonly flags?: Flags;
  /** Variables that start with `HEADGATE_` are settings. Secrets can refer to any variable. */
  readonly environment?: Environment;
  /** The contents of a properties file, and its path. */
  readonly properties?: { readonly file: string; readonly text: string };
};

/** One error in the configuration. */
export type ConfigIssue = {
  /** The setting's name as the user wrote it. */
  readonly key: string;
  /** `command line`, `environment`, `default` or the properties file and line. */
  readonly location: string;
  /** Null if the error does not concern a value, or if the value may be a secret. */
  readonly actual: string | null;
} & (
  | {
      /** Completes the phrase "expected ...". */
      readonly expected: string;
      /** Identifies the invalid part of the value. */
      readonly detail?: string | undefined;
    }
  | {
      /** Describes an error that a different value would not fix. */
      readonly reason: string;
    }
);

/** An invalid configuration. The message has one line per issue. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';
  readonly issues: readonly ConfigIssue[];
  constructor(issues: readonly ConfigIssue[]) {
    super(issues.map(formatIssue).join('\n'));
    this.issues = issues;
  }
}

export function formatIssue(issue: ConfigIssue): string {
  const { key, location, actual } = issue;
  const value = actual === null ? '' : ` = ${JSON.stringify(actual)}`;
  const prefix = `${key}${value} (${location})`;
  if ('reason' in issue) return `${prefix}: ${issue.reason}`;
  const detail = issue.detail === undefined ? '' : `${issue.detail}; `;
  return `${prefix}: ${detail}expected ${issue.expected}`;
}

/**
 * Resolves and validates the configuration. The order of precedence is command line, environment,
 * properties file, default.
 *
 * @returns The configuration, and warnings about ignored settings and likely mistakes.
 * @throws {ConfigError} With all unknown keys, invalid values and conflicts between settings.
 */
export function resolveConfig(input: ConfigInput): {
  readonly config: Config;
  readonly warnings: readonly string[];
} {
  const issues: ConfigIssue[] = [];
  const ignored = new Map<string, Entry>();
  const entries = new Map<SettingName, ParsedEntry>();
  // Later sources override earlier ones. Overridden values are validated too, so that removing an
  // override cannot reveal an error.
  for (const entry of [
    ...parseFile(input.properties, issues),
    ...environmentEntries(input.environment ?? {}),
    ...flagEntries(input.flags ?? {}),
  ]) {
    if (isSettingName(entry.name)) entries.set(entry.name, parseEntry(entry, entry.name, issues));
    else if (isIgnoredSetting(entry.name)) ignored.set(entry.name, entry);
    else issues.push({ ...describeUnknownSetting(entry), location: entry.location, actual: null });
  }
  const expand = (text: string) =>
    expandReferences(text, input.environment ?? {}, (name) => ignored.get(name)?.text);
  for (const [name, entry] of entries) {
    if (isSecret(name)) entries.set(name, parseSecret(entry, name, expand, issues));
  }
  const values = resolveValues(entries);
  issues.push(...conflictIssues(values, entries), ...securityIssues(values, entries, ignored));
  if (issues.length > 0) throw new ConfigError(issues);
  const config = buildConfig(values, {
    sourceOf: (name) => entries.get(name)?.source ?? 'default',
    file: input.properties?.file,
  });
  const warnings = [
    ...ignoredSettingWarnings([...ignored.values()]),
    ...[...entries]
      .filter(([name]) => !isSecret(name))
      .flatMap(([, entry]) =>
        syntaxHints(entry).map((hint) => `Check ${entry.key} (${entry.location}): ${hint}`),
      ),
    ...ineffectiveSettingWarnings(config),
    ...exposureWarnings(config),
  ];
  return { config, warnings };
}

type ParsedEntry = Entry & {
  /** Undefined if the text is invalid. */
  readonly parsed: { readonly value: unknown } | undefined;
};

function parseFile(properties: ConfigInput['properties'], issues: ConfigIssue[]): readonly Entry[] {
  if (properties === undefined) return [];
  try {
    return fileEntries(properties.file, properties.text);
  } catch (error) {
    if (!(error instanceof PropertiesError)) throw error;
    const location = `${properties.file}, line ${error.line}`;
    issues.push({ key: 'Syntax error', location, actual: null, reason: error.message });
    return [];
  }
}

function parseEntry(entry: Entry, name: SettingName, issues: ConfigIssue[]): ParsedEntry {
  const { key, location, text } = entry;
  // A secret is parsed later, so that an overridden reference does not have to resolve.
  if (isSecret(name)) return { ...entry, parsed: undefined };
  // Reject a value that may contain a secret, even if it is valid for the setting, because accepted
  // values appear in logs and in DescribeConfigs.
  if (containsSecret(text) || includesNextSetting(entry)) {
    const reason =
      'the value appears to contain credentials or another setting. Remove them, or check for a trailing backslash or a missing line break.';
    issues.push({ key, location, actual: null, reason });
    return { ...entry, parsed: undefined };
  }
  const parsed = settingsByName[name].parse(text.trim());
  if (parsed === undefined) issues.push(invalidValueIssue(entry, name));
  return { ...entry, parsed };
}

function isSecret(name: SettingName): boolean {
  return settingsByName[name].type === 'password';
}

function parseSecret(
  entry: Entry,
  name: SettingName,
  expand: (text: string) => string,
  issues: ConfigIssue[],
): ParsedEntry {
  const { parse, allowed } = settingsByName[name];
  const origin = { key: entry.key, location: entry.location, actual: null };
  try {
    const text = expand(entry.text).trim();
    // An empty file or variable must not turn off the protection that the secret provides.
    if (text === '' && entry.text.trim() !== '') {
      throw new ConfigProviderError('the value that it refers to is empty');
    }
    const parsed = parse(text);
    if (parsed === undefined) issues.push({ ...origin, expected: allowed });
    return { ...entry, parsed };
  } catch (error) {
    if (!(error instanceof ConfigProviderError)) throw error;
    issues.push({ ...origin, reason: error.message });
    return { ...entry, parsed: undefined };
  }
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

function* securityIssues(
  values: SettingValues,
  entries: ReadonlyMap<string, Entry>,
  ignored: ReadonlyMap<string, Entry>,
): Iterable<ConfigIssue> {
  for (const [name, reason] of securityProblems(values, ignored)) {
    const entry = entries.get(name) ?? ignored.get(name);
    yield { key: entry?.key ?? name, location: entry?.location ?? 'default', actual: null, reason };
  }
}

/**
 * Uses the default for unset and invalid values, so that validation can continue after an error.
 */
function resolveValues(entries: ReadonlyMap<SettingName, ParsedEntry>): SettingValues {
  const profile = (entries.get('protocol.profile')?.parsed?.value ?? 'kip') as Profile;
  const values = settingNames.map((name) => {
    const parsed = entries.get(name)?.parsed;
    return [name, parsed === undefined ? settingsByName[name].defaultFor(profile) : parsed.value];
  });
  // The cast is safe because each value comes from the definition of its own setting.
  const resolved = Object.fromEntries(values) as SettingValues;
  return entries.has(ASSIGNORS_KEY) ? resolved : withCustomAssignors(resolved);
}

const ASSIGNORS_KEY = 'group.streams.assignors';

/** Adds the custom assignors to the default value of `group.streams.assignors`. */
function withCustomAssignors(values: SettingValues): SettingValues {
  const custom = values['assignors.modules']?.map(({ name }) => name) ?? [];
  return { ...values, [ASSIGNORS_KEY]: [...values[ASSIGNORS_KEY], ...custom] };
}

function* conflictIssues(
  values: SettingValues,
  entries: ReadonlyMap<SettingName, ParsedEntry>,
): Iterable<ConfigIssue> {
  const isInvalid = (name: SettingName) => {
    const entry = entries.get(name);
    return entry !== undefined && entry.parsed === undefined;
  };
  for (const { keys, actual, expected, detail } of findConflicts(values)) {
    if (keys.some(isInvalid)) continue;
    const [name] = keys;
    const entry = entries.get(name);
    const [key, location] = [entry?.key ?? name, entry?.location ?? 'default'];
    yield { key, location, actual, expected, detail };
  }
}
