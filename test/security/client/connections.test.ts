import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer as createTcpServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { createServer, type TlsOptions } from 'node:tls';
import { inspect } from 'node:util';
import { expect } from 'chai';
import { connectAdmin } from '../../../src/library/client.ts';
import { Endpoint } from '../../../src/upstream/endpoint.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { FakeIo } from '../../support/fake-io.ts';
import type { FakeBroker } from '../../support/fake-kafka/fake-broker.ts';
import { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { withGatewayApp } from '../../support/gateway/gateway-app.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { createAuthority } from '../../support/security/certificates.ts';
import { clientSecurityOf } from '../../support/security/client-security.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

const SESSION_MS = 10_000;
const LOGIN = {
  'security.protocol': 'SASL_PLAINTEXT',
  'sasl.mechanism': 'PLAIN',
  'sasl.username': 'headgate',
  'sasl.password': 'hunter2',
} as const;

describe('secured connections to a broker', () => {
  const authority = createAuthority();
  const tls = { 'security.protocol': 'SSL', 'ssl.truststore.certificates': authority.cert };
  const cleanUps: (() => unknown)[] = [];
  let clock: ManualClock;
  let log: RecordingLogger;
  let cluster: FakeCluster;
  let broker: FakeBroker;
  let password: string;

  const takeRequests = () => broker.received.splice(0).map(({ name }) => name);

  function endpointAt(port: number, properties: Record<string, string>): Endpoint {
    const security = clientSecurityOf(properties);
    const { signal } = new AbortController();
    const endpoint = new Endpoint(
      { host: '127.0.0.1', port },
      { clock, log, security, signal, expectedClusterId: () => null },
    );
    cleanUps.push(() => endpoint.closeAllConnections());
    return endpoint;
  }

  /** Puts a TLS listener in front of the broker, and records the names of its clients. */
  async function listenWithTls(options: TlsOptions) {
    const clients: unknown[] = [];
    const server = createServer({ ...options, noDelay: true }, (socket) => {
      clients.push(socket.getPeerCertificate().subject?.CN);
      pipeline(socket, connect(broker.port, '127.0.0.1').setNoDelay(), socket, () => undefined);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    cleanUps.push(() => server.close());
    return { port: (server.address() as AddressInfo).port, clients };
  }

  beforeEach(async () => {
    [clock, log, password] = [new ManualClock(), new RecordingLogger(), 'hunter2'];
    cluster = await FakeCluster.open(clock);
    broker = cluster.broker(1);
    broker.on('SaslHandshake', () => ({ mechanisms: ['PLAIN'] }));
    broker.on('SaslAuthenticate', ({ authBytes }) =>
      String(authBytes) === `\0headgate\0${password}`
        ? { sessionLifetimeMs: BigInt(SESSION_MS) }
        : { errorCode: ERROR_CODES.SASL_AUTHENTICATION_FAILED, errorMessage: 'Invalid password' },
    );
  });

  afterEach(async () => {
    for (const cleanUp of cleanUps.splice(0)) cleanUp();
    await cluster.stop();
  });

  it("logs in on Headgate's own connections, and never on a client's", async () => {
    const { port } = await listenWithTls(authority.issue('broker'));
    const endpoint = endpointAt(port, { ...LOGIN, ...tls, 'security.protocol': 'SASL_SSL' });
    await endpoint.shared();
    expect(takeRequests()).to.deep.equal([
      'ApiVersions',
      'SaslHandshake',
      'SaslAuthenticate',
      'Metadata',
    ]);
    const connection = await endpoint.openForClient({ name: '', version: '' });
    await clock.advance(SESSION_MS);
    await connection.request('Metadata', {});
    expect(takeRequests()).to.deep.equal(['ApiVersions', 'Metadata']);
  });

  it('re-authenticates before each session ends, and holds requests in order', async () => {
    const connection = await endpointAt(broker.port, LOGIN).shared();
    takeRequests();
    for (const isLast of [false, true]) {
      await clock.advance(0.7 * SESSION_MS);
      await connection.request('Metadata', {});
      await clock.advance(0.15 * SESSION_MS);
      const held = [connection.request('DescribeCluster', {}), connection.request('Metadata', {})];
      if (isLast) connection.end();
      await Promise.all(held);
      expect(takeRequests()).to.deep.equal([
        'Metadata',
        'SaslHandshake',
        'SaslAuthenticate',
        'DescribeCluster',
        'Metadata',
      ]);
    }
    expect(connection.isOpen).to.equal(false);
  });

  it('fails held requests as unsent, and warns once, after the password has changed', async () => {
    const endpoint = endpointAt(broker.port, LOGIN);
    endpoint.isAdvertised = true;
    const connection = await endpoint.shared();
    password = 'changed';
    await clock.advance(SESSION_MS);
    expect(await rejectionOf(connection.request('DescribeCluster', {}))).to.include({
      fault: 'unreachable',
    });
    expect(takeRequests()).not.to.include('DescribeCluster');
    await rejectionOf(endpoint.shared());
    await clock.advance(1_000);
    const error = await rejectionOf(endpoint.shared());
    expect(log.texts('warn')).to.deep.equal([
      `Cannot log in to 127.0.0.1:${broker.port} with PLAIN: the broker rejected the credentials (Invalid password). Check the user name and the password in sasl.password`,
    ]);
    expect(inspect([error, log.lines], { depth: null })).not.to.include('hunter2');
  });

  it('times out a request while re-authentication hangs', async () => {
    const connection = await endpointAt(broker.port, LOGIN).shared();
    broker.on('SaslHandshake', () => new Promise(() => undefined));
    await clock.advance(SESSION_MS);
    const failure = rejectionOf(connection.request('Metadata', {}, { timeoutMs: 500 }));
    await clock.advance(500);
    expect(await failure).to.include({ fault: 'timeout' });
  });

  for (const [problem, identity, expected] of [
    ['has expired', authority.issue('b', { validDays: [-2, -1] }), /has expired\. Renew/],
    ['is not valid yet', authority.issue('b', { validDays: [1, 2] }), /not valid yet\. Check/],
    [
      'names another host',
      authority.issue('b', { hosts: ['b.test'] }),
      /only for DNS:b.test\. Connect/,
    ],
    [
      'is not trusted',
      createAuthority('Other').issue('b'),
      /not trusted.*ssl.truststore.location$/,
    ],
  ] as const) {
    it(`sends nothing to a broker whose certificate ${problem}`, async () => {
      const { port } = await listenWithTls(identity);
      expect(String(await rejectionOf(endpointAt(port, tls).shared())))
        .to.match(expected)
        .and.not.include('\n');
      expect(takeRequests()).to.deep.equal([]);
    });
  }

  it('still verifies the issuer when host name verification is off', async () => {
    const properties = { ...tls, 'ssl.endpoint.identification.algorithm': '' };
    const renamed = await listenWithTls(authority.issue('b', { hosts: ['b.test'] }));
    await endpointAt(renamed.port, properties).shared();
    const stranger = await listenWithTls(createAuthority('Other').issue('b'));
    expect(String(await rejectionOf(endpointAt(stranger.port, properties).shared()))).to.include(
      'not trusted',
    );
  });

  it('names connection limits if the broker closes a new connection, with or without TLS', async () => {
    const server = createTcpServer((socket) => socket.once('data', () => socket.destroy()));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    cleanUps.push(() => server.close());
    const { port } = server.address() as AddressInfo;
    for (const properties of [{}, tls])
      expect(String(await rejectionOf(endpointAt(port, properties).shared()))).to.match(
        /security\.protocol.*max\.connections\.per\.ip and connection_creation_rate/,
      );
  });

  it('trusts an intermediate or broker certificate without its root, as Java does', async () => {
    const intermediate = authority.intermediate('Intermediate');
    const identity = intermediate.issue('broker');
    const { port } = await listenWithTls(identity);
    for (const { cert } of [intermediate, identity]) {
      await endpointAt(port, { ...tls, 'ssl.truststore.certificates': cert }).shared();
    }
  });

  it('reports an expired client certificate, loads its replacement and ignores a damaged one', () =>
    inTemporaryFolder(async (folder) => {
      const file = join(folder, 'client.pem');
      const install = (name: string, lastDay: number) => {
        const { key, cert } = authority.issue(name, { validDays: [-2, lastDay] });
        writeFileSync(file, key + cert);
      };
      const { port, clients } = await listenWithTls({
        ...authority.issue('broker'),
        ca: authority.cert,
        requestCert: true,
      });
      install('old', -1);
      const endpoint = endpointAt(port, { ...tls, 'ssl.keystore.location': file });
      expect(String(await rejectionOf(endpoint.shared()))).to.include(
        'The client certificate expired',
      );
      install('replacement', 1);
      await clock.advance(1_000);
      await endpoint.shared();
      writeFileSync(file, '');
      await endpoint.openDedicated();
      expect(clients).to.deep.equal(['replacement', 'replacement']);
      expect(log.texts('warn').join()).to.include('the previous version stays in use');
    }));

  it('reports a wrong password to a library caller without retrying', async () => {
    password = 'changed';
    const error = await rejectionOf(
      connectAdmin({ bootstrap: `127.0.0.1:${broker.port}`, security: LOGIN }),
    );
    expect(error).to.include({ failure: 'rejected', error: 'SASL_AUTHENTICATION_FAILED' });
    expect(broker.requests('SaslAuthenticate')).to.have.length(1);
  });

  it('uses one client file for the CLI and the gateway, and names it in errors', () =>
    inTemporaryFolder(async (folder) => {
      const file = join(folder, 'client.properties');
      writeFileSync(
        file,
        Object.entries(LOGIN)
          .map((pair) => pair.join('='))
          .join('\n'),
      );
      const io = new FakeIo();
      const list = () =>
        io.run(
          'topics',
          'list',
          '--bootstrap',
          `127.0.0.1:${broker.port}`,
          '--command-config',
          file,
        );
      expect(await list()).to.equal(0);
      password = 'changed';
      expect(await list()).to.equal(1);
      expect(io.errors).to.match(/^Cannot log in .*sasl.password in \S+client.properties\n$/);
      const settings = { 'upstream.config': file, 'security.protocol': 'SASL_PLAINTEXT' };
      expect(
        await rejectionOf(withGatewayApp(cluster, settings, async () => undefined)),
      ).to.include({
        message: `No upstream broker is reachable: ${io.errors.trim()}`,
      });
    }));
});
