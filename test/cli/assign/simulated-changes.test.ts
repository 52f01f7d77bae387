import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { parseProblemFile } from '../../../src/problem/read-problem-file.ts';
import { ProblemOnDisk } from '../../support/assignors/problem-on-disk.ts';
import { FakeIo } from '../../support/fake-io.ts';

describe('headgate assign with simulated changes', () => {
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

  it('prints the moves and saves the modified problem', async () => {
    const written = join(folder, 'written.json');
    const edits = [
      '--remove-member',
      'a',
      '--add-member',
      'd@pa',
      '--add-member',
      '--standbys',
      '0',
    ];
    const more = [
      '--tags',
      ' rack, zone',
      '--lag',
      '9',
      '--tasks',
      '0=4',
      '--assignor',
      'balanced',
    ];
    expect(await assign(...edits, ...more, '--write', written)).to.equal(0);
    expect(lines()[0]).to.deep.equal([
      'Group orders at epoch 7: 4 tasks, 0 standby replicas, 4 members in 4 processes',
    ]);
    expect(lines().slice(3, 6)).to.deep.equal([
      ['0_0', 'active', 'a (left)', 'd', 'the previous owner left; d was below its quota'],
      ['0_0', 'standby', 'b', '-', 'the task has enough standbys'],
      ['0_1', 'active', 'a (left)', 'b', 'the previous owner left; b was below its quota'],
    ]);
    const { assignor, configs, topology, members } = parseProblemFile(
      readFileSync(written, 'utf8'),
    );
    expect({ assignor, configs, topology }).to.deep.equal({
      assignor: 'balanced',
      configs: {
        numStandbyReplicas: 0,
        rackAwareAssignmentTags: ['rack', 'zone'],
        acceptableRecoveryLag: '9',
      },
      topology: [{ id: '0', tasks: 4, stateful: true }],
    });
    expect(members.map(({ id, process }) => [id, process])).to.deep.equal([
      ['b', 'pb'],
      ['c', 'pc'],
      ['d', 'pa'],
      ['member-new', 'process-of-member-new'],
    ]);
    const before = io.output;
    expect(await io.run('assign', '--problem', written)).to.equal(0);
    expect(io.output).to.equal(before);
  });

  it('warns about an added member without the rack-aware tags', async () => {
    expect(await assign('--add-member', 'd')).to.equal(0);
    expect(io.errors).to.equal(
      '1 of 4 members lack the client tag zone, which is listed in rack.aware.assignment.tags: d (process process-of-d)\n' +
        'Member "d" has no tag zone: add it with --add-member ID@PROCESS,zone=VALUE\n',
    );
    io.errors = '';
    expect(await assign('--add-member', 'd@pd,zone=x', '--add-member', 'e@pa')).to.equal(0);
    expect(io.errors).to.equal('');
  });

  it('warns about a tag that no member has without suggesting to add it', async () => {
    expect(await assign('--tags', 'zoen,zone', '--add-member', 'd,zone=x')).to.equal(0);
    expect(io.errors).to.equal(
      'No member has the client tag zoen, which is listed in rack.aware.assignment.tags\n',
    );
  });

  it('rejects a tag that is not preceded by a comma', async () => {
    for (const text of ['zone=a', 'd@zone=a', 'zone=a,rack=b']) {
      io.errors = '';
      expect(await assign('--add-member', text), text).to.equal(2);
      expect(io.errors).to.match(
        /Expected \[ID\]\[@PROCESS\]\[,TAG=VALUE,\.\.\]\. Put a comma before each tag, as in NAME,zone=a\./,
      );
    }
  });
});
