import type { Command } from 'commander';
import { REPLICATION_FACTOR_MAX, SERVER_DEFAULT } from '../client/admin.ts';
import { ClientError } from '../client/client-error.ts';
import { escapeLine } from '../lib/escape.ts';
import { CommandError, type CommandIo, EXIT_USAGE } from './command-io.ts';
import { listOption, parsePositiveInteger } from './flags.ts';
import { addClientCommand, type ClientFlags, withAdminClient } from './groups/client-command.ts';
import { formatJson, formatTable } from './output/table.ts';

type CreateFlags = ClientFlags & {
  readonly partitions?: number;
  readonly replicationFactor?: number;
  readonly config?: readonly string[];
  readonly ifNotExists?: true;
};

/** Registers `headgate topics list` and `headgate topics create`. */
export function addTopicsCommand(program: Command, io: CommandIo): void {
  const topics = program.command('topics').description('list and create topics');
  addClientCommand(topics, 'list', 'list topics').action((flags: ClientFlags) =>
    listTopics(flags, io),
  );
  addClientCommand(topics, 'create <topic>', 'create a topic')
    .option(
      '--partitions <number>',
      "partition count (default: the server's)",
      parsePositiveInteger,
    )
    .option(
      '--replication-factor <number>',
      "replicas of each partition (default: the server's)",
      parsePositiveInteger,
    )
    .addOption(listOption('--config <key=value>', 'set a topic config (repeatable)'))
    .option('--if-not-exists', 'succeed without a change if the topic exists')
    .action((name: string, flags: CreateFlags) => createTopic(name, flags, io));
}

async function listTopics(flags: ClientFlags, io: CommandIo): Promise<void> {
  const topics = await withAdminClient(flags, (client) => client.listTopics());
  const rows = topics.map((topic) =>
    [topic.name, topic.partitions, topic.replicationFactor].map(String),
  );
  if (flags.json) io.out(formatJson(topics));
  else if (rows.length === 0) io.err('No topics\n');
  else io.out(formatTable(['TOPIC', 'PARTITIONS', 'REPLICATION-FACTOR'], rows));
}

async function createTopic(name: string, flags: CreateFlags, io: CommandIo): Promise<void> {
  const { partitions = SERVER_DEFAULT, replicationFactor = SERVER_DEFAULT } = flags;
  if (replicationFactor > REPLICATION_FACTOR_MAX) {
    throw new CommandError(
      `Invalid --replication-factor ${replicationFactor}: expected at most ${REPLICATION_FACTOR_MAX}`,
      { exitCode: EXIT_USAGE },
    );
  }
  const configs = Object.fromEntries((flags.config ?? []).map(parseConfig));
  let created = true;
  try {
    await withAdminClient(flags, (client) =>
      client.createTopic(name, partitions, { replicationFactor, configs }),
    );
  } catch (error) {
    const exists = error instanceof ClientError && error.error === 'TOPIC_ALREADY_EXISTS';
    if (!exists || !flags.ifNotExists) throw error;
    created = false;
  }
  if (flags.json) io.out(formatJson({ name, created }));
  else io.out(`Topic "${escapeLine(name)}" ${created ? 'was created' : 'already exists'}\n`);
}

function parseConfig(text: string): readonly [string, string] {
  const separator = text.indexOf('=');
  if (separator > 0) return [text.slice(0, separator), text.slice(separator + 1)];
  throw new CommandError(`Invalid --config ${JSON.stringify(text)}: expected key=value`, {
    exitCode: EXIT_USAGE,
  });
}
