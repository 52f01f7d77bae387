import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { expect } from 'chai';
import { extended } from '../support/extended.ts';
import { freePorts, projectRoot } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import { waitFor } from '../support/wait-for.ts';

describe('npm run compare', () => {
  let folder: string;
  let port: number;

  beforeEach(async function () {
    requireKafka(this);
    folder = mkdtempSync(join(tmpdir(), 'compare-'));
    port = await freePorts(70);
  });

  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  /** Runs the script of package.json, without the version check that precedes it. */
  function compare(variables = {}) {
    const { scripts } = JSON.parse(readFileSync(join(projectRoot, 'package.json'), 'utf8'));
    const args = [...scripts.compare.replace(/^.*exec node /, '').split(' '), '--port', `${port}`];
    const env = { ...process.env, TMPDIR: folder, ...variables };
    const child = spawn(process.execPath, args, { cwd: projectRoot, env });
    const run = { child, stdout: '', stderr: '', closed: once(child, 'close') };
    for (const stream of ['stdout', 'stderr'] as const) {
      child[stream].on('data', (chunk) => {
        run[stream] += chunk;
      });
    }
    return run;
  }

  async function refusal(variables = {}) {
    const run = compare(variables);
    expect((await run.closed)[0]).to.equal(1);
    return run.stderr.trim();
  }

  /** Every process of the run inherits its temporary folder. */
  const processes = () =>
    readdirSync('/proc').filter((pid) => {
      try {
        return readFileSync(`/proc/${pid}/environ`, 'utf8').includes(`TMPDIR=${folder}\0`);
      } catch {
        return false;
      }
    });

  async function expectNothingLeft() {
    await waitFor('the killed processes to exit', () => processes().length === 0);
    expect(readdirSync(folder)).to.deep.equal([]);
  }

  it('names a missing tool', async () => {
    for (const tool of ['java', 'javac']) writeFileSync(join(folder, tool), '');
    expect(await refusal({ PATH: folder })).to.match(/^mvn was not found/);
  });

  it('names a Java release that is too old', async () => {
    const bin = join(folder, 'bin');
    mkdirSync(bin);
    writeFileSync(join(bin, 'javac'), '#!/bin/sh\necho javac 11.0.2\n', { mode: 0o755 });
    expect(await refusal({ PATH: bin + delimiter + process.env['PATH'] })).to.equal(
      'javac has version 11.0.2. Put JDK 25 or later first on the PATH.',
    );
  });

  it('names a taken port before it starts anything', async () => {
    const server = createServer().listen(port + 29, '127.0.0.1');
    await once(server, 'listening');
    const message = await refusal().finally(() => server.close());
    expect(message).to.match(new RegExp(`^Port ${port + 29} is in use.* -- --port `));
    await expectNothingLeft();
  });

  extended(() => {
    it('leaves no process and no file behind when its terminal closes', async () => {
      const run = compare();
      try {
        await waitFor('an application to start', () => run.stderr.includes('tasks working'), {
          timeoutMs: 300_000,
          details: () => run.stderr,
        });
        expect(processes().length, 'the script, broker, gateway and JVM').to.be.at.least(4);
      } finally {
        run.child.kill('SIGHUP');
        await run.closed;
      }
      expect(run.stdout).to.equal('');
      await expectNothingLeft();
    });

    it("shows Kafka's plain and patient deployments, and a recipe that pauses less than the first and ends before the second", async () => {
      const run = compare();
      expect((await run.closed)[0], run.stderr + run.stdout).to.equal(0);
      const rows = [
        ...run.stdout.matchAll(/^((?:Kafka|Headgate), .*?) {2,}([\d,]+) .* (\d+) s$/gm),
      ];
      expect(rows.map(([, name]) => name)).to.deep.equal([
        'Kafka, streams protocol, tuned, in a Deployment',
        'Kafka, classic protocol, tuned, heartbeat.interval.ms=250, max.warmup.replicas=12, acceptable.recovery.lag=1000, waiting for balance',
        'Headgate, direct mode, defaults, in a Deployment, with a drain',
      ]);
      const [plain, patient, recipe] = rows.map(([, , pauses = '', duration]) => ({
        pauseTaskS: Number(pauses.replace(',', '')),
        durationS: Number(duration),
      }));
      expect(recipe?.pauseTaskS, run.stdout).to.be.below((plain?.pauseTaskS ?? 0) / 30);
      expect(recipe?.durationS, run.stdout).to.be.below((patient?.durationS ?? 0) / 2);
      expect(run.stdout).to.match(/\nTasks paused for .*\(classic protocol, tuned, .*\).*\.\n$/);
      expect(run.stderr).to.include('Restoration is slowed on purpose');
      await expectNothingLeft();
    }).timeout(900_000);
  });
});
