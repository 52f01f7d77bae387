import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { expect } from 'chai';
import type { AssignReport } from '../../../bench/assign/report.ts';
import { type AssignFlags, createCommand, plan } from '../../../bench/assign.ts';
import { parseFlags } from '../../../bench/lib/run-bench.ts';
import { ScriptedMember } from '../../../src/client/member.ts';
import type { ProblemFile } from '../../../src/problem/problem-file.ts';
import { readProblemFile } from '../../../src/problem/read-problem-file.ts';
import { ProblemOnDisk, SAMPLE_PROBLEM } from '../../support/assignors/problem-on-disk.ts';
import { ambientEnvironment, mainFile } from '../../support/headgate-process.ts';
import { projectRoot } from '../../support/oracle.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { type InProcessServer, startInProcess } from '../../support/server/in-process-server.ts';
import { createTopics } from '../../support/server/open-coordinator.ts';
import { waitFor } from '../../support/wait-for.ts';

const TIMEOUT_MS = 180_000;
const TOKEN = 'a-token-of-the-admin-api';
const UNTIMED = '--warm 0 --measure 0';

async function planOf(args: string) {
  const command = createCommand().configureOutput({ writeErr() {} });
  return plan(parseFlags<AssignFlags>(command, args.split(' ')));
}

async function casesOf(args: string): Promise<ProblemFile[]> {
  const { workload } = await planOf(args);
  const cases: ProblemFile[] = [];
  for await (const problem of workload.generateCases(async () => ({ assignment: {} }))) {
    cases.push(readProblemFile(problem));
  }
  expect(cases).to.have.length(workload.caseCount);
  return cases;
}

function bench(args: string, environment = {}) {
  const argv = [mainFile, 'bench', 'assign', ...args.split(' ')];
  const env = { ...ambientEnvironment, ...environment };
  return new Promise<{ code: unknown; out: string; err: string }>((resolve) => {
    execFile(process.execPath, argv, { env }, (error, out, err) =>
      resolve({ code: error?.code ?? 0, out, err }),
    );
  });
}

