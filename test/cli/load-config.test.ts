import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { groupConfigs } from '../../machines/config/group-configs.ts';
import { readProblem } from '../../src/cli/assign/read-problem.ts';
import { nearestName } from '../../src/config/nearest-name.ts';
import { FakeIo } from '../support/fake-io.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

/** Runs `headgate config --json` on a file, which is called FILE in the returned errors. */
function load(content: string | Buffer, args: readonly string[] = [], environment = {}) {
  return inTemporaryFolder(async (folder) => {
    const file = join(folder, 'a.properties');
    writeFileSync(file, content);
    const io = new FakeIo();
    io.environment = environment;
    const code = await io.run('config', '--json', '--config', file, ...args);
    const rows: { name: string; value: string }[] = JSON.parse(io.output || '[]');
    const values = Object.fromEntries(rows.map(({ name, value }) => [name, value]));
    return { code, values, errors: io.errors.replaceAll(file, 'FILE') };
  });
}

describe('secrets in the configuration', () => {
  for (const [code, text] of [
    [0, 'ssl.key.password=hunter2'],
    [0, 'confluent.license=hunter2'],
    [0, 'confluent.licensehunter2'],
    [2, 'ssl.key.pasword=hunter2'],
    [2, 'ssl.key.passwordhunter2'],
    [2, 'ssl.key.passwordhunter2=x'],
    [2, 'ssl.key.password=\nhunter2'],
    [2, 'ssl.key.password=\nmy.hunter2 phrase'],
    [2, 'ssl.key.password=abc\\ \n  hunter2=='],
    [2, 'ssl.key.password=\\uhunter2'],
    [2, 'sasl.jaas.config=m required\n  password="hunter2";'],
    [2, 'streams.assignor.name=hunter2'],
    [2, 'port=1\\\nhunter2'],
    [2, 'port=1 ssl.key.pasword=hunter2'],
    [2, 'data.dir=data\\\nssl.key.pasword=hunter2'],
    [2, 'data.dir=data\\\nssl.key.password: hunter2'],
    [2, 'cluster.id=assl.key.password=hunter2'],
    [2, 'upstream.bootstrap.servers=me:hunter2@a:1'],
    [2, 'upstream.bootstrap.servers=hunter2@a:1'],
  ] as const) {
    it(`are not printed for the file ${JSON.stringify(text)}`, async () => {
      const result = await load(text);
      expect(result.code).to.equal(code);
      expect(JSON.stringify(result)).not.to.contain('hunter2');
    });
  }

  for (const args of [
    '--set a.b=hunter2',
    '--set a.b:hunter2',
    '--set a.b:hunter2=x',
    '--set =hunter2',
    '--set a.b hunter2',
    '--a.b=hunter2',
    '-Da.b=hunter2',
  ]) {
    it(`are not printed for ${args}`, async () => {
      const { code, errors } = await load('', args.split(' '), { HEADGATE_TOKEN: 'hunter2' });
      expect(code).to.equal(2);
      expect(errors).not.to.contain('hunter2');
    });
  }

  it('are not confused with ordinary values', async () => {
    const text =
      'data.dir=/run/secret/a@b\nupstream.bootstrap.servers=kafka.license:1,\\\n b:2\nassignors.modules=a=C:/@x/a.js,\\\n my.own=b.js';
    const { code, errors } = await load(text);
    expect(code).to.equal(0);
    // Only the files that these values name are missing.
    expect(errors).to.match(/^Warning: .* would not start .*\n( {2}Cannot (use|open) .*\n)+$/);
  });
});

describe('security settings', () => {
  for (const text of [
    'listeners=PLAINTEXT://:1,sasl_ssl://:2',
    'advertised.listeners=SSL://a:1',
    'listeners=OUT://:1\nlistener.security.protocol.map=OUT:SASL_PLAINTEXT',
    'authorizer.class.name=x.Y',
    'ssl.client.auth=required',
    'ssl.keystore.location=a.jks',
    'sasl.enabled.mechanisms=PLAIN',
  ]) {
    it(`rejects ${JSON.stringify(text)} unless it is overridden`, async () => {
      const [key] = text.split('=');
      const { code, errors } = await load(text);
      expect(code).to.equal(2);
      expect(errors).to.contain(`${key} (FILE, line 1): this setting requests`);
      expect(await load(text, ['--set', `${key}=`])).to.include({ code: 0 });
    });
  }

  it('accepts plaintext client listeners and names the settings to use', async () => {
    const { code, errors } = await load(
      'listeners=PLAINTEXT://:1,C://:2\ncontroller.listener.names=C\nlistener.security.protocol.map=C:SSL,SSL:SSL',
    );
    expect(code).to.equal(0);
    expect(errors).to.contain('listeners (use host and port)');
  });

  it('warns only about addresses other than loopback', async () => {
    expect((await load(`admin.host=0.0.0.0\nadmin.token=${'t'.repeat(16)}`)).errors).to.match(
      /^admin.host is not limited/,
    );
    expect((await load('host=::1\nadmin.host=localhost')).errors).to.equal('');
    expect((await load('admin.host=0.0.0.0\nadmin.port=off')).errors).to.equal('');
  });
});

