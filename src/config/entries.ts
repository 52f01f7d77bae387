/** Reads unvalidated settings from each configuration source. */

import type { ConfigSource } from './config.ts';
import { settingNames } from './definitions.ts';
import { ignoredSettings } from './ignored-settings.ts';
import { type Property, parseProperties } from './properties.ts';

/** One occurrence of a setting. `name` is its canonical name and `key` is the user's spelling. */
export type Entry = {
  readonly name: string;
  readonly key: string;
  readonly text: string;
  readonly source: ConfigSource;
  readonly location: string;
  /** The path of the entry's file, if it comes from one. */
  readonly file?: string;
  /** How the entry was written, if it comes from a file. */
  readonly property?: Property;
};

export type Flags = Readonly<Record<string, string>> | readonly (readonly [string, string])[];
export type Environment = Readonly<Record<string, string | undefined>>;

/** @throws {PropertiesError} If the text has a syntax error. */
export function fileEntries(file: string, text: string): readonly Required<Entry>[] {
  return [...parseProperties(text)].map(([name, property]) => ({
    name,
    key: name,
    text: property.value,
    source: 'file',
    location: `${file}, line ${property.line}`,
    file,
    property,
  }));
}

const ENVIRONMENT_PREFIX = 'HEADGATE_';

/**
 * The environment variables that give CLI commands their server addresses. They are not settings.
 */
export const ADDRESS_VARIABLES = { admin: 'HEADGATE_ADMIN', bootstrap: 'HEADGATE_BOOTSTRAP' };

/** Names the file with the authorities that CLI commands trust for the admin API. */
export const ADMIN_CA_VARIABLE = 'HEADGATE_ADMIN_CA';

export function environmentKey(name: string): string {
  return ENVIRONMENT_PREFIX + name.toUpperCase().replaceAll('.', '_');
}

const nameByEnvironmentKey = new Map<string, string>(
  [...ignoredSettings, ...settingNames].map((name) => [environmentKey(name), name]),
);

export function* environmentEntries(environment: Environment): Iterable<Entry> {
  for (const [key, text] of Object.entries(environment)) {
    if (!key.startsWith(ENVIRONMENT_PREFIX) || text === undefined) continue;
    if (isServiceLink(key, text) || Object.values(ADDRESS_VARIABLES).includes(key)) continue;
    if (key === ADMIN_CA_VARIABLE) continue;
    const guess = key.slice(ENVIRONMENT_PREFIX.length).toLowerCase().replaceAll('_', '.');
    const name = nameByEnvironmentKey.get(key) ?? guess;
    yield { name, key, text, source: 'environment', location: 'environment' };
  }
}

/**
 * Whether a variable is one that Kubernetes injects for a Service named `headgate` or `headgate-*`.
 * Such variables have the `HEADGATE_` prefix but are not settings.
 */
function isServiceLink(key: string, text: string): boolean {
  return (
    /_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?$/.test(key) ||
    (key.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(text))
  );
}

export function* flagEntries(flags: Flags): Iterable<Entry> {
  const entries = Symbol.iterator in flags ? flags : Object.entries(flags);
  for (const [name, text] of entries) {
    yield { name, key: name, text, source: 'flag', location: 'command line' };
  }
}
