import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import type { Command } from 'commander';
import { decodeText, decodeWholeText } from '../../lib/decode-text.ts';
import { describeFileError } from '../../lib/file-errors.ts';
import { readBounded } from '../../lib/read-bounded.ts';
import { LINE_BREAK } from '../../server/security/standalone/for-each-line.ts';
import {
  createUserLine,
  isValidUserName,
  parseUsers,
  type Users,
} from '../../server/security/standalone/users-file.ts';
import { CommandError, type CommandIo, EXIT_USAGE } from '../command-io.ts';
import { readPassword } from './read-password.ts';
import { updateFile } from './update-file.ts';

type FileFlags = { readonly file: string };
type AddFlags = FileFlags & { readonly passwordFile?: string; readonly replace?: true };

/** Registers `headgate users`, whose subcommands edit the file that `sasl.users.file` names. */
export function addUsersCommand(program: Command, io: CommandIo): void {
  const users = program
    .command('users')
    .description('manage the SASL users of a standalone coordinator');
  const addSubcommand = (usage: string, description: string) =>
    users
      .command(usage)
      .description(description)
      .requiredOption('--file <file>', 'the users file (setting: sasl.users.file)');
  addSubcommand('add <name>', 'add a user, with a password from a prompt or standard input')
    .option('--password-file <file>', 'read the password from a file')
    .option('--replace', 'change the password if the user exists')
    .action((name: string, flags: AddFlags) => addUser(name, flags, io));
  addSubcommand('remove <name>', 'remove a user').action((name: string, { file }: FileFlags) =>
    removeUser(name, file, io),
  );
  addSubcommand('list', 'list the user names')
    .option('--json', 'print JSON instead of a list')
    .action(({ file, json }: FileFlags & { json?: true }) => {
      const names = [...readUsers(file).keys()].sort();
      io.out(
        json ? `${JSON.stringify({ users: names })}\n` : names.map((name) => `${name}\n`).join(''),
      );
    });
}

async function addUser(
  name: string,
  { file, passwordFile, replace }: AddFlags,
  io: CommandIo,
): Promise<void> {
  if (!isValidUserName(name)) {
    throw new CommandError(
      'Invalid user name: expected 1 to 255 characters without spaces or a leading "#", other than "*" and "ANONYMOUS"',
      { exitCode: EXIT_USAGE },
    );
  }
  const line = Buffer.from(await createUserLine(name, await readPassword(passwordFile, io)));
  await editUsers(file, (lines, users) => {
    const existing = users.get(name);
    if (existing === undefined) return [...lines, line];
    if (!replace)
      throw new Error(`user "${name}" already exists. Use --replace to change the password.`);
    return lines.with(existing.line - 1, line);
  });
  io.out(`Saved user ${name} in ${file}\n`);
}

async function removeUser(name: string, file: string, io: CommandIo): Promise<void> {
  await editUsers(file, (lines, users) => {
    const existing = users.get(name);
    if (existing === undefined) throw new Error(`user "${name}" does not exist.`);
    return lines.toSpliced(existing.line - 1, 1);
  });
  io.out(
    `Removed user ${name} from ${file}. A running server closes the user's connections within 10 s.\n`,
  );
}

/**
 * Edits the file by line. All other lines keep their bytes, even a comment that is not UTF-8. Only a
 * file in UTF-16 is converted, to UTF-8.
 */
async function editUsers(
  file: string,
  edit: (lines: readonly Buffer[], users: Users) => readonly Buffer[],
): Promise<void> {
  try {
    await updateFile(file, (bytes) => {
      const users = parseUsers(decodeText(bytes));
      const isUtf16 = getBOMEncoding(bytes)?.startsWith('utf-16');
      // Node.js maps each byte to one character of latin1 and back, so splitting loses nothing.
      const content = (isUtf16 ? Buffer.from(decodeWholeText(bytes)) : bytes).toString('latin1');
      const lines = content.split(LINE_BREAK).map((line) => Buffer.from(line, 'latin1'));
      if (lines.at(-1)?.length === 0) lines.pop();
      const lineBreak = Buffer.from(LINE_BREAK.exec(content)?.[0] ?? '\n');
      return Buffer.concat(edit(lines, users).flatMap((line) => [line, lineBreak]));
    });
  } catch (error) {
    throw new CommandError(`Cannot update ${file}: ${describeFileError(error)}`);
  }
}

function readUsers(file: string): Users {
  try {
    return parseUsers(decodeText(readBounded(file)));
  } catch (error) {
    throw new CommandError(`Cannot read ${file}: ${describeFileError(error)}`);
  }
}
