import { type Command, Option } from 'commander';
import type { AdminClient } from '../../client/admin.ts';
import { commandConfigOption } from '../command-config.ts';
import { bootstrapOption, parseAdminAddress } from '../flags.ts';
import { type AddressFlags, connectToCoordinator, DEFAULT_BOOTSTRAP_TEXT } from './connect.ts';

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

function optionalAdminOption(): Option {
  const description =
    'find the coordinator through its admin API; describe and members then show more detail';
  return new Option('--admin <host:port>', description).argParser(parseAdminAddress);
}
