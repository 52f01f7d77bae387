import { expect } from 'chai';
import type { RunningCoordinator } from '../../src/app/coordinator.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import {
  type KerberosExchange,
  kerberosTokens,
  sendKerberosTokens,
} from '../support/fake-kafka/fake-kerberos.ts';
import { FakeSecurity, SASL_GATEWAY_SETTINGS } from '../support/fake-kafka/fake-security.ts';
import { FakeDeployment, groupOn } from '../support/gateway/fake-deployment.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { joinRequest } from '../support/security/sample-requests.ts';
import { startInProcess } from '../support/server/in-process-server.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

const { NONE, GROUP_AUTHORIZATION_FAILED, SASL_AUTHENTICATION_FAILED } = ERROR_CODES;
const HEARTBEAT = 'StreamsGroupHeartbeat';
const REMEDY = 'Create the principal kafka/gateway.example.test';

describe('Kerberos through a gateway', () => {
  const log = new RecordingLogger();
  const clients: WireClient[] = [];
  let cluster: FakeCluster;
  let security: FakeSecurity;
  let gateway: RunningCoordinator;

  async function connect(): Promise<WireClient> {
    const client = await WireClient.connect(gateway.address.port);
    clients.push(client);
    return client;
  }
  async function login(user: string, exchange: KerberosExchange = 'mutual', name = '') {
    const client = await connect();
    await sendKerberosTokens(client, kerberosTokens(user, exchange, name));
    return client;
  }
  const describeGroup = async (client: WireClient) =>
    (await client.call('StreamsGroupDescribe', 0, { groupIds: ['g'] })).groups[0]?.errorCode;
  const logged = (text: string) =>
    log.lines.filter((line) => line.text === text).map(({ fields }) => JSON.stringify(fields));

  before(async () => {
    cluster = await FakeCluster.open(systemClock);
    cluster.setTopic('in', 1);
    security = new FakeSecurity(cluster);
    gateway = await startInProcess(
      {
        ...SASL_GATEWAY_SETTINGS,
        'sasl.enabled.mechanisms': 'GSSAPI',
        'advertised.host': 'gateway.example.test',
        'admin.port': 'off',
        store: 'memory',
        'assignor.threads': '1',
        'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}`,
      },
      { log, processMetrics: false },
    );
    await (await login('owner')).call(
      HEARTBEAT,
      0,
      joinRequest('g', 'm', { sourceTopics: ['in'] }),
    );
  });
  afterEach(() => {
    for (const client of clients.splice(0)) client.destroy();
    Object.assign(security, { denied: undefined, sessionLifetimeMs: 0 });
    log.lines.length = 0;
    expect(security.violations.splice(0)).to.deep.equal([]);
  });
  after(async () => {
    await gateway.stop();
    await cluster.stop();
  });

  // The log is rate-limited for each reason, so these come before the other failures.
  it('logs one line with the remedy when the broker rejects the ticket', async () => {
    const response = await sendKerberosTokens(await connect(), [Buffer.from('for another host')]);
    expect(response?.errorCode).to.equal(SASL_AUTHENTICATION_FAILED);
    expect(response?.errorMessage).not.to.include(REMEDY);
    expect(log.texts('warn')).to.deep.equal(['Authentication failed']);
    expect(logged('Authentication failed')[0]).to.include(REMEDY);
  });

  it('logs the remedy when the client gives up without a ticket', async () => {
    const client = await connect();
    await sendKerberosTokens(client, []);
    client.destroy();
    expect(await waitFor('the warning', () => logged('Authentication failed')[0])).to.include(
      REMEDY,
    );
  });

  it('names the user in the log, if the client sent its name', async () => {
    security.denied = /^bob /;
    await describeGroup(await login('bob', 'mutual', 'bob@EXAMPLE.TEST'));
    expect(logged('Authorization denied')[0]).to.include('"User:bob@EXAMPLE.TEST"');
  });

  for (const exchange of ['mutual', 'one-way', 'empty-first'] as const) {
    it(`serves a client after the exchange "${exchange}", and at no earlier step`, async () => {
      const tokens = kerberosTokens('alice', exchange);
      const steps = tokens.map(async (_, count) => {
        const client = await connect();
        await sendKerberosTokens(client, tokens.slice(0, count));
        client.write(client.request('StreamsGroupDescribe', 0, { groupIds: ['g'] }));
        return client.take(1);
      });
      expect((await Promise.all(steps)).flat()).to.deep.equal([]);
      expect(await describeGroup(await login('alice', exchange))).to.equal(NONE);
    });
  }

  for (const isRenewal of [false, true]) {
    it(`does not take an empty challenge for the end of ${isRenewal ? 'a re-authentication' : 'a login'}`, async () => {
      const client = await (isRenewal ? login('alice') : connect());
      const tokens = kerberosTokens('alice', 'empty-middle').slice(0, 2);
      expect(String(await rejectionOf(sendKerberosTokens(client, tokens)))).to.include('closed');
      expect(security.violations.splice(0)).to.deep.equal(['Metadata']);
    });
  }

  it('refuses the raw tokens of SaslHandshake version 0', async () => {
    const client = await connect();
    const { errorCode } = await client.call('SaslHandshake', 0, { mechanism: 'GSSAPI' });
    expect(errorCode).to.equal(ERROR_CODES.UNSUPPORTED_VERSION);
    await client.closed;
  });

  it('keeps the rights of two users without names apart', async () => {
    security.denied = /^bob /;
    const [alice, bob] = [await login('alice'), await login('bob')];
    expect([
      await describeGroup(alice),
      await describeGroup(bob),
      await describeGroup(alice),
    ]).to.deep.equal([NONE, GROUP_AUTHORIZATION_FAILED, NONE]);
  });

  it("reports the broker's session lifetime, and drops its verdicts at a re-authentication", async () => {
    const client = await login('alice');
    expect(await describeGroup(client)).to.equal(NONE);
    Object.assign(security, { denied: /^alice /, sessionLifetimeMs: 600_000 });
    const response = await sendKerberosTokens(client, kerberosTokens('alice', 'mutual'));
    expect(response?.sessionLifetimeMs).to.equal(600_000n);
    expect(await describeGroup(client)).to.equal(GROUP_AUTHORIZATION_FAILED);
  });
});

