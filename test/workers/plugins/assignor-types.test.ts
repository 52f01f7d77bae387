import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'chai';
import { projectRoot } from '../../support/oracle.ts';

const run = promisify(execFile);

const IN_TYPESCRIPT = `
import type { Assignor, MemberTasks } from 'headgate/assignor';

const first: Assignor = async ({ tasks, members: [member] }) => {
  const given: MemberTasks = { active: tasks.map(({ taskId }) => taskId) };
  return new Map([[member?.memberId ?? '', given]]);
};
export default first;
`;

/** Returns the first example in docs/reference/assignors.md. */
function moduleOfDocs(): string {
  const text = readFileSync(join(projectRoot, 'docs/reference/assignors.md'), 'utf8');
  const [, code = ''] = /```js\n([\s\S]*?)```/.exec(text) ?? [];
  return code;
}

describe('the headgate/assignor types of the installed package', function () {
  this.timeout(60_000);
  let folder: string;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-types-'));
    const pack = ['pack', '--offline', '--ignore-scripts', '--json', '--pack-destination', folder];
    const { stdout } = await run('npm', pack, { cwd: projectRoot });
    const [{ filename }] = JSON.parse(stdout) as [{ filename: string }];
    // Unpack the package as npm would, but without its runtime dependencies.
    const installed = join(folder, 'node_modules', 'headgate');
    await mkdir(installed, { recursive: true });
    await run('tar', ['-xzf', join(folder, filename), '-C', installed, '--strip-components=1']);
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  /** Type-checks a module in strict mode and returns the errors, or an empty string. */
  async function typeErrors(name: string, text: string): Promise<string> {
    await writeFile(join(folder, name), text);
    const compiler = join(projectRoot, 'node_modules', '.bin', 'tsc');
    const strictFlags = ['--noEmit', '--strict', '--noUncheckedIndexedAccess', '--checkJs'];
    const target = ['--module', 'nodenext', '--target', 'es2023', '--types', ''];
    return run(compiler, [...strictFlags, ...target, name], { cwd: folder }).then(
      ({ stdout }) => stdout,
      ({ stdout }: { readonly stdout: string }) => stdout,
    );
  }

  it('check a TypeScript module', async () => {
    expect(await typeErrors('mine.mts', IN_TYPESCRIPT)).to.equal('');
    const wrong = IN_TYPESCRIPT.replace('active:', 'actives:');
    expect(await typeErrors('wrong.mts', wrong)).to.match(/^wrong\.mts.*'actives'/);
  });

  it('check the JSDoc-annotated example in docs/reference/assignors.md', async () => {
    const text = moduleOfDocs();
    expect(await typeErrors('mine.mjs', text)).to.equal('');
    const wrong = text.replace('standbysPerTask', 'standbyCount');
    expect(await typeErrors('wrong.mjs', wrong)).to.match(/^wrong\.mjs.*'standbyCount'/);
  });

  it('accept docs/examples/nvme-first.mjs', async () => {
    const text = readFileSync(join(projectRoot, 'docs/examples/nvme-first.mjs'), 'utf8');
    expect(await typeErrors('nvme-first.mjs', text)).to.equal('');
  });
});
