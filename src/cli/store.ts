import { stat } from 'node:fs/promises';
import type { Command } from 'commander';
import type { HostPort } from '../lib/host-port.ts';
import { requireIntact, requireStoppedStore } from '../store/level/open-level.ts';
import { restoreBackup, saveBackup } from '../store/recovery/backup.ts';
import { verifyBackup } from '../store/recovery/backup-format.ts';
import { salvageStore } from '../store/recovery/salvage.ts';
import { CommandError, type CommandIo } from './command-io.ts';
import { streamAdmin } from './fetch-admin.ts';
import { adminOption, listOption } from './flags.ts';
import { type ConfigFlags, loadConfig } from './load-config.ts';
import { addTransferCommands } from './store-transfer.ts';

/** Registers `headgate store`, whose subcommands back up, verify, recover and move the store. */
export function addStoreCommand(program: Command, io: CommandIo): void {
  const store = program.command('store').description('back up, verify, recover and move the store');
  store
    .command('backup <file>')
    .description('save a consistent backup of a running server to a new file')
    .addOption(adminOption())
    .action(async (file: string, { admin }: { admin: HostPort }) => {
      const count = await saveBackup(file, streamAdmin(admin, '/store/backup?errors=inline')).catch(
        rethrowAs(`write ${file}`),
      );
      io.out(`Saved and verified ${count} entries in ${file}\n`);
    });
  store
    .command('verify <path>')
    .description('check a backup file, or the data directory of a stopped server')
    .action(async (path: string) => io.out(await verify(path).catch(rethrowAs(`verify ${path}`))));
  store
    .command('restore <file> <new-directory>')
    .description('create a data directory from a backup')
    .action(async (file: string, folder: string) => {
      const count = await restoreBackup(file, folder).catch(rethrowAs(`restore ${file}`));
      io.out(`Restored ${count} entries to ${folder}\n`);
    });
  store
    .command('salvage <directory> <new-directory>')
    .description('copy the intact offsets, topics and overrides out of a damaged data directory')
    .requiredOption('--accept-data-loss', 'accept that entries may be missing or outdated')
    .option('--config <file>', "the server's settings, for its shard count")
    .addOption(listOption('--set <key=value>', 'override a setting (repeatable)'))
    .action(async (from: string, to: string, flags: ConfigFlags) => {
      const shardCount = loadConfig(flags, io, { opensPorts: false }).config.shards.count;
      const { offsets, topics, overrides } = await salvageStore({ from, to, shardCount }).catch(
        rethrowAs(`salvage ${from}`),
      );
      io.out(
        `Created ${to} (offsets: ${offsets}, topics: ${topics}, resources with overrides: ${overrides})\n`,
      );
      io.out('Members, assignments and the journal were not copied. Restart the applications.\n');
    });
  addTransferCommands(store, io);
}

async function verify(path: string): Promise<string> {
  if (!(await stat(path)).isDirectory()) {
    return `The backup ${path} is intact (${await verifyBackup(path)} entries)\n`;
  }
  await requireStoppedStore(path);
  await requireIntact(path);
  return `The store in ${path} is intact\n`;
}

/** File system and LevelDB errors are not bugs, so they are printed without a stack trace. */
function rethrowAs(action: string): (error: Error) => never {
  return (error) => {
    if (error instanceof CommandError || error.name === 'StoreError') throw error;
    throw new CommandError(`Cannot ${action}: ${error.message}`);
  };
}
