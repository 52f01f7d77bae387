import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect } from 'chai';
import { AdminClient } from '../../src/client/admin.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import { formatHostPort } from '../../src/lib/host-port.ts';
import { ambientEnvironment, mainFile } from '../support/headgate-process.ts';
import { startInProcess } from '../support/server/in-process-server.ts';

const TOPIC = 'orders-of-all-regions';
const OFFSETS = Array.from({ length: 300 }, (_, partition) => ({
  topic: TOPIC,
  partition,
  offset: 1_000n + BigInt(partition),
}));
const CSV = OFFSETS.map(({ partition, offset }) => `${TOPIC},${partition},${offset}\n`).join('');

const DELETE = 'groups delete-offsets g --all-topics --execute';
const RESET = 'groups reset-offsets g --all-topics --to-earliest --execute';
const EXPORTS = [`${DELETE} --export`, `${DELETE} --json`, `${RESET} --export`, `${RESET} --json`];

/** Opens descriptor 3 as a pipe whose reader has gone. */
const BROKEN_PIPE = 'mkfifo pipe; exec 4<>pipe 3>pipe 4<&-;';
/** Records the syncs of a command, and lets them fail with `SYNC_ERROR`. */
const SYNC_SPY = `data:text/javascript,${encodeURIComponent(`
  import fs from 'node:fs';
  import { syncBuiltinESMExports } from 'node:module';
  const record = (fd) => {
    fs.appendFileSync('synced', fs.readlinkSync('/proc/self/fd/' + fd) + '\\n');
    const code = process.env.SYNC_ERROR;
    if (code) throw Object.assign(new Error(code), { code });
  };
  fs.fsync = (fd, done) => done(record(fd));
  syncBuiltinESMExports();
  await using handle = await fs.promises.open('.');
  Object.getPrototypeOf(handle).sync = async function () { record(this.fd); };`)}`;

