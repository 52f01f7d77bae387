import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { FakeIo } from '../support/fake-io.ts';
import { ambientEnvironment, mainFile } from '../support/headgate-process.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const BENCH = 'bench assign --tasks=8 --standbys=0 --measure=0.01 --warm=0.01';
const TOPIC = 't'.repeat(240);
const PARTITIONS = 2_000;

function start(command: string) {
  return spawn(process.execPath, [mainFile, ...command.split(' ')], {
    env: ambientEnvironment,
    timeout: 60_000,
    killSignal: 'SIGKILL',
  });
}

async function runUnread(command: string, input?: string) {
  const child = start(command);
  child.stdout.destroy();
  if (input !== undefined) child.stdin.write(input);
  const [[code], errors] = await Promise.all([once(child, 'exit'), text(child.stderr)]);
  return { code, errors };
}

describe('a command whose reader has gone', function () {
  this.timeout(60_000);

  it('keeps the exit code of a failure', async () => {
    const child = start('config --set=unknown=1');
    child.stderr.destroy();
    expect(await once(child, 'exit')).to.deep.equal([2, null]);
  });

  it('ends although its input stays open', async () => {
    expect(await runUnread('codec', '{}\n')).to.deep.equal({ code: 0, errors: '' });
  });

  it('ends a benchmark early', async () => {
    const { code, errors } = await runUnread(`${BENCH} --members=2,3,4 --assignor=sticky`);
    expect(errors).to.match(/^(Case [12] .*\n)*$/);
    expect(code).to.equal(0);
  });

  it('finishes a benchmark that writes a chart', () =>
    inTemporaryFolder(async (folder) => {
      const file = join(folder, 'time.svg');
      const { code } = await runUnread(`${BENCH} --members=2,3 --assignor=sticky --chart=${file}`);
      expect([code, existsSync(file)]).to.deep.equal([0, true]);
    }));

  it('keeps a custom assignor working that prints', () =>
    inTemporaryFolder(async (folder) => {
      const file = join(folder, 'own.mjs');
      writeFileSync(
        file,
        `export default ({ tasks, members }) => {
          process.stdout.write('Assigning');
          return { [members[0].memberId]: { active: tasks.map(({ taskId }) => taskId) } };
        };`,
      );
      const child = start(`${BENCH} --members=2 --assignor=own --module=own=${file}`);
      child.stderr.destroy();
      expect(await once(child, 'exit')).to.deep.equal([0, null]);
    }));

  describe('on a server whose own readers have gone', () => {
    let server: ReturnType<typeof start>;
    let bootstrap: string;
    const reset = (group: string) =>
      `groups reset-offsets ${group} --input-topic=${TOPIC} --to-offset=0 ${bootstrap}`;

    before(async () => {
      server = start('serve --set=store=memory --port=0 --admin-port=off');
      server.stdout.destroy();
      for await (const line of createInterface({ input: server.stderr })) {
        const { msg, address } = JSON.parse(line);
        if (msg !== 'Ready') continue;
        bootstrap = `--bootstrap=${address}`;
        break;
      }
      server.stderr.destroy();
      expect(
        await new FakeIo().run('topics', 'create', TOPIC, `--partitions=${PARTITIONS}`, bootstrap),
      ).to.equal(0);
      expect(await new FakeIo().run(...reset('saved').split(' '), '--execute')).to.equal(0);
    });
    after(() => server.kill('SIGKILL'));

    it('completes a change', async () => {
      expect(await runUnread(`${reset('changed')} --execute`)).to.include({ code: 0 });
      const io = new FakeIo();
      await io.run('groups', 'offsets', 'changed', '--json', bootstrap);
      expect(JSON.parse(io.output)).to.have.length(PARTITIONS);
    });

    it('fails only if the lost output is a backup', async () => {
      const offsets = `groups offsets saved ${bootstrap}`;
      expect(await runUnread(offsets)).to.deep.equal({ code: 0, errors: '' });
      const { code, errors } = await runUnread(`${offsets} --json`);
      expect(errors).to.match(/^Cannot write the offsets to standard output: broken pipe\..*\n$/);
      expect(code).to.equal(1);
      expect(await runUnread(`${reset('saved')} --export`)).to.include({ code: 1 });
    });

    it('tells a slow reader from one that leaves halfway', async () => {
      const command = `groups offsets saved --json ${bootstrap}`;
      const [slow, leaving] = [start(command), start(command)];
      const exits = Promise.all([once(slow, 'exit'), once(leaving, 'exit')]);
      await Promise.all([once(slow.stdout, 'readable'), once(leaving.stdout, 'readable')]);
      leaving.stdout.destroy();
      // This is longer than the delay of the forced exit.
      await sleep(2_500);
      expect(JSON.parse(await text(slow.stdout))).to.have.length(PARTITIONS);
      expect((await exits).map(([code]) => code)).to.deep.equal([0, 1]);
    });
  });
});
