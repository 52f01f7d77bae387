/** The `groups token` command. */

import type { Command } from 'commander';
import { claimedGroupId, groupToken } from '../../admin/group-token.ts';
import { adminTokenOption, readAdminToken } from '../admin-credentials.ts';
import { CommandError, type CommandIo, EXIT_USAGE } from '../command-io.ts';

export function addTokenCommand(groups: Command, io: CommandIo): void {
  groups
    .command('token <group>')
    .description(
      "derive the token that opens only this group's drain, joined, scaling and accept-loss routes (needs no server)",
    )
    .addOption(adminTokenOption())
    .action((groupId: string, { adminTokenFile }: { readonly adminTokenFile?: string }) => {
      if (groupId === '')
        throw new CommandError('The group id must not be empty', { exitCode: EXIT_USAGE });
      const adminToken = readAdminToken(adminTokenFile, io.environment);
      if (adminToken === undefined || claimedGroupId(adminToken.reveal()) !== undefined) {
        throw new CommandError(
          'A group token is derived from the admin token. Pass the value of admin.token with --admin-token-file or HEADGATE_ADMIN_TOKEN.',
          { exitCode: EXIT_USAGE },
        );
      }
      io.out(`${groupToken(adminToken, groupId)}\n`);
    });
}
