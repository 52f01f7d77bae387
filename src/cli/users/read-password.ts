import { createReadStream } from 'node:fs';
import { decodeWholeText } from '../../lib/decode-text.ts';
import { describeFileError } from '../../lib/file-errors.ts';
import { collectBounded } from '../../lib/read-bounded.ts';
import { CommandError, type CommandIo, EXIT_USAGE } from '../command-io.ts';

const PASSWORD_BYTES_MAX = 4_096;

/** Reads a new password from a file, or else from a prompt or standard input. */
export async function readPassword(file: string | undefined, io: CommandIo): Promise<string> {
  let password: string;
  if (file !== undefined) password = await readLine(createReadStream(file), '--password-file');
  else if (io.promptPassword === undefined) password = await readLine(io.input(), 'standard input');
  else password = await promptTwice(io.promptPassword);
  if (password === '' || /[\0\r\n]/.test(password))
    throw new CommandError('The password must be one line that is not empty', {
      exitCode: EXIT_USAGE,
    });
  return password;
}

async function promptTwice(prompt: NonNullable<CommandIo['promptPassword']>): Promise<string> {
  const password = await prompt('Password: ');
  const repeated = password && (await prompt('Repeat the password: '));
  if (repeated === undefined) throw new CommandError('Cancelled');
  if (repeated !== password) throw new CommandError('The passwords do not match');
  if (repeated.includes('\ufffd'))
    throw new CommandError('The password is not valid UTF-8. Set the terminal to UTF-8');
  return repeated;
}

/** Removes only the final line break, because spaces may be part of the password. */
async function readLine(source: AsyncIterable<Uint8Array>, name: string): Promise<string> {
  try {
    const bytes = await collectBounded(source, PASSWORD_BYTES_MAX);
    return decodeWholeText(bytes).replace(/\r?\n$/, '');
  } catch (error) {
    throw new CommandError(`Cannot read the password from ${name}: ${describeFileError(error)}`, {
      exitCode: EXIT_USAGE,
    });
  }
}
