/** The `groups accept-loss` command. */

import { type Command, Option } from 'commander';
import type {
  AcceptLossBody,
  AcceptLossResponse,
  LossView,
} from '../../admin/accept-loss-route.ts';
import { escapeLine } from '../../lib/escape.ts';
import type { CommandIo } from '../command-io.ts';
import { type AdminEndpoint, fetchAdmin } from '../fetch-admin.ts';
import { adminOption, listOption } from '../flags.ts';
import { formatJson } from '../output/table.ts';

type Flags = {
  readonly admin: AdminEndpoint;
  readonly topic?: readonly string[];
  readonly execute?: true;
  readonly json?: true;
};

export function addAcceptLossCommand(groups: Command, io: CommandIo): void {
  groups
    .command('accept-loss <group>')
    .description("let a group run without a topic's records (a dry run unless --execute)")
    .addOption(
      listOption(
        '--topic <topic>',
        'a topic that is lost, or that a planned change will lose (repeatable; default: all for which the group is refused)',
      ),
    )
    .option('--execute', 'accept the loss, which deletes nothing')
    .addOption(
      new Option('--dry-run', 'only print what is lost (the default)').conflicts('execute'),
    )
    .addOption(adminOption())
    .option('--json', 'print JSON instead of text')
    .action(async (groupId: string, { admin, topic, execute, json }: Flags) => {
      const path = `/groups/${encodeURIComponent(groupId)}/accept-loss`;
      const body: AcceptLossBody = { topics: topic, execute: execute ?? false };
      const response = await fetchAdmin<AcceptLossResponse>(admin, path, body, 'group');
      io.out(json ? formatJson(response) : response.losses.map(formatLoss).join(''));
      io.err(`${describeOutcome(response)}\n`);
    });
}

function describeOutcome({ groupId, executed, losses }: AcceptLossResponse): string {
  if (losses.length === 0)
    return `Nothing was changed, because group ${escapeLine(JSON.stringify(groupId))} is not refused for a loss. Headgate forgets the refusal of a new version when it restarts or the old version starts again, so start the new one once more, or name the topics with --topic.`;
  return executed
    ? 'Accepted the loss. Nothing was deleted. Start any instances that were stopped or refused.'
    : 'Dry run: nothing was changed. Add --execute to accept the loss, which deletes nothing.';
}

function formatLoss({ topic, role, isLost, consequence, expiresAtMs }: LossView): string {
  const lines = [`${topic} (${role}, ${isLost ? 'lost' : 'in advance'})`, `  ${consequence}`];
  if (expiresAtMs !== null)
    lines.push(`  An unused acceptance expires at ${new Date(expiresAtMs).toISOString()}.`);
  return lines.map((line) => `${escapeLine(line)}\n`).join('');
}
