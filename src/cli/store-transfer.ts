import type { Command } from 'commander';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { Config } from '../config/config.ts';
import { systemClock } from '../lib/clock.ts';
import { formatHostPort } from '../lib/host-port.ts';
import { StoreConnections } from '../store/kafka/connections.ts';
import { exportStore } from '../store/kafka/export-store.ts';
import { importStore } from '../store/kafka/import-store.ts';
import { findDamagedShards, repairStore } from '../store/kafka/repair-store.ts';
import { StoreClient } from '../store/kafka/store-client.ts';
import { StoreError } from '../store/store-error.ts';
import type { StoredAddress } from '../store/stored-addresses.ts';
import { CommandError, type CommandIo } from './command-io.ts';
import { listOption } from './flags.ts';
import { type ConfigFlags, loadConfig } from './load-config.ts';

/** Registers the commands that work on the topics of the Kafka store. */
export function addTransferCommands(store: Command, io: CommandIo): void {
  withConfigOptions(store.command('import'), 'the data directory of the stopped gateway')
    .description('move a data directory to the Kafka store')
    .action(async (flags: ConfigFlags) => {
      const { config } = loadConfig(flags, io, { opensPorts: false });
      const folder = config.store.dataDir;
      await withClient(config, `import ${folder}`, async (client, clusterId) => {
        const { stateRecords, journalRecords, addresses } = await importStore(client, {
          folder,
          clusterId,
          journalBounds: config.journal,
          log: { warn: (_, message) => io.err(`Warning: ${message}\n`) },
        });
        const { stateTopic, journalTopic } = client.names;
        io.out(
          `Imported and verified ${stateRecords} records in ${stateTopic} and ${journalRecords} in ${journalTopic}.\n`,
        );
        io.out(`${folder} is marked as moved and can no longer be served.\n`);
        io.out(`Start the instances with these settings:\n${formatSettings(config, addresses)}`);
      });
    });
  withConfigOptions(store.command('export'), 'the new or empty directory to create the store in')
    .description('copy the Kafka store to a new data directory')
    .action(async (flags: ConfigFlags) => {
      const { config } = loadConfig(flags, io, { opensPorts: false });
      const folder = config.store.dataDir;
      await withClient(config, `export to ${folder}`, async (client, clusterId) => {
        io.out(
          `Exported and verified ${await exportStore(client, clusterId, folder)} entries in ${folder}.\n`,
        );
        io.out('The topics are unchanged. Do not serve this directory while instances use them.\n');
      });
    });
  withConfigOptions(store.command('repair'))
    .description('list the damaged shards of the Kafka store, or accept their loss')
    .option('--accept-data-loss', 'delete the groups of the damaged shards')
    .action(async (flags: ConfigFlags & { acceptDataLoss?: true }) => {
      const { config } = loadConfig(flags, io, { opensPorts: false });
      await withClient(config, 'repair the store', (client) =>
        flags.acceptDataLoss ? repair(client, io) : listDamage(client, io),
      );
    });
}

async function repair(client: StoreClient, io: CommandIo): Promise<void> {
  for await (const shard of repairStore(client)) {
    io.out(
      `Deleted the groups of shard ${shard}. Restart their applications and check their configs.\n`,
    );
  }
  io.out(`No shard of ${client.names.stateTopic} is damaged.\n`);
}

async function listDamage(client: StoreClient, io: CommandIo): Promise<void> {
  const { stateTopic } = client.names;
  const shards: number[] = [];
  for await (const { shard } of findDamagedShards(client)) shards.push(shard);
  if (shards.length > 0) {
    throw new CommandError(
      `These shards of ${stateTopic} are damaged: ${shards.join(', ')}. Restore a backup, or add --accept-data-loss to delete their groups.`,
    );
  }
  io.out(`No shard of ${stateTopic} is damaged.\n`);
}

function withConfigOptions(command: Command, dataDirHelp?: string): Command {
  if (dataDirHelp !== undefined) command.option('--data-dir <directory>', dataDirHelp);
  return command
    .option('--upstream <servers>', 'the bootstrap servers of the Kafka cluster')
    .option('--upstream-config <file>', 'a client properties file with TLS and SASL settings')
    .option('--config <file>', "the server's settings")
    .addOption(listOption('--set <key=value>', 'override a setting (repeatable)'));
}

async function withClient(
  { upstream, store, shards }: Config,
  action: string,
  work: (client: StoreClient, clusterId: string) => Promise<void>,
): Promise<void> {
  if (upstream === undefined) {
    throw new CommandError(
      `Cannot ${action}: no cluster is configured. Use --upstream or --config.`,
    );
  }
  // Every failure that matters ends the command with an error, so nothing needs to be logged.
  const brokers = new StoreConnections({ ...upstream, failFast: true }, systemClock, {
    warn() {},
    error() {},
  });
  const client = new StoreClient({
    brokers,
    clock: systemClock,
    name: store.name,
    shardCount: shards.count,
  });
  try {
    await work(client, await brokers.connect());
  } catch (error) {
    if (error instanceof StoreError && error.fault === 'wrongShardCount')
      throw new CommandError(`${error.message} Pass the server's settings with --config.`);
    throw error instanceof StoreError || error instanceof CommandError
      ? error
      : new CommandError(`Cannot ${action}: ${errorMessage(error)}`);
  } finally {
    client.close();
    brokers.close();
  }
}

/**
 * Formats the settings with which the new instances serve each broker on the same port as before.
 */
function formatSettings(config: Config, stored: readonly StoredAddress[]): string {
  const lines = ['store=kafka', `ha.name=${config.store.name}`, ...portSettings(config, stored)];
  return lines.map((line) => `  ${line}\n`).join('');
}

/** Prefers `gateway.first.node.id`, which names no host and therefore suits every instance. */
function portSettings({ listen, upstream }: Config, stored: readonly StoredAddress[]): string[] {
  const configured = [...(upstream?.gatewayAddresses ?? [])];
  const [firstNodeId, ...others] = new Set(stored.map(({ nodeId, index }) => nodeId - index));
  const followsBootstrapPort = stored.every(({ index, port }) => port === listen.port + 1 + index);
  if (configured.length === 0) {
    if (firstNodeId === undefined) return [];
    if (followsBootstrapPort && others.length === 0 && firstNodeId >= 0)
      return [`gateway.first.node.id=${firstNodeId}`];
  }
  const addresses = new Map([
    ...stored.map(({ nodeId, port }) => [nodeId, { host: listen.host, port }] as const),
    ...configured,
  ]);
  const pairs = Array.from(
    addresses,
    ([nodeId, address]) => `${nodeId}=${formatHostPort(address)}`,
  );
  return [
    '# An instance listens on these addresses, so adjust the hosts if necessary.',
    `gateway.addresses=${pairs.join(',')}`,
  ];
}
