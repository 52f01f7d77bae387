import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { loadClientProperties } from '../../src/config/client-properties.ts';
import { FILE_BYTES_MAX, readBounded } from '../../src/lib/read-bounded.ts';
import { FakeIo } from '../support/fake-io.ts';

const check = (...settings: readonly string[]) => [
  'config',
  '--check',
  ...settings.flatMap((setting) => ['--set', setting]),
];
const SECURED = 'admin.token=an-admin-token-for-this-test';
const GATEWAY = [
  'upstream.bootstrap.servers=localhost:1',
  'upstream.security.protocol=SSL',
  'gateway.allow.shared.identity=true',
];
const UNUSED = '127.0.0.1:1';

const COMMANDS: Record<string, (file: string) => readonly string[]> = {
  '--config': (file) => ['config', '--check', '--config', file],
  '--upstream-config': (file) => ['config', '--check', '--upstream-config', file],
  '--command-config': (file) => ['topics', 'list', '--bootstrap', UNUSED, '--command-config', file],
  '--admin-token-file': (file) => ['groups', 'list', '--admin', UNUSED, '--admin-token-file', file],
  '--admin-ca': (file) => ['groups', 'list', '--admin', UNUSED, '--admin-ca', file],
  'users list': (file) => ['users', 'list', '--file', file],
  'acl.file': (file) => check(`acl.file=${file}`),
  'sasl.users.file': (file) =>
    check(SECURED, 'security.protocol=SASL_PLAINTEXT', `sasl.users.file=${file}`),
  'a certificate': (file) =>
    check('security.protocol=SSL', `ssl.certificate.location=${file}`, `ssl.key.location=${file}`),
  'a trust store': (file) => check(...GATEWAY, `upstream.ssl.truststore.location=${file}`),
  'a reference': (file) => check(`admin.token=\${file:${file}:token}`),
};

describe('the size of files', () => {
  let folder: string;
  let file: string;
  let io: FakeIo;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-limits-'));
    file = join(folder, 'file');
    io = new FakeIo();
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  function writeSparse(size: number): void {
    writeFileSync(file, '');
    truncateSync(file, size);
  }

  for (const [name, command] of Object.entries(COMMANDS)) {
    it(`names the limit for ${name}, also if the file never ends`, async () => {
      writeSparse(FILE_BYTES_MAX + 1);
      for (const path of [file, '/dev/zero']) {
        expect(await io.run(...command(path))).not.to.equal(0);
        expect(io.errors).to.contain('it exceeds the limit of 16 MiB');
      }
    });
  }

  it('reads a file of exactly the limit', () => {
    writeSparse(FILE_BYTES_MAX);
    expect(readBounded(file).length).to.equal(FILE_BYTES_MAX);
  });

  it('reads a pipe that delivers its contents in parts', async () => {
    execFileSync('mkfifo', [file]);
    const writer = spawn('sh', ['-c', '(printf port=1; sleep 0.1; echo 234) > "$0"', file]);
    const exit = once(writer, 'exit');
    expect(await io.run('config', '--json', '--config', file)).to.equal(0);
    const rows: readonly { name: string; value: string }[] = JSON.parse(io.output);
    expect(rows.find(({ name }) => name === 'port')?.value).to.equal('1234');
    await exit;
  });

  it('adds no user with whom the server could not read the file', async () => {
    writeFileSync(file, `${'#'.repeat(FILE_BYTES_MAX - 1)}\n`);
    io.inputChunks = [Buffer.from('password')];
    expect(await io.run('users', 'add', 'alice', '--file', file)).to.equal(1);
    expect(io.errors).to.contain('it would exceed the limit of 16 MiB');
    expect(statSync(file).size).to.equal(FILE_BYTES_MAX);
  });

  it('stops reporting the lines of a file that has no settings', async () => {
    writeFileSync(file, Array.from({ length: 5_000 }, (_, index) => `${index} INFO a`).join('\n'));
    expect(await io.run('config', '--check', '--config', file)).to.equal(2);
    expect(io.errors.trim().split('\n').at(-1)).to.contain(
      `Too many errors (${file}, line 201): stopped after 200 errors.`,
    );
  });

  it('refuses a client file without a known property, and does not quote it', async () => {
    for (const text of [
      '[2026-01-08 10:00:00,123] INFO hunter2 (kafka.server.BrokerServer)\n',
      'hunter2\n',
      'upstream.security.protocol=SSL\nupstream.sasl.password=hunter2\n',
      '{\n  "security.protocol": "SSL"\n}\n',
    ]) {
      writeFileSync(file, text);
      for (const command of [
        ['config', '--check', '--upstream', UNUSED, '--upstream-config', file],
        ['topics', 'list', '--bootstrap', UNUSED, '--command-config', file],
      ]) {
        expect(await io.run(...command)).to.equal(2);
        expect(io.errors)
          .to.contain(file)
          .and.contain('no known client property')
          .and.not.contain('hunter2');
      }
    }
  });

  it('accepts the client files of a cluster without security', () => {
    for (const text of ['', '# Nothing\n', 'client.id=tools\n', 'request.timeout.ms=60000\n']) {
      writeFileSync(file, text);
      expect(loadClientProperties({ file }).security.protocol).to.equal('PLAINTEXT');
    }
  });
});
