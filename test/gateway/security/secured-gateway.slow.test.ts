import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { RunningCoordinator } from '../../../src/app/coordinator.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { reply } from '../../../src/server/api-handler.ts';
import { GROUP_APIS } from '../../../src/server/api-traits.ts';
import { RESOURCE_TYPES } from '../../../src/server/handlers/config-resources.ts';
import { type ApiName, apis, type RequestInput } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { FakeSecurity, SASL_GATEWAY_SETTINGS } from '../../support/fake-kafka/fake-security.ts';
import { classicJoin } from '../../support/migration/scripted-members.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';
import { plainLogin } from '../../support/security/plain-login.ts';
import {
  errorsOf,
  joinRequest,
  SAMPLE_VERSION_CAPS,
  sampleRequests,
} from '../../support/security/sample-requests.ts';
import { startInProcess } from '../../support/server/in-process-server.ts';
import { WireClient } from '../../support/server/wire-client.ts';
import { waitFor } from '../../support/wait-for.ts';

const { NONE, GROUP_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED } = ERROR_CODES;
const HEARTBEAT = 'StreamsGroupHeartbeat';
const API_VERSION_OFFSET = 6;
const READS_IN = { sourceTopics: ['in'] };

describe('a gateway in front of a cluster with SASL and ACLs', () => {
  const log = new RecordingLogger();
  const clients: WireClient[] = [];
  let cluster: FakeCluster;
  let security: FakeSecurity;
  let gateway: RunningCoordinator;

  async function connect(user?: string, port = gateway.address.port): Promise<WireClient> {
    const client = await WireClient.connect(port);
    clients.push(client);
    return user === undefined ? client : plainLogin(client, user);
  }
  const call = <N extends ApiName>(client: WireClient, api: N, body: RequestInput<N>) =>
    client.call(api, SAMPLE_VERSION_CAPS[api] ?? apis[api].maxVersion, body);
  const requestsOf = (user: string) => security.requests.filter((line) => line.startsWith(user));
  const placeholderJoins = () =>
    cluster
      .broker(1)
      .requests('JoinGroup')
      .map(({ groupId }) => groupId);

  before(async () => {
    cluster = await FakeCluster.open(systemClock);
    for (const [name, count] of Object.entries({ in: 1, other: 1, 'p-open': 2, 'p-hidden': 5 }))
      cluster.setTopic(name, count);
    for (const broker of cluster.brokers)
      broker.versions = new Map(broker.versions).set(apis.OffsetCommit.key, {
        min: 0,
        max: apis.OffsetCommit.maxVersion,
      });
    security = new FakeSecurity(cluster);
    gateway = await startInProcess(
      {
        ...SASL_GATEWAY_SETTINGS,
        'admin.port': 'off',
        store: 'memory',
        'assignor.threads': '1',
        'upstream.bootstrap.servers': `127.0.0.1:${cluster.broker(1).port}`,
      },
      { log, processMetrics: false },
    );
    await call(await connect('owner'), HEARTBEAT, joinRequest('g', 'first', READS_IN));
  });
  afterEach(() => {
    for (const client of clients.splice(0)) client.destroy();
    Object.assign(security, { denied: undefined, forcedError: undefined, sessionLifetimeMs: 0 });
    security.requests.length = 0;
    security.denials.length = 0;
    expect(security.violations.splice(0)).to.deep.equal([]);
    expect(log.texts('error')).to.deep.equal([]);
    expect(JSON.stringify(log.lines)).not.to.include('-secret');
  });
  after(async () => {
    await gateway.stop();
    await cluster.stop();
  });

  describe('authentication', () => {
    const attempts = {
      'a wrong password': ['PLAIN', '\0alice\0wrong-secret'],
      'half a SCRAM exchange': ['SCRAM-SHA-512', 'n,,n=alice,r=nonce'],
      'a rejected token': ['OAUTHBEARER', 'n,,\x01auth=Bearer token-secret\x01\x01'],
    } as const;
    for (const [attempt, [mechanism, message]] of Object.entries(attempts)) {
      it(`drops a request that is pipelined behind ${attempt}`, async () => {
        const client = await connect();
        client.write(
          Buffer.concat([
            client.request('SaslHandshake', 1, { mechanism }),
            client.request('SaslAuthenticate', 2, { authBytes: Buffer.from(message) }),
            client.request(HEARTBEAT, 0, joinRequest('never', 'm', READS_IN)),
          ]),
        );
        expect(await client.take(3)).to.have.length(2);
        expect(gateway.coordinator.view('never')).to.equal(undefined);
      });
    }

    it('advertises SaslHandshake 0 to 1 and offers only usable mechanisms', async () => {
      const client = await connect();
      const { apiKeys } = await client.call('ApiVersions', 0, {});
      expect(apiKeys).to.deep.include({
        apiKey: apis.SaslHandshake.key,
        minVersion: 0,
        maxVersion: 1,
      });
      expect(await client.call('SaslHandshake', 1, { mechanism: 'SCRAM-SHA-256' })).to.deep.equal({
        errorCode: ERROR_CODES.UNSUPPORTED_SASL_MECHANISM,
        mechanisms: ['PLAIN', 'SCRAM-SHA-512', 'OAUTHBEARER'],
      });
    });

    it('expires the session of a client whose version has no lifetime field', async () => {
      security.sessionLifetimeMs = 1;
      const client = await connect();
      await client.call('SaslHandshake', 1, { mechanism: 'PLAIN' });
      await client.call('SaslAuthenticate', 0, { authBytes: Buffer.from('\0alice\0alice-secret') });
      await sleep(5);
      client.write(client.request(HEARTBEAT, 0, joinRequest('never', 'm', READS_IN)));
      expect(await client.take(1)).to.deep.equal([]);
      expect(requestsOf('alice')).to.deep.equal([]);
    });

    it('reuses a verdict until the client re-authenticates', async () => {
      const client = await connect('alice');
      const { memberEpoch } = await call(client, HEARTBEAT, joinRequest('cached', 'm', READS_IN));
      const heartbeat = async () =>
        (await call(client, HEARTBEAT, { groupId: 'cached', memberId: 'm', memberEpoch }))
          .errorCode;
      security.denied = /alice/;
      expect(await heartbeat()).to.equal(NONE);
      await plainLogin(client, 'alice');
      expect(await heartbeat()).to.equal(GROUP_AUTHORIZATION_FAILED);
    });

    it('holds topic creation while a pipelined re-authentication is in progress', async () => {
      const client = await connect('alice');
      const subtopology = { ...READS_IN, stateChangelogTopics: [{ name: 'held-log' }] };
      client.write(client.request(HEARTBEAT, 0, joinRequest('held', 'm', subtopology)));
      client.write(client.request('SaslHandshake', 1, { mechanism: 'PLAIN' }));
      await client.take(2);
      await client.call('SaslAuthenticate', 2, { authBytes: Buffer.from('\0alice\0alice-secret') });
      await waitFor('the topic', async () => cluster.topics.get('held-log'));
    });
  });

  describe('authorization', () => {
    const requests = sampleRequests('g', 'in');
    for (const api of GROUP_APIS) {
      it(`${api} gets a retriable error without a verdict, and is denied without rights`, async () => {
        const client = await connect('alice');
        security.forcedError = ERROR_CODES.ILLEGAL_SASL_STATE;
        expect(errorsOf(api, await call(client, api, requests[api]))).to.deep.equal([
          'COORDINATOR_NOT_AVAILABLE',
        ]);
        security.forcedError = undefined;
        security.denied = /alice/;
        if (api === 'ListGroups')
          expect((await call(client, api, {})).groups.map(({ groupId }) => groupId)).not.to.include(
            'g',
          );
        else
          expect(errorsOf(api, await call(client, api, requests[api])).join()).to.match(
            /^(\w+_AUTHORIZATION_FAILED,?)+$/,
          );
        expect(gateway.coordinator.view('g')?.group.members.size).to.equal(1);
      });
    }

    it('rejects a join before the placeholder joins, and admits it as soon as it is allowed', async () => {
      const client = await connect('alice');
      const join = async (denied: RegExp | undefined) => {
        security.denied = denied;
        return (await call(client, HEARTBEAT, joinRequest('late', 'm', READS_IN))).errorCode;
      };
      expect(await join(/alice (READ GROUP|DESCRIBE TOPIC)/)).to.equal(GROUP_AUTHORIZATION_FAILED);
      expect(await join(/alice DESCRIBE TOPIC/)).to.equal(TOPIC_AUTHORIZATION_FAILED);
      expect(placeholderJoins()).not.to.include('late');
      expect(await join(undefined)).to.equal(NONE);
      const refusals = log.lines
        .filter(({ text }) => text === 'Join refused')
        .map(({ fields }) => fields as { groupId: string; reason: string })
        .filter(({ groupId }) => groupId === 'late');
      expect(refusals.map(({ reason }) => reason)).to.deep.equal([
        'READ is not authorized on the group',
        'DESCRIBE is not authorized on in',
      ]);
    });

    /** Makes the broker answer its next FindCoordinator, the DESCRIBE probe, after a group is created. */
    function createDuringProbe(groupId: string): void {
      const broker = cluster.broker(1);
      const { intercept } = broker;
      broker.intercept = async (request, next) => {
        if (request.apiKey === apis.FindCoordinator.key) {
          broker.intercept = intercept;
          await call(await connect('owner'), HEARTBEAT, joinRequest(groupId, 'm', READS_IN));
        }
        return intercept(request, next);
      };
    }

    it('describes a group that is created during the probe', async () => {
      createDuringProbe('new');
      const { groups } = await call(await connect('alice'), 'StreamsGroupDescribe', {
        groupIds: ['new'],
      });
      expect(groups.map(({ errorCode }) => errorCode)).to.deep.equal([NONE]);
    });

    it('does not reveal the members of a forbidden group that is created during the probe', async () => {
      security.denied = /alice \w+ GROUP private/;
      createDuringProbe('private');
      const response = await call(await connect('alice'), 'OffsetFetch', {
        groups: [{ groupId: 'g' }, { groupId: 'private', memberId: 'm', memberEpoch: 99 }],
      });
      expect(errorsOf('OffsetFetch', response)).to.deep.equal(['GROUP_AUTHORIZATION_FAILED']);
    });

    for (const api of ['OffsetCommit', 'TxnOffsetCommit', 'OffsetFetch', 'OffsetDelete'] as const) {
      it(`denies ${api} for a group that is created just after the layer looked for it`, async () => {
        security.denied = /bob/;
        const client = await connect('bob');
        const { coordinator } = gateway;
        const { view, streamsGroup } = coordinator;
        // The group is missing for the first lookup only.
        coordinator.view = (id) => (id === 'g' ? undefined : view.call(coordinator, id));
        coordinator.streamsGroup = async () => {
          Object.assign(coordinator, { view, streamsGroup });
          return { error: 'NONE', state: undefined };
        };
        expect(errorsOf(api, await call(client, api, requests[api]))).to.deep.equal([
          'GROUP_AUTHORIZATION_FAILED',
        ]);
      });
    }

    it('does not reveal through OffsetCommit version 0 that a forbidden group has members', async () => {
      security.denied = /bob/;
      const broker = cluster.broker(1);
      const { intercept } = broker;
      broker.intercept = (request, next) =>
        request.apiKey === apis.OffsetCommit.key
          ? reply('OffsetCommit', { ...request, apiVersion: 2 }, {})
          : intercept(request, next);
      async function isAnswered(user: string, groupId: string): Promise<boolean> {
        const client = await connect(user);
        // The codec lacks version 0, but the gateway reads only the group id, which comes first.
        const frame = client.request('OffsetCommit', 2, { groupId });
        frame.writeInt16BE(0, API_VERSION_OFFSET);
        client.write(frame);
        return (await client.take(1)).length === 1;
      }
      const answers = await Promise.all([
        isAnswered('bob', 'absent'),
        isAnswered('bob', 'g'),
        isAnswered('alice', 'g'),
      ]);
      broker.intercept = intercept;
      expect(answers).to.deep.equal([true, true, false]);
    });

    it('forwards the requests of other groups without a probe', async () => {
      const client = await connect('alice');
      const forwarded = [
        'JoinGroup',
        'SyncGroup',
        'Heartbeat',
        'OffsetCommit',
        'OffsetFetch',
        'DescribeGroups',
      ] as const;
      for (const api of forwarded) await call(client, api, sampleRequests('classic', 'in')[api]);
      expect(requestsOf('alice')).to.deep.equal(forwarded.map((api) => `alice ${api}`));
    });

    it('serves the allowed part of a request, and deletes a group as the client', async () => {
      const client = await connect('alice');
      await call(client, HEARTBEAT, joinRequest('mine', 'm', READS_IN));
      await call(client, HEARTBEAT, { groupId: 'mine', memberId: 'm', memberEpoch: -1 });
      await waitFor(
        'the placeholder to leave',
        async () => cluster.group('mine').members.length === 0 || undefined,
      );
      security.denied = /alice (READ TOPIC other|\w+ GROUP g$)/;
      const topics = ['in', 'other'].map((name) => ({
        name,
        partitions: [{ committedOffset: 7n }],
      }));
      const committed = await call(client, 'OffsetCommit', { groupId: 'mine', topics });
      expect(errorsOf('OffsetCommit', committed)).to.deep.equal(['TOPIC_AUTHORIZATION_FAILED']);
      expect([...cluster.group('mine').offsets]).to.deep.equal([['in 0', 7n]]);
      const { groups } = await call(client, 'OffsetFetch', {
        groups: [{ groupId: 'g' }, { groupId: 'mine' }],
      });
      const { results } = await call(client, 'DeleteGroups', { groupsNames: ['g', 'mine'] });
      for (const entries of [groups, results]) {
        expect(entries.map(({ groupId, errorCode }) => [groupId, errorCode])).to.deep.equal([
          ['g', GROUP_AUTHORIZATION_FAILED],
          ['mine', NONE],
        ]);
      }
      expect(security.requests.filter((line) => line.endsWith('DeleteGroups'))).to.deep.equal([
        'alice DeleteGroups',
      ]);
    });

    it('answers a request that overflows the cache, and then clears the cache', async () => {
      const client = await connect('alice');
      const groupIds = Array.from({ length: 40 }, (_, index) => String(index).padEnd(30_000, 'x'));
      for (const probes of [1, 2]) {
        const response = await call(client, 'StreamsGroupDescribe', { groupIds });
        expect(errorsOf('StreamsGroupDescribe', response)).to.deep.equal(['GROUP_ID_NOT_FOUND']);
        expect(requestsOf('alice')).to.have.length(probes);
      }
    });

    it('creates all internal topics or none, as a member, and names a missing right', async () => {
      security.denied = /alice CREATE TOPIC b-log/;
      const subtopology = {
        ...READS_IN,
        stateChangelogTopics: [{ name: 'a-log' }, { name: 'b-log' }],
      };
      const alice = await connect('alice');
      const { memberEpoch } = await call(
        alice,
        HEARTBEAT,
        joinRequest('stateful', 'a', subtopology),
      );
      await waitFor('the status', async () => {
        const { status } = await call(alice, HEARTBEAT, {
          groupId: 'stateful',
          memberId: 'a',
          memberEpoch,
        });
        return status?.find(({ statusDetail }) =>
          statusDetail.endsWith('CREATE is not authorized on b-log'),
        );
      });
      expect(JSON.stringify(log.lines)).to.include('"principal":"User:alice","operation":"CREATE"');
      expect(cluster.topics.has('a-log')).to.equal(false);
      await call(await connect('bob'), HEARTBEAT, joinRequest('stateful', 'b', subtopology));
      await waitFor(
        'the topics',
        async () => cluster.topics.get('a-log') && cluster.topics.get('b-log'),
      );
      expect(security.requests).not.to.include('headgate CreateTopics');
    });

    it('sends the endpoints only once it has verdicts on their topics (I-12)', async () => {
      const userEndpoint = { host: 'a', port: 1 };
      const request = { ...joinRequest('queries', 'm', READS_IN), userEndpoint };
      const owner = await connect('owner');
      const configs = [{ name: 'streams.initial.rebalance.delay.ms', value: '0' }];
      await call(owner, 'IncrementalAlterConfigs', {
        resources: [{ resourceType: RESOURCE_TYPES.group, resourceName: 'queries', configs }],
      });
      const { memberEpoch } = await waitFor('the task', async () => {
        const response = await call(owner, HEARTBEAT, request);
        return response.activeTasks?.length ? response : undefined;
      });
      const alice = await connect('alice');
      const heartbeat = () =>
        call(alice, HEARTBEAT, {
          groupId: 'queries',
          memberId: 'm',
          memberEpoch,
          endpointInformationEpoch: -1,
        });
      const partitions = async () =>
        (await heartbeat()).partitionsByUserEndpoint?.[0]?.activePartitions;
      security.denied = /alice DESCRIBE TOPIC/;
      expect(await partitions()).to.deep.equal([]);
      security.forcedError = ERROR_CODES.UNKNOWN_SERVER_ERROR;
      expect(await heartbeat()).to.include({
        errorCode: NONE,
        partitionsByUserEndpoint: null,
        endpointInformationEpoch: -1,
      });
      Object.assign(security, { denied: undefined, forcedError: undefined });
      expect(await partitions()).to.deep.equal([{ topic: 'in', partitions: [0] }]);
    });

    it('admits a classic member only with the topic rights that a streams member needs', async () => {
      const subtopology = { ...READS_IN, stateChangelogTopics: [{ name: 'mixed-log' }] };
      await call(await connect('owner'), HEARTBEAT, joinRequest('mixed', 'm', subtopology));
      const client = await connect('alice');
      const join = async () =>
        errorsOf(
          'JoinGroup',
          await call(client, 'JoinGroup', { groupId: 'mixed', memberId: 'c', ...classicJoin() }),
        );
      security.denied = /alice DESCRIBE TOPIC mixed-log/;
      expect(await join()).to.deep.equal(['TOPIC_AUTHORIZATION_FAILED']);
      expect(gateway.coordinator.view('mixed')?.group.members.size).to.equal(1);
      security.denied = undefined;
      expect(await join()).to.deep.equal([]);
    });

    it("does not tell a client how its topology differs from a group's hidden topics", async () => {
      security.denied = /alice DESCRIBE TOPIC in$/;
      const request = joinRequest('g', 'm', { sourceTopics: ['other'] });
      const messageFor = async (user: string) =>
        (await call(await connect(user), HEARTBEAT, request)).errorMessage;
      expect(await messageFor('bob')).to.match(/differs.*\bin\b/);
      expect(await messageFor('alice')).to.match(/^Cannot join the group. The details require/);
    });

    it('does not name the hidden topics of the topology to which a group is about to return', async () => {
      security.denied = /alice DESCRIBE TOPIC other$/;
      const [alice, bob] = [await connect('alice'), await connect('bob')];
      const join = (memberId: string, epoch: number, sourceTopics: string[]) => {
        const request = joinRequest('returning', memberId, { sourceTopics });
        return { ...request, topology: { ...request.topology, epoch } };
      };
      await call(bob, HEARTBEAT, join('old', 0, ['in', 'other']));
      await call(bob, HEARTBEAT, join('new', 1, ['in']));
      await call(bob, HEARTBEAT, { groupId: 'returning', memberId: 'new', memberEpoch: -1 });
      const { errorMessage } = await call(alice, HEARTBEAT, join('m', 0, ['in']));
      expect(errorMessage).to.match(/^Cannot join the group. The details require/);
      expect(JSON.stringify(log.lines.at(-1))).to.match(/differs.*\bother\b.*Join refused/);
    });

    it('does not name the missing topics of a newer topology to a stale member', async () => {
      security.denied = /alice DESCRIBE TOPIC secret/;
      const alice = await connect('alice');
      const { memberEpoch } = await call(alice, HEARTBEAT, joinRequest('updated', 'a', READS_IN));
      const join = joinRequest('updated', 'b', { sourceTopics: ['secret'] });
      const update = { ...join, topology: { ...join.topology, epoch: 1 } };
      const updated = await call(await connect('bob'), HEARTBEAT, update);
      expect(JSON.stringify(updated.status)).to.include('secret');
      const stale = await call(alice, HEARTBEAT, {
        groupId: 'updated',
        memberId: 'a',
        memberEpoch,
      });
      expect(JSON.stringify(stale.status)).to.include('DESCRIBE').and.not.to.include('secret');
    });

    it('lists groups without making the broker log a denial for each', async () => {
      await call(await connect('owner'), HEARTBEAT, joinRequest('shown', 'm', READS_IN));
      security.denied = /alice \w+ (CLUSTER|GROUP (?!shown))/;
      const bootstrap = await connect('alice');
      const { brokers } = await call(bootstrap, 'Metadata', { topics: [] });
      const broker = await connect('alice', brokers[0]?.port);
      for (const [client, body] of [
        [broker, {}],
        [broker, { typesFilter: ['streams'] }],
        [bootstrap, {}],
      ] as const) {
        const { groups } = await call(client, 'ListGroups', body);
        expect(groups.map(({ groupId, groupType }) => [groupId, groupType])).to.deep.equal([
          ['shown', 'streams'],
        ]);
        expect(security.denials.splice(0)).to.deep.equal(
          client === bootstrap ? ['alice DESCRIBE CLUSTER'] : [],
        );
      }
    });

    it('probes no topic and no other operation once the group is denied', async () => {
      security.denied = /alice/;
      const client = await connect('alice');
      await call(client, HEARTBEAT, requests.StreamsGroupHeartbeat);
      await call(client, 'OffsetCommit', requests.OffsetCommit);
      await call(client, 'StreamsGroupDescribe', {
        groupIds: ['g'],
        includeAuthorizedOperations: true,
      });
      expect(security.denials).to.deep.equal(
        ['READ', 'READ', 'DESCRIBE'].map((operation) => `alice ${operation} GROUP g`),
      );
    });

    const pattern = { sourceTopicRegex: ['p-.*'] };

    it('matches patterns only against topics that the member may describe (R-4)', async () => {
      security.denied = /alice DESCRIBE TOPIC p-hidden/;
      const alice = await connect('alice');
      await call(alice, HEARTBEAT, joinRequest('narrow', 'a', pattern));
      const { groups } = await call(alice, 'StreamsGroupDescribe', { groupIds: ['narrow'] });
      expect(groups[0]?.topology?.subtopologies?.[0]?.sourceTopics).to.deep.equal(['p-open']);
    });

    it("does not name a topic that was matched with another member's rights", async () => {
      security.denied = /alice DESCRIBE TOPIC p-hidden/;
      const joined = { ...pattern, copartitionGroups: [{ sourceTopicRegex: [0] }] };
      const statusOf = async (user: string) =>
        JSON.stringify(
          (await call(await connect(user), HEARTBEAT, joinRequest('wide', user, joined))).status,
        );
      expect(await statusOf('bob')).to.include('p-hidden');
      expect(await statusOf('alice'))
        .to.include('DESCRIBE')
        .and.not.to.include('p-hidden');
    });
  });
});
