import { Secret } from '../lib/secret.ts';
import {
  type ClientSecurity,
  PLAINTEXT,
  SECURITY_PROTOCOLS,
} from '../security/client/client-security.ts';
import { createClientSecurity } from '../security/client/create-security.ts';
import { PropertyError } from '../security/client/errors.ts';
import { reloadingSecurity } from '../security/client/reloading-security.ts';
import type { ReadFile } from '../security/reloading-files.ts';
import { clearedSettingIssues } from './cleared-settings.ts';
import { clientFileWarnings } from './client-file.ts';
import { ConfigError, type ConfigIssue } from './config-error.ts';
import type { Entry } from './entries.ts';
import { type Expand, type ParsedEntry, parseWithReferences } from './parse-entry.ts';
import {
  type ClientSettingName,
  isClientSetting,
  UPSTREAM_PREFIX,
} from './settings/upstream-security.ts';

export type ClientSecurityInput = {
  /** The last entry with a name wins. Entries that do not concern security are ignored. */
  readonly entries: readonly Entry[];
  readonly expand: Expand;
  /** Tells the user where to set a property. */
  readonly nameOf: (property: string) => string;
};

/** Reads the entries from their sources, and adds the errors in those sources to `issues`. */
export type ReadClientInput = (read: ReadFile, issues: ConfigIssue[]) => ClientSecurityInput;

/**
 * Validates client properties and loads their stores. The credentials follow the files that they
 * came from. Discard the result if issues are added.
 *
 * @param readFile Must return the same contents each time.
 */
export function resolveClientSecurity(
  readInput: ReadClientInput,
  readFile: ReadFile,
  issues: ConfigIssue[],
) {
  const input = readInput(readFile, issues);
  const resolved = { ...resolveInput(input, readFile, issues), input };
  if (issues.length > 0 || resolved.security.protocol === 'PLAINTEXT') return resolved;
  const reload = (read: ReadFile): ClientSecurity => {
    const found: ConfigIssue[] = [];
    const { security } = resolveInput(readInput(read, found), read, found);
    if (found.length > 0) throw new ConfigError(found.slice(0, 1));
    return security;
  };
  return { ...resolved, security: reloadingSecurity(reload, readFile) };
}

function resolveInput(
  { entries, expand, nameOf }: ClientSecurityInput,
  readFile: ReadFile,
  issues: ConfigIssue[],
) {
  const parsed = new Map<ClientSettingName, ParsedEntry>();
  for (const [name, entry] of new Map(entries.map((entry) => [entry.name, entry]))) {
    if (isClientSetting(name)) parsed.set(name, parseWithReferences(entry, name, expand, issues));
  }
  issues.push(...clearedSettingIssues(entries.filter(({ name }) => isClientSetting(name))));
  const isValid = [...parsed.values()].every((entry) => entry.parsed !== undefined);
  const security = isValid ? load(parsed, nameOf, readFile, issues) : PLAINTEXT;
  const warnings = [...clientFileWarnings(entries)];
  if (parsed.size > 0 && !parsed.has('upstream.security.protocol')) {
    warnings.push(
      `The TLS and SASL settings have no effect, because ${nameOf('security.protocol')} is not set.`,
    );
  }
  if (security.tls?.verifiesHostName === false) {
    warnings.push(
      `The brokers' host names are not verified, because ${nameOf('ssl.endpoint.identification.algorithm')} is empty.`,
    );
  }
  return { security, parsed, warnings };
}

function load(
  entries: ReadonlyMap<string, ParsedEntry>,
  nameOf: ClientSecurityInput['nameOf'],
  readFile: ReadFile,
  issues: ConfigIssue[],
): ClientSecurity {
  const get = (property: string) => {
    const value = entries.get(UPSTREAM_PREFIX + property)?.parsed?.value;
    return value instanceof Secret ? value.reveal() : value?.toString();
  };
  const protocol = SECURITY_PROTOCOLS.find((name) => name === get('security.protocol'));
  try {
    return createClientSecurity(protocol ?? 'PLAINTEXT', { get, nameOf, readFile });
  } catch (error) {
    if (!(error instanceof PropertyError)) throw error;
    const { key = nameOf(error.property), location = 'not set' } =
      entries.get(UPSTREAM_PREFIX + error.property) ?? {};
    issues.push({ key, location, actual: null, reason: error.message });
    return PLAINTEXT;
  }
}
