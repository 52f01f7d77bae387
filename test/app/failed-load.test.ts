import { expect } from 'chai';
import { LevelLog } from '../../src/store/level/level-log.ts';
import { closeCoordinators, openCoordinator } from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const ONE_SHARD_FAILED = { ready: false, shards: { active: 49, failed: 1 }, upstreamReached: true };

describe('startup with a shard that fails to load', () => {
  const { load } = LevelLog.prototype;

  afterEach(async () => {
    LevelLog.prototype.load = load;
    await closeCoordinators();
  });

  it('becomes ready when a retry succeeds', () =>
    inTemporaryFolder(async (folder) => {
      LevelLog.prototype.load = async function (shard, ...callbacks) {
        if (shard === 3) throw new Error('Injected read failure');
        await load.call(this, shard, ...callbacks);
      };
      const coordinator = await openCoordinator(folder);
      const readiness = async () => JSON.parse(await coordinator.get('/health/ready'));
      expect(await readiness()).to.deep.equal(ONE_SHARD_FAILED);

      LevelLog.prototype.load = load;
      const state = () => coordinator.running.coordinator.shards()[3]?.state;
      await waitFor('the load to end', () => state() === 'active' || state() === 'closed');
      expect(await readiness()).to.deep.equal({
        ready: true,
        shards: { active: 50 },
        upstreamReached: true,
      });
      await coordinator.close();
    })).timeout(20_000);
});
