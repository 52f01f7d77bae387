import { expect } from 'chai';
import type { OverviewResponse } from '../../src/admin/api/types.ts';
import type { RunningCoordinator } from '../../src/app/coordinator.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { FakeSecurity, SASL_GATEWAY_SETTINGS } from '../support/fake-kafka/fake-security.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { fetchWithToken } from '../support/security/admin-token.ts';
import { plainLogin } from '../support/security/plain-login.ts';
import { joinRequest } from '../support/security/sample-requests.ts';
import { startInProcess } from '../support/server/in-process-server.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

const WRONG = '\0alice\0wrong-secret';
const TOKEN = `e30.${Buffer.from('{"sub":"alice"}').toString('base64url')}.token-secret`;

describe('a failed login through a gateway', () => {
  const log = new RecordingLogger();
  const clients: WireClient[] = [];
  let cluster: FakeCluster;
  let gateway: RunningCoordinator;

  async function connect(clientId: string): Promise<WireClient> {
    const client = await WireClient.connect(gateway.address.port);
    client.clientId = clientId;
    clients.push(client);
    return client;
  }
  async function fail(client: WireClient, message = WRONG, mechanism = 'PLAIN'): Promise<void> {
    await client.call('SaslHandshake', 1, { mechanism });
    await client.call('SaslAuthenticate', 2, { authBytes: Buffer.from(message) });
    client.destroy();
  }
  async function join(): Promise<WireClient> {
    const client = await plainLogin(await connect('a-StreamThread-1-consumer'), 'alice');
    await client.call('StreamsGroupHeartbeat', 0, joinRequest('g', 'm', { sourceTopics: ['in'] }));
    return client;
  }
  async function warnings(): Promise<string[]> {
    const response = await fetchWithToken(
      `http://127.0.0.1:${gateway.adminAddress?.port}/api/group?group=g`,
    );
    return ((await response.json()) as OverviewResponse).diagnosis.findings
      .filter(({ severity }) => severity === 'warning')
      .map(({ kind, text }) => `${kind}: ${text.replace(/\d+ s ago/, '1 s ago')}`);
  }
  const logged = () =>
    log.lines.filter(({ text }) => text === 'Authentication failed').map(({ fields }) => fields);

  // The log is rate-limited, so each case has a gateway of its own.
  beforeEach(async () => {
    cluster = await FakeCluster.open(systemClock);
    cluster.setTopic('in', 1);
    new FakeSecurity(cluster);
    gateway = await startInProcess(
      {
        ...SASL_GATEWAY_SETTINGS,
        'admin.port': '0',
        store: 'memory',
        'assignor.threads': '1',
        'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}`,
      },
      { log, processMetrics: false },
    );
  });
  afterEach(async () => {
    for (const client of clients.splice(0)) client.destroy();
    await gateway.stop();
    await cluster.stop();
    expect(JSON.stringify(log.lines.splice(0))).not.to.include('-secret');
  });

  for (const [mechanism, message] of [
    ['PLAIN', WRONG],
    ['SCRAM-SHA-512', 'n,,n=alice,r=nonce'],
    ['OAUTHBEARER', `n,,\x01auth=Bearer ${TOKEN}\x01\x01`],
  ]) {
    it(`is logged with the user that ${mechanism} claims, and the client id`, async () => {
      await fail(await connect('a-admin'), message, mechanism);
      expect(await waitFor('the line', () => logged()[0])).to.include({
        principal: 'User:alice',
        clientId: 'a-admin',
      });
    });
  }

  it('does not take the password of a malformed message for the user', async () => {
    await fail(await connect('a-admin'), 'alice\0alice-secret');
    expect(logged()[0]).to.include({ principal: undefined, clientId: 'a-admin' });
  });

  it('is logged as text, limited in length and rate', async () => {
    const name = `\n${'x'.repeat(9_999)}`;
    await Promise.all([1, 2, 3].map(async () => fail(await connect(name), `\0${name}\0x`)));
    expect(logged()).to.have.length(1);
    expect(logged()[0]).to.include({
      principal: `User:\\u000a${'x'.repeat(245)}...`,
      clientId: `\\u000a${'x'.repeat(250)}...`,
    });
  });

  it("is a warning after an instance's re-authentication, until the instance joins again", async () => {
    await join();
    await fail(await plainLogin(await connect('a-StreamThread-1-producer'), 'alice'));
    expect(logged()[0]).to.include({
      principal: 'User:alice',
      clientId: 'a-StreamThread-1-producer',
    });
    expect(await warnings()).to.deep.equal([
      'loginRejected: a login was rejected 1 s ago. A client at 127.0.0.1 claimed the user "alice" and the client id "a-StreamThread-1-producer"',
    ]);
    await join();
    expect(await warnings()).to.deep.equal([]);
  });

  it('names no user in a finding that no member has logged in as', async () => {
    const member = await join();
    await member.call('StreamsGroupHeartbeat', 0, { groupId: 'g', memberId: 'm', memberEpoch: -1 });
    await fail(await connect('a-admin'), '\0swapped\0alice');
    expect((await warnings()).join()).to.match(/ claimed an unknown user and /);
  });

  it('is a warning on a new connection only once the group is empty', async () => {
    const member = await join();
    await fail(await connect('a-admin'));
    expect(await warnings()).to.deep.equal([]);
    await member.call('StreamsGroupHeartbeat', 0, { groupId: 'g', memberId: 'm', memberEpoch: -1 });
    expect((await warnings()).join()).to.match(/^loginRejected: .* "a-admin"$/);
  });
});
