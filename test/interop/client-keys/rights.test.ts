import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { HostPort } from '../../../src/lib/host-port.ts';
import { GROUP_APIS } from '../../../src/server/api-traits.ts';
import { encodeRecordBatches } from '../../../src/wire/record-batch.ts';
import { DirectApplication, EXACTLY_ONCE } from '../../support/direct/direct-application.ts';
import { INSTANCE_HOSTS } from '../../support/ha/instance-set.ts';
import { KafkaTools } from '../../support/kafka/kafka-tools.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { fetchWithToken } from '../../support/security/admin-token.ts';
import type { TestIdentity } from '../../support/security/certificates.ts';
import {
  errorsOf,
  SAMPLE_VERSION_CAPS,
  sampleRequests,
} from '../../support/security/sample-requests.ts';
import { waitFor } from '../../support/wait-for.ts';
import { DrainingProcess } from '../direct/draining-process.ts';
import { WAIT } from '../direct/rollout.ts';
import { ACL_SETS, collectVerdicts, TOPIC } from '../security/verdicts.ts';
import { CertificateSite, type Gateway } from './certificate-site.ts';

/** The last versions that name their topics. */
const BY_NAME = { version: 12 };
const DENIED = 'TOPIC_AUTHORIZATION_FAILED';

describe('a gateway with a client key for each application, and default settings', function () {
  this.timeout(240_000);
  const site = new CertificateSite();
  const identities = new Map<string, TestIdentity>();
  let instances: Awaited<ReturnType<CertificateSite['createInstances']>>;
  let single: Gateway;
  let orders: DirectApplication;
  let payments: DirectApplication;
  let draining: DrainingProcess;
  let broker: HostPort;

  const identityOf = (name: string) => identities.get(name) ?? expect.fail(`No ${name}`);
  const connect = (name: string, address: HostPort) => site.connect(identityOf(name), address);
  const metrics = async () => (await fetchWithToken(`http://${single.admin}/metrics`)).text();
  const logged = (...texts: readonly string[]) =>
    waitFor(`a log line with ${texts}`, () =>
      single.log().find((line) => texts.every((text) => line.includes(text))),
    );

  before(async function () {
    requireKafka(this);
    await site.start();
    broker = site.brokers[0] ?? expect.fail('No broker');
    for (const name of ['orders', 'payments', 'admin', ...Object.keys(ACL_SETS)])
      identities.set(name, site.enrol(name));
    instances = await site.createInstances(site.keysFlags);
    [single] = await Promise.all([
      site.startGateway(),
      instances.set.start(...INSTANCE_HOSTS.slice(0, 2)),
    ]);
    await instances.set.settled();
    orders = await site.application('orders', identityOf('orders'), instances);
    payments = await site.application('payments', identityOf('payments'), single);
    const topics = { [TOPIC]: 1, 'orders-notes': 1, 'payments-notes': 1 };
    await site.jvm.call('createTopics', { topics });
    await Promise.all([orders.run('a'), payments.run('a')]);
  });

  afterEach(function () {
    if (!this.currentTest?.isFailed()) return;
    const lines = [instances.log().slice(-30), single.log().slice(-30), orders.problems()];
    console.log(lines.flat().join('\n'));
  });

  after(async () => {
    await draining?.kill();
    await site.stop();
  });

  /** Returns the errors of a write, a read and an offset fetch for each resource. */
  async function accessOf(name: string, address: HostPort): Promise<Record<string, string>> {
    const connection = await connect(name, address);
    const results: Record<string, string> = {};
    const record = {
      offset: 0n,
      timestamp: BigInt(Date.now()),
      key: null,
      value: Buffer.from(name),
      headers: [],
    };
    const records = encodeRecordBatches([{ records: [record] }]);
    for (const topic of ['orders-notes', 'payments-notes', 'headgate-state']) {
      const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }];
      const write = { acks: -1, timeoutMs: 10_000, topicData };
      const written = await connection.request('Produce', write, BY_NAME);
      const topics = [{ topic, partitions: [{ partition: 0, partitionMaxBytes: 1_000 }] }];
      const read = await connection.request('Fetch', { topics }, BY_NAME);
      results[topic] = `${errorsOf('Produce', written)}/${errorsOf('Fetch', read)}`;
    }
    for (const groupId of ['orders', 'payments']) {
      const groups = [{ groupId, topics: [{ name: `${groupId}-in`, partitionIndexes: [0] }] }];
      const fetched = await connection.request('OffsetFetch', { groups }, { version: 9 });
      results[groupId] = errorsOf('OffsetFetch', fetched).join();
    }
    return results;
  }

  const deployments = {
    'two instances with a Kafka store': () => [instances, orders, 'payments'] as const,
    'one instance with LevelDB': () => [single, payments, 'orders'] as const,
  };
  for (const [title, deployment] of Object.entries(deployments)) {
    describe(`on ${title}`, () => {
      it('stops another application with the same application.id, and keeps the members', async () => {
        const [gateway, app, intruderName] = deployment();
        const membersOf = async () =>
          (await app.settled(1)).members.map(({ memberId, memberEpoch }) => [
            memberId,
            memberEpoch,
          ]);
        const members = await membersOf();
        const cluster = { ...app.cluster, clientConfig: site.properties(identityOf(intruderName)) };
        // Its events have another id. Under exactly-once, the brokers would stop it before it joins.
        const intruder = new DirectApplication(`${intruderName}-2`, cluster, gateway, {
          ...{ in: `${intruderName}-in`, out: `${intruderName}-notes` },
          config: { 'application.id': app.id },
        });
        await intruder.start('x');
        const death = await waitFor('its failure', () => intruder.events('uncaught')[0], WAIT);
        await intruder.close('x');
        expect(JSON.stringify(death)).to.include('GroupAuthorizationException');
        expect(await membersOf()).to.deep.equal(members);
      });

      it("gives the broker's results for writing, reading and fetching offsets", async () => {
        const [gateway] = deployment();
        for (const name of ['orders', 'payments', 'nothing']) {
          const expected = await accessOf(name, broker);
          expect(expected).to.include({
            'orders-notes': name === 'orders' ? '/' : `${DENIED}/${DENIED}`,
            orders: name === 'orders' ? '' : 'GROUP_AUTHORIZATION_FAILED',
            'headgate-state': `${DENIED}/${DENIED}`,
          });
          for (const address of gateway.addresses)
            expect(await accessOf(name, address), name).to.deep.equal(expected);
        }
      });

      it("gives a certificate without ACLs the broker's response to every group API", async () => {
        const [gateway, app] = deployment();
        const requests = sampleRequests(app.id, app.input);
        const responsesOf = async (address: HostPort) => {
          const connection = await connect('nothing', address);
          const responses: Record<string, unknown> = {};
          for (const api of GROUP_APIS.filter((name) => connection.supports(name))) {
            const version = connection.version(api, SAMPLE_VERSION_CAPS[api]);
            responses[api] = await connection.request(api, requests[api], { version });
          }
          return responses;
        };
        const expected = await responsesOf(broker);
        expect(expected).to.include.keys('StreamsGroupHeartbeat', 'OffsetCommit', 'DeleteGroups');
        for (const address of gateway.addresses)
          expect(await responsesOf(address)).to.deep.equal(expected);
      });
    });
  }

  describe('afterwards', () => {
    it("gives the broker's verdict for every API and ACL set", async () => {
      for (const [user, acls] of Object.entries(ACL_SETS))
        await site.cluster.addAcls(user, [...acls, ['WRITE', 'TRANSACTIONAL_ID', '*']]);
      const [address = broker] = single.addresses;
      const [actual, expected] = await Promise.all([
        collectVerdicts('acl-gateway', (name) => connect(name, address)),
        collectVerdicts('acl-kafka', (name) => connect(name, broker)),
      ]);
      expect(expected).to.include({
        'readBoth StreamsGroupHeartbeat': 'allowed',
        'nothing StreamsGroupHeartbeat': 'GROUP_AUTHORIZATION_FAILED',
      });
      expect(actual).to.deep.equal(expected);
    });

    it("passes the manual's check with Kafka's tool", async () => {
      const tools = new KafkaTools();
      const describeAs = async (name: string) => {
        const args = ['--bootstrap-server', single.bootstrap, '--describe', '--group', 'payments'];
        const login = ['--command-config', site.properties(identityOf(name))];
        return (await tools.run('kafka-streams-groups', [...args, '--state', ...login])).output;
      };
      try {
        expect(await describeAs('payments')).to.include('Stable');
        expect(await describeAs('orders')).to.include('GroupAuthorizationException');
      } finally {
        await tools.close();
      }
    });

    it('serves a client only while its key is present, and closes no open connection', async () => {
      const [address = broker] = single.addresses;
      const late = site.clients.issue('late');
      await site.untilServed(late, address, false);
      await logged('Authentication failed', 'credentials', 'CN=late', site.keysDir);
      const removeKey = site.addKey(late);
      await site.untilServed(late, address);
      const open = await site.connect(late, address);
      await open.request('Metadata', { topics: [] });
      removeKey();
      await site.untilServed(late, address, false);
      expect((await open.request('Metadata', { topics: [] })).brokers).to.have.length(1);
    });

    it('refuses a certificate with the same subject and another URI', async () => {
      const [address = broker] = single.addresses;
      const issue = (path: string) =>
        site.clients.issue('mesh', { hosts: [`spiffe://acme/${path}`] });
      site.addKey(issue('orders'));
      await site.untilServed(issue('orders'), address);
      await site.untilServed(issue('payments'), address, false);
    });

    it('blames no broker for a key that it rejects, and reports the first expiry', async () => {
      const [address = broker] = single.addresses;
      const rejected = site.untrusted.issue('rejected', { validDays: [-1, 3] });
      site.addKey(rejected);
      const expiry = /expiry_timestamp_seconds\{port="client_keys"\} (\d+)/;
      const daysLeft = async () =>
        (Number(expiry.exec(await metrics())?.[1]) - Date.now() / 1000) / 86_400;
      await waitFor('the key', async () => Math.round(await daysLeft()) === 3, WAIT);
      const { brokers } = await (await connect('orders', address)).request('Metadata', {
        topics: [],
      });
      for (let round = 0; round < 10; round++) {
        for (const target of [address, ...brokers]) await site.untilServed(rejected, target, false);
        const lines = (await metrics()).split('\n');
        expect(
          lines.filter((line) => /^headgate_upstream_broker_problem.* [^0]/.test(line)),
        ).to.eql([]);
        await sleep(100);
      }
      await logged('Cannot connect with a client key', 'CN=rejected');
      await payments.progresses();
    });

    it("drains an instance, survives a crash of the shard's owner, and writes exact output", async () => {
      const { clientConfig } = orders.cluster;
      const options = { shape: 'count', clientConfig, config: EXACTLY_ONCE };
      draining = await DrainingProcess.start(orders, instances.bootstrap, 'b', options);
      await orders.settled(2);
      expect(await orders.partitionsOf('b')).not.to.be.empty;
      expect(await draining.terminate()).to.include({ isSafe: true });
      await orders.settled(1);
      const expectNoLoss = orders.watchTasks('a');
      await instances.set.stop((await instances.set.locate('orders')).owner, 'SIGKILL');
      await orders.progresses();
      await instances.set.settled();
      await orders.start('c');
      await orders.settled(2);
      await orders.progresses();
      expectNoLoss();
      await Promise.all([orders, payments].map((app) => app.expectExactOutput()));
      expect([orders, payments].flatMap((app) => app.events('uncaught'))).to.deep.equal([]);
    });

    it('has logged no key', () => {
      expect([...single.log(), ...instances.log()].join('\n')).not.to.match(/-----|[\w+/]{64}/);
    });
  });
});
