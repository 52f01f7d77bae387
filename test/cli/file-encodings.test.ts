import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { readAdminToken } from '../../src/cli/admin-credentials.ts';
import { readProblem } from '../../src/cli/assign/read-problem.ts';
import { readOffsetsFile } from '../../src/cli/groups/offsets-file.ts';
import { loadConfig } from '../../src/cli/load-config.ts';
import { readPassword } from '../../src/cli/users/read-password.ts';
import { loadClientProperties } from '../../src/config/client-properties.ts';
import { parseKeyFile } from '../../src/security/client-keys/key-file.ts';
import { readTrustStore } from '../../src/security/keystore/read-store.ts';
import { ReloadingFiles } from '../../src/security/reloading-files.ts';
import { openTlsContext } from '../../src/server/security/listener/tls-context.ts';
import { parseAcls } from '../../src/server/security/standalone/acl-file.ts';
import { createUserLine, parseUsers } from '../../src/server/security/standalone/users-file.ts';
import { FakeIo } from '../support/fake-io.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { createAuthority } from '../support/security/certificates.ts';

const latin1 = (text: string): Buffer => Buffer.from(text, 'latin1');
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');
const crlf = (text: string): string => text.replaceAll('\n', '\r\n');

const SAVED_AS: Record<string, (text: string) => Buffer> = {
  'UTF-8 with a byte order mark': (text) => Buffer.from(`\ufeff${crlf(text)}`),
  'UTF-16LE': (text) => utf16(`\ufeff${crlf(text)}`),
  'UTF-16BE': (text) => utf16(`\ufeff${text}`).swap16(),
};
const NOT_UTF8 = 'a byte is not valid UTF-8. Save the file as UTF-8';
const USE_ESCAPE = `${NOT_UTF8}, or write the character as an escape such as \\u00e4, which Java reads too.`;
const LOGIN = 'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=a\n';
const PROBLEM = '{\n"cell": "Zürich",\n"topology": [],\n"members": []\n}';
const USER = await createUserLine('jürgen', 'secret');

