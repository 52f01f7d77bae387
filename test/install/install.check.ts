// Installs Headgate outside the checkout and runs its commands. Needs Git and the npm registry.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { cp, mkdir, mkdtemp, realpath, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect } from 'chai';
import { BENCHMARKS } from '../../src/cli/bench.ts';
import { VERSION } from '../../src/lib/version.ts';
import { Build } from '../compatibility/build.ts';
import { projectRoot } from '../support/oracle.ts';

const COMMAND_TIMEOUT_MS = 540_000;
const NPM_INSTALL = ['install', '--no-audit', '--no-fund', '--prefer-offline'];
const STALE_OUTPUT = 'dist/src/removed/module.js';

/** Arguments for a short run of each benchmark, and a line that it must print. */
const SHORT_RUNS: Readonly<Record<string, readonly [args: string, output: RegExp]>> = {
  assign: ['--grid small --rounds 1 --warm 0 --measure 0', /^highly_available-.* ok$/m],
  churn: [
    '--groups 2 --members 3 --tasks 6 --bystanders 10 --seconds 1 --rounds 1',
    /^Tasks per group +6$/m,
  ],
  heartbeats: ['--members 20 --group-size 10 --beats 500', /^Idle responses +500$/m],
  refine: ['--seconds 0', /^Tasks waiting for a warm-up +0 +100 +10,000 /m],
};

type Installation = { readonly executable: string; readonly packageRoot: string };

describe('installation', () => {
  let workspace: string;
  let installation: Installation;

  const headgate = (args: string) => run(workspace, installation.executable, args.split(' '));

  before(async () => {
    workspace = await realpath(await mkdtemp(join(tmpdir(), 'headgate-install-')));
  });

  after(() => rm(workspace, { recursive: true, force: true }));

  function testCommands(): void {
    it('runs serve', async () => {
      const settings = { 'data.dir': await mkdtemp(join(workspace, 'data-')) };
      await new Build(installation.packageRoot).serve(settings, async (server) => {
        expect((await server.request('/health/ready')).status).to.equal(200);
      });
    });

    it('runs demo', async () => {
      expect((await headgate('demo')).stdout).to.contain('alpha');
    });

    it('runs visualize', async () => {
      expect((await headgate('visualize group --format svg')).stdout).to.contain('<svg');
    });

    for (const name of Object.keys(BENCHMARKS)) {
      it(`runs bench ${name}`, async () => {
        const [args, output] = SHORT_RUNS[name] ?? expect.fail(`Add ${name} to SHORT_RUNS`);
        expect((await headgate(`bench ${name} ${args}`)).stdout).to.match(output);
      });
    }
  }

  describe('from npm pack', () => {
    before(async () => {
      installation = await installFromTarball(workspace);
    });

    testCommands();

    it('does not contain the output of deleted source files', () => {
      expect(existsSync(join(installation.packageRoot, STALE_OUTPUT))).to.equal(false);
    });

    it('runs bench assign without arguments', async () => {
      const { stdout, stderr } = await headgate('bench assign');
      expect(stdout).to.match(/assignments\/s +tasks\/s/);
      const assignors = new Set(stdout.match(/^\w+(?=, .*\d +ok$)/gm));
      expect([...assignors]).to.deep.equal(['sticky', 'balanced', 'highly_available']);
      expect(stderr).to.contain('Case 6 of 6');
    });

    for (const name of ['codec', 'heartbeat-decision', 'store']) {
      it(`runs the ${name} microbenchmark`, async () => {
        const program = join(installation.packageRoot, `dist/bench/${name}.js`);
        expect((await run(workspace, process.execPath, [program])).stdout).to.contain('check');
      });
    }
  });

  describe('from a Git URL', () => {
    before(async () => {
      installation = await installFromGit(workspace);
    });

    testCommands();
  });
});

async function installFromTarball(workspace: string): Promise<Installation> {
  const source = join(workspace, 'source');
  await copyWorkingTree(source);
  await symlink(join(projectRoot, 'node_modules'), join(source, 'node_modules'));
  await mkdir(dirname(join(source, STALE_OUTPUT)), { recursive: true });
  await writeFile(join(source, STALE_OUTPUT), '');
  await run(source, 'npm', ['pack', '--pack-destination', workspace]);
  await rm(source, { recursive: true });

  const prefix = join(workspace, 'global');
  const tarball = `./headgate-${VERSION}.tgz`;
  // --ignore-scripts skips the compilation of re2.
  await run(workspace, 'npm', [
    ...NPM_INSTALL,
    '--global',
    `--prefix=${prefix}`,
    '--ignore-scripts',
    tarball,
  ]);
  return {
    executable: join(prefix, 'bin/headgate'),
    packageRoot: join(prefix, 'lib/node_modules/headgate'),
  };
}

async function installFromGit(workspace: string): Promise<Installation> {
  const repository = join(workspace, 'repository');
  await copyWorkingTree(repository);
  const author = ['-c', 'user.name=Test', '-c', 'user.email=test@example.com'];
  await run(repository, 'git', ['init']);
  await run(repository, 'git', ['add', '--all']);
  await run(repository, 'git', [...author, 'commit', '--no-gpg-sign', '--message=Snapshot']);

  const project = join(workspace, 'project');
  await mkdir(project);
  await writeFile(join(project, 'package.json'), '{}');
  // A Git dependency needs its scripts, so re2 cannot be skipped. Without a prebuilt binary and
  // Node.js headers, its optional build fails immediately instead of taking minutes.
  await run(project, 'npm', [...NPM_INSTALL, `git+${pathToFileURL(repository)}`], {
    DEVELOPMENT_SKIP_GETTING_ASSET: 'true',
    npm_config_nodedir: join(workspace, 'missing-headers'),
  });
  await rm(repository, { recursive: true });
  return {
    executable: join(project, 'node_modules/.bin/headgate'),
    packageRoot: join(project, 'node_modules/headgate'),
  };
}

/** Copies every file that Git does not ignore, so that uncommitted changes are tested too. */
async function copyWorkingTree(destination: string): Promise<void> {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const { stdout } = await run(projectRoot, 'git', args);
  for (const path of stdout.split('\0')) {
    const source = join(projectRoot, path);
    if (path !== '' && existsSync(source)) await cp(source, join(destination, path));
  }
}

/** Runs a program and rejects if its exit code is not 0. */
function run(cwd: string, program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  return promisify(execFile)(program, args, {
    cwd,
    env: { ...process.env, ...env },
    timeout: COMMAND_TIMEOUT_MS,
  });
}
