import { expect } from 'chai';
import { keyOf, prefixes, uint16Key } from '../../src/store/layout.ts';
import { LevelKeyValues } from '../../src/store/level/level-key-values.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const GROUP_METADATA_RECORD_TYPE = 17;

/** Stores a truncated record of group `g` in shard 3. */
async function corruptShard(folder: string): Promise<void> {
  const store = await LevelKeyValues.open({ folder, shardCount: 50 });
  const recordKey = [uint16Key(GROUP_METADATA_RECORD_TYPE), uint16Key(1), Buffer.from('g')];
  const key = keyOf(prefixes.records, uint16Key(3), ...recordKey);
  await store.write([{ type: 'put', key, value: Buffer.of(0, 0, 1) }], { sync: true });
  await store.close();
}

describe('startup with a shard that fails to load', () => {
  afterEach(() => HeadgateProcess.killAll());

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
