import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { describeOldNode } from '../../src/lib/node-version.js';
import { projectRoot } from '../support/oracle.ts';
import { sourceOf } from '../support/source-of.ts';

const manifest = JSON.parse(readFileSync(join(projectRoot, 'package.json'), 'utf8'));
const minimum = manifest.engines.node.replace('>=', '');
const MESSAGE = `Headgate needs Node.js ${minimum} or later, but this is Node.js 24.16.0.`;
const PRETEND_OLD =
  "data:text/javascript,Object.defineProperty(process.versions,'node',{value:'24.16.0'})";

function runAsOldNode(...args: string[]) {
  const options = { cwd: projectRoot, encoding: 'utf8' } as const;
  return spawnSync(process.execPath, ['--import', PRETEND_OLD, ...args], options);
}

describe('the check of the Node.js version', () => {
  it('accepts the version in package.json, and later ones', () => {
    for (const version of [`${minimum}.0`, `${minimum}.1`, '26.100.0', '27.0.0-pre', '100.0.0']) {
      expect(describeOldNode(version), version).to.equal(undefined);
    }
  });

  it('rejects earlier versions', () => {
    const [major, minor] = minimum.split('.');
    for (const version of ['8.17.0', '24.99.0', '26.2.0', `${major}.${minor - 1}.99`]) {
      expect(describeOldNode(version)).to.include(`but this is Node.js ${version}.`);
    }
  });

  // Without type stripping, the command fails if it loads any TypeScript before the check.
  for (const args of [['--no-strip-types', 'src/headgate.js'], ['src/main.ts']]) {
    it(`ends ${args.at(-1)} with one line`, () => {
      const { status, stdout, stderr } = runAsOldNode(...args, '--version');
      expect({ status, stdout }).to.deep.equal({ status: 1, stdout: '' });
      expect(stderr).to.equal(`${MESSAGE} Install a newer one from https://nodejs.org.\n`);
    });
  }

  for (const [name, files] of Object.entries<{ default?: string }>(manifest.exports)) {
    if (files.default === undefined) continue;
    const source = sourceOf(files.default);
    it(`fails the import of headgate${name.slice(1)}, and leaves the program running`, () => {
      const script = `import('${source}').catch((error) => console.log(error.message))`;
      const { status, stdout } = runAsOldNode('--eval', script);
      expect(status).to.equal(0);
      expect(stdout).to.include(MESSAGE);
    });
  }

  it('comes first in every npm script that runs TypeScript', () => {
    const unchecked = Object.entries<string>(manifest.scripts).filter(
      ([, command]) =>
        /\.ts\b|\bmocha( |$)|build\.mjs/.test(command) &&
        !command.startsWith('node src/lib/exit-on-old-node.js && '),
    );
    expect(unchecked).to.deep.equal([]);
  });
});
