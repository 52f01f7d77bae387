import { execFileSync } from 'node:child_process';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { expect } from 'chai';
import { aclFile } from '../../src/app/listener-security.ts';
import { adminTokenFiles } from '../../src/config/admin-token-files.ts';
import { resolveConfig } from '../../src/config/resolve.ts';
import { FILE_BYTES_MAX } from '../../src/lib/read-bounded.ts';
import type { ClientSecurity } from '../../src/security/client/client-security.ts';
import { ReloadingFiles } from '../../src/security/reloading-files.ts';
import { openTlsContext } from '../../src/server/security/listener/tls-context.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { createAuthority, type TestIdentity } from '../support/security/certificates.ts';
import { readClientSecurity } from '../support/security/client-security.ts';
import { startTokenServer, unsignedToken } from '../support/security/token-server.ts';
import { advancing, waitFor } from '../support/wait-for.ts';

const [FIRST, SECOND] = ['first-hunter2-0123456789', 'second-hunter2-0123456789'];
const PLAIN = 'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=u\n';

describe('secrets that come from files', () => {
  const authority = createAuthority();
  let folder: string;
  let clock: ManualClock;
  let log: RecordingLogger;

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-'));
    [clock, log] = [new ManualClock(Date.now()), new RecordingLogger()];
  });
  afterEach(() => {
    rmSync(folder, { recursive: true });
    expect(inspect(log.lines, { depth: null })).not.to.include('hunter2');
  });

  const path = (name: string) => join(folder, name);
  const write = (name: string, text: string) => writeFileSync(path(name), text);
  const reference = (name: string) => `\${directory:${folder}:${name}}`;
  const encrypted = ({ key }: TestIdentity, passphrase: string) =>
    String(
      createPrivateKey(key).export({ type: 'pkcs8', format: 'pem', cipher: 'aes128', passphrase }),
    );

  function configure(text: string, flags: Record<string, string> = {}) {
    write('server', text);
    return resolveConfig({ properties: { file: path('server'), text }, flags }).config;
  }

  /** Returns the polled upstream security of a gateway with the client file `client`. */
  function upstream(client: string, server = '') {
    write('client', client);
    const security = configure(server, {
      'upstream.bootstrap.servers': 'broker:9092',
      'upstream.config': path('client'),
      'security.protocol': client.includes('SASL') ? 'SASL_PLAINTEXT' : 'PLAINTEXT',
      'gateway.allow.shared.identity': 'true',
      'admin.port': 'off',
    }).upstream?.security;
    if (security?.files === undefined) throw new Error('The credentials are not followed');
    return { security, files: security.files.poll({ clock, log }) };
  }

  /** Returns the message with which a login begins. */
  async function loginMessage({ sasl }: ClientSecurity): Promise<string> {
    let sent = '';
    await (await sasl?.prepare())?.(async (message) => {
      sent = message;
      return '';
    });
    return sent;
  }

  describe('the upstream login', () => {
    const sources: Record<string, (password: string) => [client: string, server?: string]> = {
      'the client file': (password) => [`${PLAIN}sasl.password=${password}`],
      'sasl.jaas.config': (password) => [
        `${PLAIN}sasl.jaas.config=M required password="${password}";`,
      ],
      "the server's file": (password) => [PLAIN, `upstream.sasl.password=${password}`],
      'the directory provider': (password) => {
        write('password', `${password}\n`);
        return [`${PLAIN}sasl.password=${reference('password')}`];
      },
      'the file provider': (password) => {
        write('secrets', `key=${password}`);
        return [PLAIN, `upstream.sasl.password=\${file:${path('secrets')}:key}`];
      },
    };
    for (const [source, filesFor] of Object.entries(sources)) {
      it(`follows a password in ${source}`, async () => {
        const { security } = upstream(...filesFor(FIRST));
        expect(await loginMessage(security)).to.equal(`\0u\0${FIRST}`);
        const [client, server = ''] = filesFor(SECOND);
        write('client', client);
        write('server', server);
        await waitFor('the reload', () => log.texts('info').length > 0, advancing(clock, 200));
        expect(await loginMessage(security)).to.equal(`\0u\0${SECOND}`);
        expect(log.texts('warn')).to.deep.equal([]);
      });
    }

    it('keeps the last good settings however the client file is cut short', async () => {
      const text = `sasl.mechanism=PLAIN\nsecurity.protocol=SASL_SSL\nsasl.jaas.config=M required username=u password="${FIRST}";\nssl.truststore.location=${path('ca')}`;
      write('ca', authority.cert);
      write('client', text);
      const security = readClientSecurity(path('client'));
      const original = security.files?.current;
      for (let length = 0; length < text.length; length++) {
        write('client', text.slice(0, length));
        security.tls?.context((message) => log.warn({}, message));
        expect(security.files?.current).to.equal(original, `after ${length} characters`);
      }
      expect(log.texts('warn')).to.have.length(text.length);
    });

    it('follows a reference to a file that appears later', async () => {
      const { security, files } = upstream(`${PLAIN}sasl.password=${FIRST}`);
      write('client', `${PLAIN}sasl.password=${reference('later')}`);
      await waitFor('the reload to fail', () => files.isStale, advancing(clock, 200));
      expect(inspect(log.lines)).to.include(`${path('later')}: no such file`);
      expect(await loginMessage(security)).to.include(FIRST);
      write('later', SECOND);
      await waitFor('the files to load again', () => !files.isStale, advancing(clock, 200));
      expect(await loginMessage(security)).to.include(SECOND);
    });

    it("follows a library client's OAuth secret, and outlasts an emptied token file", async () => {
      const token = unsignedToken('u', 600);
      const endpoint = await startTokenServer(() => [200, { access_token: token }]);
      const oauth = (url: string) => {
        write(
          'client',
          `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=${url}\nsasl.jaas.config=M required clientId=a clientSecret="${reference('secret')}";`,
        );
        return readClientSecurity(path('client'));
      };
      write('secret', FIRST);
      const security = oauth(endpoint.url);
      await loginMessage(security);
      write('secret', SECOND);
      await loginMessage(security).finally(endpoint.close);
      const credentials = endpoint.requests.map((request) => request.credentials);
      expect(credentials).to.deep.equal([`a:${FIRST}`, `a:${SECOND}`]);

      const fromFile = oauth(`file://${path('token')}`);
      for (const text of [token, '', token.slice(0, 30)]) {
        write('token', text);
        expect(await loginMessage(fromFile)).to.include(token);
      }
    });
  });

  describe('a key and its password', () => {
    for (const order of [
      ['key', 'password'],
      ['password', 'key'],
    ] as const) {
      it(`converge for the upstream and a listener if the ${order[0]} changes first`, async () => {
        const contentsOf = (name: string, password: string) => {
          const identity = authority.issue(name);
          return { key: encrypted(identity, password) + identity.cert, password };
        };
        const [old, renewed] = [contentsOf('old', FIRST), contentsOf('renewed', SECOND)];
        for (const name of order) write(name, old[name]);
        const { security, files } = upstream(
          `security.protocol=SSL\nssl.keystore.location=${path('key')}\nssl.keystore.password=${reference('password')}`,
        );
        const { secrets } = configure(`ssl.key.password=${reference('password')}`).security;
        const listener = await openTlsContext(
          { certificateFile: path('key'), keyFile: path('key') },
          { clock, log },
          { source: secrets, name: 'ssl.key.password' },
        );
        const subjects = () => [
          security.tls?.clientCertificate()?.subject,
          new X509Certificate(listener.current.options.cert).subject,
        ];
        write(order[0], renewed[order[0]]);
        await waitFor(
          'the reload to fail',
          () => files.isStale && listener.isStale,
          advancing(clock, 200),
        );
        expect(subjects()).to.deep.equal(['CN=old', 'CN=old']);
        write(order[1], renewed[order[1]]);
        await waitFor(
          'the files to load again',
          () => !files.isStale && !listener.isStale,
          advancing(clock, 200),
        );
        expect(subjects()).to.deep.equal(['CN=renewed', 'CN=renewed']);
      });
    }

    it('are not replaced by an expired certificate', async () => {
      const install = ({ key, cert }: TestIdentity) => write('key', key + cert);
      install(authority.issue('valid'));
      const { security, files } = upstream(
        `security.protocol=SSL\nssl.keystore.location=${path('key')}`,
      );
      install(authority.issue('expired', { validDays: [-2, -1] }));
      await waitFor('the reload to fail', () => files.isStale, advancing(clock, 200));
      expect(security.tls?.clientCertificate()?.subject).to.equal('CN=valid');
    });
  });

  it('keeps the old ACLs if a new "deny" rule can match nothing, and warns about "allow"', async () => {
    write('acls', 'allow User:bob Read topic literal a');
    const source = aclFile({ file: path('acls'), superUsers: [], allowIfNoAcl: false }, log);
    const acls = await ReloadingFiles.open(source, { clock, log });
    const bob = { principal: 'User:bob', clientHost: '/127.0.0.1' };
    const rules = 'allow User:bob Read topic literal *\nallow User:eve Read topic literal a,b\n';
    write('acls', `${rules}deny User:bob Read topic literal b,c`);
    await waitFor('the reload to fail', () => acls.isStale, advancing(clock, 200));
    expect(acls.current.allows(bob, 'READ', 'TOPIC', 'b')).to.equal(false);
    write('acls', rules);
    await waitFor('the file to load again', () => !acls.isStale, advancing(clock, 200));
    expect(acls.current.allows(bob, 'READ', 'TOPIC', 'b')).to.equal(true);
    expect(log.texts('warn')).to.deep.equal([
      'Cannot reload the ACL file; the previous version stays in use',
      'A rule in the ACL file may be mistyped',
    ]);
    expect(JSON.stringify(log.lines)).to.match(/line 3: the rule can.*line 2: the rule can/);
  });

  it('keeps the rules of an emptied ACL file if their absence would allow everything', async () => {
    write('acls', 'deny User:bob Read group literal g');
    const source = aclFile({ file: path('acls'), superUsers: [], allowIfNoAcl: true }, log);
    const acls = await ReloadingFiles.open(source, { clock, log });
    const isAllowed = () =>
      acls.current.allows(
        { principal: 'User:bob', clientHost: '/127.0.0.1' },
        'READ',
        'GROUP',
        'g',
      );
    write('acls', '');
    await waitFor('the reload to fail', () => acls.isStale, advancing(clock, 200));
    expect(isAllowed()).to.equal(false);
    write('acls', '# No rules');
    await waitFor('the files to load again', () => !acls.isStale, advancing(clock, 200));
    expect(isAllowed()).to.equal(true);
  });

  describe('the admin token', () => {
    function follow(text: string) {
      const { secrets } = configure(text).security;
      const source = adminTokenFiles(secrets);
      return new ReloadingFiles(source, secrets.readAtStartup).poll({ clock, log });
    }
    const damage: Record<string, () => void> = {
      'its file is emptied': () => write('token', '\n'),
      'its file is removed': () => rmSync(path('token')),
      'its file is cut short': () => write('token', SECOND.slice(0, 15)),
      'it becomes an unexpanded reference': () => write('token', `\${HEADGATE_ADMIN_TOKEN}\n`),
      'it becomes a path': () => write('server', `admin.token=${path('token')}`),
      'its file grows past the limit': () => write('token', 'a'.repeat(FILE_BYTES_MAX + 1)),
      'a repeated key clears it': () => write('server', `admin.token=${FIRST}\nadmin.token=`),
      'it has a space': () => write('token', `${SECOND} x`),
      'the properties file is emptied': () => write('server', ''),
      'the setting is emptied': () => write('server', 'admin.token='),
      'the properties file is removed': () => rmSync(path('server')),
    };
    for (const [event, cause] of Object.entries(damage)) {
      it(`stays in force if ${event}`, async () => {
        write('token', FIRST);
        const tokens = follow(`admin.token=${reference('token')}`);
        cause();
        await waitFor('the reload to fail', () => tokens.isStale, advancing(clock, 200));
        expect(tokens.current.current.reveal()).to.equal(FIRST);
        expect(log.texts('warn')).to.deep.equal([
          'Cannot reload admin.token; the previous version stays in use',
        ]);
      });
    }

    it('changes although another setting has become invalid', async () => {
      const tokens = follow(`admin.token=${FIRST}`);
      write('server', `port=x\nadmin.token=${SECOND}\nadmin.previous.token=${FIRST}`);
      await waitFor('the reload', () => log.texts('info').length > 0, advancing(clock, 200));
      const { current, previous } = tokens.current;
      expect([current.reveal(), previous?.reveal()]).to.deep.equal([SECOND, FIRST]);
    });

    it('has a read-only token that can be added, replaced and removed, but never equal it', async () => {
      const tokens = follow(`admin.token=${FIRST}`);
      const readToken = () => tokens.current.readOnly?.reveal();
      const until = (poll: () => boolean) => waitFor('the reload', poll, advancing(clock, 200));
      write('read', SECOND);
      write('server', `admin.token=${FIRST}\nadmin.read.token=${reference('read')}`);
      await until(() => readToken() === SECOND);
      write('read', FIRST);
      await until(() => tokens.isStale);
      expect(readToken()).to.equal(SECOND);
      expect(inspect(log.lines)).to.include('admin.read.token: it must differ');
      write('read', `${SECOND}-new`);
      await until(() => readToken() === `${SECOND}-new`);
      write('server', `admin.token=${FIRST}`);
      await until(() => readToken() === undefined);
    });

    it('does not read a pipe again', () => {
      execFileSync('mkfifo', [path('pipe')]);
      const files = new ReloadingFiles(
        { subject: 'the pipe', paths: [path('pipe')], parse: ([text]) => text },
        (name) => (name === path('pipe') ? Buffer.from(FIRST) : readFileSync(name)),
      );
      files.refresh();
      expect([files.current, files.isStale]).to.deep.equal([FIRST, false]);
    });
  });
});
