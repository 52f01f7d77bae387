import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { ClientConnection } from '../../../src/client/connection.ts';
import { loadClientProperties } from '../../../src/config/client-properties.ts';
import { formatHostPort, type HostPort } from '../../../src/lib/host-port.ts';
import { OPERATION_CODES } from '../../../src/security/authorize.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { extended } from '../../support/extended.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { Deployment, KEYS, PARTITIONS } from '../../support/kafka/deployment.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { KafkaTools, type ToolName } from '../../support/kafka/kafka-tools.ts';
import { expectUnknownLag, waitForLag } from '../../support/kafka/lag-api.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  type SecureCluster,
  startSecureCluster,
} from '../../support/kafka/secure-cluster.ts';
import { freePorts, run } from '../../support/oracle.ts';
import { requireKafka, requireTools } from '../../support/prerequisites.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { fetchWithToken } from '../../support/security/admin-token.ts';
import { clientSecurityOf } from '../../support/security/client-security.ts';
import { joinRequest } from '../../support/security/sample-requests.ts';
import { createTopics } from '../../support/server/open-coordinator.ts';
import { waitFor } from '../../support/wait-for.ts';
import { OWN_CREDENTIALS_SETTINGS, ownCredentialsCases } from './own-credentials.ts';
import { startRelayingInstances } from './relayed-verdicts.ts';
import {
  ACL_SETS,
  classicJoinVerdicts,
  collectVerdicts,
  joinAsClassic,
  keepOccupied,
  standaloneVerdicts,
  TOPIC,
  type Verdicts,
} from './verdicts.ts';

/** Longer than the default session timeout of a group member. */
const OUTAGE_MS = 50_000;
const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'];
const SECURITY_PACKAGE = 'org.apache.kafka.common.security';
/** Applies to SCRAM-SHA-512, with which both Headgate and the application log in. */
const SESSION_MS = 6_000;
const BROKER_SETTINGS = {
  ...OWN_CREDENTIALS_SETTINGS,
  'listener.name.sasl_ssl.scram-sha-512.connections.max.reauth.ms': SESSION_MS,
  'listener.name.sasl_ssl.sasl.enabled.mechanisms': MECHANISMS.join(),
  'listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config': `${SECURITY_PACKAGE}.scram.ScramLoginModule required;`,
};
/** Without a cache, every input record yields one output record. */
const EXACTLY_ONCE = {
  'processing.guarantee': 'exactly_once_v2',
  'commit.interval.ms': 100,
  'statestore.cache.max.bytes': 0,
};
/** Kafka 3.9 has no config ACLs on groups, and no share groups. */
const NOT_IN_KAFKA_3 = /Configs$|operations$|Share/;
const NOT_A_JOIN = / (?!StreamsGroupHeartbeat$)/;

/** The verdicts of Kafka's own streams coordinator, which older releases lack. */
let reference: Verdicts = {};

describeRelease(KAFKA_VERSION);
extended(() => describeRelease('3.9.2'));

