/**
 * Finds security settings that are probably cleared by accident. Compose and `-e X=$X` pass an empty
 * variable if the outer one is unset, and a key that is repeated further down a file is easy to miss.
 */

import type { ConfigIssue } from './config-error.ts';
import { isSettingName, type SettingName, settingsByName } from './definitions.ts';
import type { Entry } from './entries.ts';
import { listenerSecuritySettings } from './settings/listener-security.ts';
import { upstreamSecuritySettings } from './settings/upstream-security.ts';

/** The two `previous` secrets are not listed, because clearing them is the last step of a rotation. */
const SECURITY_SETTINGS = new Set([
  ...Object.keys(listenerSecuritySettings),
  ...Object.keys(upstreamSecuritySettings),
  // Without it, the server runs standalone, and the cluster no longer authenticates its clients.
  'upstream.bootstrap.servers',
  'gateway.client.keys.dir',
  'ha.peer.secret',
  'admin.allowed.hosts',
  'admin.token',
  'admin.read.token',
  'admin.ssl.certificate.location',
  'admin.ssl.key.location',
  'admin.ssl.key.password',
]);

/** @param entries In rising order of precedence. */
export function* clearedSettingIssues(entries: readonly Entry[]): Iterable<ConfigIssue> {
  const candidates = entries.filter(({ name }) => SECURITY_SETTINGS.has(name));
  for (const [name, occurrences] of Map.groupBy(candidates, (entry) => entry.name)) {
    const effective = occurrences.at(-1);
    if (effective === undefined || !isSettingName(name)) continue;
    // An invalid value has an issue of its own.
    if (settingsByName[name].parse(effective.text.trim()) === undefined) continue;
    const isEmptyVariable = effective.source === 'environment' && effective.text.trim() === '';
    const issue = isEmptyVariable
      ? (emptyVariableIssue(name, effective, occurrences) ?? repeatedKeyIssue(occurrences.at(-2)))
      : repeatedKeyIssue(effective);
    if (issue !== undefined) yield issue;
  }
}

/** Refuses an empty variable if a file or the setting's default gives a protection. */
function emptyVariableIssue(
  name: SettingName,
  { key, location }: Entry,
  all: readonly Entry[],
): ConfigIssue | undefined {
  const cleared = all.findLast(({ text }) => strength(text) > 0) ?? protectingDefault(name);
  if (cleared === undefined) return undefined;
  const reason = `the variable is empty, which would clear ${cleared.key} (${cleared.location}). Give the variable a value, or unset it. To clear the setting, use "--set ${name}=".`;
  return { key, location, actual: null, reason };
}

/** Describes the setting's default if that is a protection, such as the check of host names. */
function protectingDefault(name: SettingName): Pick<Entry, 'key' | 'location'> | undefined {
  const value = settingsByName[name].defaultFor('kip');
  if (typeof value !== 'string' || strength(value) === 0) return undefined;
  return { key: name, location: `by default "${value}"` };
}

function repeatedKeyIssue(entry: Entry | undefined): ConfigIssue | undefined {
  if (entry === undefined) return undefined;
  const { key, location, text, property } = entry;
  let earlier = property?.replaces;
  while (earlier !== undefined && strength(earlier.value) <= strength(text))
    earlier = earlier.replaces;
  if (earlier === undefined) return undefined;
  const reason = `the key is repeated, which would clear the security setting on line ${earlier.line}. Remove one of the lines.`;
  return { key, location, actual: null, reason };
}

/** Ranks a value by its protection. `requested` admits a client without a certificate. */
function strength(text: string): number {
  const value = text.trim().toLowerCase();
  if (['', 'none', 'plaintext'].includes(value)) return 0;
  return value === 'requested' ? 1 : 2;
}
