import { expect } from 'chai';
import type { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import { GROUP_APIS } from '../../src/server/api-traits.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { FakeSecurity, SASL_GATEWAY_SETTINGS } from '../support/fake-kafka/fake-security.ts';
import {
  FakeDeployment,
  groupOn,
  joinMember,
  type TestInstance,
} from '../support/gateway/fake-deployment.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { releasedMainFile, skipWithoutRelease } from '../support/released-build.ts';
import { clientSecurityOf } from '../support/security/client-security.ts';
import {
  errorsOf,
  joinRequest,
  SAMPLE_VERSION_CAPS,
  sampleRequests,
} from '../support/security/sample-requests.ts';
import { waitFor } from '../support/wait-for.ts';

const SETTINGS = {
  'ha.peer.secret': 'the-secret-of-this-deployment',
  'assignor.threads': '1',
  'offsets.topic.num.partitions': '2',
};
const HEARTBEAT = 'StreamsGroupHeartbeat';
/** One group for each of the two shards. */
const GROUP_IDS = ['a', 'b'];

describe('instances with and without SASL', () => {
  let deployment: FakeDeployment;
  let security: FakeSecurity;

  async function open(): Promise<void> {
    deployment = await FakeDeployment.open(SETTINGS);
    security = new FakeSecurity(deployment.cluster, 'shared');
    security.denied = /^bob /;
    for (const broker of deployment.cluster.brokers) {
      // FakeSecurity would treat the store's checks of its own topics as probes.
      const { intercept } = broker;
      broker.intercept = (request, next) =>
        /headgate-(state|journal)/.test(request.frame.toString('latin1'))
          ? next(request)
          : intercept(request, next);
    }
  }
  const login = (user: string, { address }: { readonly address: HostPort }) =>
    deployment.connect(
      address,
      clientSecurityOf({
        'security.protocol': 'SASL_PLAINTEXT',
        'sasl.mechanism': 'PLAIN',
        'sasl.username': user,
        'sasl.password': `${user}-secret`,
      }),
    );
  const join = async (client: ClientConnection, groupId: string) =>
    errorsOf(HEARTBEAT, await new ScriptedMember(client, { groupId, topics: ['in'] }).join());
  const joinAll = async (client: ClientConnection) =>
    (await Promise.all(GROUP_IDS.map((groupId) => join(client, groupId)))).flat().sort();

  describe('of this release', () => {
    let withSasl: TestInstance;
    let withoutSasl: TestInstance;
    const stateful = (name: string) => ({ sourceTopics: ['in'], stateChangelogTopics: [{ name }] });

    before(async () => {
      await open();
      withoutSasl = await deployment.start();
      withSasl = await deployment.start(SASL_GATEWAY_SETTINGS);
      await deployment.balanced();
    });
    after(() => deployment.close());

    it('deny a SASL user every request for a group of the instance without SASL', async () => {
      const groupId = groupOn(withoutSasl, 'orders');
      await joinMember(await login('alice', withSasl), groupId);
      const bob = await login('bob', withSasl);
      const requests = sampleRequests(groupId, 'in');
      const served: string[] = [];
      for (const api of GROUP_APIS) {
        const version = bob.version(api, SAMPLE_VERSION_CAPS[api]);
        const errors = errorsOf(api, await bob.request(api, requests[api], { version }));
        if (!/^(\w+_AUTHORIZATION_FAILED,?)+$/.test(errors.join())) served.push(api);
      }
      expect(served).to.deep.equal(['ListGroups']);
      const listed = async (user: string) =>
        (await (await login(user, withSasl)).request('ListGroups', { typesFilter: ['streams'] }))
          .groups.length;
      expect([await listed('alice'), await listed('bob')]).to.deep.equal([1, 0]);
      expect(withoutSasl.coordinator.view(groupId)?.group.members.size).to.equal(1);
    });

    it('warn about the difference', async () => {
      expect(deployment.log.texts('warn').join()).to.include('identifies its clients');
      const metrics = await (await fetch(`${withoutSasl.adminUrl}/metrics`)).text();
      expect(metrics).to.include('\nheadgate_peers_with_other_security 1\n');
    });

    it('serve a client without SASL on both, and probe only for its relayed requests', async () => {
      const client = await deployment.connect(withoutSasl.address);
      security.denied = /^shared READ GROUP (own|relayed)-/;
      expect(await join(client, groupOn(withoutSasl, 'own'))).to.deep.equal([]);
      expect(await join(client, groupOn(withSasl, 'open'))).to.deep.equal([]);
      expect(await join(client, groupOn(withSasl, 'relayed'))).to.deep.equal([
        'GROUP_AUTHORIZATION_FAILED',
      ]);
    });

    it("do not lend Headgate's identity to a SASL user's topic creation", async () => {
      security.denied = /^carol CREATE/;
      const carol = await login('carol', withSasl);
      const denied = joinRequest(groupOn(withoutSasl, 'denied'), 'm', stateful('denied-log'));
      await waitFor('the denial', async () =>
        (await carol.request(HEARTBEAT, denied)).status?.find(({ statusDetail }) =>
          statusDetail.endsWith('CREATE is not authorized on denied-log'),
        ),
      );
      const own = joinRequest(groupOn(withoutSasl, 'stateful'), 'm', stateful('own-log'));
      await (await deployment.connect(withoutSasl.address)).request(HEARTBEAT, own);
      await waitFor('the changelog', async () => deployment.cluster.topics.get('own-log'));
      expect(deployment.cluster.topics.has('denied-log')).to.equal(false);
    });

    it("delete a group with the SASL user's identity", async () => {
      const groupId = groupOn(withoutSasl, 'deleted');
      const alice = await login('alice', withSasl);
      await (await joinMember(alice, groupId)).leave();
      await waitFor('the deletion', async () => {
        const { results } = await alice.request('DeleteGroups', { groupsNames: [groupId] });
        return results[0]?.errorCode === ERROR_CODES.NONE || undefined;
      });
      expect(security.requests.filter((line) => line.endsWith('DeleteGroups'))).to.deep.equal([
        'alice DeleteGroups',
      ]);
    });

    it("match patterns with the SASL user's rights", async () => {
      for (const name of ['p-open', 'p-hidden']) deployment.cluster.setTopic(name, 1);
      security.denied = /^dave \w+ TOPIC p-hidden/;
      const groupId = groupOn(withoutSasl, 'pattern');
      const dave = await login('dave', withSasl);
      await dave.request(HEARTBEAT, joinRequest(groupId, 'm', { sourceTopicRegex: ['p-.*'] }));
      const { groups } = await dave.request('StreamsGroupDescribe', { groupIds: [groupId] });
      expect(groups[0]?.topology?.subtopologies?.[0]?.sourceTopics).to.deep.equal(['p-open']);
    });
  });

  describe('of this and the previous release', () => {
    let released: HeadgateProcess;

    /** Starts one instance of each release, and returns when each serves one shard. */
    async function startBoth(
      ofReleased: Record<string, string>,
      ofCurrent: Record<string, string>,
    ) {
      const flags = Object.entries({ ...deployment.settings, ...ofReleased }).flatMap((entry) => [
        '--set',
        entry.join('='),
      ]);
      const args = ['serve', '--port', '0', '--admin-port', 'off', ...flags];
      const current = await deployment.start(ofCurrent);
      released = new HeadgateProcess(args, [], await releasedMainFile());
      const previous = { address: await released.ready() };
      await deployment.balanced(2);
      return { previous, current };
    }

    before(function () {
      skipWithoutRelease(this);
      return releasedMainFile();
    });
    beforeEach(open);
    afterEach(async () => {
      await released.kill('SIGTERM');
      await deployment.close();
    });

    it('authorize SASL users for the groups of a previous instance without SASL', async () => {
      const { current } = await startBoth({}, SASL_GATEWAY_SETTINGS);
      expect(await joinAll(await login('alice', current))).to.deep.equal([]);
      expect(await joinAll(await login('bob', current))).to.deep.equal(
        GROUP_IDS.map(() => 'GROUP_AUTHORIZATION_FAILED'),
      );
    });

    it('authorize the users of a previous instance with SASL', async () => {
      const { previous } = await startBoth(SASL_GATEWAY_SETTINGS, {});
      expect(await joinAll(await login('alice', previous))).to.deep.equal([]);
      expect(await joinAll(await login('bob', previous))).to.deep.equal(
        GROUP_IDS.map(() => 'GROUP_AUTHORIZATION_FAILED'),
      );
    });

    it('relay in both directions without a warning if both use SASL', async () => {
      const instances = await startBoth(SASL_GATEWAY_SETTINGS, SASL_GATEWAY_SETTINGS);
      for (const instance of Object.values(instances))
        expect(await joinAll(await login('alice', instance))).to.deep.equal([]);
      expect(released.err.join()).not.to.match(/authoriz/i);
      expect(JSON.stringify(deployment.log.lines)).not.to.match(/identifies its/);
      for (const instance of Object.values(instances)) {
        expect(await joinAll(await login('bob', instance))).to.deep.equal(
          GROUP_IDS.map(() => 'GROUP_AUTHORIZATION_FAILED'),
        );
      }
    });
  });
});