describe('configuration syntax', () => {
  it('ignores Kubernetes service links', async () => {
    const { values, errors } = await load('port=7', [], {
      HEADGATE_SERVICE_HOST: '10.0.0.1',
      HEADGATE_SERVICE_PORT_KAFKA: '9092',
      HEADGATE_PORT: 'tcp://10.0.0.1:9092',
      HEADGATE_PORT_9092_TCP_ADDR: '10.0.0.1',
      HEADGATE_ADMIN_PORT: 'tcp://10.0.0.2:80',
    });
    expect(errors).to.equal('');
    expect(values).to.include({ port: '7', 'admin.port': '10093' });
  });

  for (const value of [
    '~/a',
    '"a"',
    `\${env:A}`,
    'C:\\temp\\new',
    'a # b',
    '$VOLUME/a',
    '%DATA%',
    'a;',
  ]) {
    it(`creates no data directory ${value}, and only warns if the store is elsewhere`, async () => {
      const { code, errors } = await load(`data.dir=${value}`);
      expect(errors).to.match(/data.dir \(FILE, line 1\): .* created in the wrong place/);
      expect(code).to.equal(2);
      expect((await load(`data.dir=${value}\nstore=memory`)).errors).to.match(
        /^Check data.dir \(FILE, line 1\): /,
      );
    });
  }

  it('refuses such a data directory from a flag or a variable too', async () => {
    expect(await load('', ['--data-dir=~/a'])).to.include({ code: 2 });
    expect(await load('', [], { HEADGATE_DATA_DIR: '$(VOLUME)/a' })).to.include({ code: 2 });
  });

  it('only warns about such a data directory if it exists', () =>
    inTemporaryFolder(async (parent) => {
      const dataDir = join(parent, '$VOLUME');
      mkdirSync(dataDir);
      const { code, errors } = await load(`data.dir=${dataDir}`);
      expect(errors).to.match(/^Check data.dir \(FILE, line 1\): /);
      expect(code).to.equal(0);
    }));

  it('accepts a PLAINTEXT prefix and a trailing comma, but no other protocol', async () => {
    const { values } = await load('', ['--upstream', 'PLAINTEXT://a:1, b:2,']);
    expect(values).to.include({ 'upstream.bootstrap.servers': 'a:1,b:2' });
    expect((await load('', ['--upstream', 'SSL://a:1'])).errors).to.contain(
      'only supported prefix',
    );
  });

  it('suggests the full name of a client setting', async () => {
    const { errors } = await load('bootstrap.servers=a:1\nnum.standby.replicas=1');
    expect(errors).to.contain('Did you mean upstream.bootstrap.servers?');
    expect(errors).to.contain('Did you mean group.streams.num.standby.replicas?');
    expect(nearestName('num.standby.replicas', [...groupConfigs.keys()])).to.equal(
      'streams.num.standby.replicas',
    );
  });
});

describe('file encodings', () => {
  const encoders: Record<string, (text: string) => Buffer> = {
    'UTF-8 with a byte order mark': (text) => Buffer.from(`\ufeff${text}`),
    'UTF-16LE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
    'UTF-16BE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
  };
  for (const [name, encode] of Object.entries(encoders)) {
    it(`reads properties and problem files in ${name}`, async () => {
      expect((await load(encode('data.dir=données\r\n'))).values).to.include({
        'data.dir': 'données',
      });
      const file = 'test/compatibility/fixtures/saved-problem.jsonl';
      const io = new FakeIo();
      io.inputChunks = [encode(readFileSync(file, 'utf8'))];
      expect(await readProblem({ file: '-' }, io)).to.deep.equal(await readProblem({ file }, io));
    });
  }

  it('rejects a binary file', async () => {
    expect((await load(Buffer.of(1, 2, 0, 0))).errors).to.contain('it is binary');
  });
});
