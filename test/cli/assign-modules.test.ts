import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { ProblemOnDisk } from '../support/assignors/problem-on-disk.ts';
import { FakeIo } from '../support/fake-io.ts';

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
  const own = (name: string, text: string) => {
    writeFileSync(join(folder, `${name}.mjs`), text);
    return ['--module', `${name}=${join(folder, `${name}.mjs`)}`];
  };
  const THROWS = "export default () => { throw new Error('out of ideas'); };";
  const KEEPS = `export default ({ members }) =>
    new Map(members.map(({ memberId, active, standby }) => [memberId, { active, standby }]));`;

  it('runs the given module without --assignor', async () => {
    expect(await assign(...own('keeps', KEEPS))).to.equal(0);
    expect(io.output).to.match(/\nNothing moves\n\nMEASURE +keeps +BEST\n/);
  });

  it('warns about a module that --assignor does not select', async () => {
    expect(await assign(...own('keeps', KEEPS), '--assignor', 'sticky')).to.equal(0);
    expect(io.errors).to.equal('Module "keeps": it is not selected by --assignor\n');
  });

  it('compares several modules', async () => {
    const modules = [...own('keeps', KEEPS), ...own('too', KEEPS)];
    expect(await assign(...modules)).to.equal(0);
    expect(lines()[2]).to.deep.equal(['MEASURE', 'keeps', 'too', 'BEST']);
  });

  it('reports a failure instead of showing the fallback assignment', async () => {
    expect(await assign(...own('throws', THROWS))).to.equal(1);
    expect(io.output).to.not.contain('MEASURE');
    expect(io.errors).to.match(/^Assignor throws failed: out of ideas \(at .*\)\n$/);
  });

  it('lists each failure below the comparison', async () => {
    const modules = [...own('throws', THROWS), ...own('fails', THROWS)];
    expect(await assign(...modules, '--compare')).to.equal(1);
    expect(lines()[2]).to.deep.equal(['MEASURE', 'sticky', 'balanced', 'highly_available', 'BEST']);
    expect(io.output).to.match(/\n\nthrows: out of ideas .*\nfails: out of ideas .*\n$/);
    expect(io.errors).to.equal('2 of 5 assignors failed\n');
  });
});
