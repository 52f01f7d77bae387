import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect } from 'chai';
import { fetchAdmin } from '../../src/cli/fetch-admin.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { readKeyStore } from '../../src/security/keystore/read-store.ts';
import { openTlsContext } from '../../src/server/security/listener/tls-context.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import {
  createAuthority,
  type TestIdentity,
  writeIdentity,
} from '../support/security/certificates.ts';
import { clientSecurityOf } from '../support/security/client-security.ts';
import { openSecureListener } from '../support/security/secure-listener.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

describe('trusted authorities', () => {
  const root = createAuthority();
  const issuing = root.intermediate('Issuing');
  const [oldTwin, newTwin] = [createAuthority('twin'), createAuthority('twin')];
  const cleanUps: (() => unknown)[] = [];
  let folder: string;

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-'));
  });
  afterEach(async () => {
    for (const cleanUp of cleanUps.splice(0)) await cleanUp();
    rmSync(folder, { recursive: true });
  });

  function trustStore(text: string): string {
    writeFileSync(join(folder, 'ca.crt'), text);
    return join(folder, 'ca.crt');
  }

  /** Returns `served`, or the reason why a listener that trusts `ca` rejects the client. */
  async function connectToListener(ca: string, identity: TestIdentity): Promise<string> {
    const { cert, key } = writeIdentity(folder, 'server', root.issue('server'));
    const context = await openTlsContext(
      { certificateFile: cert, keyFile: key, caFile: trustStore(ca) },
      { clock: new ManualClock(Date.now()), log: new RecordingLogger() },
    );
    const server = await openSecureListener({ tls: { context, clientAuth: 'required' } });
    cleanUps.push(() => server.stop());
    const socket = connect({ host: '127.0.0.1', port: server.port, ca: root.cert, ...identity });
    return new WireClient(socket).call('ListGroups', 0, {}).then(
      () => 'served',
      async () => {
        await waitFor('the failure', () => server.failures.length > 0);
        return String(server.failures[0]?.detail);
      },
    );
  }

  /** Serves a body that suits both an admin client and an OAuth client. */
  async function serveHttps(identity: TestIdentity) {
    const server = createServer(identity, (_, response) => response.end('{"access_token":"t"}'));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    cleanUps.push(() => server.close());
    return { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  }

  const fetchToken = async (port: number, ca: string) =>
    clientSecurityOf({
      'security.protocol': 'SASL_PLAINTEXT',
      'sasl.mechanism': 'OAUTHBEARER',
      'sasl.oauthbearer.token.endpoint.url': `https://127.0.0.1:${port}/`,
      'sasl.jaas.config': `M required clientId=a clientSecret=b ssl.truststore.location="${trustStore(ca)}";`,
    }).sasl?.prepare();

  it("lets a listener trust an intermediate without its root or the root's other issuers", async () => {
    const sibling = root.intermediate('Sibling');
    const { key, cert } = sibling.issue('client');
    const client = issuing.issue('client');
    for (const issuers of ['', issuing.cert + root.cert]) {
      const identity = { ...client, cert: client.cert + issuers };
      expect(await connectToListener(issuing.cert, identity)).to.equal('served');
    }
    for (const stranger of [root.issue('client'), { key, cert: cert + sibling.cert }])
      expect(await connectToListener(issuing.cert, stranger)).to.include('not trusted');
  });

  it("does not make an authority of a client's certificate in the file", async () => {
    const client = root.issue('client');
    const signed = createAuthority('admin', { name: 'client', key: client.key });
    expect(await connectToListener(client.cert, signed)).to.include('not trusted');
  });

  it('rejects an expired client of a trusted intermediate', async () => {
    const expired = issuing.issue('client', { validDays: [-2, -1] });
    expect(await connectToListener(issuing.cert, expired)).to.include('has expired');
  });

  it('lets the CLI and the OAuth client trust an intermediate without its root', async () => {
    const address = await serveHttps(issuing.issue('server'));
    const body = await fetchAdmin({ ...address, tls: { ca: issuing.cert } }, '/');
    expect(body).to.deep.equal({ access_token: 't' });
    expect(await fetchToken(address.port, issuing.cert)).to.be.a('function');
  });

  it('explains a failure that two authorities with one subject cause', async () => {
    const ca = oldTwin.cert + newTwin.cert;
    const address = await serveHttps(newTwin.issue('server'));
    const security = clientSecurityOf({
      'security.protocol': 'SSL',
      'ssl.truststore.certificates': ca,
    });
    for (const message of [
      await rejectionOf(ClientConnection.open(address, { clientId: 'test', security })),
      await rejectionOf(fetchAdmin({ ...address, tls: { ca } }, '/')),
      await rejectionOf(fetchToken(address.port, ca)),
      await connectToListener(ca, newTwin.issue('client')),
    ])
      expect(String(message)).to.include('same subject, put the right one first');
    const reordered = newTwin.cert + oldTwin.cert;
    expect(await connectToListener(reordered, newTwin.issue('client'))).to.equal('served');
  });

  it("presents the key store's real issuer, not one with the same subject", () => {
    const { key, cert } = newTwin.issue('client');
    const { chain } = readKeyStore(Buffer.from(key + cert + oldTwin.cert + newTwin.cert));
    expect(chain.map(String)).to.deep.equal([cert, newTwin.cert]);
  });
});
