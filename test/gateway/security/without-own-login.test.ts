import { expect } from 'chai';
import { type ClientSecurity, PLAINTEXT } from '../../../src/security/client/client-security.ts';
import { createClientSecurity } from '../../../src/security/client/create-security.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { SASL_GATEWAY_SETTINGS } from '../../support/fake-kafka/fake-security.ts';
import { openGateway, type RunningGateway } from '../../support/gateway/open-gateway.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { startTokenServer } from '../../support/security/token-server.ts';
import { FakeConnection, incoming } from '../../support/server/incoming.ts';
import { advancing, waitFor } from '../../support/wait-for.ts';

const TOKEN_SECONDS = 60;

describe('a gateway whose token has expired while the token endpoint fails', () => {
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;
  let endpoint: Awaited<ReturnType<typeof startTokenServer>>;
  let state: 'up' | 'failing' | 'hanging';

  function acceptLogins(nodeId: number): void {
    cluster.broker(nodeId).on('SaslHandshake', () => ({ mechanisms: ['PLAIN', 'OAUTHBEARER'] }));
    cluster.broker(nodeId).on('SaslAuthenticate', () => ({}));
  }

  function ownSecurity(): ClientSecurity {
    const properties: Record<string, string> = {
      'sasl.mechanism': 'OAUTHBEARER',
      'sasl.oauthbearer.token.endpoint.url': endpoint.url,
      'sasl.jaas.config': 'M required clientId=a clientSecret=b;',
    };
    const source = { get: (name: string) => properties[name], nameOf: String };
    const { sasl } = createClientSecurity('SASL_PLAINTEXT', source, clock);
    if (sasl === undefined) throw new Error('No login');
    const prepare = () => (state === 'hanging' ? new Promise<never>(() => {}) : sasl.prepare());
    return { ...PLAINTEXT, protocol: 'SASL_PLAINTEXT', sasl: { ...sasl, prepare } };
  }

  /** Passes a client's login through to a broker, as the authentication gate does. */
  async function logIn() {
    const request = incoming(0, new FakeConnection());
    const handshake = await running.gateway.security?.saslBackend.handshake('PLAIN', request);
    return handshake?.exchange?.step(Buffer.from('\0alice\0secret'), request);
  }

  beforeEach(async () => {
    [clock, state] = [new ManualClock(), 'up'];
    endpoint = await startTokenServer(() =>
      state === 'up' ? [200, { access_token: 'token', expires_in: TOKEN_SECONDS }] : [503, {}],
    );
    cluster = await FakeCluster.open(clock);
    acceptLogins(1);
    running = await openGateway(cluster, clock, {
      settings: { ...SASL_GATEWAY_SETTINGS, 'upstream.metadata.poll.ms': '100000' },
      upstreamSecurity: ownSecurity(),
    });
    state = 'failing';
    await clock.advance(TOKEN_SECONDS * 1_000);
    await cluster.broker(1).stop();
    await cluster.broker(1).restart();
    // Advancing the clock can time out a connection before its login fails.
    const { isLockedOut, logins } = running.gateway;
    await waitFor(
      'the lockout',
      () => isLockedOut() && logins().isFailing,
      advancing(clock, 5_000),
    );
  });
  afterEach(async () => {
    endpoint.close();
    await running.stop();
    await cluster.stop();
  });

  it('lets clients log in without waiting for the endpoint', async () => {
    expect(await logIn()).to.include({ kind: 'authenticated' });
    state = 'hanging';
    await clock.advance(100_000);
    expect(await logIn()).to.include({ kind: 'authenticated' });
    const { errorCode } = await (await running.client()).call('ApiVersions', 3, {
      clientSoftwareName: 'test',
      clientSoftwareVersion: '1',
    });
    expect(errorCode).to.equal(ERROR_CODES.NONE);
  });

  it('serves a broker that joins the cluster meanwhile', async () => {
    await cluster.add(clock, 2);
    acceptLogins(2);
    await (await running.client()).call('Metadata', 9, { topics: [] });
    const { apiKeys } = await (await running.client(2)).call('ApiVersions', 0, {});
    expect(apiKeys).not.to.deep.equal([]);
  });

  it("forwards nothing to another cluster's broker", async () => {
    cluster.broker(1).on('Metadata', () => ({ clusterId: 'other', brokers: cluster.nodes() }));
    expect(String(await rejectionOf(logIn()))).to.include('belongs to cluster other');
    const logins = cluster.broker(1).requests('SaslAuthenticate').length;
    await rejectionOf(logIn());
    expect(cluster.broker(1).requests('SaslAuthenticate')).to.have.length(logins);
  });

  it('logs in again when the endpoint returns', async () => {
    expect(running.gateway.logins().isFailing).to.equal(true);
    state = 'up';
    // Each address repeats its login after its own back-off, so the cluster can be reachable first.
    const { isReachable, isLockedOut, logins } = running.gateway;
    await waitFor('a login', () => isReachable() && !logins().isFailing, advancing(clock, 5_000));
    expect(isLockedOut()).to.equal(false);
  });
});
