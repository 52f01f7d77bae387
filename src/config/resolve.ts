import type { Profile } from '../../machines/model/profile.ts';
import { readBounded } from '../lib/read-bounded.ts';
import { type ReadFile, readOnce } from '../security/reloading-files.ts';
import { clearedSettingIssues } from './cleared-settings.ts';
import { buildConfig, type Config } from './config.ts';
import { ConfigError, type ConfigIssue } from './config-error.ts';
import { expandReferences } from './config-providers.ts';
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
import { gatewayProblem } from './gateway-security-checks.ts';
import { isIgnoredSetting } from './ignored-settings.ts';
import {
  isSecret,
  type ParsedEntry,
  parseEntry,
  parseWithReferences,
  reportJoinedSetting,
} from './parse-entry.ts';
import { PropertiesError } from './properties.ts';
import { createSecretSource, readServerFile } from './secret-source.ts';
import {
  exposureWarnings,
  ineffectiveSettingWarnings,
  securityProblems,
} from './security-checks.ts';
import { isClientSetting } from './settings/upstream-security.ts';
import { dataDirSyntaxIssues, syntaxHints } from './syntax-hints.ts';
import { describeUnknownSetting, ignoredSettingWarnings } from './unused-settings.ts';
import { resolveUpstreamSecurity } from './upstream-security.ts';

export { ConfigError, type ConfigIssue, formatIssue } from './config-error.ts';

/** Every line of a log is an unknown setting, and searching for a similar name takes time. */
const ISSUES_MAX = 200;

export type ConfigInput = {
  /** Command-line values by setting name. If a name is repeated, the last value wins. */
  readonly flags?: Flags;
  /** Variables that start with `HEADGATE_` are settings. */
  readonly environment?: Environment;
  /** The variables that secrets can refer to. Defaults to `environment`. */
  readonly secretVariables?: Environment;
  /** The path and text of a properties file, and its bytes if the text was decoded from them. */
  readonly properties?: { readonly file: string; readonly text: string; readonly bytes?: Buffer };
  /** False for a command that opens no ports, so that their security settings are not required. */
  readonly opensPorts?: boolean;
};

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
  const { environment = {}, secretVariables = environment, opensPorts = true } = input;
  const { properties } = input;
  const file = properties?.file;
  const fromFile = parseFile(properties, issues);
  const overrides = [...environmentEntries(environment), ...flagEntries(input.flags ?? {})];
  const startupFiles = new Map(
    properties && [[properties.file, properties.bytes ?? Buffer.from(properties.text)]],
  );
  const readFile = readOnce(startupFiles);
  // Later sources override earlier ones. Overridden values are validated too, so that removing an
  // override cannot reveal an error.
  const serverEntries = [...fromFile, ...overrides].filter(({ name }) => !isClientSetting(name));
  for (const entry of serverEntries) {
    if (issues.length >= ISSUES_MAX) {
      const reason = `stopped after ${ISSUES_MAX} errors. Check that it is the right file.`;
      throw new ConfigError([
        ...issues,
        { key: 'Too many errors', location: entry.location, actual: null, reason },
      ]);
    }
    if (isSettingName(entry.name)) entries.set(entry.name, parseEntry(entry, entry.name, issues));
    else if (!isIgnoredSetting(entry.name))
      issues.push({ ...describeUnknownSetting(entry), location: entry.location, actual: null });
    else if (!reportJoinedSetting(entry, issues)) ignored.set(entry.name, entry);
  }
  issues.push(...clearedSettingIssues(serverEntries));
  const expandWith = (read: ReadFile) => (text: string) =>
    expandReferences(text, secretVariables, (name) => ignored.get(name)?.text, read);
  for (const [name, entry] of entries) {
    if (isSecret(name))
      entries.set(name, parseWithReferences(entry, name, expandWith(readFile), issues));
  }
  const isClientEntry = ({ name }: Entry) => isClientSetting(name);
  const clientFile = fromFile.some(isClientEntry) ? file : undefined;
  const upstream = resolveUpstreamSecurity(
    {
      readOverrides: (read) =>
        [...readServerFile(clientFile, read), ...overrides].filter(isClientEntry),
      entries,
      ignored,
      environment: secretVariables,
      readFile,
    },
    issues,
  );
  for (const [name, entry] of upstream.parsed) entries.set(name, entry);
  const values = resolveValues(entries);
  issues.push(...conflictIssues(values, entries));
  if (values.store === 'level') issues.push(...dataDirSyntaxIssues(entries.get('data.dir')));
  if (opensPorts) issues.push(...securityIssues(values, entries, ignored));
  if (issues.length > 0) throw new ConfigError(issues);
  const config = buildConfig(values, {
    sourceOf: (name) => entries.get(name)?.source ?? 'default',
    file,
    upstreamSecurity: upstream.security,
    secrets: createSecretSource({
      file,
      overrides,
      expandWith,
      readAtStartup: (path) => startupFiles.get(path) ?? readBounded(path),
    }),
  });
  const problem = opensPorts ? gatewayProblem(config) : undefined;
  if (problem !== undefined) {
    const { key = problem.name, location = 'default' } = entries.get(problem.name) ?? {};
    throw new ConfigError([{ key, location, actual: null, reason: problem.reason }]);
  }
  const warnings = [
    ...ignoredSettingWarnings([...ignored.values()]),
    ...[...entries]
      .filter(([name]) => !isSecret(name))
      .flatMap(([, entry]) =>
        syntaxHints(entry).map((hint) => `Check ${entry.key} (${entry.location}): ${hint}`),
      ),
    ...ineffectiveSettingWarnings(config),
    ...upstream.warnings,
    ...exposureWarnings(config),
  ];
  return { config, warnings };
}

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

function* securityIssues(
  values: SettingValues,
  entries: ReadonlyMap<string, ParsedEntry>,
  ignored: ReadonlyMap<string, Entry>,
): Iterable<ConfigIssue> {
  for (const [name, reason] of securityProblems(values, ignored)) {
    // An invalid value has been reported already, and must not also be reported as missing.
    if (entries.has(name) && entries.get(name)?.parsed === undefined) continue;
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