describe('file encodings', () => {
  let folder: string;
  let file: string;
  let io: FakeIo;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-encodings-'));
    file = join(folder, 'file');
    io = new FakeIo();
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  /** Returns what `read` makes of the contents, or its error with FILE in place of the path. */
  async function outcome(contents: Buffer, read: () => unknown): Promise<unknown> {
    writeFileSync(file, contents);
    try {
      return await read();
    } catch (error) {
      return (error as Error).message.replaceAll(file, 'FILE');
    }
  }

  const watched = (parse: (text: string) => unknown) => () =>
    new ReloadingFiles({ subject: 'it', paths: [file], parse: ([text = '']) => parse(text) })
      .current;
  const settings = () => loadConfig({ config: file }, io).config.store.dataDir;
  const client = () => loadClientProperties({ file }).security.protocol;
  const problem = () => readProblem({ file }, io);

  /** Returns the password that a client sends if `sasl.password` is the given reference. */
  async function passwordFrom(reference: string): Promise<string | undefined> {
    const server = join(folder, 'client');
    writeFileSync(server, `${LOGIN}sasl.password=${reference}`);
    const { sasl } = loadClientProperties({ file: server }).security;
    let sent = '';
    const exchange = await sasl?.prepare();
    await exchange?.(async (message) => {
      sent = message;
      return '';
    });
    return sent.split('\0').at(-1);
  }
  const provided = () => passwordFrom(`\${file:${file}:clé}`);

  /** `unused` has non-ASCII characters only where Headgate ignores them. */
  const FORMATS: Record<
    string,
    { read: () => unknown; used: string; error: string; unused?: string }
  > = {
    'a settings file': {
      read: settings,
      used: '# Zürich\ndata.dir=données\n',
      error: `data.dir (FILE, line 2): ${USE_ESCAPE}`,
      unused: '# Zürich\nbroker.rack=Zürich\ndata.dir=donn\\u00e9es\n',
    },
    'a client file': {
      read: client,
      used: `${LOGIN}sasl.password=hünter2\n`,
      error: `sasl.password (FILE, line 4): ${USE_ESCAPE}`,
      unused: `${LOGIN}sasl.password=x\nclient.id=Zürich\ngröße=1\n`,
    },
    "a config provider's properties file": {
      read: provided,
      used: 'a=1\ncl\\u00e9=hünter2\n',
      error: `cannot read "clé" from FILE, line 2: ${USE_ESCAPE}`,
      unused: 'größe=Zürich\ncl\\u00e9=h\\u00fcnter2\n',
    },
    "a file in a config provider's directory": {
      read: () => passwordFrom(`\${dir:${folder}:file}`),
      used: 'hünter2\n',
      error: `cannot read FILE: line 1: ${NOT_UTF8}`,
    },
    'a password file': {
      read: () => readPassword(file, io),
      used: 'hünter2\n',
      error: `Cannot read the password from --password-file: line 1: ${NOT_UTF8}`,
    },
    'a password on standard input': {
      read() {
        io.inputChunks = [readFileSync(file)];
        return readPassword(undefined, io);
      },
      used: 'hünter2\n',
      error: `Cannot read the password from standard input: line 1: ${NOT_UTF8}`,
    },
    'a users file': {
      read: watched(parseUsers),
      used: `# Zürich\n${USER}\n`,
      error: `line 2: ${NOT_UTF8}.`,
      unused: `# Zürich\n${USER.replace('ü', 'u')}\n`,
    },
    'an ACL file': {
      read: watched(parseAcls),
      used: '# Zürich\ndeny User:jürgen Read group literal a\n',
      error: `line 2: ${NOT_UTF8}.`,
      unused: '# Zürich\ndeny User:bob Read group literal a # Büro\n',
    },
    'an offsets file': {
      read: () => readOffsetsFile(file),
      used: 'topic;partition;offset\nin;0;5\u00a0\n',
      error: `FILE, line 2: ${NOT_UTF8}`,
      unused: 'Übersicht\ntopic;partition;offset;Erklärung\n# März\nin;0;5;geprüft\n',
    },
    'a problem file': {
      read: problem,
      used: PROBLEM,
      error: `Cannot read FILE: line 2: ${NOT_UTF8}`,
    },
  };

  for (const [name, { read, used, error, unused }] of Object.entries(FORMATS)) {
    describe(name, () => {
      async function clean(text: string): Promise<unknown> {
        writeFileSync(file, text);
        return read();
      }

      for (const [encoding, encode] of Object.entries(SAVED_AS)) {
        it(`gives the same result in ${encoding}`, async () => {
          expect(await outcome(encode(used), read)).to.deep.equal(await clean(used));
        });
      }

      it('names the line of an invalid byte that is used, and quotes nothing', async () => {
        expect(await outcome(latin1(used), read))
          .to.contain(error)
          .and.not.contain('nter2');
      });

      it('names UTF-16 without a byte order mark', async () => {
        for (const bytes of [utf16(used), utf16(used).swap16()])
          expect(await outcome(bytes, read)).to.contain('UTF-16 without a byte order mark');
      });

      if (unused === undefined) return;
      it('may have invalid bytes where nothing is used', async () => {
        expect(await outcome(latin1(unused), read)).to.deep.equal(await clean(unused));
      });
    });
  }

  for (const [text, read, error] of [
    ['dätä.dir=a', settings, 'Unrecognized entry (FILE, line 1)'],
    ['ssl.key.password=hü\\\n  nter2', settings, 'ssl.key.password (FILE, line 1)'],
    ['upstream.sasl.password=hünter2', settings, 'upstream.sasl.password (FILE, line 1)'],
    ['\u00a0security.protocol=SSL', client, 'security.protocol (FILE, line 1)'],
    ['\u00a0 security.protocol=SSL', client, 'FILE (line 1)'],
    ['\u00a0# C:\\certs\\\nsecurity.protocol=SSL', client, 'FILE (line 1)'],
    ['clé=hunter2', provided, 'FILE, line 1'],
  ] as const) {
    it(`rejects the property ${JSON.stringify(text)} in ISO-8859-1`, async () => {
      expect(await outcome(latin1(text), read))
        .to.contain(`${error}: ${USE_ESCAPE}`)
        .and.not.contain('nter2');
    });
  }

  for (const column of ['group', 'new offset']) {
    it(`does not take the column "${column}" with an invalid byte for a note`, async () => {
      const text = `topic;partition;offset;${column}\u00a0\nin;0;5;9\n`;
      expect(await outcome(latin1(text), () => readOffsetsFile(file))).to.equal(
        `FILE, line 1: ${NOT_UTF8}`,
      );
    });
  }

  it('names the line in a gzipped problem file and in a token file', async () => {
    expect(await outcome(gzipSync(latin1(PROBLEM)), problem)).to.equal(
      `Cannot read FILE: line 2: ${NOT_UTF8}`,
    );
    expect(await outcome(latin1('hünter2'), () => readAdminToken(file, {}))).to.equal(
      `Cannot read the file given by --admin-token-file: line 1: ${NOT_UTF8}`,
    );
  });

  it('opens a problem file in which Headgate has written U+FFFD', async () => {
    expect(await outcome(Buffer.from(PROBLEM.replace('ü', '\ufffd')), problem)).to.include({
      cell: 'Z\ufffdrich',
    });
  });

  it('ignores invalid bytes around a PEM block, and names UTF-16 without a mark', () => {
    const { cert } = createAuthority().issue('orders');
    const commented = latin1(`subject=Zürich\n${cert}`);
    expect(readTrustStore(commented).map(String)).to.deep.equal([cert]);
    expect(parseKeyFile(commented).certificate?.chain.map(String)).to.deep.equal([cert]);
    expect(() => readTrustStore(utf16(cert))).to.throw('UTF-16 without a byte order mark');
    expect(parseKeyFile(utf16(cert)).problem).to.contain('UTF-16 without a byte order mark');
  });

  for (const line of [
    '-----BEGIN\xa0CERTIFICATE-----',
    '-----BEGIN CERTIFIC\xc4TE-----',
    '\xa0-----BEGIN CERTIFICATE-----',
    '----BEGIN CERTIFICATE-----',
    '',
  ]) {
    it(`does not skip a PEM block that begins with ${JSON.stringify(line)}`, async () => {
      const authority = createAuthority();
      const { cert, key } = authority.issue('orders');
      const damaged = latin1(cert + authority.cert.replace(/.*/, line));
      expect(() => readTrustStore(damaged)).to.throw('it is damaged');
      expect(parseKeyFile(damaged).problem).to.contain('It is damaged');
      const keyFile = `${file}.key`;
      writeFileSync(keyFile, key + cert);
      const dependencies = { clock: new ManualClock(Date.now()), log: new RecordingLogger() };
      for (const files of [{ certificateFile: file }, { certificateFile: keyFile, caFile: file }]) {
        const open = () => openTlsContext({ keyFile, ...files }, dependencies);
        expect(await outcome(damaged, open)).to.contain('whose BEGIN line is damaged');
      }
    });
  }

  it('rejects a password from a terminal that does not send UTF-8', async () => {
    Object.assign(io, { promptPassword: async () => 'h\ufffdnter2' });
    expect(await outcome(Buffer.of(), () => readPassword(undefined, io))).to.equal(
      'The password is not valid UTF-8. Set the terminal to UTF-8',
    );
  });

  describe('headgate users', () => {
    const bob = USER.replace('jürgen', 'bob');
    async function afterRemovingBob(contents: Buffer): Promise<[number, Buffer]> {
      writeFileSync(file, contents);
      return [await io.run('users', 'remove', 'bob', '--file', file), readFileSync(file)];
    }

    it('keeps the bytes of all other lines', async () => {
      for (const kept of [
        Buffer.concat([latin1('# Zürich\r\n'), Buffer.from(`${USER}\r\n`)]),
        Buffer.from(`\ufeff${USER.replace('ü', '\ufffd')}\n`),
      ])
        expect(await afterRemovingBob(Buffer.concat([kept, Buffer.from(bob)]))).to.deep.equal([
          0,
          kept,
        ]);
    });

    it('converts UTF-16 to UTF-8, unless that would lose something', async () => {
      expect(await afterRemovingBob(utf16(`\ufeff${bob}\r\n${USER}`))).to.deep.equal([
        0,
        Buffer.from(`${USER}\r\n`),
      ]);
      const damaged = utf16(`\ufeff${bob}\n# \ud800\n`);
      expect(await afterRemovingBob(damaged)).to.deep.equal([1, damaged]);
      expect(io.errors).to.equal(`Cannot update ${file}: line 2: ${NOT_UTF8}\n`);
    });
  });
});