describe('Kerberos with several instances', () => {
  let deployment: FakeDeployment;
  const clients: WireClient[] = [];

  before(async () => {
    deployment = await FakeDeployment.open({
      ...SASL_GATEWAY_SETTINGS,
      'sasl.enabled.mechanisms': 'GSSAPI',
      'ha.peer.secret': 'the-secret-of-this-deployment',
    });
  });
  after(async () => {
    for (const client of clients) client.destroy();
    await deployment.close();
  });

  it('keeps the rights of two users without names apart when it relays their requests', async () => {
    const security = new FakeSecurity(deployment.cluster);
    security.denied = /^bob /;
    for (const broker of deployment.cluster.brokers) {
      // FakeSecurity would treat the store's checks of its own topics as probes.
      const { intercept } = broker;
      broker.intercept = (request, next) =>
        request.frame.includes('headgate-state') || request.frame.includes('headgate-journal')
          ? next(request)
          : intercept(request, next);
    }
    const [receiver, owner] = await Promise.all([deployment.start(), deployment.start()]);
    await deployment.balanced();
    const join = joinRequest(groupOn(owner, 'orders'), 'm', { sourceTopics: ['in'] });
    async function joinAs(user: string) {
      const client = await WireClient.connect(receiver.address.port);
      clients.push(client);
      await sendKerberosTokens(client, kerberosTokens(user, 'one-way'));
      return waitFor('a verdict', async () => {
        const { errorCode } = await client.call(HEARTBEAT, 0, join);
        return (errorCode === NONE || errorCode === GROUP_AUTHORIZATION_FAILED) && errorCode;
      });
    }
    expect([await joinAs('alice'), await joinAs('bob')]).to.deep.equal([
      NONE,
      GROUP_AUTHORIZATION_FAILED,
    ]);
    expect(security.violations).to.deep.equal([]);
  });
});
