import { createPrivateKey } from 'node:crypto';
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, type TLSSocket } from 'node:tls';
import { expect } from 'chai';
import type { ClientAuth } from '../../../../src/config/listener-security.ts';
import { Secret } from '../../../../src/lib/secret.ts';
import {
  openTlsContext,
  type TlsContext,
} from '../../../../src/server/security/listener/tls-context.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { RecordingLogger } from '../../../support/recording-logger.ts';
import { rejectionOf } from '../../../support/rejection-of.ts';
import {
  createAuthority,
  type TestIdentity,
  writeIdentity,
} from '../../../support/security/certificates.ts';
import {
  AUTHENTICATION_TIMEOUT_MS,
  openSecureListener,
  type SecureListener,
} from '../../../support/security/secure-listener.ts';
import { WireClient } from '../../../support/server/wire-client.ts';
import { advancing, waitFor } from '../../../support/wait-for.ts';

describe('TLS listeners', () => {
  const authority = createAuthority();
  const first = authority.issue('first');
  const expired = authority.issue('expired', { validDays: [-2, -1] });
  let folder: string;
  let fileClock: ManualClock;
  let log: RecordingLogger;
  let context: TlsContext;
  let server: SecureListener;
  let version = 0;

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-tls-'));
    fileClock = new ManualClock(Date.now());
    log = new RecordingLogger();
    for (const name of ['tls.crt', 'tls.key', 'ca.crt'])
      symlinkSync(join('..data', name), join(folder, name));
    publish(first);
  });
  afterEach(async () => {
    await server?.stop();
    rmSync(folder, { recursive: true });
  });

  /** Updates the files as Kubernetes updates a mounted Secret: by swapping a link to a folder. */
  function publish(identity: TestIdentity, ca = authority.cert): void {
    const data = join(folder, `..${version++}`);
    mkdirSync(data);
    writeIdentity(data, 'tls', identity);
    writeFileSync(join(data, 'ca.crt'), ca);
    symlinkSync(data, join(folder, '..next'));
    renameSync(join(folder, '..next'), join(folder, '..data'));
  }

  function openContext(keyPassword?: Secret) {
    const files = {
      certificateFile: join(folder, 'tls.crt'),
      keyFile: join(folder, 'tls.key'),
      caFile: join(folder, 'ca.crt'),
    };
    return openTlsContext({ ...files, keyPassword }, { clock: fileClock, log });
  }

  async function start(clientAuth: ClientAuth = 'none', connectionsMax = 10): Promise<void> {
    context = await openContext();
    server = await openSecureListener({ tls: { context, clientAuth }, connectionsMax });
  }

  function connectClient(identity?: TestIdentity): WireClient {
    return new WireClient(
      connect({ host: '127.0.0.1', port: server.port, ca: authority.cert, ...identity }),
    );
  }

  async function serverName(client = connectClient()) {
    await client.call('ListGroups', 0, {});
    return (client.socket as TLSSocket).getPeerCertificate().subject.CN;
  }

  async function expectRejected(client: WireClient, detail: RegExp): Promise<void> {
    await rejectionOf(client.call('ListGroups', 0, {}));
    await waitFor(
      'the rejected connection to close',
      () => server.failures.length > 0 && server.capacity.openConnections === 0,
    );
    expect(server.failures).to.have.length(1);
    expect(server.failures[0]).to.include({ reason: 'tls', client: '/127.0.0.1' });
    expect(server.failures[0]?.detail).to.match(detail);
    expect(server.served).to.deep.equal([]);
  }

  it('keeps the old certificate until a valid pair appears, and drops no connection', async () => {
    await start();
    const open = connectClient();
    expect(await serverName(open)).to.equal('first');
    const second = authority.issue('second');
    publish({ cert: second.cert, key: first.key });
    await waitFor('the reload to fail', () => context.isStale, advancing(fileClock, 200));
    expect(await serverName()).to.equal('first');
    expect(log.texts('warn')).to.deep.equal([
      'Cannot reload the TLS certificate; the previous version stays in use',
    ]);
    publish(second);
    await waitFor('the files to load again', () => !context.isStale, advancing(fileClock, 200));
    expect([await serverName(), await serverName(open)]).to.deep.equal(['second', 'first']);
  });

  it('stops trusting an authority that is removed from the CA file', async () => {
    await start('required');
    writeFileSync(join(folder, 'ca.crt'), createAuthority('Other').cert);
    await waitFor('the reload', () => log.texts('info').length > 0, advancing(fileClock, 200));
    await expectRejected(connectClient(first), /not trusted/);
  });

  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
    /** Connects twice, and offers the first connection's session to the second. */
    async function resumesSession(): Promise<boolean> {
      const options = { host: '127.0.0.1', port: server.port, ca: authority.cert, maxVersion };
      let session: Buffer | undefined;
      const earlier = connect({ ...options, ...first }).on('session', (ticket) => {
        session = ticket;
      });
      await serverName(new WireClient(earlier));
      const later = connect({ ...options, ...first, ...(session && { session }) });
      await new WireClient(later).call('ListGroups', 0, {});
      return later.isSessionReused();
    }

    for (const clientAuth of ['none', 'requested', 'required'] as const) {
      const resumes = clientAuth === 'none';
      it(`resumes ${resumes ? 'a' : 'no'} session of ${maxVersion} if ssl.client.auth is ${clientAuth}`, async () => {
        await start(clientAuth);
        expect(await resumesSession()).to.equal(resumes);
        publish(authority.issue('second'));
        await waitFor('the reload', () => log.texts('info').length > 0, advancing(fileClock, 200));
        expect(await resumesSession(), 'after a reload').to.equal(resumes);
      });
    }
  }

  it('explains unusable files in one line', async () => {
    const cases: [Partial<TestIdentity> & { ca?: string }, RegExp][] = [
      [expired, /expired on .* Renew it/],
      [authority.issue('early', { validDays: [1, 2] }), /not valid until/],
      [{ key: expired.key }, /does not match the key/],
      [{ cert: first.key }, /not a list of PEM certificates/],
      [{ cert: first.cert + authority.cert.slice(0, 200) }, /not a list of PEM certificates/],
      [{ key: '' }, /does not contain a PEM private key/],
      [{ ca: '' }, /the CA file/],
    ];
    for (const [files, message] of cases) {
      publish({ ...first, ...files }, files.ca);
      expect(String(await rejectionOf(openContext())))
        .to.match(message)
        .and.not.match(/\n|BEGIN/);
    }
    rmSync(join(folder, 'tls.key'));
    expect(String(await rejectionOf(openContext()))).to.match(
      /tls\.key: no such file or directory$/,
    );
  });

  it('decrypts the key only with its password', async () => {
    const key = createPrivateKey(first.key).export({
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-256-cbc',
      passphrase: 'right',
    });
    publish({ cert: first.cert, key: key.toString() });
    expect(String(await rejectionOf(openContext()))).to.contain('cannot be decrypted');
    expect((await openContext(new Secret('right'))).current.options.key).to.equal(first.key);
  });

  it('takes the principal from the client certificate, if there is one', async () => {
    await start('requested');
    await serverName(connectClient(authority.issue('Müller, Inc')));
    await serverName();
    expect(server.served.map(({ principal }) => principal)).to.deep.equal([
      'User:CN=Müller\\, Inc',
      'User:ANONYMOUS',
    ]);
  });

  for (const clientAuth of ['requested', 'required'] as const) {
    it(`rejects an expired client certificate when one is ${clientAuth}`, async () => {
      await start(clientAuth);
      await expectRejected(connectClient(expired), /has expired/);
    });
  }

  it('rejects a client without a required certificate', async () => {
    await start('required');
    await expectRejected(connectClient(), /sent no certificate/);
  });

  it('names the remedy for a plaintext client', async () => {
    await start();
    await expectRejected(await WireClient.connect(server.port), /plaintext.*security\.protocol/);
  });

  it('names the remedy for a TLS client on a plaintext port', async () => {
    server = await openSecureListener({});
    await expectRejected(connectClient(), /TLS on a plaintext port.*security\.protocol/);
    expect(server.log.nonDebugLines).to.deep.equal([]);
  });

  it('keeps the deadlines of concurrent handshakes from one host apart', async () => {
    await start();
    const client = connectClient();
    const silent = await WireClient.connect(server.port);
    await serverName(client);
    await server.clock.advance(AUTHENTICATION_TIMEOUT_MS);
    await silent.closed;
    expect(await serverName(client)).to.equal('first');
  });

  it('counts a socket against the connection limit until its handshake deadline', async () => {
    await start('none', 1);
    const silent = await WireClient.connect(server.port);
    await rejectionOf(serverName());
    await server.clock.advance(AUTHENTICATION_TIMEOUT_MS);
    await silent.closed;
    const client = connectClient();
    await serverName(client);
    await server.clock.advance(AUTHENTICATION_TIMEOUT_MS);
    await serverName(client);
    expect(server.failures.map(({ reason }) => reason)).to.deep.equal(['timeout']);
  });

  it('releases a TCP health check at once and without a warning', async () => {
    await start();
    const check = await WireClient.connect(server.port);
    check.socket.end();
    await check.closed;
    await waitFor('the connection to close', () => server.capacity.openConnections === 0);
    expect(server.failures).to.deep.equal([]);
  });

  it('stops without waiting for a handshake', async () => {
    await start();
    const silent = await WireClient.connect(server.port);
    await waitFor('one open connection', () => server.capacity.openConnections === 1);
    await Promise.all([server.stop(), silent.closed]);
  });
});
