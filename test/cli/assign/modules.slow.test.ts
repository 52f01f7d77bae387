import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { ProblemOnDisk } from '../../support/assignors/problem-on-disk.ts';
import { FakeIo } from '../../support/fake-io.ts';

describe('headgate assign with custom assignors', () => {
  let problem: ProblemOnDisk;
  let folder: string;
  let io: FakeIo;

  beforeEach(async () => {
    problem = await ProblemOnDisk.open();
    ({ folder } = problem);
    io = new FakeIo();
  });

  afterEach(() => problem.close());

  const assign = (...args: readonly string[]) =>
    io.run('assign', '--problem', problem.file, ...args);
  const lines = () => io.output.split('\n').map((line) => line.split(/ {2,}/));
  const writeModule = (name: string, text: string) => {
    writeFileSync(join(folder, `${name}.mjs`), text);
    return ['--module', `${name}=${join(folder, `${name}.mjs`)}`];
  };
  const THROWS = "export default () => { throw new Error('out of ideas'); };";
  const KEEPS = `export default ({ members }) =>
    new Map(members.map(({ memberId, active, standby }) => [memberId, { active, standby }]));`;

  it('runs the given module without --assignor', async () => {
    expect(await assign(...writeModule('keeps', KEEPS))).to.equal(0);
    expect(io.output).to.match(/\nNo tasks would move\n\nMETRIC +keeps +BEST\n/);
  });

  it('warns about a module that --assignor does not select', async () => {
    expect(await assign(...writeModule('keeps', KEEPS), '--assignor', 'sticky')).to.equal(0);
    expect(io.errors).to.equal('Skipping module "keeps": it is not selected by --assignor\n');
  });

  it('compares several modules', async () => {
    const modules = [...writeModule('keeps', KEEPS), ...writeModule('too', KEEPS)];
    expect(await assign(...modules)).to.equal(0);
    expect(lines()[2]).to.deep.equal(['METRIC', 'keeps', 'too', 'BEST']);
  });

  it('reports a failure instead of showing the fallback assignment', async () => {
    expect(await assign(...writeModule('throws', THROWS))).to.equal(1);
    expect(io.output).to.not.contain('METRIC');
    expect(io.errors).to.match(/^Assignor throws failed: out of ideas \(at .*\)\n$/);
  });

  it('lists each failure below the comparison', async () => {
    const modules = [...writeModule('throws', THROWS), ...writeModule('fails', THROWS)];
    expect(await assign(...modules, '--compare')).to.equal(1);
    expect(lines()[2]).to.deep.equal(['METRIC', 'sticky', 'balanced', 'highly_available', 'BEST']);
    expect(io.output).to.match(/\n\nthrows: out of ideas .*\nfails: out of ideas .*\n$/);
    expect(io.errors).to.equal('2 of 5 assignors failed\n');
  });
});