function describeRelease(version: string): void {
  describe(`a gateway with minimal ACLs in front of a secured Kafka ${version}`, function () {
    this.timeout(180_000);
    const cleanups: (() => unknown)[] = [];
    let cluster: SecureCluster;
    let gateway: HeadgateProcess;
    let address: HostPort;
    let adminPort: number;
    let tools: KafkaTools;
    let application: Deployment;
    let stable: { groupEpoch: number | undefined; sinceMs: number };
    let rounds = 0;

    async function open(target: HostPort, properties: Record<string, string>) {
      const security = clientSecurityOf({
        'ssl.truststore.type': 'PEM',
        'ssl.truststore.location': cluster.caFile,
        ...properties,
      });
      const connection = await ClientConnection.open(target, { clientId: 'test', security });
      cleanups.push(() => connection.close());
      return connection;
    }
    /** The cluster accepts an unsigned token for any user name. */
    const connect = (user: string, target = address) =>
      open(target, {
        'security.protocol': 'SASL_SSL',
        'sasl.mechanism': 'OAUTHBEARER',
        'sasl.jaas.config': `${SECURITY_PACKAGE}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="${user}";`,
      });
    const get = async (path: string) =>
      (await fetchWithToken(`http://127.0.0.1:${adminPort}${path}`)).text();
    const tool = async (user: string, name: ToolName, ...args: string[]) =>
      (
        await tools.run(name, [
          '--bootstrap-server',
          formatHostPort(address),
          '--command-config',
          cluster.clientConfig(user, 'plain'),
          ...args,
        ])
      ).output;
    async function describeApplication() {
      const { groups } = await (await connect('alice')).request('StreamsGroupDescribe', {
        groupIds: ['app'],
      });
      return groups[0];
    }
    async function produceRound(): Promise<void> {
      await application.produce(1);
      rounds += 1;
    }

    before(async function () {
      requireKafka(this);
      cluster = await startSecureCluster(version, BROKER_SETTINGS);
      cleanups.push(() => cluster.stop());
      adminPort = await freePorts(1);
      const flags = [
        '--admin-port',
        String(adminPort),
        '--set',
        'log.level=debug',
        ...cluster.gatewayFlags,
      ];
      gateway = HeadgateProcess.serveWithDefaults(join(cluster.directory, 'gateway'), ...flags);
      tools = new KafkaTools();
      cleanups.push(
        () => gateway.kill('SIGKILL'),
        () => tools.close(),
      );
      await cluster.addAcls('headgate', GATEWAY_ACLS);
      await cluster.addAcls('alice', applicationAcls('app', ['in-app', 'out', 'lines']));
      address = await gateway.ready();
      await createTopics(await connect('admin'), {
        'in-app': PARTITIONS,
        out: 1,
        lines: 1,
        [TOPIC]: 1,
      });
      // The application keeps running during the other tests, which saves waiting for its sessions.
      application = new Deployment(formatHostPort(address), 'app', {
        clientConfig: cluster.clientConfig('alice'),
        config: EXACTLY_ONCE,
      });
      cleanups.push(() => application.destroy());
      application.start('a', 'count', 'out');
      for (const [user, acls] of Object.entries(ACL_SETS))
        await cluster.addAcls(user, [...acls, ['WRITE', 'TRANSACTIONAL_ID', '*']]);
      await application.balanced(2 * PARTITIONS);
      stable = {
        groupEpoch: (await describeApplication())?.groupEpoch,
        sinceMs: performance.now(),
      };
    });
    beforeEach(produceRound);
    after(async () => {
      for (const cleanup of cleanups.reverse()) await cleanup();
    });

    it(`gives the verdict of Kafka ${KAFKA_VERSION} for every API and ACL set`, async () => {
      const isReference = version === KAFKA_VERSION;
      const broker = { host: '127.0.0.1', port: Number(cluster.secureBootstrap.split(':')[1]) };
      const [actual, direct] = await Promise.all([
        collectVerdicts('acl-gateway', connect),
        isReference ? collectVerdicts('acl-kafka', (user) => connect(user, broker)) : reference,
      ]);
      reference = direct;
      expect(reference).to.include({
        'readBoth StreamsGroupHeartbeat': 'allowed',
        'readGroup StreamsGroupHeartbeat': 'TOPIC_AUTHORIZATION_FAILED',
        'deniedRead StreamsGroupHeartbeat': 'GROUP_AUTHORIZATION_FAILED',
      });
      expect(differences(actual, isReference ? undefined : NOT_IN_KAFKA_3)).to.deep.equal([]);
    });

    if (version === KAFKA_VERSION) {
      it('gives the same verdicts in standalone mode', async () => {
        expect(differences(await standaloneVerdicts(), /TxnOffsetCommit/)).to.deep.equal([]);
      });

      extended(() => {
        it('gives the same verdicts on requests that are relayed to an owner with or without SASL', async () => {
          const stops: (() => unknown)[] = [];
          try {
            const { address: receiver, groupIds } = await startRelayingInstances(cluster, stops);
            const login = (user: string) => connect(user, receiver);
            const found = await Promise.all(
              groupIds.map(async (groupId) => [
                ...differences(await collectVerdicts(groupId, login), undefined),
                ...differences(await classicJoinVerdicts(groupId, login), NOT_A_JOIN),
              ]),
            );
            expect(found).to.deep.equal([[], []]);
          } finally {
            for (const stop of stops) await stop();
          }
        });
      });
    }

    it('gives a classic join the verdict of a streams join', async () => {
      const actual = await classicJoinVerdicts('acl-classic', connect);
      expect(differences(actual, NOT_A_JOIN)).to.deep.equal([]);
    });

    it('stops a classic member whose topic right is revoked', async () => {
      const groupId = 'acl-revoked';
      await cluster.addAcls('revoked', ACL_SETS['readBoth'] ?? []);
      await keepOccupied(await connect('admin'), groupId);
      const { memberId, generationId } = await joinAsClassic(await connect('revoked'), groupId);
      // A new connection has no cached permission.
      const sync = async () =>
        (await (await connect('revoked')).request('SyncGroup', { groupId, memberId, generationId }))
          .errorCode;
      expect(await sync()).to.equal(ERROR_CODES.NONE);
      await cluster.addAcls('revoked', [['ALL', 'TOPIC', TOPIC, 'DENY']]);
      expect(await sync()).to.equal(ERROR_CODES.REBALANCE_IN_PROGRESS);
      expect(await joinAsClassic(await connect('revoked'), groupId)).to.include({
        error: 'TOPIC_AUTHORIZATION_FAILED',
      });
    });

    it("lists and describes groups without a denial in the broker's log", async () => {
      await cluster.addAcls('monitor', ACL_SETS['describeBoth'] ?? []);
      const { brokers } = await (await connect('admin')).request('Metadata', { topics: [] });
      const monitor = await connect('monitor', brokers[0]);
      const { groups } = await monitor.request('ListGroups', { typesFilter: ['streams'] });
      const groupIds = groups.map(({ groupId }) => groupId);
      expect(groupIds).to.include('acl-classic').and.not.to.include('app');
      const described = await monitor.request('StreamsGroupDescribe', {
        groupIds: ['acl-classic'],
        includeAuthorizedOperations: true,
      });
      expect(described.groups[0]?.authorizedOperations).to.equal(1 << OPERATION_CODES.DESCRIBE);
      expect(readFileSync(join(cluster.directory, '1/broker.log'), 'utf8'))
        .to.include('User:nothing is Denied')
        .and.not.to.include('User:monitor is Denied');
    });

    it("applies each user's rights to Kafka's tools", async () => {
      const describeGroup = [
        'kafka-streams-groups',
        '--describe',
        '--group',
        'app',
        '--state',
      ] as const;
      expect(await tool('alice', ...describeGroup)).to.include('Stable');
      expect(await tool('bob', ...describeGroup)).to.include('GroupAuthorizationException');
      await cluster.addAcls('bob', [['ALL', 'GROUP', 'bobs']]);
      const setting = 'streams.num.standby.replicas=1';
      const configs = [
        'kafka-configs',
        '--entity-type',
        'groups',
        '--entity-name',
        'bobs',
      ] as const;
      expect(await tool('alice', ...configs, '--alter', '--add-config', setting)).to.include(
        'GroupAuthorizationException',
      );
      expect(await tool('bob', ...configs, '--alter', '--add-config', setting)).to.include(
        'Completed',
      );
      expect(await tool('admin', ...configs, '--describe')).to.include(setting);
    });

    it('authenticates a Java client with each mechanism, and reports a wrong password', async () => {
      await tool(
        'admin',
        'kafka-configs',
        '--alter',
        '--user',
        'alice',
        '--add-config',
        'SCRAM-SHA-256=[password=alice-secret]',
      );
      const scram = readFileSync(cluster.clientConfig('alice'), 'utf8');
      const list = async (properties: string) => {
        const file = join(cluster.directory, 'tool.properties');
        writeFileSync(file, properties);
        const args = [
          '--bootstrap-server',
          formatHostPort(address),
          '--command-config',
          file,
          '--list',
        ];
        return (await tools.run('kafka-groups', args)).output;
      };
      const others = (['plain', 'oauth'] as const).map((kind) =>
        readFileSync(cluster.clientConfig('alice', kind), 'utf8'),
      );
      for (const properties of [scram, scram.replace('SHA-512', 'SHA-256'), ...others]) {
        expect(await list(properties))
          .to.match(/app +Streams/)
          .and.not.to.include('acl-');
      }
      expect(await list(scram.replace('alice-secret', 'wrong-secret'))).to.include(
        'invalid credentials',
      );
    });

    it('serves kcat', async function () {
      requireTools(this, 'kcat');
      const kcat = (mechanism: string, ...args: string[]) => {
        const login =
          mechanism === 'OAUTHBEARER'
            ? [
                'enable.sasl.oauthbearer.unsecure.jwt=true',
                'sasl.oauthbearer.config=principal=alice',
              ]
            : ['sasl.username=alice', 'sasl.password=alice-secret'];
        const settings = [
          'security.protocol=SASL_SSL',
          `ssl.ca.location=${cluster.caFile}`,
          `sasl.mechanism=${mechanism}`,
          ...login,
        ];
        const flags = [
          '-q',
          '-b',
          formatHostPort(address),
          '-t',
          'lines',
          ...settings.flatMap((setting) => ['-X', setting]),
        ];
        return run('kcat', [...flags, ...args], { timeoutMs: 30_000 });
      };
      const file = join(cluster.directory, 'line');
      // Recent brokers reject the SCRAM login of older librdkafka releases, with or without a gateway.
      const direct = await kcat('SCRAM-SHA-512', '-L', '-m', '2', '-b', cluster.secureBootstrap);
      if (direct.code !== 0)
        console.log('      SCRAM skipped: the broker itself rejects this kcat');
      const mechanisms = MECHANISMS.filter(
        (name) => direct.code === 0 || !name.startsWith('SCRAM'),
      );
      for (const mechanism of mechanisms) {
        writeFileSync(file, mechanism);
        const { code, output } = await kcat(mechanism, '-P', file);
        expect(code, output).to.equal(0);
      }
      expect((await kcat('PLAIN', '-C', '-e')).output).to.equal(`${mechanisms.join('\n')}\n`);
    });

    it('lets no incomplete login reach a handler', async () => {
      const token = [{ alg: 'none' }, { sub: 'admin', iat: 1, exp: 2 }].map((part) =>
        Buffer.from(JSON.stringify(part)).toString('base64url'),
      );
      for (const [mechanism, message, errorCode] of [
        ['PLAIN', '\0admin\0wrong-secret', ERROR_CODES.SASL_AUTHENTICATION_FAILED],
        ['SCRAM-SHA-512', 'n,,n=admin,r=nonce', ERROR_CODES.NONE],
        ['OAUTHBEARER', `n,,\x01auth=Bearer ${token.join('.')}.\x01\x01`, ERROR_CODES.NONE],
      ] as const) {
        const connection = await open(address, { 'security.protocol': 'SSL' });
        await connection.request('SaslHandshake', { mechanism });
        expect(
          await connection.request('SaslAuthenticate', { authBytes: Buffer.from(message) }),
        ).to.include({ errorCode });
        await rejectionOf(
          connection.request(
            'StreamsGroupHeartbeat',
            joinRequest('intruder', 'm', { sourceTopics: [TOPIC] }),
          ),
        );
      }
      expect(await get('/groups'))
        .to.include('"app"')
        .and.not.to.include('intruder');
    });

    it("names a missing CREATE right, and deletes a group with the client's rights", async () => {
      await cluster.addAcls('carol', [
        ['ALL', 'GROUP', 'c'],
        ['DESCRIBE', 'TOPIC', '*'],
        ['CREATE', 'TOPIC', 'c-1'],
      ]);
      const carol = await connect('carol');
      const topics = [{ name: 'c-1' }, { name: 'c-2' }];
      const request = joinRequest('c', 'm', {
        sourceTopics: [TOPIC],
        stateChangelogTopics: topics,
      });
      await waitFor('the status', async () => {
        const { status } = await carol.request('StreamsGroupHeartbeat', request);
        return status?.find(({ statusDetail }) =>
          statusDetail.endsWith('c-1, c-2; CREATE is not authorized on c-2'),
        );
      });
      expect(await get('/api/group?group=c')).to.include('lacks the CREATE permission on c-2');
      await carol.request('StreamsGroupHeartbeat', {
        groupId: 'c',
        memberId: 'm',
        memberEpoch: -1,
      });
      const { results } = await carol.request('DeleteGroups', { groupsNames: ['c'] });
      expect(results[0]?.errorCode).to.equal(ERROR_CODES.NONE);
      expect((await carol.request('ListGroups', {})).groups).to.deep.equal([]);
    });

    ownCredentialsCases(() => cluster);

    it('runs an exactly-once application through re-authentications, without a rebalance', async () => {
      while (performance.now() - stable.sinceMs < 4 * SESSION_MS) {
        await produceRound();
        await sleep(500);
      }
      expect(await application.finalCounts('out', rounds)).to.deep.equal(Array(KEYS).fill(rounds));
      expect((await application.read('out', KEYS * rounds)).records).to.equal(KEYS * rounds);
      expect(await describeApplication()).to.include({
        groupState: 'Stable',
        groupEpoch: stable.groupEpoch,
      });
      // Without re-authentication, every connection would expire in every session. A stalled machine
      // can still make a few requests miss the end of theirs.
      const expired = /failures_total\{port="client",reason="expired"\} (\d+)/.exec(
        await get('/metrics'),
      );
      expect(Number(expired?.[1])).to.be.below(4);
    });

    if (version === KAFKA_VERSION) {
      extended(() => {
        it('keeps the members through an outage in which they cannot authenticate', async () => {
          await application.finalCounts('out', rounds);
          await cluster.kill(1);
          await sleep(OUTAGE_MS);
          await cluster.restart(1);
          await produceRound();
          expect(await application.finalCounts('out', rounds)).to.deep.equal(
            Array(KEYS).fill(rounds),
          );
          expect(await describeApplication()).to.include({ groupEpoch: stable.groupEpoch });
        });
      });
    }

    it('is denied nothing but the optional READ on topics', async () => {
      await waitFor('the lag', async () => /"lag":\{/.exec(await get('/api/groups')) ?? undefined);
      const brokerLog = readFileSync(join(cluster.directory, '1/broker.log'), 'utf8');
      // The lag sampler tries to read an input only if a commit happens to be late.
      const denials = brokerLog.matchAll(
        /User:headgate is Denied operation = (?!READ .* = Topic:)(\w+)/g,
      );
      expect(Array.from(denials, ([, operation]) => operation)).to.deep.equal([]);
      expect(brokerLog, 'the log of denials').to.contain('is Denied operation');
    });

    it('writes no password, token or key to its log, admin API or store', async () => {
      const files = readdirSync(join(cluster.directory, 'gateway'), {
        recursive: true,
        withFileTypes: true,
      });
      const stored = files
        .filter((file) => file.isFile())
        .map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'latin1'));
      const responses = await Promise.all(
        ['/metrics', '/groups/app', '/api/group?group=app'].map(get),
      );
      const configs = await tool('admin', 'kafka-configs', '--describe', '--all', '--broker', '1');
      const text = [...gateway.out, ...gateway.err, ...responses, configs, ...stored].join('\n');
      const keyLine =
        readFileSync(join(cluster.directory, 'tls/gateway.key'), 'utf8').split('\n')[2] ?? '';
      const tokenHeader = Buffer.from('{"alg":"none').toString('base64url');
      const markers = ['Authentication failed', 'Authorization denied'];
      expect(
        [...markers, '-secret', tokenHeader, keyLine].filter((part) => text.includes(part)),
      ).to.deep.equal(markers);
    });

    it('shows the lag as unknown once its right to describe the input is revoked', async () => {
      const admin = `127.0.0.1:${adminPort}`;
      await waitForLag(admin, 'app', 'the lag', ({ total }) => total.records !== null);
      await cluster.addAcls('headgate', [['DESCRIBE', 'TOPIC', 'in-app', 'DENY']]);
      const lag = await waitForLag(admin, 'app', 'no lag', ({ total }) => total.records === null);
      const tasks = lag.tasks.filter(({ subtopologyId }) => subtopologyId === '0');
      expect(tasks).to.have.length(PARTITIONS);
      expectUnknownLag({ ...lag, tasks }, /DESCRIBE.* in-app/);
    });
  });
}

