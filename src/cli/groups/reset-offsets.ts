import { type Command, Option } from 'commander';
import type { CommandIo } from '../command-io.ts';
import { formatJson, formatTable } from '../output/table.ts';
import { addClientCommand, type ClientFlags, withAdminClient } from './client-command.ts';
import { type PlannedReset, planReset } from './reset-plan.ts';
import { addScopeOptions, parseResetRequest, type ResetFlags } from './reset-request.ts';

type Flags = ClientFlags & ResetFlags & { readonly execute?: true; readonly export?: true };

/** Registers `groups reset-offsets`, which previews or commits new offsets for an empty group. */
export function addResetOffsetsCommand(groups: Command, io: CommandIo): void {
  const command = addClientCommand(
    groups,
    'reset-offsets <group>',
    "reset an empty group's offsets (a dry run unless --execute)",
  )
    .option('--execute', 'commit the new offsets')
    .addOption(new Option('--dry-run', 'only print them (the default)').conflicts('execute'))
    .addOption(new Option('--export', 'print CSV for --from-file').conflicts('json'));
  addScopeOptions(command)
    .optionsGroup('New offset (choose one):')
    .option('--to-earliest', 'the start of the log')
    .option('--to-latest', 'the end of the log')
    .option('--to-current', 'the committed offset, or else the end of the log')
    .option('--to-offset <offset>', 'this offset')
    .option('--shift-by <number>', 'the committed offset plus a positive or negative number')
    .option(
      '--to-datetime <time>',
      'the first record since YYYY-MM-DDThh:mm:ss.sss (UTC by default)',
    )
    .option('--by-duration <duration>', 'the first record of the last PnDTnHnMnS')
    .option('--from-file <file>', 'TOPIC,PARTITION,OFFSET lines, which also select the partitions')
    .action((groupId: string, flags: Flags) => resetOffsets(groupId, flags, io));
}

async function resetOffsets(groupId: string, flags: Flags, io: CommandIo): Promise<void> {
  const request = parseResetRequest(flags, Date.now());
  await withAdminClient(flags, async (client) => {
    const plan = await planReset(client, groupId, request, (message) => io.err(`${message}\n`));
    // Print first, so that the old offsets are known even if only some partitions are committed.
    io.out(formatPlan(plan, flags));
    if (flags.execute) {
      await client.commitOffsets(
        groupId,
        plan.map((entry) => ({ ...entry, offset: entry.newOffset })),
      );
      io.err('Committed the new offsets.\n');
    } else io.err('Dry run: nothing was changed. Add --execute to commit the new offsets.\n');
  });
}

function formatPlan(plan: readonly PlannedReset[], flags: Flags): string {
  if (flags.json) return formatJson(plan);
  if (flags.export)
    return plan
      .map(({ topic, partition, newOffset }) => `${topic},${partition},${newOffset}\n`)
      .join('');
  return formatTable(
    ['TOPIC', 'PARTITION', 'OLD-OFFSET', 'NEW-OFFSET'],
    plan.map(({ topic, partition, oldOffset, newOffset }) =>
      [topic, partition, oldOffset ?? '-', newOffset].map(String),
    ),
  );
}
