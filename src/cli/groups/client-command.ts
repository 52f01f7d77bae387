import { type Command, Option } from 'commander';
import type { AdminClient } from '../../client/admin.ts';
import { commandConfigOption } from '../command-config.ts';
import type { CommandIo } from '../command-io.ts';
import type { AdminEndpoint } from '../fetch-admin.ts';
import { adminOption, bootstrapOption, parseAdminAddress } from '../flags.ts';
import { type AddressFlags, connectToCoordinator, DEFAULT_BOOTSTRAP_TEXT } from './connect.ts';
import { withGroupSource } from './group-source.ts';

const BOOTSTRAP_HELP = `Kafka address of the coordinator (default: found through --admin, or ${DEFAULT_BOOTSTRAP_TEXT})`;

export type ClientFlags = AddressFlags & { readonly json?: true };

/** Adds a subcommand with the options of every command that uses the Kafka protocol. */
export function addClientCommand(parent: Command, usage: string, description: string): Command {
  return parent
    .command(usage)
    .description(description)
    .addOption(bootstrapOption(BOOTSTRAP_HELP))
    .addOption(optionalAdminOption())
    .addOption(commandConfigOption())
    .option('--json', 'print JSON instead of a table');
}

export async function withAdminClient<T>(
  flags: AddressFlags,
  action: (client: AdminClient) => Promise<T>,
): Promise<T> {
  const client = await connectToCoordinator(flags);
  try {
    return await action(client);
  } finally {
    client.close();
  }
}

export type AdminCommandFlags = AddressFlags & { readonly admin: AdminEndpoint };

/** Adds a subcommand that needs the admin API, whose address {@link findAdmin} returns. */
export function addAdminCommand(parent: Command, usage: string, description: string): Command {
  return parent
    .command(usage)
    .description(description)
    .addOption(adminOption())
    .addOption(
      bootstrapOption('Kafka address of a coordinator whose admin API is on the default port'),
    )
    .addOption(commandConfigOption());
}

/**
 * Returns the admin address. Kafka metadata does not include it, so if only `--bootstrap` is given,
 * this tries the default admin port on that host and checks that both belong to the same server.
 */
export async function findAdmin(
  { admin, bootstrap = [], security }: AdminCommandFlags,
  command: Command,
  io: CommandIo,
): Promise<AdminEndpoint> {
  const [first] = bootstrap;
  if (first === undefined) return admin;
  const address =
    command.getOptionValueSource('admin') === 'default' ? { ...admin, host: first.host } : admin;
  await withGroupSource({ bootstrap, admin: address, security }, io, (source) => source.verify());
  return address;
}

function optionalAdminOption(): Option {
  const description = 'find the coordinator through its admin API; members then shows more detail';
  return new Option('--admin <host:port>', description).argParser(parseAdminAddress);
}
