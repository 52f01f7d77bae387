import { type Command, Option } from 'commander';
import { ADMIN_CA_VARIABLE, environmentKey } from '../config/entries.ts';
import { decodeText, decodeWholeText } from '../lib/decode-text.ts';
import { describeFileError } from '../lib/file-errors.ts';
import { readBounded } from '../lib/read-bounded.ts';
import { Secret } from '../lib/secret.ts';
import { CommandError, type CommandIo, EXIT_USAGE } from './command-io.ts';
import type { AdminEndpoint } from './fetch-admin.ts';

/** The server reads `admin.token` from the same variable. */
const TOKEN_VARIABLE = environmentKey('admin.token');

export type CredentialFlags = { readonly adminTokenFile?: string; readonly adminCa?: string };

/** Adds the token and CA options to every command that has `--admin`. */
export function addAdminCredentialOptions(command: Command): void {
  if (command.options.some((option) => option.name() === 'admin')) {
    command
      .addOption(adminTokenOption())
      .option(
        '--admin-ca <file>',
        `use HTTPS and trust the PEM certificates in this file (default: ${ADMIN_CA_VARIABLE})`,
      );
  }
  for (const subcommand of command.commands) addAdminCredentialOptions(subcommand);
}

/** Attaches the token and the trusted certificates to the value of `--admin`. */
export function applyAdminCredentials(
  command: Command,
  environment: CommandIo['environment'],
): void {
  const { admin, ...flags } = command.opts<CredentialFlags & { readonly admin?: AdminEndpoint }>();
  if (admin === undefined) return;
  const endpoint = withCredentials(admin, flags, environment);
  command.setOptionValueWithSource('admin', endpoint, command.getOptionValueSource('admin'));
}

export function withCredentials(
  admin: AdminEndpoint,
  flags: CredentialFlags,
  environment: CommandIo['environment'],
): AdminEndpoint {
  const { adminTokenFile, adminCa = environment[ADMIN_CA_VARIABLE] || undefined } = flags;
  const token = readAdminToken(adminTokenFile, environment);
  return {
    ...admin,
    ...(token !== undefined && { token }),
    ...(adminCa !== undefined && { tls: { ca: read(adminCa, '--admin-ca', decodeText) } }),
  };
}

export function adminTokenOption(): Option {
  return new Option(
    '--admin-token-file <file>',
    `file with the admin API's token (default: the token in ${TOKEN_VARIABLE})`,
  );
}

export function readAdminToken(
  file: string | undefined,
  environment: CommandIo['environment'],
): Secret | undefined {
  const text =
    file === undefined
      ? environment[TOKEN_VARIABLE] || undefined
      : read(file, '--admin-token-file', decodeWholeText);
  if (text === undefined) return undefined;
  if (/^[!-~]+$/.test(text.trim())) return new Secret(text.trim());
  throw new CommandError(
    `Invalid admin token: expected one line of ASCII characters without spaces (--admin-token-file or ${TOKEN_VARIABLE})`,
    { exitCode: EXIT_USAGE },
  );
}

/** The error omits the path, in case the token itself was given in its place. */
function read(path: string, flag: string, decode: (bytes: Buffer) => string): string {
  try {
    return decode(readBounded(path));
  } catch (error) {
    throw new CommandError(`Cannot read the file given by ${flag}: ${describeFileError(error)}`, {
      exitCode: EXIT_USAGE,
    });
  }
}
