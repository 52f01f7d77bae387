/** Describes unknown and ignored settings. Their values may be secrets and are never included. */

import { groupConfigs } from '../../machines/config/group-configs.ts';
import { hasInvalidBytes } from '../lib/decode-text.ts';
import { isSettingName, type SettingName, settingNames } from './definitions.ts';
import { type Entry, environmentKey } from './entries.ts';
import { ignoredSettings } from './ignored-settings.ts';
import { nearestName } from './nearest-name.ts';
import { PROPERTY_NOT_UTF8 } from './properties.ts';
import { looksLikeSetting } from './secrets.ts';

/** Two-segment prefixes that several settings share, such as `group.streams.`. */
const commonPrefixes: readonly string[] = [
  ...new Set(settingNames.flatMap((name) => /^.+?\..+?\./.exec(name) ?? [])),
].filter((prefix) => settingNames.filter((name) => name.startsWith(prefix)).length > 1);

/** The Headgate settings that take the place of ignored Kafka settings. */
const REPLACEMENTS = new Map<string, readonly SettingName[]>([
  ['listeners', ['host', 'port']],
  ['advertised.listeners', ['advertised.host', 'advertised.port']],
  ['log.dir', ['data.dir']],
  ['log.dirs', ['data.dir']],
  ['broker.id', ['node.id']],
  ['max.connections', ['connections.max']],
  ['connections.max.idle.ms', ['connection.idle.ms']],
  ['ssl.keystore.location', ['ssl.certificate.location', 'ssl.key.location']],
  ['ssl.keystore.certificate.chain', ['ssl.certificate.location']],
  ['ssl.keystore.key', ['ssl.key.location']],
  ['ssl.truststore.location', ['ssl.ca.location']],
  ['ssl.truststore.certificates', ['ssl.ca.location']],
]);

export function describeUnknownSetting(entry: Entry): {
  readonly key: string;
  readonly reason: string;
} {
  const { key, name } = entry;
  if (hasInvalidBytes(key)) return { key: 'Unrecognized entry', reason: PROPERTY_NOT_UTF8 };
  const groupConfig = groupConfigs.get(name);
  if (groupConfig !== undefined) {
    const { brokerConfig } = groupConfig;
    const brokerHint = isSettingName(brokerConfig) ? `, or set ${brokerConfig} for all groups` : '';
    const reason = `this is a per-group setting. Use "headgate groups config GROUP --set"${brokerHint}.`;
    return { key, reason };
  }
  if (isKeyPrintable(entry)) return { key, reason: `unknown setting${formatSuggestion(entry)}` };
  return {
    key: 'Unrecognized entry',
    reason: `expected a known setting as key=value (the text is not shown because it may be part of a secret)${formatSuggestion(entry)}`,
  };
}

/** Returns one warning that lists the ignored settings, or none if there are none. */
export function ignoredSettingWarnings(entries: readonly Entry[]): readonly string[] {
  if (entries.length === 0) return [];
  const names = entries.map((entry) => {
    if (!isKeyPrintable(entry)) return `an entry (${entry.location})`;
    const replacements = REPLACEMENTS.get(entry.name)?.map((name) => spellLike(entry, name));
    return replacements === undefined
      ? entry.key
      : `${entry.key} (use ${replacements.join(' and ')})`;
  });
  return [`Ignoring Kafka settings that do not apply to Headgate: ${names.sort().join(', ')}`];
}

/** Whether a key is safe to show in a message, because it cannot be a fragment of a secret. */
function isKeyPrintable({ key, text, source, property }: Entry): boolean {
  if (source === 'environment' || ignoredSettings.includes(key)) return true;
  if (!looksLikeSetting(key, text)) return false;
  if (property === undefined) return true;
  // Any line of a file parses as a key and a value, so require a closer resemblance to a setting.
  const isDottedAssignment = /^[a-z]+\.[\w.-]+\s*=/.test(property.raw);
  return isDottedAssignment || nearestName(key, settingNames) !== undefined;
}

function formatSuggestion(entry: Entry): string {
  const { name } = entry;
  const nearest = nearestName(name, settingNames) ?? nearestName(name, ignoredSettings);
  if (nearest !== undefined) return `. Did you mean ${spellLike(entry, nearest)}?`;
  const prefix = nearestName(/^.+?\..+?\./.exec(name)?.[0] ?? '', commonPrefixes);
  return prefix === undefined
    ? ''
    : `. Did you mean a name that starts with "${spellLike(entry, prefix)}"?`;
}

function spellLike({ source }: Entry, name: string): string {
  return source === 'environment' ? environmentKey(name) : name;
}