extended(() => {
  describe('a secured gateway in front of several brokers', function () {
    this.timeout(180_000);
    const cleanups: (() => unknown)[] = [];
    after(async () => {
      for (const cleanup of cleanups.reverse()) await cleanup();
    });

    it('lists each group that a user may describe on exactly one broker', async function () {
      requireKafka(this);
      const cluster = await startSecureCluster(KAFKA_VERSION, {}, 2);
      cleanups.push(() => cluster.stop());
      await cluster.addAcls('headgate', GATEWAY_ACLS);
      await cluster.addAcls('bob', [['DESCRIBE', 'GROUP', 'shown-*']]);
      const folder = join(cluster.directory, 'gateway');
      const gateway = HeadgateProcess.serveWithDefaults(folder, ...cluster.gatewayFlags);
      cleanups.push(() => gateway.kill('SIGKILL'));
      const address = await gateway.ready();
      async function connect(user: string, target = address) {
        const { security } = loadClientProperties({ file: cluster.clientConfig(user) });
        const connection = await ClientConnection.open(target, { clientId: 'test', security });
        cleanups.push(() => connection.close());
        return connection;
      }
      const admin = await connect('admin');
      await createTopics(admin, { [TOPIC]: 1 });
      const { brokers } = await admin.request('Metadata', { topics: [] });
      const shown = Array.from({ length: 8 }, (_, index) => `shown-${index}`);
      for (const groupId of [...shown, 'hidden']) {
        const coordinator = await waitFor('the coordinator', async () =>
          (
            await admin.request('FindCoordinator', { coordinatorKeys: [groupId] })
          ).coordinators.find(({ errorCode }) => errorCode === ERROR_CODES.NONE),
        );
        await keepOccupied(await connect('admin', coordinator), groupId);
      }
      const listed: string[] = [];
      for (const broker of brokers) {
        const { groups } = await (await connect('bob', broker)).request('ListGroups', {});
        listed.push(...groups.map(({ groupId, groupType }) => `${groupId} ${groupType}`));
        const log = readFileSync(join(cluster.directory, `${broker.nodeId}/broker.log`), 'utf8');
        expect([groups.length > 0, log.includes('User:bob is Denied')]).to.deep.equal([
          true,
          false,
        ]);
      }
      expect(listed.sort()).to.deep.equal(shown.map((groupId) => `${groupId} streams`));
    });
  });
});

function differences(actual: Verdicts, ignored: RegExp | undefined): string[] {
  return Object.keys(reference)
    .filter((key) => actual[key] !== reference[key] && !ignored?.test(key))
    .map((key) => `${key}: ${actual[key]}, but Kafka gives ${reference[key]}`);
}
