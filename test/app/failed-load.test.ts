import { expect } from 'chai';
import { keyOf, prefixes, uint16Key } from '../../src/store/layout.ts';
import { LevelKeyValues } from '../../src/store/level/level-key-values.ts';
import { LevelLog } from '../../src/store/level/level-log.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { closeCoordinators, openCoordinator } from '../support/server/open-coordinator.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const GROUP_METADATA_RECORD_TYPE = 17;
const ONE_SHARD_FAILED = { ready: false, shards: { active: 49, failed: 1 }, upstreamReached: true };

/** Stores a truncated record of group `g` in shard 3. */
async function corruptShard(folder: string): Promise<void> {
  const store = await LevelKeyValues.open({ folder, shardCount: 50 });
  const recordKey = [uint16Key(GROUP_METADATA_RECORD_TYPE), uint16Key(1), Buffer.from('g')];
  const key = keyOf(prefixes.records, uint16Key(3), ...recordKey);
  await store.write([{ type: 'put', key, value: Buffer.of(0, 0, 1) }], { sync: true });
  await store.close();
}

describe('startup with a shard that fails to load', () => {
  const { load } = LevelLog.prototype;

  afterEach(async () => {
    LevelLog.prototype.load = load;
    await closeCoordinators();
    await HeadgateProcess.killAll();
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

  it('starts the process with the other shards, reports 503 and stops cleanly', () =>
    inTemporaryFolder(async (folder) => {
      await corruptShard(folder);
      const headgate = HeadgateProcess.serveWithDefaults(folder, '--admin-port', '0');
      await headgate.ready();
      const failure = JSON.parse(await headgate.waitForLine(headgate.err, /"level":"error"/));
      expect(failure).to.include({ shard: 3, failures: 1, retryInMs: 1_000 });

      const { admin } = JSON.parse(await headgate.waitForLine(headgate.err, /"admin":/));
      const response = await fetch(`http://${admin}/health/ready`);
      expect(response.status).to.equal(503);
      expect(await response.json()).to.nested.include({ ready: false, 'shards.active': 49 });
      expect(await headgate.kill('SIGTERM')).to.equal(0);
    })).timeout(60_000);
});
