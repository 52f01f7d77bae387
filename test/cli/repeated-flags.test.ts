import { expect } from 'chai';
import type { Command, Option } from 'commander';
import { RepeatableOption } from '../../src/cli/flags.ts';
import { buildProgram } from '../../src/cli/program.ts';
import { FakeIo } from '../support/fake-io.ts';

/** Every option accepts at least one of these values. */
const VALUES = ['1', '127.0.0.1:1', '0_1', 'a=1', 'svg', '1h', 'task', 'Stable'];

type CommandOption = { readonly path: readonly string[]; readonly option: Option };

/** Every option that takes a value, with the command it belongs to. */
function optionsWithValues(
  command: Command,
  path: readonly string[] = [],
): readonly CommandOption[] {
  const own = command.options.filter(({ required, optional }) => required || optional);
  return [
    ...own.map((option) => ({ path, option })),
    ...command.commands.flatMap((subcommand) =>
      optionsWithValues(subcommand, [...path, subcommand.name()]),
    ),
  ];
}

const commandOptions = optionsWithValues(buildProgram(new FakeIo()));
const nameOf = ({ path, option }: CommandOption) => [...path, option.long ?? ''].join(' ');

/** Passes an option twice with a valid value and returns the error output. */
async function passTwice({ path, option }: CommandOption): Promise<string> {
  for (const value of VALUES) {
    const io = new FakeIo();
    const twice = [`${option.long}=${value}`, `${option.long}=${value}`];
    if (path.includes('salvage')) twice.push('--accept-data-loss');
    // The trailing unknown option stops the command from running after the others are parsed.
    const code = await io.run(...path, ...twice, '--no-such-option');
    expect(code).to.equal(2);
    if (!io.errors.includes('is invalid')) return io.errors;
  }
  throw new Error(`No sample value is valid for ${option.flags}`);
}

describe('repeated options', () => {
  for (const commandOption of commandOptions.filter(
    ({ option }) => !(option instanceof RepeatableOption),
  )) {
    it(`rejects a second ${nameOf(commandOption)}`, async () => {
      expect(await passTwice(commandOption)).to.match(
        new RegExp(
          `^error: option '(--\\S+, )?${commandOption.option.long} .*' may be given only once\n`,
        ),
      );
    });
  }

  it('accepts repetition of list options only', async () => {
    const repeatable = commandOptions.filter(({ option }) => option instanceof RepeatableOption);
    expect(repeatable.map(nameOf).sort()).to.deep.equal([
      'assign --add-member',
      'assign --assignor',
      'assign --module',
      'assign --remove-member',
      'assign --remove-process',
      'assign --tasks',
      'config --set',
      'groups accept-loss --topic',
      'groups config --set',
      'groups config --unset',
      'groups delete-internal-topics --skip-subscriptions',
      'groups delete-internal-topics --topic',
      'groups delete-offsets --input-topic',
      'groups delete-offsets --topic',
      'groups drain --client-id',
      'groups drain --host',
      'groups drain --instance-id',
      'groups drain --process-id',
      'groups reset-offsets --input-topic',
      'groups reset-offsets --topic',
      'serve --set',
      'store export --set',
      'store import --set',
      'store repair --set',
      'store salvage --set',
      'topics create --config',
    ]);
    for (const commandOption of repeatable.filter(({ option }) => option.long !== '--module')) {
      expect(await passTwice(commandOption), nameOf(commandOption)).to.contain(
        "unknown option '--no-such-option'",
      );
    }
  });
});

describe('an option that takes a file or a directory', () => {
  it('takes neither the next option nor "-" for the name', async () => {
    const fileOptions = commandOptions.filter(({ option }) => /file|dir/.test(option.flags));
    // The options of the admin API are the same in every command.
    const distinct = new Map(fileOptions.map((each) => [each.option.flags, each]));
    expect([...distinct.keys()]).to.include('--export-undo <file>');
    for (const { path, option } of distinct.values()) {
      for (const value of option.long === '--problem' ? ['--json'] : ['--execute', '-']) {
        const io = new FakeIo();
        expect(await io.run(...path, `${option.long}`, value, '--no-such-option')).to.equal(2);
        expect(io.errors).to.match(new RegExp(`^error: ${option.long} needs a \\w+ name\\.`));
      }
    }
  });
});
