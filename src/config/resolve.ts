import { groupConfigs } from '../../machines/config/group-configs.ts';
import type { Profile } from '../../machines/model/profile.ts';
import { buildConfig, type Config, type ConfigSource } from './config.ts';
import {
  isSettingName,
  rows,
  type SettingName,
  type SettingValues,
  settingNames,
} from './definitions.ts';
import { foreignNames, isForeignName } from './foreign-names.ts';
import { nearestName } from './nearest-name.ts';
import { PropertiesError, parseProperties } from './properties.ts';
import { contradictionsIn } from './relations.ts';

export type ConfigInput = {
  /** Command-line values by setting name. If a name is repeated, the last value wins. */
  readonly flags?: Readonly<Record<string, string>> | readonly (readonly [string, string])[];
  /** Only variables that start with `HEADGATE_` are read. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
  /** The contents of a properties file, and its path. */
  readonly properties?: { readonly file: string; readonly text: string };
};

/** One error in the configuration. */
export type ConfigFault = {
  /** The setting's name as the user wrote it. */
  readonly key: string;
  /** `command line`, `environment`, `default` or the path of the properties file. */
  readonly where: string;
  /** Null if the error does not concern a value. */
  readonly seen: string | null;
} & (
  | {
      /** Completes the phrase "expected ...". */
      readonly wanted: string;
      /** Identifies the invalid part of the value. */
      readonly wrongPart?: string | undefined;
    }
  | {
      /** Describes an error that a different value would not fix. */
      readonly reason: string;
    }
);

/** An invalid configuration. The message has one line per issue. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';
  readonly faults: readonly ConfigFault[];
  constructor(faults: readonly ConfigFault[]) {
    super(faults.map(faultText).join('\n'));
    this.faults = faults;
  }
}

export function faultText(fault: ConfigFault): string {
  const { key, where, seen } = fault;
  const value = seen === null ? '' : ` = ${JSON.stringify(seen)}`;
  return `${key}${value} (${where}): ${'reason' in fault ? fault.reason : wantedText(fault)}`;
}

function wantedText({
  wanted,
  wrongPart,
}: Pick<Extract<ConfigFault, { wanted: string }>, 'wanted' | 'wrongPart'>): string {
  return wrongPart === undefined ? `expected ${wanted}` : `${wrongPart}; expected ${wanted}`;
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
  const faults: ConfigFault[] = [];
  const foreign = new Set<string>();
  const found = new Map<SettingName, Entry>();
  // Later sources override earlier ones. Overridden values are validated too, so that removing an
  // override cannot reveal an error.
  for (const entry of [
    ...fileEntries(input.properties, faults),
    ...environmentEntries(input.environment ?? {}),
    ...flagEntries(input.flags ?? {}),
  ]) {
    if (isSettingName(entry.name)) found.set(entry.name, checked(entry, entry.name, faults));
    else if (isForeignName(entry.name)) foreign.add(entry.key);
    else faults.push(unknownFault(entry));
  }
  const values = valuesFrom(found);
  faults.push(...contradictions(values, found));
  if (faults.length > 0) throw new ConfigError(faults);
  return {
    config: buildConfig(values, {
      sourceOf: (name) => found.get(name)?.source ?? 'default',
      file: input.properties?.file,
    }),
    warnings:
      foreign.size === 0
        ? []
        : [`Ignoring Kafka settings that do not apply to Headgate: ${sorted(foreign)}`],
  };
}

/** One occurrence of a setting. `name` is its canonical name and `key` is the user's spelling. */
type Entry = {
  readonly name: string;
  readonly key: string;
  readonly text: string;
  readonly source: ConfigSource;
  readonly where: string;
  /** Undefined before parsing, and if the text is invalid. */
  readonly parsed?: { readonly value: unknown } | undefined;
};

function* fileEntries(
  properties: ConfigInput['properties'],
  faults: ConfigFault[],
): Iterable<Entry> {
  if (properties === undefined) return;
  const { file, text } = properties;
  try {
    for (const [name, value] of parseProperties(text)) {
      yield { name, key: name, text: value, source: 'file', where: file };
    }
  } catch (error) {
    if (!(error instanceof PropertiesError)) throw error;
    const where = `${file}, line ${error.line}`;
    faults.push({ key: 'Syntax error', where, seen: null, reason: error.message });
  }
}

const PREFIX = 'HEADGATE_';

function environmentKey(name: string): string {
  return PREFIX + name.toUpperCase().replaceAll('.', '_');
}

