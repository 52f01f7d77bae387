import { readClientFile } from './client-file.ts';
import { UPSTREAM_PREFIX } from './client-settings.ts';
import { expandReferences } from './config-providers.ts';
import type { SettingName } from './definitions.ts';
import type { Entry, Environment } from './entries.ts';
import { type ParsedEntry, parseWithReferences } from './parse-entry.ts';
import type { ConfigIssue } from './resolve.ts';
import { resolveClientSecurity } from './resolve-client-security.ts';

const SERVERS = 'upstream.bootstrap.servers';

export type UpstreamSecurityInput = {
  /** The `upstream.*` security settings, in rising order of precedence. */
  readonly overrides: readonly Entry[];
  /** All other settings. */
  readonly entries: ReadonlyMap<SettingName, ParsedEntry>;
  /** The ignored Kafka settings, which may declare config providers. */
  readonly ignored: ReadonlyMap<string, Entry>;
  readonly environment: Environment;
};

/** Combines the file in `upstream.config` with the settings that override it. */
export function resolveUpstreamSecurity(
  { overrides, entries, ignored, environment }: UpstreamSecurityInput,
  issues: ConfigIssue[],
) {
  const file = entries.get('upstream.config')?.parsed?.value?.toString();
  const fromFile = file === undefined ? [] : readUpstreamFile(file, issues);
  const findInFile = (property: string) => fromFile.find(({ key }) => key === property);
  const expand = (text: string) =>
    expandReferences(text, environment, (name) => (findInFile(name) ?? ignored.get(name))?.text);
  const nameOf = (property: string) => {
    const setting = UPSTREAM_PREFIX + property;
    const override = overrides.findLast(({ name }) => name === setting);
    return override?.key ?? (file === undefined ? setting : `${property} in ${file}`);
  };
  const resolved = resolveClientSecurity(
    { entries: [...fromFile, ...overrides], expand, nameOf },
    issues,
  );
  const parsed = new Map<SettingName, ParsedEntry>(resolved.parsed);
  if (entries.has(SERVERS)) return { ...resolved, parsed };

  const servers = findInFile('bootstrap.servers');
  if (servers?.text.trim()) {
    // The Java client ignores a listener name in front of an address.
    const expandAddresses = (text: string) => expand(text).replace(/\w+:\/\//g, '');
    parsed.set(SERVERS, parseWithReferences(servers, SERVERS, expandAddresses, issues));
  } else if (fromFile.length > 0 || resolved.security.protocol !== 'PLAINTEXT') {
    const expected = "the cluster's addresses, because the connections to it are configured";
    issues.push({ key: SERVERS, location: 'not set', actual: null, expected });
  }
  return { ...resolved, parsed };
}

/** An empty file is rejected, because it usually means that a template or a mount has failed. */
function readUpstreamFile(file: string, issues: ConfigIssue[]): readonly Entry[] {
  const location = 'upstream.config';
  const earlierIssues = issues.length;
  const entries = readClientFile(file, location, issues);
  if (entries.length === 0 && issues.length === earlierIssues) {
    issues.push({
      key: file,
      location,
      actual: null,
      detail: 'the file is empty',
      expected: 'client properties',
    });
  }
  return entries;
}
