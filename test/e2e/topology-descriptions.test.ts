import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { ClientConnection } from '../../src/client/connection.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { EXAMPLE_PLUGIN, PLUGIN_SETTING, sampleDescription } from '../description/samples.ts';
import { joinHeartbeat } from '../support/actors/harness.ts';
import { FakeIo } from '../support/fake-io.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { withGatewayApp } from '../support/gateway/gateway-app.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { closeCoordinators, openCoordinator } from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const UPDATE = 'StreamsGroupTopologyDescriptionUpdate';
const MEMBER = { groupId: '../g', memberId: 'A' };
const JOIN = joinHeartbeat(MEMBER.groupId, MEMBER.memberId);
const LEAVE = { ...MEMBER, memberEpoch: -1 };
const PUSH = { ...MEMBER, topologyEpoch: 0, topologyDescription: sampleDescription('"<ü>\n\0') };
const DELETE = { groupsNames: [MEMBER.groupId] };

async function describeGroup(connection: ClientConnection, includeTopologyDescription = true) {
  const { groups } = await connection.request('StreamsGroupDescribe', {
    groupIds: [MEMBER.groupId],
    includeTopologyDescription,
  });
  return [groups[0]?.topologyDescriptionStatus, groups[0]?.topologyDescription];
}