const nameByEnvironmentKey = new Map<string, string>(
  [...foreignNames, ...settingNames].map((name) => [environmentKey(name), name]),
);

function* environmentEntries(
  environment: NonNullable<ConfigInput['environment']>,
): Iterable<Entry> {
  for (const [key, text] of Object.entries(environment)) {
    if (!key.startsWith(PREFIX) || text === undefined) continue;
    const guess = key.slice(PREFIX.length).toLowerCase().replaceAll('_', '.');
    const name = nameByEnvironmentKey.get(key) ?? guess;
    yield { name, key, text, source: 'environment', where: 'environment' };
  }
}

function* flagEntries(flags: NonNullable<ConfigInput['flags']>): Iterable<Entry> {
  const entries = Symbol.iterator in flags ? flags : Object.entries(flags);
  for (const [name, text] of entries) {
    yield { name, key: name, text, source: 'flag', where: 'command line' };
  }
}

function checked(entry: Entry, name: SettingName, faults: ConfigFault[]): Entry {
  const row = rows[name];
  const parsed = row.parse(entry.text.trim());
  if (parsed === undefined) {
    const { key, where, text } = entry;
    const unit = row.unit === undefined ? '' : ` (${row.unit})`;
    const wrongPart = row.wrongPart?.(text.trim());
    faults.push({ key, where, seen: text, wanted: row.allowed + unit, wrongPart });
  }
  return { ...entry, parsed };
}

/** Two-segment prefixes that several settings share, such as `group.streams.`. */
const families: readonly string[] = [
  ...new Set(settingNames.flatMap((name) => /^.+?\..+?\./.exec(name) ?? [])),
].filter((family) => settingNames.filter((name) => name.startsWith(family)).length > 1);

function unknownFault({ key, name, where, text, source }: Entry): ConfigFault {
  const ofGroups = groupConfigs.get(name);
  if (ofGroups !== undefined) {
    const { brokerConfig } = ofGroups;
    const forAll = isSettingName(brokerConfig) ? `, or set ${brokerConfig} for all groups` : '';
    const reason = `this is a per-group setting. Use "headgate groups config GROUP --set"${forAll}.`;
    return { key, where, seen: text, reason };
  }
  const written = source === 'environment' ? environmentKey : (known: string) => known;
  const nearest = nearestName(name, settingNames) ?? nearestName(name, foreignNames);
  const family = nearestName(/^.+?\..+?\./.exec(name)?.[0] ?? '', families);
  const hint =
    nearest !== undefined
      ? `. Did you mean ${written(nearest)}?`
      : family !== undefined
        ? `. Did you mean a name that starts with "${written(family)}"?`
        : '';
  return { key, where, seen: text, reason: `unknown setting${hint}` };
}

/**
 * Uses the default for unset and invalid values, so that validation can continue after an error.
 */
function valuesFrom(found: ReadonlyMap<SettingName, Entry>): SettingValues {
  const profile = (found.get('protocol.profile')?.parsed?.value ?? 'kip') as Profile;
  const values = settingNames.map((name) => {
    const parsed = found.get(name)?.parsed;
    return [name, parsed === undefined ? rows[name].defaultFor(profile) : parsed.value];
  });
  // The cast is safe because each value comes from the definition of its own setting.
  const resolved = Object.fromEntries(values) as SettingValues;
  return found.has(ASSIGNORS_KEY) ? resolved : withOwnAssignors(resolved);
}

const ASSIGNORS_KEY = 'group.streams.assignors';

/** Adds the custom assignors to the default value of `group.streams.assignors`. */
function withOwnAssignors(values: SettingValues): SettingValues {
  const own = values['assignors.modules']?.map(({ name }) => name) ?? [];
  return { ...values, [ASSIGNORS_KEY]: [...values[ASSIGNORS_KEY], ...own] };
}

function* contradictions(
  values: SettingValues,
  found: ReadonlyMap<SettingName, Entry>,
): Iterable<ConfigFault> {
  const isUnusable = (name: SettingName) => {
    const entry = found.get(name);
    return entry !== undefined && entry.parsed === undefined;
  };
  for (const { keys, seen, wanted, wrongPart } of contradictionsIn(values)) {
    if (keys.some(isUnusable)) continue;
    const [name] = keys;
    const entry = found.get(name);
    const [key, where] = [entry?.key ?? name, entry?.where ?? 'default'];
    yield { key, where, seen, wanted, wrongPart };
  }
}

function sorted(names: ReadonlySet<string>): string {
  return [...names].sort().join(', ');
}
