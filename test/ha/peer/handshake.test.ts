import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import * as tls from 'node:tls';
import { expect } from 'chai';
import { advertisedPeerHost } from '../../../src/ha/peer/advertised-peer-host.ts';
import { type ConnectOptions, connectToPeer } from '../../../src/ha/peer/connect-to-peer.ts';
import {
  HANDSHAKE_TIMEOUT_MS,
  TLS_MISMATCH,
  WRONG_SECRET,
} from '../../../src/ha/peer/handshake.ts';
import { HANDSHAKES_MAX, PeerServer } from '../../../src/ha/peer/peer-server.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';
import { createAuthority, type TestIdentity } from '../../support/security/certificates.ts';
import { SeededRandom } from '../../support/seeded-random.ts';

const SECRET = 'the-secret-of-this-deployment';
const host = '127.0.0.1';

describe('peer handshake', () => {
  const clock = new ManualClock();
  const common = {
    clock,
    silenceMaxMs: 10_000,
    secrets: () => [SECRET, SECRET] as const,
    handlers: {},
  };
  const cleanups: (() => unknown)[] = [];
  let identity: TestIdentity;
  let failures: string[];
  let served: number;

  before(() => {
    identity = createAuthority().issue('balancer', { hosts: ['balancer.example.com'] });
  });
  beforeEach(() => {
    failures = [];
    served = 0;
  });
  afterEach(() => Promise.all(cleanups.splice(0).map((cleanup) => cleanup())));

  function openServer(
    usesTls = false,
    secrets: ConnectOptions['secrets'] = common.secrets,
  ): Promise<number> {
    const server = new PeerServer({
      ...common,
      secrets,
      instanceId: 'a',
      secureContext: usesTls ? () => tls.createSecureContext(identity) : undefined,
      handlers: { revision: () => ({ revision: `call ${++served}` }) },
      recorder: { authenticationFailed: ({ detail }) => failures.push(detail) },
      log: new RecordingLogger(),
    });
    cleanups.push(() => server.close(0));
    return server.listen({ host, port: 0 });
  }

  /** Returns the result of one call, or the reason why the connection failed. */
  async function call(
    port: number,
    options: Partial<ConnectOptions> = {},
    id = 'a',
  ): Promise<string> {
    try {
      const channel = await connectToPeer(
        { id, peer: { host, port } },
        { ...common, usesTls: false, ...options },
      );
      const { revision } = await channel.call('revision', { groupId: null }, 1_000);
      channel.close('done');
      return revision;
    } catch (error) {
      return (error as Error).message.replace(
        `Cannot connect to the instance at ${host}:${port}: `,
        '',
      );
    }
  }

  async function listen(server: Server): Promise<number> {
    await once(server.listen(0, host), 'listening');
    cleanups.push(() => server.close());
    return (server.address() as AddressInfo).port;
  }

  const quiet = (socket: Socket) => socket.on('error', () => undefined);
  const closeOf = (socket: Socket) =>
    new Promise((resolve) => quiet(socket).resume().on('close', resolve));
  const splice = (a: Socket, b: Socket) => quiet(a).pipe(quiet(b)).pipe(a);

  for (const usesTls of [false, true]) {
    describe(usesTls ? 'with a certificate that names the load balancer' : 'in plaintext', () => {
      it('connects instances that share the secret', async () => {
        expect(await call(await openServer(usesTls), { usesTls })).to.equal('call 1');
      });

      it('connects to whichever instance has an address, if it shares the secret', async () => {
        const peer = { host, port: await openServer(usesTls) };
        const channel = await connectToPeer({ peer }, { ...common, usesTls });
        const result = await channel.call('revision', { groupId: null }, 1_000);
        channel.close('done');
        expect(result).to.deep.equal({ revision: 'call 1' });
        const stranger = { ...common, usesTls, secrets: () => ['x', 'x'] as const };
        expect(await connectToPeer({ peer }, stranger).catch(String)).to.include(WRONG_SECRET);
      });

      it('reports a wrong secret on both sides', async () => {
        expect(
          await call(await openServer(usesTls), { usesTls, secrets: () => ['x', ''] }),
        ).to.equal(WRONG_SECRET);
        expect(failures).to.deep.equal([WRONG_SECRET]);
      });

      it('reports that only one side uses TLS', async () => {
        expect(await call(await openServer(usesTls), { usesTls: !usesTls })).to.equal(TLS_MISMATCH);
      });

      it('closes connections that send random bytes, and keeps serving', async () => {
        const port = await openServer(usesTls);
        const random = new SeededRandom(1);
        for (let round = 0; round < 30; round++) {
          const prefix = Buffer.from(
            ['', 'HGPEER\x01\x01', '\x16\x03\x01\x00\x20'][round % 3] ?? '',
          );
          const noise = Array.from({ length: random.below(200) }, () => random.below(256));
          await closeOf(connect(port, host).end(Buffer.from([...prefix, ...noise])));
        }
        expect(await call(port, { usesTls })).to.equal('call 1');
      });
    });
  }

  it('accepts the previous secret in both directions', async () => {
    expect(await call(await openServer(), { secrets: () => ['new', SECRET] })).to.equal('call 1');
    expect(await call(await openServer(false, () => ['new', SECRET]))).to.equal('call 2');
  });

  it('does not send the secret, and rejects a recording of an earlier connection', async () => {
    const port = await openServer();
    const chunks: Buffer[] = [];
    const recorder = createServer((socket) =>
      splice(socket, connect(port, host)).on('data', (chunk: Buffer) => chunks.push(chunk)),
    );
    await call(await listen(recorder));
    expect(Buffer.concat(chunks).includes(SECRET)).to.equal(false);
    await closeOf(connect(port, host).end(Buffer.concat(chunks)));
    expect({ served, failures }).to.deep.equal({ served: 1, failures: [WRONG_SECRET] });
  });

  it('rejects a server that echoes the proof', async () => {
    expect(await call(await listen(createServer((socket) => quiet(socket).pipe(socket))))).to.equal(
      WRONG_SECRET,
    );
  });

  it('fails through a proxy that terminates TLS', async () => {
    const port = await openServer(true);
    const proxy = tls.createServer(identity, (socket) =>
      splice(socket, tls.connect({ host, port, rejectUnauthorized: false })),
    );
    expect(await call(await listen(proxy), { usesTls: true })).to.equal(WRONG_SECRET);
  });

  it('names the setting if the address belongs to another instance', async () => {
    expect(await call(await openServer(), {}, 'b')).to.include('check ha.peer.advertised.host');
  });

  it('names the versions if there is no common one', async () => {
    const greeting = Buffer.concat([Buffer.from('HGPEER\x02\x03'), Buffer.alloc(64)]);
    const port = await listen(createServer((socket) => quiet(socket).resume().write(greeting)));
    expect(await call(port)).to.include('versions 2 to 3, but this one uses version 1');
  });

  it('limits the number and lifetime of idle connections without locking peers out', async () => {
    const port = await openServer();
    const idle = Array.from({ length: HANDSHAKES_MAX }, () => closeOf(connect(port, host)));
    expect(await call(port)).to.equal('call 1');
    await Promise.race(idle);
    await clock.advance(HANDSHAKE_TIMEOUT_MS);
    await Promise.all(idle);
  });

  it('advertises an external address in place of a wildcard', () => {
    const interfaces = () => ({
      lo: [{ address: '127.0.0.1', family: 'IPv4', internal: true }],
      eth0: [{ address: '192.0.2.7', family: 'IPv4', internal: false }],
    });
    expect(
      ['0.0.0.0', '::', 'node-1'].map((bound) => advertisedPeerHost(bound, interfaces)),
    ).to.deep.equal(['192.0.2.7', '192.0.2.7', 'node-1']);
  });
});
