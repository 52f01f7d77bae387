/** The security settings of the CLI and of the library client. */

import type { ClientSecurity } from '../security/client/client-security.ts';
import { readOnce } from '../security/reloading-files.ts';
import { readClientFile } from './client-file.ts';
import { expandReferences } from './config-providers.ts';
import type { Entry, Environment } from './entries.ts';
import { ConfigError, type ConfigIssue } from './resolve.ts';
import { type ReadClientInput, resolveClientSecurity } from './resolve-client-security.ts';
import { UPSTREAM_PREFIX } from './settings/upstream-security.ts';

type Properties = Readonly<Record<string, string | undefined>>;

export type ClientPropertiesInput = {
  readonly file?: string | undefined;
  /** Java client properties, which override those in the file. */
  readonly properties?: Properties;
  readonly environment?: Environment;
  /** The name of the option that gave the file, for messages. */
  readonly fileOption?: string;
};

/** @throws {ConfigError} */
export function loadClientProperties({
  file,
  properties = {},
  environment = process.env,
  fileOption = 'configFile',
}: ClientPropertiesInput): {
  readonly security: ClientSecurity;
  readonly warnings: readonly string[];
} {
  const issues: ConfigIssue[] = [];
  const overrides = Object.entries(properties).flatMap(([key, text]): Entry[] =>
    text === undefined
      ? []
      : [{ name: UPSTREAM_PREFIX + key, key, text, source: 'flag', location: 'security option' }],
  );
  const nameOf = (property: string) =>
    file === undefined || property in properties ? property : `${property} in ${file}`;
  const readInput: ReadClientInput = (read, found) => {
    const fromFile = file === undefined ? [] : readClientFile(file, fileOption, read, found);
    const entries = [...fromFile, ...overrides];
    const textOf = (name: string) => entries.find(({ key }) => key === name)?.text;
    return { entries, nameOf, expand: (text) => expandReferences(text, environment, textOf, read) };
  };
  const { security, warnings } = resolveClientSecurity(readInput, readOnce(), issues);
  if (issues.length > 0) throw new ConfigError(issues);
  return { security, warnings };
}
