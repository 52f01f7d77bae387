import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { inspect } from 'node:util';
import { expect } from 'chai';
import { DirectLink } from '../../../src/gateway/proxy/client-link.ts';
import { certificateNames } from '../../../src/security/certificate-names.ts';
import { parseKeyFile } from '../../../src/security/client-keys/key-file.ts';
import { type ClientKey, KeyTable } from '../../../src/security/client-keys/key-table.ts';
import { ClusterMap } from '../../../src/upstream/cluster-map.ts';
import { UpstreamPool } from '../../../src/upstream/pool.ts';
import { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { createAuthority, type TestIdentity } from '../../support/security/certificates.ts';
import { clientSecurityOf } from '../../support/security/client-security.ts';
import { FakeConnection } from '../../support/server/incoming.ts';
import { waitFor } from '../../support/wait-for.ts';

const SOFTWARE = { name: '', version: '' };

function clientKey({ key, cert }: TestIdentity): ClientKey {
  const table = new KeyTable(
    new Map([['/keys/app.pem', parseKeyFile(Buffer.from(key + cert))]]),
    Date.now(),
  );
  const names = certificateNames(new X509Certificate(cert));
  return table.find(names, Date.now()) ?? expect.fail('The key is not valid');
}

describe('upstream connections with a client key', () => {
  const authority = createAuthority();
  const orders = clientKey(authority.issue('orders'));
  const untrusted = clientKey(createAuthority('Other').issue('payments'));
  let clock: ManualClock;
  let log: RecordingLogger;
  let cluster: FakeCluster;
  let server: Server;
  let pool: UpstreamPool;
  /** The broker's sockets. It leaves that of an untrusted client open, as if it delayed its rejection. */
  let sockets: { name: unknown; socket: TLSSocket }[];

  const socketOf = (client: string) =>
    waitFor(`a connection of ${client}`, () => sockets.find(({ name }) => name === client)?.socket);

  beforeEach(async () => {
    [clock, log, sockets] = [new ManualClock(), new RecordingLogger(), []];
    cluster = await FakeCluster.open(clock);
    const options = { ca: authority.cert, requestCert: true, rejectUnauthorized: false };
    server = createServer({ ...authority.issue('broker'), ...options }, (socket) => {
      sockets.push({ name: socket.getPeerCertificate().subject.CN, socket });
      if (!socket.authorized) return;
      const upstream = connect(cluster.broker(1).port, '127.0.0.1');
      for (const side of [socket, upstream]) side.on('error', () => undefined);
      socket.pipe(upstream).pipe(socket);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const own = authority.issue('headgate');
    const security = clientSecurityOf({
      'security.protocol': 'SSL',
      'ssl.truststore.certificates': authority.cert,
      'ssl.keystore.certificate.chain': own.cert,
      'ssl.keystore.key': own.key,
    });
    const clusterMap = new ClusterMap();
    const node = { nodeId: 1, host: '127.0.0.1', port: (server.address() as AddressInfo).port };
    await clusterMap.update({ nodes: [{ ...node, rack: null }], controllerId: 1, clusterId: null });
    pool = new UpstreamPool({ bootstrap: [node], security, clusterMap, clock, log });
    await pool.node(1);
  });

  afterEach(async () => {
    pool.close();
    server.close();
    for (const { socket } of sockets) socket.destroy();
    await cluster.stop();
  });

  for (const [port, nodeId] of [
    ['the bootstrap port', undefined],
    ["a broker's port", 1],
  ] as const) {
    it(`do not blame a broker for its slow rejection of a client of ${port}`, async () => {
      const failure = rejectionOf(pool.openForClient(nodeId, SOFTWARE, untrusted));
      const socket = await socketOf('payments');
      await clock.advance(5_000);
      const states = [pool.isSuspect(1)];
      socket.destroy();
      await failure;
      states.push(pool.isSuspect(1));
      await waitFor('the warning', () => log.texts('warn').length > 0);
      expect([...states, pool.isSuspect(1)]).to.deep.equal([false, false, false]);
      expect(inspect(log.nonDebugLines, { depth: null }))
        .to.include('CN=payments')
        .and.include('/keys/app.pem')
        .and.not.include('ssl.keystore');
    });
  }

  it("back off after a rejection, so that a client's retries open few connections", async () => {
    const failure = rejectionOf(pool.openForClient(1, SOFTWARE, untrusted));
    (await socketOf('payments')).destroy();
    await failure;
    await waitFor('the warning', () => log.texts('warn').length > 0);
    for (let retry = 0; retry < 20; retry++)
      await rejectionOf(pool.openForClient(1, SOFTWARE, untrusted));
    await pool.openForClient(1, SOFTWARE, orders);
    const names = () => sockets.map(({ name }) => name);
    expect(names()).to.deep.equal(['headgate', 'payments', 'headgate', 'orders']);
    await clock.advance(100);
    void rejectionOf(pool.openForClient(1, SOFTWARE, untrusted));
    await waitFor('the next attempt', () => names().at(-1) === 'payments');
  });

  it("blame a broker that refuses Headgate's own certificate too", async () => {
    server.close();
    await rejectionOf(pool.openForClient(1, SOFTWARE, orders));
    await waitFor('a suspect broker', () => pool.isSuspect(1));
    expect(log.texts('warn')).to.deep.equal([]);
  });

  it("disconnect a client whose key is gone when its idle connection reopens, and never use Headgate's certificate", async () => {
    const client = new FakeConnection();
    let key: ClientKey | undefined = orders;
    const link = new DirectLink(client, { pool, clock, log, findClientKey: () => key });
    await link.versions();
    key = undefined;
    await link.request('Metadata', { topics: [] }, 12, 'client');
    await clock.advance(60_000);
    await once((await socketOf('orders')).end(), 'close');
    await rejectionOf(link.versions());
    expect(client.closeReasons).to.deep.equal([
      'The upstream connection could not be opened with a client key',
    ]);
    expect(sockets.map(({ name }) => name)).to.deep.equal(['headgate', 'orders']);
  });
});
