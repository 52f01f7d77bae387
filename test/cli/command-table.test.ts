import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import type { Command } from 'commander';
import { buildProgram } from '../../src/cli/program.ts';
import { FakeIo } from '../support/fake-io.ts';
import { projectRoot } from '../support/oracle.ts';

const PAGE = join(projectRoot, 'docs/reference/cli.md');
const HEADING = '| Command | Purpose |\n|---|---|\n';
const TABLE = /^\| Command \| Purpose \|\n(\|.*\n)+/m;

function rowsOf(command: Command, path: readonly string[] = []): readonly string[] {
  if (command.commands.length > 0)
    return command.commands.flatMap((each) => rowsOf(each, [...path, each.name()]));
  const operands = command.registeredArguments.map((argument) => {
    const name = argument.name().toUpperCase() + (argument.variadic ? '...' : '');
    return argument.required ? name : `[${name}]`;
  });
  const purpose = command.description().replace(/^./, (letter) => letter.toUpperCase());
  return [`| \`${[...path, ...operands].join(' ')}\` | ${purpose} |\n`];
}

describe('docs/reference/cli.md', () => {
  it('lists every command as the help describes it', () => {
    const table = HEADING + rowsOf(buildProgram(new FakeIo())).join('');
    const read = () => readFileSync(PAGE, 'utf8');
    if (process.env['DOCS_UPDATE'] === '1')
      writeFileSync(
        PAGE,
        read().replace(TABLE, () => table),
      );
    expect(TABLE.exec(read())?.[0], 'Run this test with DOCS_UPDATE=1').to.equal(table);
  });
});
