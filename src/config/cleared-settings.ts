/**
 * Finds security settings that are probably cleared by accident. Compose and `-e X=$X` pass an empty
 * variable if the outer one is unset, and a key that is repeated further down a file is easy to miss.
 */

import type { ConfigIssue } from './config-error.ts';
import { isSettingName, settingsByName } from './definitions.ts';
import type { Entry } from './entries.ts';
import { listenerSecuritySettings } from './settings/listener-security.ts';
import { upstreamSecuritySettings } from './settings/upstream-security.ts';

/** The two `previous` secrets are not listed, because clearing them is the last step of a rotation. */
const SECURITY_SETTINGS = new Set([
  ...Object.keys(listenerSecuritySettings),
  ...Object.keys(upstreamSecuritySettings),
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
    if (effective === undefined || !isOff(effective.text) || !isSettingName(name)) continue;
    // An invalid value has an issue of its own.
    if (settingsByName[name].parse(effective.text.trim()) === undefined) continue;
    const reason =
      effective.source === 'environment'
        ? emptyVariableReason(effective, occurrences)
        : repeatedKeyReason(effective);
    if (reason !== undefined)
      yield { key: effective.key, location: effective.location, actual: null, reason };
  }
}

function emptyVariableReason({ name, text }: Entry, all: readonly Entry[]): string | undefined {
  const cleared = all.findLast((entry) => !isOff(entry.text));
  if (text.trim() !== '' || cleared === undefined) return undefined;
  return `the variable is empty, which would clear ${cleared.key} (${cleared.location}). Give the variable a value, or unset it. To clear the setting, use "--set ${name}=".`;
}

function repeatedKeyReason({ property }: Entry): string | undefined {
  let earlier = property?.replaces;
  while (earlier !== undefined && isOff(earlier.value)) earlier = earlier.replaces;
  if (earlier === undefined) return undefined;
  return `the key is repeated, which would clear the security setting on line ${earlier.line}. Remove one of the lines.`;
}

function isOff(text: string): boolean {
  return /^(|none|plaintext)$/i.test(text.trim());
}
