import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { expect } from 'chai';
import kafkajs, { type Admin, type SASLOptions } from 'kafkajs';
import { streamAdmin } from '../../src/cli/fetch-admin.ts';
import { parseAddress } from '../../src/cli/flags.ts';
import { formatHostPort } from '../../src/lib/host-port.ts';
import { Secret } from '../../src/lib/secret.ts';
import { FakeIo } from '../support/fake-io.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { kafkaTool, run } from '../support/oracle.ts';
import { requireKafka, requireTools } from '../support/prerequisites.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { createAuthority, writeIdentity } from '../support/security/certificates.ts';
import { parseSamples } from '../support/server/metric-samples.ts';
import { waitFor } from '../support/wait-for.ts';

/** Every password and token contains this text. */
const SECRET = 's3cr3t-marker';
const TOKEN = `token-${SECRET}`;
const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'];
const ACLS =
  'allow User:alice Read topic prefixed orders\ndeny User:* Describe topic literal orders-audit\n';

describe('a secured standalone coordinator with real clients', function () {
  this.timeout(90_000);
  const authority = createAuthority();
  const identity = authority.issue('headgate');
  const outputs: string[] = [];
  let folder: string;
  let server: HeadgateProcess;
  let bootstrap: string;
  const path = (name: string) => join(folder, name);

  async function users(...args: string[]): Promise<void> {
    const io = new FakeIo();
    io.inputChunks = [Buffer.from(`${args[1]}-${SECRET}\n`)];
    expect(await io.run('users', ...args, '--file', path('users')), io.errors).to.equal(0);
    outputs.push(io.output);
  }

  function serve(name: string, ...settings: string[]): HeadgateProcess {
    const common = [
      'ssl.certificate.location=server.crt',
      'ssl.key.location=server.key',
      'acl.file=acls',
      `admin.token=${TOKEN}`,
      'log.level=debug',
    ];
    writeFileSync(path(`${name}.properties`), [...common, ...settings].join('\n'));
    return HeadgateProcess.serveWithDefaults(
      path(name),
      '--config',
      path(`${name}.properties`),
      '--admin-port',
      '0',
    );
  }

  async function withKafkaJs<T>(
    options: Partial<kafkajs.KafkaConfig>,
    work: (admin: Admin) => Promise<T>,
  ): Promise<T> {
    const defaults = {
      brokers: [bootstrap],
      ssl: { ca: authority.cert },
      connectionTimeout: 10_000,
      retry: { retries: 0 },
      logLevel: kafkajs.logLevel.NOTHING,
    };
    const admin = new kafkajs.Kafka({ ...defaults, ...options }).admin();
    return admin
      .connect()
      .then(() => work(admin))
      .finally(() => admin.disconnect());
  }

  function login(username: string, mechanism = 'PLAIN', password = `${username}-${SECRET}`) {
    return { sasl: { mechanism: mechanism.toLowerCase(), username, password } as SASLOptions };
  }

  const listTopics = (admin: Admin) => admin.listTopics();
  const createTopics =
    (...names: string[]) =>
    (admin: Admin) =>
      admin.createTopics({ topics: names.map((topic) => ({ topic })) });

  async function scrape(ca = authority.cert): Promise<Record<string, number>> {
    const { admin } = JSON.parse(await server.waitForLine(server.err, /"console":"https:/));
    const endpoint = { ...parseAddress(admin), tls: { ca }, token: new Secret(TOKEN) };
    const body = await text(streamAdmin(endpoint, '/metrics'));
    outputs.push(body);
    return parseSamples(body);
  }

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-security-'));
    writeIdentity(folder, 'ca', authority);
    for (const name of ['server', 'admin']) writeIdentity(folder, name, identity);
    writeFileSync(path('acls'), ACLS);
    for (const name of ['root', 'alice']) await users('add', name);
    server = serve(
      'sasl',
      'security.protocol=SASL_SSL',
      'sasl.users.file=users',
      'super.users=User:root',
      'admin.ssl.certificate.location=admin.crt',
      'admin.ssl.key.location=admin.key',
    );
    bootstrap = formatHostPort(await server.ready());
    await withKafkaJs(login('root'), createTopics('orders', 'orders-audit', 'payments'));
  });

  after(async () => {
    await HeadgateProcess.killAll();
    rmSync(folder, { recursive: true });
  });

  it('authenticates and authorizes KafkaJS, and counts failures and denials', async () => {
    for (const mechanism of MECHANISMS) {
      expect(await withKafkaJs(login('alice', mechanism), listTopics)).to.deep.equal(['orders']);
      // The password is in the place of the user name, which must therefore not be logged.
      const failure = await rejectionOf(withKafkaJs(login(SECRET, mechanism), listTopics));
      expect(String(failure)).to.contain('Invalid username or password');
    }
    await rejectionOf(withKafkaJs(login('alice'), createTopics('orders-2')));
    await rejectionOf(
      withKafkaJs(login('alice'), (admin) =>
        admin.listGroups().then(() => admin.deleteGroups(['g'])),
      ),
    );
    expect(await scrape()).to.include({
      'headgate_authorization_denials_total{resource="group"}': 1,
      'headgate_authentication_failures_total{port="client",reason="credentials"}': 3,
      'headgate_authorization_denials_total{resource="topic"}': 1,
      'headgate_authorization_denials_total{resource="cluster"}': 0,
    });
    const denial = JSON.parse(await server.waitForLine(server.err, /Authorization denied/));
    expect(denial).to.include({
      principal: 'User:alice',
      operation: 'CREATE',
      resourceName: 'orders-2',
    });
    expect(
      server.err.filter((line) => line.includes('"reason":"credentials"')),
    ).to.have.length.within(1, 2);
  });

  it('serves kcat with every mechanism', async function () {
    requireTools(this, 'kcat');
    for (const mechanism of MECHANISMS) {
      const settings = [
        'security.protocol=SASL_SSL',
        `ssl.ca.location=${path('ca.crt')}`,
        `sasl.mechanism=${mechanism}`,
        'sasl.username=alice',
        `sasl.password=alice-${SECRET}`,
      ];
      const address = bootstrap.replace('127.0.0.1', 'localhost');
      const { output } = await run(
        'kcat',
        ['-L', '-m', '20', '-b', address, ...settings.flatMap((item) => ['-X', item])],
        { timeoutMs: 30_000 },
      );
      expect(output.match(/topic "[\w-]+"/g), output).to.deep.equal(['topic "orders"']);
    }
  });

  it('serves kafka-configs, which sees no secret settings', async function () {
    requireKafka(this);
    const settings = [
      'security.protocol=SASL_SSL',
      'sasl.mechanism=SCRAM-SHA-512',
      `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="root" password="root-${SECRET}";`,
      'ssl.truststore.type=PEM',
      `ssl.truststore.location=${path('ca.crt')}`,
    ];
    writeFileSync(path('client.properties'), settings.join('\n'));
    const { output } = await kafkaTool('org.apache.kafka.tools.ConfigCommand', [
      ...['--bootstrap-server', bootstrap, '--command-config', path('client.properties')],
      ...['--describe', '--all', '--entity-type', 'brokers'],
    ]);
    expect(output).to.contain('admin.token=null sensitive=true').and.not.contain(SECRET);
  });

  it('uses the subject of a client certificate as the principal', async () => {
    const mutual = serve(
      'mutual',
      'security.protocol=SSL',
      'ssl.client.auth=required',
      'ssl.ca.location=ca.crt',
      'super.users=User:CN=ops,O=Acme Ltd,C=DE',
    );
    const key = writeIdentity(folder, 'ops', identity).key;
    const cert = execFileSync('openssl', [
      ...['req', '-new', '-config', '/dev/null', '-key', key, '-subj', '/C=DE/O=Acme Ltd/CN=ops'],
      ...['-CA', path('ca.crt'), '-CAkey', path('ca.key')],
    ]);
    const brokers = [formatHostPort(await mutual.ready())];
    const ssl = { ...identity, ca: authority.cert };
    expect(await withKafkaJs({ brokers, ssl: { ...ssl, cert } }, createTopics('t'))).to.equal(true);
    expect(await withKafkaJs({ brokers, ssl }, listTopics)).to.deep.equal([]);
  });

  it('keeps a client that re-authenticates, and disconnects one whose session expires', async () => {
    const lifetimeMs = 2_000;
    const expiring = serve(
      'expiring',
      'security.protocol=SASL_SSL',
      'sasl.users.file=users',
      `connections.max.reauth.ms=${lifetimeMs}`,
    );
    const brokers = [formatHostPort(await expiring.ready())];
    async function outliveSession(admin: Admin) {
      await admin.listTopics();
      await setTimeout(lifetimeMs + 100);
      await admin.listTopics();
    }
    const [renewing] = await Promise.allSettled([
      withKafkaJs({ brokers, ...login('alice', 'SCRAM-SHA-256') }, outliveSession),
      withKafkaJs(
        { brokers, ...login('root'), reauthenticationThreshold: -60_000 },
        outliveSession,
      ),
    ]);
    expect(renewing.status).to.equal('fulfilled');
    expect(
      JSON.parse(await expiring.waitForLine(expiring.err, /Authentication failed/)),
    ).to.include({ reason: 'expired', principal: 'User:root' });
  });

  it('reloads users, ACLs and the admin certificate, and keeps the last valid ACLs', async () => {
    const renewed = createAuthority('Renewed');
    const admin = renewed.issue('admin', { validDays: [-1, 90] });
    writeIdentity(folder, 'admin', admin);
    await users('add', 'bob');
    await users('remove', 'alice');
    writeFileSync(path('acls'), 'allow User:bob Describe topic literal payments\n');
    for (const reloaded of [/Reloaded the TLS/, /Reloaded the users/, /Reloaded the ACL/])
      await server.waitForLine(server.err, reloaded);
    writeFileSync(path('acls'), 'allow User:bob All topic literal *\ndeny bob\n');
    await server.waitForLine(server.err, /line 2.*Cannot reload the ACL/);
    expect(await withKafkaJs(login('bob'), listTopics)).to.deep.equal(['payments']);
    await waitFor('alice to be rejected', () =>
      withKafkaJs(login('alice'), async () => undefined).catch(() => true),
    );
    expect(await scrape(renewed.cert)).to.include({
      'headgate_security_file_stale{file="acls"}': 1,
      'headgate_security_file_stale{file="users"}': 0,
      'headgate_certificate_expiry_timestamp_seconds{port="admin"}':
        Date.parse(new X509Certificate(admin.cert).validTo) / 1000,
    });
  });

  it('leaves no secret in its debug log, its outputs or its files', async () => {
    expect(await server.kill('SIGTERM')).to.equal(0);
    const stored = readdirSync(path('sasl'), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name));
    const files = [path('users'), ...stored].map((file) => readFileSync(file, 'latin1'));
    const everything = [...server.out, ...server.err, ...outputs, ...files].join('\n');
    const bytes = Buffer.from(SECRET);
    for (const secret of [
      SECRET,
      bytes.toString('hex'),
      bytes.join(),
      identity.key.split('\n')[2],
    ]) {
      expect(everything).not.to.contain(secret);
    }
  });
});