describe("bench assign with the user's own group", function () {
  this.timeout(TIMEOUT_MS);
  let problem: ProblemOnDisk;

  beforeEach(async () => {
    problem = await ProblemOnDisk.open();
  });

  afterEach(() => problem.close());

  describe('given by its size', () => {
    for (const [args, names] of [
      ['--members 50', ['m50-k1-s10-p50-r1']],
      ['--tasks 205', ['m21-k1-s10-p20+5-r1']],
      ['--members 9 --tasks 3', ['m9-k1-s3-p1-r1']],
      ['--members 2,4 --tasks 30', ['m2-k1-s10-p3-r1', 'm4-k1-s10-p3-r1']],
      ['--members 2,4 --tasks 10,50', ['m2-k1-s10-p1-r1', 'm4-k1-s10-p5-r1']],
      ['--members 6 --members-per-process 3 --subtopologies 2 --standbys 0', ['m6-k3-s2-p30-r0']],
    ] as const) {
      it(`generates the cases of "${args}"`, async () => {
        const cases = await casesOf(`${args} --assignor sticky`);
        expect(cases.map(({ cell }) => cell)).to.deep.equal(
          names.flatMap((name) => [
            `sticky-${name}-full-offsets`,
            `sticky-${name}-incremental-offsets`,
          ]),
        );
      });
    }

    it('measures all assignors, and no join for a single member', async () => {
      const cases = await casesOf('--members 1 --rack-aware');
      expect(cases.map(({ cell }) => cell)).to.deep.equal(
        ['sticky', 'balanced', 'highly_available'].map(
          (assignor) => `${assignor}-m1-k1-s10-p1-r1-full-offsets-tags`,
        ),
      );
    });

    it('warns of a size with fewer tasks than members', async () => {
      expect((await planOf('--members 50 --tasks 1,200')).warnings).to.deep.equal([
        'Warning: one size has 50 members but only 1 task. A comma separates sizes, so write numbers without a thousands separator.',
      ]);
    });

    it('charts against the tasks, or against the members if only they differ', async () => {
      const axisOf = async (args: string) => (await planOf(`--chart a.svg${args}`)).chart?.axis;
      expect(await axisOf('')).to.equal('tasks');
      expect(await axisOf(' --members 10,20 --tasks 100')).to.equal('members');
      expect(await axisOf(' --members 10000,100000')).to.equal('members');
    });

    it('prints the tables and the pool throughput, and writes the chart', async () => {
      const chart = join(problem.folder, 'time.svg');
      const { code, out, err } = await bench(
        `--members 1,5 --tasks 7,53 --assignor sticky --threads 1,2 --chart ${chart} ${UNTIMED}`,
      );
      expect(code, err).to.equal(0);
      expect(out).to.match(/^sticky, member joins +5 +53( +[\d,.]+){4} +ok$/m);
      expect(out).to.match(/1 thread +2 threads\n.*\n(sticky, [a-z ]+( +[\d,.]+){4}\n){3}$/);
      expect(readFileSync(chart, 'utf8').match(/<circle/g)).to.have.length(3);
    });
  });

  describe('with a custom assignor', () => {
    const example = join(projectRoot, 'docs/examples/nvme-first.mjs');

    it('adds modules to the built-in assignors, unless --assignor selects', async () => {
      const args = `--members 1 --module a=${example} --module b=${example}`;
      const assignorsOf = async (text: string) =>
        (await casesOf(text)).map((each) => each.assignor);
      expect(await assignorsOf(args)).to.deep.equal([
        'sticky',
        'balanced',
        'highly_available',
        'a',
        'b',
      ]);
      expect(await assignorsOf(`${args} --assignor b`)).to.deep.equal(['b']);
    });

    it('times and grades it, also on a worker pool', async () => {
      const { code, out, err } = await bench(
        `--members 3 --module my-own=${example} --assignor my-own --threads 1 --json ${UNTIMED}`,
      );
      expect({ code, err }).to.deep.equal({ code: 0, err: '' });
      const { rows }: AssignReport = JSON.parse(out);
      expect(rows).to.have.length(2);
      for (const row of rows) {
        expect(row).to.deep.include({ isCustom: true, kernelUs: null, rules: {} });
        expect(row.wholeUs).to.be.above(0).and.to.equal(row.elapsedUs?.min);
        expect(row.pool.map(({ threads }) => threads)).to.deep.equal([1]);
      }
    });

    it('reports a module that cannot be loaded or fails, instead of timing the fallback', async () => {
      const file = join(problem.folder, 'bad.mjs');
      const args = `--members 1 --module bad=${file} --assignor bad --json ${UNTIMED}`;
      expect(await bench(args)).to.deep.equal({
        code: 1,
        out: '',
        err: `Cannot use assignor module "bad" (${file}): The file does not exist\n`,
      });
      writeFileSync(file, "export default () => { throw new Error('out of ideas'); };");
      const { code, out, err } = await bench(args);
      expect({ code, out }).to.deep.equal({ code: 1, out: '' });
      expect(err).to.match(/^Assignor bad failed in the case bad-m1-\S+: out of ideas .*\n$/);
    });
  });

  describe('given as a problem file', () => {
    it('measures it as given and with one more member, whatever its assignor', async () => {
      problem.write({ ...SAMPLE_PROBLEM, assignor: 'custom' });
      const cases = await casesOf(`--problem ${problem.file} --assignor balanced`);
      const added = { id: 'member-new', process: 'process-of-member-new', tags: { zone: 'y' } };
      const given = { ...SAMPLE_PROBLEM, assignor: 'balanced' };
      expect(cases).to.deep.equal([
        { ...given, cell: 'balanced-given' },
        { ...given, cell: 'balanced-incremental', members: [...given.members, added] },
      ]);
    });

    it('measures no join if no member has tasks', async () => {
      problem.write({ ...SAMPLE_PROBLEM, members: [{ id: 'a', process: 'p' }] });
      const cases = await casesOf(`--problem ${problem.file} --assignor sticky`);
      expect(cases.map(({ cell }) => cell)).to.deep.equal(['sticky-given']);
    });

    it('rejects a missing or invalid file, and a group without members', async () => {
      const reason = async (file: string) => String(await rejectionOf(planOf(`--problem ${file}`)));
      expect(await reason(`${problem.file}x`)).to.match(
        /Cannot read .*: no such file or directory$/,
      );
      problem.write({ cell: 'orders' });
      expect(await reason(problem.file)).to.match(/Cannot read .*: topology is missing$/);
      problem.write({ ...SAMPLE_PROBLEM, members: [] });
      expect(await reason(problem.file)).to.match(/0 members.*\n.*expected a member and a task$/);
    });
  });

  describe('that is running', () => {
    let server: InProcessServer;
    let member: ScriptedMember;

    before(async () => {
      server = await startInProcess({ store: 'memory', 'admin.token': TOKEN });
      const connection = await server.connect('test');
      await createTopics(connection, { in: 6 });
      member = new ScriptedMember(connection, { groupId: 'orders/é', topics: ['in'] });
      await waitFor('the join', async () => (await member.join()).errorCode === 0);
      const hasTasks = async () => {
        await member.heartbeat();
        return member.assigned.activeTasks.length > 0;
      };
      await waitFor('the assignment', hasTasks, { timeoutMs: TIMEOUT_MS });
    });

    after(() => server.stop());

    it('reads it with the address and token in the environment, and prints JSON', async () => {
      await member.heartbeat();
      const { code, out, err } = await bench(
        `--group orders/é --assignor sticky --json ${UNTIMED}`,
        {
          HEADGATE_ADMIN: server.adminUrl,
          HEADGATE_ADMIN_TOKEN: TOKEN,
        },
      );
      expect({ code, err }).to.deep.equal({ code: 0, err: '' });
      const { grid, rows }: AssignReport = JSON.parse(out);
      expect(grid).to.equal('problem');
      expect(
        rows.map((row) => [row.cell, row.members, row.tasks, row.rules, row.quality['moved']]),
      ).to.deep.equal([
        ['sticky-given', 1, 6, {}, 0],
        ['sticky-incremental', 2, 6, {}, 3],
      ]);
    });

    it('reports an unknown group, and escapes its id', async () => {
      const tokenFile = join(problem.folder, 'token');
      writeFileSync(tokenFile, TOKEN);
      const flags = `--admin ${server.adminUrl} --admin-token-file ${tokenFile}`;
      const { code, out, err } = await bench(`--group other\x1b\n ${flags}`);
      expect({ code, out }).to.deep.equal({ code: 1, out: '' });
      expect(err).to.match(/^Cannot find streams group "other\\u001b\\u000a".*\n$/);
    });

    it('reports a server that does not answer', async () => {
      const closing = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
      await once(closing, 'listening');
      const admin = `127.0.0.1:${(closing.address() as AddressInfo).port}`;
      const error = await rejectionOf(planOf(`--group orders --admin ${admin}`));
      closing.close();
      expect(String(error)).to.contain(`Cannot reach the admin server at ${admin}: `);
    });
  });

  for (const [args, reason] of [
    ['--members 100001', 'from 1 to 100000'],
    ['--tasks 10,100001', 'from 1 to 100000'],
    ['--subtopologies 2001', 'from 1 to 2000'],
    ['--standbys 101', 'from 0 to 100'],
    ['--tasks 100000 --standbys 21', 'up to 2100000 standbys, expected at most 2000000'],
    ['--threads 65', 'from 1 to 64'],
    ['--tasks 3 --subtopologies 4', 'Cannot divide 3 tasks among 4 subtopologies'],
    ['--members 1,2 --tasks 1,2,3', 'Cannot pair 2 values of --members with 3 of --tasks'],
    ['--assignor stickier', 'expected any of sticky,balanced,highly_available'],
    ['--members 5 --chart a.svg', 'expected two or more sizes'],
    ['--members 5,5 --chart a.svg', 'expected two or more sizes'],
    ['--chart a.png', 'expected a name that ends with .svg'],
    [
      '--grid small --standbys 0',
      "'--grid <name>' cannot be used with option '--standbys <count>'",
    ],
    [
      '--grid small --assignor sticky',
      "'--grid <name>' cannot be used with option '--assignor <name,..>'",
    ],
    [
      '--grid small --module a=b',
      "'--grid <name>' cannot be used with option '--module <name=path>'",
    ],
    ['--module a.mjs', 'is not of the form name=path'],
    ['--module sticky=a.mjs', 'the name of a built-in assignor'],
    ['--module --json', 'is not of the form name=path'],
    [
      '--problem a.json --chart a.svg',
      "'--problem <file|->' cannot be used with option '--chart <file>'",
    ],
    [
      '--problem a.json --group orders',
      "'--problem <file|->' cannot be used with option '--group <id>'",
    ],
    ['--admin localhost:1', 'without --group'],
    ['--group --json', 'Expected a group id'],
    ['--group orders --admin nowhere', "'nowhere' is invalid. Expected host:port"],
  ] as const) {
    it(`rejects "${args}" before measuring`, async () => {
      const error = await rejectionOf(planOf(args));
      expect(error).to.include({ exitCode: 2 });
      expect(String(error)).to.contain(reason);
    });
  }
});
