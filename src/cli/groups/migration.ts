/** The `groups migration` command. */

import type { Command } from 'commander';
import type { MigrationStatus } from '../../gateway/migration/status.ts';
import { escapeLine } from '../../lib/escape.ts';
import { hostAddress } from '../../lib/format.ts';
import { CommandError, type CommandIo } from '../command-io.ts';
import { type AdminEndpoint, fetchAdmin } from '../fetch-admin.ts';
import { adminOption } from '../flags.ts';
import { formatJson, formatTable } from '../output/table.ts';

type MigrationFlags = {
  readonly admin: AdminEndpoint;
  readonly json?: true;
  readonly check?: true;
  readonly allowUnequalInputs?: true;
  readonly handBack?: true;
};

export function addMigrationCommand(groups: Command, io: CommandIo): void {
  groups
    .command('migration <group>')
    .description('show the progress of a migration between the classic and streams protocols')
    .addOption(adminOption())
    .option('--json', 'print JSON instead of a table')
    .option('--check', 'exit with status 1 if anything blocks the next step, or tasks would stall')
    .option('--allow-unequal-inputs', 'let --check pass inputs with different partition counts')
    .option('--hand-back', 'return a group that has only classic members to the cluster now')
    .action(async (groupId: string, flags: MigrationFlags) => {
      const { admin, json, check, allowUnequalInputs, handBack } = flags;
      const path = `/groups/${encodeURIComponent(groupId)}/migration`;
      const status = await (handBack
        ? fetchAdmin<MigrationStatus>(admin, `${path}/hand-back`, {})
        : fetchAdmin<MigrationStatus>(admin, path));
      io.out(json ? formatJson(status) : formatStatus(status));
      if (check && status.blockers.length > 0)
        throw new CommandError(`The migration of group "${groupId}" is blocked`);
      if (check && status.hasUnequalInputs && !allowUnequalInputs) {
        throw new CommandError(
          `Group "${groupId}" has inputs with different partition counts, which would stall tasks before Kafka Streams 4.5. Apply a remedy from the warning. If the application will use direct mode, Kafka Streams 4.5 or max.task.idle.ms=-1, add --allow-unequal-inputs`,
        );
      }
    });
}

function formatStatus({
  groupId,
  phase,
  policy,
  members,
  blockers,
  warnings,
  nextStep,
}: MigrationStatus): string {
  const count = (wanted: string) =>
    String(members.filter(({ protocol }) => protocol === wanted).length);
  const rows = members.map(({ memberId, protocol, clientId, clientHost }) => [
    memberId,
    protocol,
    hostAddress(clientHost),
    clientId,
  ]);
  const lines = [
    ...blockers.flatMap(({ text, remedy }) => [
      `Blocked: ${text}`,
      ...(remedy === null ? [] : [`  ${remedy}`]),
    ]),
    ...warnings.map((warning) => `Warning: ${warning}`),
    ...(blockers.length === 0 ? [nextStep] : []),
  ];
  return [
    formatTable(
      ['GROUP', 'PHASE', 'CLASSIC', 'STREAMS', 'POLICY'],
      [[groupId, phase, count('classic'), count('streams'), policy]],
    ),
    ...(rows.length === 0 ? [] : [formatTable(['MEMBER', 'PROTOCOL', 'HOST', 'CLIENT'], rows)]),
    `${lines.map(escapeLine).join('\n')}\n`,
  ].join('\n');
}
