import { groupConfigs } from '../../machines/config/group-configs.ts';
import type { Profile } from '../../machines/model/profile.ts';
import { buildConfig, type Config, type ConfigSource } from './config.ts';
import { findConflicts } from './constraints.ts';
import {
  isSettingName,
  type SettingName,
  type SettingValues,
  settingNames,
  settingsByName,
} from './definitions.ts';
import { ignoredSettings, isIgnoredSetting } from './ignored-settings.ts';
import { nearestName } from './nearest-name.ts';
import { PropertiesError, parseProperties } from './properties.ts';

export type ConfigInput = {
  /** Command-line values by setting name. If a name is repeated, the last value wins. */
  readonly flags?: Readonly<Record<string, string>> | readonly (readonly [string, string])[];
  /** Only variables that start with `HEADGATE_` are read. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
  /** The contents of a properties file, and its path. */
  readonly properties?: { readonly file: string; readonly text: string };
};

/** One error in the configuration. */
export type ConfigIssue = {
  /** The setting's name as the user wrote it. */
  readonly key: string;
  /** `command line`, `environment`, `default` or the path of the properties file. */
  readonly location: string;
  /** Null if the error does not concern a value. */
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
 * @returns The configuration, and a warning that lists any ignored Kafka settings.
 * @throws {ConfigError} With all unknown keys, invalid values and conflicts between settings.
 */
export function resolveConfig(input: ConfigInput): {
  readonly config: Config;
  readonly warnings: readonly string[];
} {
  const issues: ConfigIssue[] = [];
  const ignored = new Set<string>();
  const entries = new Map<SettingName, Entry>();
  // Later sources override earlier ones. Overridden values are validated too, so that removing an
  // override cannot reveal an error.
  for (const entry of [
    ...fileEntries(input.properties, issues),
    ...environmentEntries(input.environment ?? {}),
    ...flagEntries(input.flags ?? {}),
  ]) {
    if (isSettingName(entry.name)) entries.set(entry.name, parseEntry(entry, entry.name, issues));
    else if (isIgnoredSetting(entry.name)) ignored.add(entry.key);
    else issues.push(unknownSettingIssue(entry));
  }
  const values = resolveValues(entries);
  issues.push(...conflictIssues(values, entries));
  if (issues.length > 0) throw new ConfigError(issues);
  return {
    config: buildConfig(values, {
      sourceOf: (name) => entries.get(name)?.source ?? 'default',
      file: input.properties?.file,
    }),
    warnings:
      ignored.size === 0
        ? []
        : [`Ignoring Kafka settings that do not apply to Headgate: ${formatNames(ignored)}`],
  };
}

/** One occurrence of a setting. `name` is its canonical name and `key` is the user's spelling. */
type Entry = {
  readonly name: string;
  readonly key: string;
  readonly text: string;
  readonly source: ConfigSource;
  readonly location: string;
  /** Undefined before parsing, and if the text is invalid. */
  readonly parsed?: { readonly value: unknown } | undefined;
};

function* fileEntries(
  properties: ConfigInput['properties'],
  issues: ConfigIssue[],
): Iterable<Entry> {
  if (properties === undefined) return;
  const { file, text } = properties;
  try {
    for (const [name, value] of parseProperties(text)) {
      yield { name, key: name, text: value, source: 'file', location: file };
    }
  } catch (error) {
    if (!(error instanceof PropertiesError)) throw error;
    const location = `${file}, line ${error.line}`;
    issues.push({ key: 'Syntax error', location, actual: null, reason: error.message });
  }
}

const ENVIRONMENT_PREFIX = 'HEADGATE_';

function environmentKey(name: string): string {
  return ENVIRONMENT_PREFIX + name.toUpperCase().replaceAll('.', '_');
}

const nameByEnvironmentKey = new Map<string, string>(
  [...ignoredSettings, ...settingNames].map((name) => [environmentKey(name), name]),
);

function* environmentEntries(
  environment: NonNullable<ConfigInput['environment']>,
): Iterable<Entry> {
  for (const [key, text] of Object.entries(environment)) {
    if (!key.startsWith(ENVIRONMENT_PREFIX) || text === undefined) continue;
    const guess = key.slice(ENVIRONMENT_PREFIX.length).toLowerCase().replaceAll('_', '.');
    const name = nameByEnvironmentKey.get(key) ?? guess;
    yield { name, key, text, source: 'environment', location: 'environment' };
  }
}

function* flagEntries(flags: NonNullable<ConfigInput['flags']>): Iterable<Entry> {
  const entries = Symbol.iterator in flags ? flags : Object.entries(flags);
  for (const [name, text] of entries) {
    yield { name, key: name, text, source: 'flag', location: 'command line' };
  }
}

function parseEntry(entry: Entry, name: SettingName, issues: ConfigIssue[]): Entry {
  const setting = settingsByName[name];
  const parsed = setting.parse(entry.text.trim());
  if (parsed === undefined) {
    const { key, location, text } = entry;
    const unit = setting.unit === undefined ? '' : ` (${setting.unit})`;
    const detail = setting.diagnose?.(text.trim());
    issues.push({ key, location, actual: text, expected: setting.allowed + unit, detail });
  }
  return { ...entry, parsed };
}

/** Two-segment prefixes that several settings share, such as `group.streams.`. */
const commonPrefixes: readonly string[] = [
  ...new Set(settingNames.flatMap((name) => /^.+?\..+?\./.exec(name) ?? [])),
].filter((prefix) => settingNames.filter((name) => name.startsWith(prefix)).length > 1);

function unknownSettingIssue({ key, name, location, text, source }: Entry): ConfigIssue {
  const groupConfig = groupConfigs.get(name);
  if (groupConfig !== undefined) {
    const { brokerConfig } = groupConfig;
    const brokerHint = isSettingName(brokerConfig) ? `, or set ${brokerConfig} for all groups` : '';
    const reason = `this is a per-group setting. Use "headgate groups config GROUP --set"${brokerHint}.`;
    return { key, location, actual: text, reason };
  }
  const formatName = source === 'environment' ? environmentKey : (known: string) => known;
  const nearest = nearestName(name, settingNames) ?? nearestName(name, ignoredSettings);
  const prefix = nearestName(/^.+?\..+?\./.exec(name)?.[0] ?? '', commonPrefixes);
  const hint =
    nearest !== undefined
      ? `. Did you mean ${formatName(nearest)}?`
      : prefix !== undefined
        ? `. Did you mean a name that starts with "${formatName(prefix)}"?`
        : '';
  return { key, location, actual: text, reason: `unknown setting${hint}` };
}

/**
 * Uses the default for unset and invalid values, so that validation can continue after an error.
 */
function resolveValues(entries: ReadonlyMap<SettingName, Entry>): SettingValues {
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
  entries: ReadonlyMap<SettingName, Entry>,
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

function formatNames(names: ReadonlySet<string>): string {
  return [...names].sort().join(', ');
}
