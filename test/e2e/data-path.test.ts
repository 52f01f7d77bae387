import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { type AddressInfo, connect } from 'node:net';
import { pipeline } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import { connect as connectTls, createServer } from 'node:tls';
import { expect } from 'chai';
import { withServer } from '../../bench/lib/server-process.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { apis } from '../../src/wire/apis.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { FakeSecurity, SASL_GATEWAY_SETTINGS } from '../support/fake-kafka/fake-security.ts';
import {
  fetchRequest,
  isFetchResponse,
  produceRequest,
  responseHead,
  serveRecords,
} from '../support/gateway/record-traffic.ts';
import { createAuthority, writeIdentity } from '../support/security/certificates.ts';
import { plainLogin } from '../support/security/plain-login.ts';
import { SeededRandom } from '../support/seeded-random.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const MIB = 1 << 20;
const HOST = '127.0.0.1';

describe('the data path of a gateway process', function () {
  this.timeout(120_000);
  const clients: WireClient[] = [];
  let cluster: FakeCluster;
  let produced: string[];

  before(function () {
    if (!existsSync('/proc/self/status')) this.skip();
  });

  beforeEach(async () => {
    cluster = await FakeCluster.open(systemClock, 3);
    produced = serveRecords(cluster.broker(1));
  });

  afterEach(async () => {
    for (const client of clients.splice(0)) client.destroy();
    await cluster.stop();
  });

  async function open(port: number, ca?: string): Promise<WireClient> {
    const client =
      ca === undefined
        ? await WireClient.connect(port)
        : new WireClient(connectTls({ host: HOST, port, ca }));
    clients.push(client);
    return client;
  }

  async function brokerPorts(bootstrap: WireClient): Promise<number[]> {
    return (await bootstrap.call('Metadata', 12, { topics: [] })).brokers.map(({ port }) => port);
  }

  /** Checks every byte that six clients exchange while they stall and others disconnect mid-frame. */
  async function exchangeRecords(openClient: () => Promise<WireClient>, reauthenticates: boolean) {
    const runClient = async (seed: number) => {
      const random = new SeededRandom(seed);
      const client = await openClient();
      const labels = Array.from({ length: 4 }, (_, round) => `${seed}-${round}`);
      for (const label of labels) {
        const quitter = await openClient();
        quitter.write(fetchRequest(quitter, 'quitter', MIB));
        quitter.write(produceRequest(quitter, 'quitter', 200_000).subarray(0, -1));
        quitter.socket.once('data', () => quitter.destroy());
        const bytes = random.below(1 << (17 + random.below(8)));
        client.socket.pause();
        client.write(fetchRequest(client, label, bytes));
        client.write(produceRequest(client, label, bytes >> 2));
        if (reauthenticates) {
          client.write(client.request('SaslHandshake', 1, { mechanism: 'PLAIN' }));
          client.write(
            client.request('SaslAuthenticate', 2, {
              authBytes: Buffer.from('\0alice\0alice-secret'),
            }),
          );
        }
        await setTimeout(random.below(50));
        client.socket.resume();
        const [fetched] = await client.take(reauthenticates ? 4 : 2);
        expect(isFetchResponse(fetched, label, bytes), label).to.equal(true);
      }
      return labels;
    };
    const labels = await Promise.all([1, 2, 3, 4, 5, 6].map(runClient));
    expect(produced).to.have.members(labels.flat());
  }

  /** Returns the growth of resident memory during `work`. */
  async function growthMiB(pid: number | undefined, work: () => Promise<void>): Promise<number> {
    const path = `/proc/${pid}/status`;
    const residentKiB = () => Number(/VmRSS:\s*(\d+)/.exec(readFileSync(path, 'utf8'))?.[1]);
    const before = residentKiB();
    await work();
    return (residentKiB() - before) / 1_024;
  }

  /** Six clients each request 64 MiB and read none of it. */
  async function stallReaders(openClient: () => Promise<WireClient>): Promise<void> {
    const records = Buffer.alloc(64 * MIB);
    let requestCount = 0;
    cluster.broker(1).onFrame(apis.Fetch.key, ({ correlationId }) => {
      requestCount += 1;
      return [responseHead(correlationId, records.length), records];
    });
    for (let count = 0; count < 6; count++) {
      const client = await openClient();
      client.socket.pause();
      client.write(fetchRequest(client, 'unread', records.length));
    }
    await waitFor('the Fetch requests', async () => requestCount >= 6 || undefined);
    await setTimeout(1_000);
  }

  it('keeps records apart, and bounds memory with slow readers and 2,100 idle connections', () =>
    withServer(
      [`upstream.bootstrap.servers=${HOST}:${cluster.broker(1).port}`],
      async ({ pid }, address) => {
        const ports = await brokerPorts(await open(address.port));
        const openClient = () => open(ports[0] ?? 0);
        await exchangeRecords(openClient, false);
        for (const broker of cluster.brokers) serveRecords(broker);
        const fetchAndIdle = async (port: number) => {
          for (let count = 0; count < 700; count++) {
            const client = await open(port);
            client.write(fetchRequest(client, 'idle', 100_000));
            expect(isFetchResponse((await client.take(1))[0], 'idle', 100_000)).to.equal(true);
          }
        };
        // If each connection kept its last buffer, they would hold 200 MiB.
        const idleMiB = await growthMiB(
          pid,
          async () => void (await Promise.all(ports.map(fetchAndIdle))),
        );
        expect(idleMiB).to.be.below(120);
        expect(await growthMiB(pid, () => stallReaders(openClient))).to.be.below(60);
      },
    ));

  it('guards and forwards records with SASL_SSL on both sides, across re-authentications', () =>
    inTemporaryFolder(async (folder) => {
      const security = new FakeSecurity(cluster);
      const authority = createAuthority();
      const identity = authority.issue('server');
      const files = writeIdentity(folder, 'server', identity);
      const terminator = createServer({ ...identity, noDelay: true }, (socket) => {
        const broker = connect({ host: HOST, port: cluster.broker(1).port, noDelay: true });
        pipeline(socket, broker, socket, () => socket.destroy());
      });
      await once(terminator.listen(0, HOST), 'listening');
      const upstreamPort = (terminator.address() as AddressInfo).port;
      cluster.nodes = () => [{ nodeId: 1, host: HOST, port: upstreamPort, rack: 'a' }];
      const settings = Object.entries({
        ...SASL_GATEWAY_SETTINGS,
        'security.protocol': 'SASL_SSL',
        'ssl.certificate.location': files.cert,
        'ssl.key.location': files.key,
        'upstream.bootstrap.servers': `${HOST}:${upstreamPort}`,
        'upstream.security.protocol': 'SASL_SSL',
        'upstream.ssl.truststore.type': 'PEM',
        'upstream.ssl.truststore.location': writeIdentity(folder, 'ca', authority).cert,
      }).map((entry) => entry.join('='));
      await withServer(settings, async ({ pid }, { port }) => {
        for (const request of [produceRequest, fetchRequest]) {
          for (const bytes of [10_000, MIB]) {
            const anonymous = await open(port, authority.cert);
            anonymous.write(request(anonymous, 'anonymous', bytes));
            expect(await anonymous.take(1)).to.deep.equal([]);
          }
        }
        const openClient = async () => plainLogin(await open(port, authority.cert), 'alice');
        await exchangeRecords(openClient, true);
        expect(security.violations).to.deep.equal([]);
        expect(await growthMiB(pid, () => stallReaders(openClient))).to.be.below(60);
      }).finally(() => terminator.close());
    }));
});
