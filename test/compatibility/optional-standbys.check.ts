import { expect } from 'chai';
import { LAST_RELEASE, releasedBuild, skipWithoutRelease } from '../support/released-build.ts';
import { Build, type Server } from './build.ts';
import { InProcessBuild } from './in-process-build.ts';
import { configure, topology, withDeployment } from './scenario.ts';

const CURRENT = new InProcessBuild();
const CONFIGS = {
  'streams.takeover.timeout.ms': 4_000,
  'streams.takeover.standby.required': 'false',
};
const JOIN = {
  topology: topology('input'),
  processId: 'a',
  rebalanceTimeoutMs: 600_000,
  activeTasks: [],
  standbyTasks: [],
  warmupTasks: [],
};

describe('a group with optional standbys', function () {
  this.timeout(300_000);

  it(`keeps its configs in effect through a rollback to ${LAST_RELEASE}`, async function () {
    skipWithoutRelease(this);
    const released = new Build(await releasedBuild());
    let memberEpoch = 0;
    /** Without standbys, the interval is 1 s only while both configs are in effect. */
    async function intervalMs({ client }: Server): Promise<number> {
      const request = {
        groupId: 'g',
        memberId: 'a',
        memberEpoch,
        ...(memberEpoch === 0 && JOIN),
      };
      const response = await client.call('StreamsGroupHeartbeat', 0, request);
      expect(response.errorCode, response.errorMessage ?? '').to.equal(0);
      memberEpoch = response.memberEpoch;
      return response.heartbeatIntervalMs;
    }
    await withDeployment('standalone', async (settings) => {
      const before = await CURRENT.serve(settings, async (server) => {
        const topics = ['input', 'changelog'].map((name) => ({
          name,
          numPartitions: 1,
          replicationFactor: 1,
        }));
        await server.client.call('CreateTopics', 7, { topics });
        await configure(server, 'group', 'g', CONFIGS);
        await intervalMs(server);
        return intervalMs(server);
      });
      const during = await released.serve(settings, async (server) => {
        // This makes the release write the group's configs.
        await configure(server, 'group', 'g', { 'streams.initial.rebalance.delay.ms': 1 });
        return intervalMs(server);
      });
      const after = await CURRENT.serve(settings, intervalMs);
      expect([before, during, after]).to.deep.equal([1_000, 1_000, 1_000]);
    });
  });
});
