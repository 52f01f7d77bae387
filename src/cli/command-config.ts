import { type Command, Option } from 'commander';
import { loadClientProperties } from '../config/client-properties.ts';
import { type ClientSecurity, PLAINTEXT } from '../security/client/client-security.ts';
import type { CommandIo } from './command-io.ts';

const FLAG = '--command-config';

export const WITHOUT_COMMAND_CONFIG: ClientSecurity = {
  ...PLAINTEXT,
  nameOf: (property) => `${property} in a ${FLAG} file`,
};

export function commandConfigOption(): Option {
  return new Option(`${FLAG} <file>`, 'Java client properties file with TLS and SASL settings');
}

/**
 * Loads the file given with `--command-config`, and passes it to the action as `security`.
 *
 * @throws {ConfigError}
 */
export function applyCommandConfig(command: Command, { environment, err }: CommandIo): void {
  const file: string | undefined = command.getOptionValue('commandConfig');
  if (file === undefined) return;
  const { security, warnings } = loadClientProperties({ file, environment, fileOption: FLAG });
  for (const warning of warnings) err(`${warning}\n`);
  command.setOptionValue('security', security);
}
