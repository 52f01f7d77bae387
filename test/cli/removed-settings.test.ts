import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { environmentKey } from '../../src/config/entries.ts';
import { FakeIo } from '../support/fake-io.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const REMOVED_SETTINGS = [
  'metrics.legacy.names',
  'placement.keep.standbys',
  'placement.prefer.best.copy',
  'placement.track.lag',
];

/** Requires that `serve` and `config --check` both fail with this error alone. */
async function expectUnknown(
  entry: string,
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<void> {
  for (const command of [['config', '--check'], ['serve']]) {
    const io = new FakeIo();
    io.environment = environment;
    expect(await io.run(...command, ...args), command[0]).to.equal(2);
    expect(io.errors).to.equal(`Invalid configuration (1 error):\n  ${entry}: unknown setting\n`);
  }
}

describe('a removed setting', () => {
  for (const name of REMOVED_SETTINGS) {
    it(`${name} is unknown in a file, a flag and a variable, and no other name is suggested`, () =>
      inTemporaryFolder(async (folder) => {
        const file = join(folder, 'headgate.properties');
        writeFileSync(file, `${name}=false\n`);
        await expectUnknown(`${name} (${file}, line 1)`, ['--config', file]);
        await expectUnknown(`${name} (command line)`, ['--set', `${name}=false`]);
        const variable = environmentKey(name);
        await expectUnknown(`${variable} (environment)`, [], { [variable]: 'false' });
      }));
  }
});
