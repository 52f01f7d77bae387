import { readFileSync, writeFileSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { PROBLEM_BYTES_MAX } from '../../../src/problem/read-problem-file.ts';
import { ProblemOnDisk, SAMPLE_PROBLEM } from '../../support/assignors/problem-on-disk.ts';
import { FakeIo } from '../../support/fake-io.ts';

describe('headgate assign input', () => {
  let problem: ProblemOnDisk;
  let folder: string;
  let file: string;
  let io: FakeIo;

  beforeEach(async () => {
    problem = await ProblemOnDisk.open();
    ({ folder, file } = problem);
    io = new FakeIo();
  });

  afterEach(() => problem.close());

  const saveProblem = (content: unknown) => problem.write(content);
  const assign = (...args: readonly string[]) => io.run('assign', '--problem', file, ...args);
  const lines = () => io.output.split('\n').map((line) => line.split(/ {2,}/));

  it('reports an invalid, unreadable or unwritable file in one line', async () => {
    const runWithFile = async (...args: readonly string[]) => [await assign(...args), io.errors];
    saveProblem({
      ...SAMPLE_PROBLEM,
      members: [SAMPLE_PROBLEM.members[0], SAMPLE_PROBLEM.members[0]],
    });
    expect(await runWithFile()).to.deep.equal([
      1,
      `Cannot read ${file}: members[1].id is "a", which duplicates members[0].id\n`,
    ]);
    writeFileSync(file, '{"cell": 1');
    expect((await runWithFile())[1]).to.match(/^Cannot read .*: The input is not JSON: [^\n]*\n$/);
    writeFileSync(file, ' '.repeat(64 * 1024 * 1024 + 1));
    expect(await runWithFile()).to.deep.equal([
      1,
      `Cannot read ${file}: it exceeds the limit of 64 MiB. Check that it is the right file\n`,
    ]);
    await rm(file);
    expect((await runWithFile())[1]).to.equal(`Cannot read ${file}: no such file or directory\n`);
    await mkdir(file);
    expect((await runWithFile())[1]).to.equal(
      `Cannot read ${file}: illegal operation on a directory\n`,
    );
    await rm(file, { recursive: true });
    saveProblem(SAMPLE_PROBLEM);
    expect((await runWithFile('--write', join(folder, 'no', 'where')))[1]).to.match(
      /^Cannot write .*where: no such file or directory\n$/,
    );
    expect((await runWithFile('--write', folder))[1]).to.match(
      /^Cannot write .*: illegal operation on a directory\n$/,
    );
  });

  it('reads standard input with --problem -', async () => {
    saveProblem({ ...SAMPLE_PROBLEM, group: { id: 'é', epoch: 7 } });
    await assign();
    const { output } = io;
    expect(output).to.match(/^Group é at epoch 7: /);
    const bytes = readFileSync(file);
    const splitIndex = bytes.indexOf(0xc3) + 1;
    io.inputChunks = [bytes.subarray(0, splitIndex), bytes.subarray(splitIndex)];
    expect(await io.run('assign', '--problem', '-')).to.equal(0);
    expect([io.output, io.errors]).to.deep.equal([output, '']);
    const runWithStdin = async (...chunks: readonly Buffer[]) => {
      io.inputChunks = chunks;
      return [await io.run('assign', '--problem', '-'), io.output, io.errors];
    };
    expect(await runWithStdin(Buffer.alloc(64 * 1024 * 1024), Buffer.alloc(1))).to.deep.equal([
      ...[1, ''],
      'Cannot read standard input: it exceeds the limit of 64 MiB. Check that it is the right file\n',
    ]);
    expect((await runWithStdin())[2]).to.match(
      /^Cannot read standard input: The input is not JSON: [^\n]*\n$/,
    );
  });

  it('stops reading an endless file at the size limit', async function () {
    if (process.platform !== 'linux') this.skip();
    expect(await io.run('assign', '--problem', '/dev/zero')).to.equal(1);
    expect(io.errors).to.equal(
      'Cannot read /dev/zero: it exceeds the limit of 64 MiB. Check that it is the right file\n',
    );
  });

  it('reads a gzipped problem and limits its decompressed size', async () => {
    writeFileSync(file, gzipSync(JSON.stringify(SAMPLE_PROBLEM)));
    expect(await assign()).to.equal(0);
    expect(lines()[0]?.[0]).to.match(/^Group orders at epoch 7: /);
    const prefix = `Cannot read ${file}: gzip decompression failed:`;
    writeFileSync(file, gzipSync(Buffer.alloc(PROBLEM_BYTES_MAX + 1, ' ')));
    expect(await assign()).to.equal(1);
    expect(io.errors).to.equal(
      `${prefix} the content exceeds the limit of ${PROBLEM_BYTES_MAX} bytes\n`,
    );
    writeFileSync(file, gzipSync(JSON.stringify(SAMPLE_PROBLEM)).subarray(0, 40));
    expect(await assign()).to.equal(1);
    expect(io.errors).to.equal(`${prefix} unexpected end of file\n`);
  });
});