describe('a copy of offsets that cannot be written', function () {
  this.timeout(120_000);
  let server: Awaited<ReturnType<typeof startInProcess>>;
  let client: AdminClient;
  let folder: string;

  before(async function () {
    if (process.platform !== 'linux') this.skip();
    server = await startInProcess({ store: 'memory' }, { processMetrics: false });
    client = await AdminClient.connect([server.address], { clientId: 'test' });
    await client.createTopic(TOPIC, OFFSETS.length);
  });
  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-copies-'));
    const connection = await server.connect('test');
    const member = new ScriptedMember(connection, { groupId: 'g', topics: [TOPIC] });
    await member.join();
    await member.leave();
    await client.commitOffsets('g', OFFSETS);
  });
  afterEach(() => rmSync(folder, { recursive: true }));
  after(async () => {
    client?.close();
    await server?.stop();
  });

  const read = (name: string) => readFileSync(join(folder, name), 'utf8');
  const committed = async () =>
    (await client.committedOffsets('g'))
      .map(({ topic, partition, offset }) => ({ topic, partition, offset }))
      .sort((a, b) => a.partition - b.partition);

  /** Runs a shell script that can call `headgate`, and returns its exit code and output. */
  async function shell(script: string, launcher: readonly string[] = []) {
    const headgate = `headgate() { "$NODE" $OPTIONS "$MAIN" "$@" --bootstrap ${formatHostPort(server.address)}; }`;
    const [command = 'sh', ...args] = [...launcher, 'sh', '-c', `${headgate}\n${script}`];
    const env = { ...ambientEnvironment, NODE: process.execPath, MAIN: mainFile, SYNC_SPY };
    const child = spawn(command, args, { cwd: folder, env });
    const [[code], output, errors] = await Promise.all([
      once(child, 'exit'),
      text(child.stdout),
      text(child.stderr),
    ]);
    return { code, output, errors };
  }

  /** Runs a script with 4 KiB free in `disk`, which is a tmpfs of its own where that is allowed. */
  function onFullDisk(script: string) {
    const launcher = ['unshare', '--map-root-user', '--mount'];
    const mount = 'mount -t tmpfs -o size=4k tmpfs disk';
    const probe = [...launcher.slice(1), 'sh', '-c', `mkdir disk; ${mount}`];
    return spawnSync('unshare', probe, { cwd: folder }).status === 0
      ? shell(`${mount}; ${script}`, launcher)
      : shell(`mkdir -p disk; ulimit -f 8; ${script}`);
  }
  const FULL = '(no space left on device|file too large)';
  const oneLine = (subject: string, cause: string) =>
    new RegExp(`^Cannot write ${subject}: ${cause}\\. Nothing was changed\\..*\\n$`);
  const STDOUT = 'the offsets to standard output';

  for (const command of [...EXPORTS, 'groups delete g']) {
    it(`stops "${command}" on a full disk`, async () => {
      const { code, errors } = await onFullDisk(`headgate ${command} >disk/saved`);
      expect(await committed()).to.deep.equal(OFFSETS);
      expect(errors).to.match(oneLine(STDOUT, FULL));
      expect(code).to.equal(1);
    });
  }

  for (const command of [`${DELETE} --export`, `${RESET} --json`]) {
    it(`stops "${command}" at a broken pipe`, async () => {
      const { code, errors } = await shell(`${BROKEN_PIPE} headgate ${command} >&3`);
      expect(await committed()).to.deep.equal(OFFSETS);
      expect(errors).to.match(oneLine(STDOUT, 'broken pipe'));
      expect(code).to.equal(1);
    });
  }

  it('stops a deletion at a full device', async () => {
    const { code, errors } = await shell(`headgate ${DELETE} --export >/dev/full`);
    expect(await committed()).to.deep.equal(OFFSETS);
    expect(errors).to.match(oneLine(STDOUT, FULL));
    expect(code).to.equal(1);
  });

  it('stops "groups delete --json" if standard error is lost', async () => {
    const failed = { code: 1, output: '', errors: '' };
    const command = 'headgate groups delete g --json';
    expect(await onFullDisk(`${command} 2>disk/saved`)).to.deep.equal(failed);
    expect(await shell(`${BROKEN_PIPE} ${command} 2>&3`)).to.deep.equal(failed);
    expect(await committed()).to.deep.equal(OFFSETS);
  });

  it('does not stop "groups delete" whose table has lost its reader', async () => {
    expect(await shell(`${BROKEN_PIPE} headgate groups delete g >&3`)).to.include({ code: 0 });
    expect(await committed()).to.deep.equal([]);
  });

  it('leaves no part of an undo file, and keeps an empty file that was there', async () => {
    const attempt = `headgate ${RESET} --export-undo disk/undo.csv; echo "$? $(cat disk/* | wc -c) $(ls disk)"`;
    const { output, errors } = await onFullDisk(
      `{ ${attempt}; } 2>/dev/null; touch disk/undo.csv; ${attempt}`,
    );
    expect(await committed()).to.deep.equal(OFFSETS);
    expect(output).to.equal('1 0 \n1 0 undo.csv\n');
    expect(errors).to.match(oneLine('disk/undo.csv', FULL));
  });

  for (const [path, redirection] of [
    ['undo.csv', '--export >undo.csv'],
    ['/dev/stdout', '>undo.csv'],
    ['undo.csv', '2>undo.csv'],
  ]) {
    it(`refuses the undo file ${path} with ${redirection}, which would overwrite it`, async () => {
      const { code, errors } = await shell(
        `headgate ${RESET} --export-undo ${path} ${redirection}`,
      );
      expect(await committed()).to.deep.equal(OFFSETS);
      expect(errors + read('undo.csv')).to.match(
        oneLine(`${path}`, "the command's output is redirected to it.*"),
      );
      expect(code).to.equal(1);
    });
  }

  const SPY = 'OPTIONS="--import=$SYNC_SPY";';

  it('stops a change if the sync fails', async () => {
    const script = `${SPY} export SYNC_ERROR=EIO; headgate`;
    const deletion = await shell(`${script} ${DELETE} --export >saved.csv`);
    expect(deletion.errors).to.match(oneLine(STDOUT, 'EIO'));
    const reset = await shell(`${script} ${RESET} --export-undo undo.csv; ls`);
    expect(reset.errors).to.match(oneLine('undo.csv', 'EIO'));
    expect(reset.output).to.equal('saved.csv\nsynced\n');
    expect(await committed()).to.deep.equal(OFFSETS);
  });

  it('syncs an undo file and its folder, and goes on where the file system cannot sync', async () => {
    const script = `${SPY} export SYNC_ERROR=EINVAL; headgate ${RESET} --export-undo undo.csv`;
    expect(await shell(script)).to.include({ code: 0 });
    expect(read('undo.csv')).to.equal(CSV);
    expect(read('synced')).to.equal(`${folder}/undo.csv\n${folder}\n`);
  });

  it('restores a group from the offsets that "groups delete --json" has printed', async () => {
    expect(await shell('headgate groups delete g --json 2>saved.csv')).to.include({ code: 0 });
    expect(await committed()).to.deep.equal([]);
    const restored = await shell('headgate groups reset-offsets g --from-file saved.csv --execute');
    expect(restored.code, restored.errors).to.equal(0);
    expect(await committed()).to.deep.equal(OFFSETS);
  });
});
