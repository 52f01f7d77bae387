import { expect } from 'chai';
import { ScriptedMember } from '../../src/client/member.ts';
import { RESOURCE_TYPES } from '../../src/server/handlers/config-resources.ts';
import type { ApiName, RequestInput } from '../../src/wire/apis.ts';
import { collectErrorCodes } from '../../src/wire/collect-error-codes.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { commitRequest } from '../gateway/commits.ts';
import { FakeSecurity, SASL_GATEWAY_SETTINGS } from '../support/fake-kafka/fake-security.ts';
import {
  FakeDeployment,
  groupOn,
  joinMember,
  type TestInstance,
} from '../support/gateway/fake-deployment.ts';
import { createAuthority, writeIdentity } from '../support/security/certificates.ts';
import { clientSecurityOf } from '../support/security/client-security.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

describe('relayed requests with SASL_SSL', () => {
  let deployment: FakeDeployment;
  let security: FakeSecurity;
  let receiver: TestInstance;
  let owner: TestInstance;
  let groupId: string;
  let member: ScriptedMember;
  let trusted: string;

  before(() =>
    inTemporaryFolder(async (folder) => {
      const authority = createAuthority();
      trusted = authority.cert;
      const { cert, key } = writeIdentity(
        folder,
        'server',
        authority.issue('server', { hosts: ['localhost'] }),
      );
      deployment = await FakeDeployment.open({
        ...SASL_GATEWAY_SETTINGS,
        'security.protocol': 'SASL_SSL',
        'ssl.certificate.location': cert,
        'ssl.key.location': key,
        'ha.peer.secret': 'the-secret-of-this-deployment',
      });
      [receiver, owner] = await startBoth();
      groupId = groupOn(owner, 'orders');
      member = await joinMember(await login('alice'), groupId);
    }),
  );
  after(() => deployment.close());

  async function startBoth() {
    security = new FakeSecurity(deployment.cluster);
    security.denied = /^bob /;
    for (const broker of deployment.cluster.brokers) {
      // FakeSecurity would treat the store's checks of its own topics as probes.
      const { intercept } = broker;
      broker.intercept = (request, next) =>
        request.frame.includes('headgate-state') || request.frame.includes('headgate-journal')
          ? next(request)
          : intercept(request, next);
    }
    const instances = await Promise.all([deployment.start(), deployment.start()]);
    await deployment.balanced();
    return instances;
  }

  function login(user: string) {
    return deployment.connect(
      { host: 'localhost', port: receiver.address.port },
      clientSecurityOf({
        'security.protocol': 'SASL_SSL',
        'ssl.truststore.type': 'PEM',
        'ssl.truststore.certificates': trusted,
        'sasl.mechanism': 'PLAIN',
        'sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required username="${user}" password="${user}-secret";`,
      }),
    );
  }

  it('allows one user and denies another over the same peer connection', async () => {
    const { memberId, memberEpoch } = member;
    const commit = commitRequest(
      [0],
      { memberId, generationIdOrMemberEpoch: memberEpoch },
      groupId,
    );
    const name = 'streams.num.standby.replicas';
    const resource = { resourceType: RESOURCE_TYPES.group, resourceName: groupId };
    const requests: { readonly [N in ApiName]?: RequestInput<N> } = {
      OffsetCommit: commit,
      TxnOffsetCommit: commit,
      OffsetFetch: { groups: [{ groupId }] },
      OffsetDelete: { groupId, topics: [{ name: 'in', partitions: [{}] }] },
      StreamsGroupHeartbeat: { groupId, memberId, memberEpoch },
      StreamsGroupTopologyDescriptionUpdate: { groupId, memberId },
      StreamsGroupDescribe: { groupIds: [groupId] },
      DescribeGroups: { groups: [groupId] },
      DeleteGroups: { groupsNames: [groupId] },
      JoinGroup: { groupId },
      DescribeConfigs: { resources: [{ ...resource, configurationKeys: [name] }] },
      IncrementalAlterConfigs: { resources: [{ ...resource, configs: [{ name, value: '1' }] }] },
    };
    const names = Object.keys(requests) as ApiName[];
    async function outcomeFor(user: string) {
      const client = await login(user);
      const denied: string[] = [];
      for (const api of names) {
        const codes = [...collectErrorCodes(api, await client.request(api, requests[api] ?? {}))];
        if (codes.includes(ERROR_CODES.GROUP_AUTHORIZATION_FAILED)) denied.push(api);
      }
      const { groups } = await client.request('ListGroups', { typesFilter: ['streams'] });
      return { denied, listed: groups.length };
    }
    expect(await outcomeFor('alice')).to.deep.equal({ denied: [], listed: 1 });
    expect(await outcomeFor('bob')).to.deep.equal({ denied: names, listed: 0 });
    expect(security.requests.filter((line) => line.endsWith('OffsetCommit'))).to.deep.equal([
      'alice OffsetCommit',
      'alice TxnOffsetCommit',
      'bob TxnOffsetCommit',
    ]);
    // Bob's request only probes his transactional id, and names no valid topic.
    const committedTopics = deployment.cluster.brokers
      .flatMap((broker) => broker.requests('TxnOffsetCommit'))
      .flatMap(({ topics }) => topics.filter((topic) => topic.name !== ''));
    expect(committedTopics).to.have.length(1);
    expect(security.violations).to.deep.equal([]);
  });

  it('creates internal topics as the member', async () => {
    security.requests.length = 0;
    const subtopologies = [
      {
        subtopologyId: '0',
        sourceTopics: ['in'],
        stateChangelogTopics: [{ name: 'counts-changelog' }],
      },
    ];
    await new ScriptedMember(await login('carol'), {
      groupId: groupOn(owner, 'counts'),
      topology: { subtopologies },
    }).join();
    await waitFor('the changelog', async () => deployment.cluster.topics.get('counts-changelog'));
    expect(
      new Set(security.requests.filter((line) => line.endsWith('CreateTopics'))),
    ).to.deep.equal(new Set(['carol CreateTopics']));
  });

  it("drops the owner's cached verdicts when the client re-authenticates", async () => {
    const client = await login('dave');
    const joined = await joinMember(client, groupId);
    security.denied = /^(bob|dave) /;
    expect((await joined.heartbeat()).errorCode).to.equal(ERROR_CODES.NONE);
    await client.request('SaslHandshake', { mechanism: 'PLAIN' });
    await client.request('SaslAuthenticate', { authBytes: Buffer.from('\0dave\0dave-secret') });
    expect((await joined.heartbeat()).errorCode).to.equal(ERROR_CODES.GROUP_AUTHORIZATION_FAILED);
  });
});
