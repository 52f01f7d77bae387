import type { Config } from '../config/config.ts';
import { ConfigError, type ConfigIssue, resolveConfig } from '../config/resolve.ts';
import { decodeText } from '../lib/decode-text.ts';
import { describeFileError } from '../lib/file-errors.ts';
import { readBounded } from '../lib/read-bounded.ts';
import type { CommandIo } from './command-io.ts';

/** The unparsed configuration flags of `serve` and `config`. */
export type ConfigFlags = {
  readonly config?: string;
  readonly set?: readonly string[];
  readonly host?: string;
  readonly port?: string;
  readonly adminPort?: string;
  readonly dataDir?: string;
  readonly upstream?: string;
  readonly upstreamConfig?: string;
  readonly failFast?: boolean;
};

/**
 * Loads the configuration from flags, the environment and the properties file. A dedicated flag
 * such as `--port` overrides `--set`.
 *
 * @throws {ConfigError} With every error found, including an unreadable file.
 */
export function loadConfig(
  flags: ConfigFlags,
  io: Pick<CommandIo, 'environment'>,
  { opensPorts = true } = {},
): { readonly config: Config; readonly warnings: readonly string[] } {
  const issues: ConfigIssue[] = [];
  const properties = readProperties(flags.config, issues);
  // An empty flag is usually an unset shell variable. It would mean a server without the cluster's
  // authentication, or connections without TLS and SASL.
  for (const [key, value, expected] of [
    ['--upstream', flags.upstream, "the cluster's addresses"],
    ['--upstream-config', flags.upstreamConfig, 'a file path'],
  ] as const) {
    if (value?.trim() === '') issues.push({ key, location: 'command line', actual: '', expected });
  }
  const input = {
    flags: [...parseSetFlags(flags.set ?? [], issues), ...dedicatedFlags(flags)],
    environment: io.environment,
    opensPorts,
    ...(properties === undefined ? {} : { properties }),
  };
  try {
    const resolved = resolveConfig(input);
    if (issues.length > 0) throw new ConfigError(issues);
    return resolved;
  } catch (error) {
    if (!(error instanceof ConfigError) || error.issues === issues) throw error;
    throw new ConfigError([...issues, ...error.issues]);
  }
}

function readProperties(file: string | undefined, issues: ConfigIssue[]) {
  if (file === undefined) return undefined;
  try {
    const bytes = readBounded(file);
    return { file, text: decodeText(bytes), bytes };
  } catch (error) {
    issues.push({
      key: `Cannot read ${file}`,
      location: '--config',
      actual: null,
      reason: describeFileError(error),
    });
    return undefined;
  }
}

function parseSetFlags(
  texts: readonly string[],
  issues: ConfigIssue[],
): readonly (readonly [string, string])[] {
  const entries: [string, string][] = [];
  for (const [index, text] of texts.entries()) {
    const separator = text.indexOf('=');
    if (separator > 0) entries.push([text.slice(0, separator).trim(), text.slice(separator + 1)]);
    else
      issues.push({
        key: '--set',
        location: `command line, occurrence ${index + 1}`,
        actual: null,
        expected: 'key=value',
      });
  }
  return entries;
}

function dedicatedFlags(flags: ConfigFlags): readonly (readonly [string, string])[] {
  const named: readonly (readonly [string, string | undefined])[] = [
    ['host', flags.host],
    ['port', flags.port],
    ['admin.port', flags.adminPort],
    ['data.dir', flags.dataDir],
    ['upstream.bootstrap.servers', flags.upstream],
    ['upstream.config', flags.upstreamConfig],
    ['upstream.fail.fast', flags.failFast === true ? 'true' : undefined],
  ];
  return named.flatMap(([key, value]) => (value === undefined ? [] : [[key, value]]));
}
