import type { ReadFile } from '../security/reloading-files.ts';
import { readClientFile } from './client-file.ts';
import { expandReferences } from './config-providers.ts';
import type { SettingName } from './definitions.ts';
import type { Entry, Environment } from './entries.ts';
import { type ParsedEntry, parseWithReferences } from './parse-entry.ts';
import type { ConfigIssue } from './resolve.ts';
import { type ReadClientInput, resolveClientSecurity } from './resolve-client-security.ts';
import { UPSTREAM_PREFIX } from './settings/upstream-security.ts';

const SERVERS = 'upstream.bootstrap.servers';

export type UpstreamSecurityInput = {
  /** Returns the `upstream.*` security settings, in rising order of precedence. */
  readonly readOverrides: (read: ReadFile) => readonly Entry[];
  /** All other settings. */
  readonly entries: ReadonlyMap<SettingName, ParsedEntry>;
  /** The ignored Kafka settings, which may declare config providers. */
  readonly ignored: ReadonlyMap<string, Entry>;
  readonly environment: Environment;
  readonly readFile: ReadFile;
};

/** Combines the file in `upstream.config` with the settings that override it. */
export function resolveUpstreamSecurity(
  { readOverrides, entries, ignored, environment, readFile }: UpstreamSecurityInput,
  issues: ConfigIssue[],
) {
  const file = entries.get('upstream.config')?.parsed?.value?.toString();
  const readInput: ReadClientInput = (read, found) => {
    const overrides = readOverrides(read);
    const fromFile = file === undefined ? [] : readUpstreamFile(file, read, found);
    const textOf = (name: string) =>
      (fromFile.find(({ key }) => key === name) ?? ignored.get(name))?.text;
    return {
      entries: [...fromFile, ...overrides],
      expand: (text) => expandReferences(text, environment, textOf, read),
      nameOf(property) {
        const setting = UPSTREAM_PREFIX + property;
        const override = overrides.findLast(({ name }) => name === setting);
        return override?.key ?? (file === undefined ? setting : `${property} in ${file}`);
      },
    };
  };
  const { input, ...resolved } = resolveClientSecurity(readInput, readFile, issues);
  const parsed = new Map<SettingName, ParsedEntry>(resolved.parsed);
  const fromFile = input.entries.filter(({ source }) => source === 'upstream.config');
  const isConfigured = fromFile.length > 0 || resolved.security.protocol !== 'PLAINTEXT';
  const given = entries.get(SERVERS);
  if (given !== undefined) {
    if (isConfigured) reportEmptyServers(given, issues);
    return { ...resolved, parsed };
  }

  const servers = fromFile.find(({ key }) => key === 'bootstrap.servers');
  if (servers?.text.trim()) {
    // The Java client ignores a listener name in front of an address.
    const expandAddresses = (text: string) => input.expand(text).replace(/\w+:\/\//g, '');
    parsed.set(SERVERS, parseWithReferences(servers, SERVERS, expandAddresses, issues));
  } else if (isConfigured) {
    const expected = "the cluster's addresses, because the connections to it are configured";
    issues.push({ key: SERVERS, location: 'not set', actual: null, expected });
  }
  return { ...resolved, parsed };
}

/** An empty value is usually an unset variable, so only `--set` may turn a gateway off with one. */
function reportEmptyServers({ key, location, text, source }: Entry, issues: ConfigIssue[]): void {
  if (text.trim() !== '' || source === 'flag') return;
  // An entry that clears an earlier one has been reported already.
  if (issues.some((issue) => issue.key === key && issue.location === location)) return;
  const reason = `the value is empty, so Headgate would run standalone although the connections to a cluster are configured. Give it the cluster's addresses, or remove it. To run standalone, use "--set ${SERVERS}=".`;
  issues.push({ key, location, actual: null, reason });
}

/** An empty file is rejected, because it usually means that a template or a mount has failed. */
function readUpstreamFile(file: string, read: ReadFile, issues: ConfigIssue[]): readonly Entry[] {
  const location = 'upstream.config';
  const earlierIssues = issues.length;
  const entries = readClientFile(file, location, read, issues);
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