describe('topology descriptions over the wire', () => {
  afterEach(() => Promise.all([HeadgateProcess.killAll(), closeCoordinators()]));

  it('survive SIGKILL without a second push, with default settings', () =>
    inTemporaryFolder(async (folder) => {
      const start = async () =>
        ClientConnection.open(await HeadgateProcess.serveWithDefaults(folder).ready(), {
          clientId: 'test',
        });
      const first = await start();
      const { memberEpoch, topologyDescriptionRequired } = await first.request(
        'StreamsGroupHeartbeat',
        JOIN,
      );
      expect(topologyDescriptionRequired).to.equal(true);
      expect(await describeGroup(first)).to.deep.equal([1, null]);
      expect(await first.request(UPDATE, PUSH)).to.include({ errorCode: 0 });
      await HeadgateProcess.killAll('SIGKILL');
      const second = await start();
      expect(await second.request('StreamsGroupHeartbeat', { ...MEMBER, memberEpoch })).to.include({
        errorCode: 0,
        topologyDescriptionRequired: false,
      });
      expect(await describeGroup(second)).to.deep.equal([3, PUSH.topologyDescription]);
      expect(await describeGroup(second, false)).to.deep.equal([0, null]);
    }));

  it('survive a backup and restore with their history', () =>
    inTemporaryFolder(async (folder) => {
      const backup = join(folder, 'backup');
      const restored = join(folder, 'restored');
      const path = `/groups/${encodeURIComponent(MEMBER.groupId)}/topology/versions`;
      const first = await openCoordinator(join(folder, 'data'));
      await first.connection.request('StreamsGroupHeartbeat', JOIN);
      await first.connection.request(UPDATE, { ...PUSH, topologyDescription: sampleDescription() });
      await first.connection.request(UPDATE, PUSH);
      const history = await first.get(path);
      expect(JSON.parse(history).versions).to.have.length(2);
      const io = new FakeIo();
      const admin = `127.0.0.1:${first.running.adminAddress?.port}`;
      expect(await io.run('store', 'backup', backup, '--admin', admin), io.errors).to.equal(0);
      expect(await io.run('store', 'restore', backup, restored), io.errors).to.equal(0);
      const second = await openCoordinator(restored);
      expect(await describeGroup(second.connection)).to.deep.equal([3, PUSH.topologyDescription]);
      expect(await second.get(path)).to.equal(history);
    }));

  for (const ending of ['is deleted', 'expires', 'becomes classic'] as const) {
    it(`are deleted by a gateway when their group ${ending}`, () =>
      inTemporaryFolder(async (folder) => {
        const { groupId } = MEMBER;
        const cluster = await FakeCluster.open(systemClock);
        cluster.setTopic('in', 1);
        const settings = {
          [PLUGIN_SETTING]: EXAMPLE_PLUGIN,
          'data.dir': folder,
          ...(ending === 'expires' && { 'offsets.retention.check.interval.ms': '50' }),
        };
        await withGatewayApp(cluster, settings, async (client) => {
          const describe = async () => {
            const request = { groupIds: [groupId], includeTopologyDescription: true };
            return (await client.call('StreamsGroupDescribe', 1, request)).groups[0];
          };
          await client.call('StreamsGroupHeartbeat', 1, JOIN);
          await client.call(UPDATE, 0, PUSH);
          await waitFor(
            'the description',
            async () => (await describe())?.topologyDescription ?? undefined,
          );
          await client.call('StreamsGroupHeartbeat', 1, LEAVE);
          expect(readdirSync(join(folder, 'topologies'))).to.have.length(1);
          if (ending === 'is deleted') await client.call('DeleteGroups', 3, DELETE);
          else if (ending === 'expires') cluster.groups.delete(groupId);
          else await client.call('JoinGroup', 9, { groupId, protocolType: 'consumer' });
          await waitFor(
            'the removal',
            async () =>
              (await describe())?.errorCode === ERROR_CODES.GROUP_ID_NOT_FOUND || undefined,
          );
          expect(readdirSync(join(folder, 'topologies'))).to.deep.equal([]);
        }).finally(() => cluster.stop());
      }));
  }

  it('are off in profile kafka', () =>
    inTemporaryFolder(async (folder) => {
      const { connection } = await openCoordinator(folder, { 'protocol.profile': 'kafka' });
      expect(await connection.request('StreamsGroupHeartbeat', JOIN)).to.include({
        errorCode: 0,
        topologyDescriptionRequired: false,
      });
      expect((await connection.request(UPDATE, PUSH)).errorCode).to.equal(
        ERROR_CODES.UNSUPPORTED_VERSION,
      );
    }));

  it('are stored and deleted by the example plugin', () =>
    inTemporaryFolder(async (folder) => {
      const settings = { 'protocol.profile': 'kafka', [PLUGIN_SETTING]: EXAMPLE_PLUGIN };
      const first = await openCoordinator(folder, settings);
      await first.connection.request('StreamsGroupHeartbeat', JOIN);
      await first.connection.request(UPDATE, PUSH);
      await waitFor(
        'the description',
        async () => (await describeGroup(first.connection))[1] ?? undefined,
      );
      await first.close();
      const { connection } = await openCoordinator(folder, settings);
      expect(await describeGroup(connection)).to.deep.equal([3, PUSH.topologyDescription]);
      await connection.request('StreamsGroupHeartbeat', LEAVE);
      await connection.request('DeleteGroups', DELETE);
      expect(readdirSync(join(folder, 'topologies'))).to.deep.equal([]);
    }));

  it('stop the startup if the plugin is incomplete', () =>
    inTemporaryFolder(async (folder) => {
      const file = join(folder, 'plugin.mjs');
      writeFileSync(file, 'export default { setTopology() {} };');
      expect(
        await rejectionOf(openCoordinator(join(folder, 'data'), { [PLUGIN_SETTING]: file })),
      ).to.include({
        message: `Cannot load the topology description plugin ${file}: its default export lacks getTopology, deleteTopology`,
      });
    }));

  it('keep their group in a gateway while the plugin cannot delete them', () =>
    inTemporaryFolder(async (folder) => {
      const file = join(folder, 'plugin.mjs');
      writeFileSync(
        file,
        'export default { async setTopology() {}, getTopology() {}, deleteTopology() { throw 1; } };',
      );
      const cluster = await FakeCluster.open(systemClock);
      cluster.setTopic('in', 1);
      await withGatewayApp(cluster, { [PLUGIN_SETTING]: file }, async (client) => {
        await client.call('StreamsGroupHeartbeat', 1, JOIN);
        await client.call(UPDATE, 0, PUSH);
        await client.call('StreamsGroupHeartbeat', 1, LEAVE);
        const [result] = (await client.call('DeleteGroups', 3, DELETE)).results;
        expect(result?.errorCode).to.equal(ERROR_CODES.GROUP_DELETION_FAILED);
        expect(result?.errorMessage).to.contain('the group was kept');
        expect(cluster.broker(1).requests('DeleteGroups')).to.deep.equal([]);
        const { results } = await client.call('DeleteGroups', 2, DELETE);
        expect(results[0]?.errorCode).to.equal(ERROR_CODES.UNKNOWN_SERVER_ERROR);
        const classic = await client.call('JoinGroup', 9, { groupId: MEMBER.groupId });
        expect(classic.errorCode).to.equal(ERROR_CODES.REBALANCE_IN_PROGRESS);
      }).finally(() => cluster.stop());
    }));
});
