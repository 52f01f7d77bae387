/** An instance returns with its disk after compaction has removed tombstones that it never read. */

import { mkdtempSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { DirectApplication, PARTITIONS } from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { projectRoot } from '../../support/oracle.ts';
import { waitFor } from '../../support/wait-for.ts';
import { WAIT } from './rollout.ts';
import { useCluster } from './use-cluster.ts';

const MAX_AGE = 'state.cleanup.dir.max.age.ms';
const DEFAULT_RETENTION_MS = 86_400_000;
const RETENTION_MS = 20_000;
const SHORT_RETENTION = {
  'topic.delete.retention.ms': RETENTION_MS,
  'topic.segment.ms': 1_000,
  'topic.min.cleanable.dirty.ratio': 0.01,
};
const DELETED = { keyPrefix: 'deleted', keys: 200, count: 200 };
/** These keys cover both partitions. */
const KEPT = { keyPrefix: 'kept', keys: 10, count: 10 };

/** The example's age, shortened by the same factor as the retention of tombstones. */
function exampleAgeMs(): number {
  const path = join(projectRoot, 'docs/examples/deployment/direct-statefulset.yaml');
  const [, ageMs] = readFileSync(path, 'utf8').split(`${MAX_AGE}=`);
  return (Number.parseInt(ageMs ?? '', 10) * RETENTION_MS) / DEFAULT_RETENTION_MS;
}

describe('an instance that keeps its disk', function () {
  this.timeout(300_000);
  const cluster = useCluster(KAFKA_VERSION, KAFKA_VERSION);
  let gateway: MeteredGateway;

  before(async () => {
    gateway = await MeteredGateway.open(cluster().folder, ['--upstream', cluster().brokers]);
  });

  after(() => gateway?.close());

  const write = (topic: string, records: object) =>
    cluster().client.call('produce', { topic, now: true, ...records });

  /** Runs a join with a table on the instances a and b, and returns when both have its rows. */
  async function runJoin(id: string, config: object) {
    const { client, folder } = cluster();
    const [table, changelog] = [`${id}-rows`, `${id}-table-changelog`];
    const options = { shape: 'join', in2: table, config: { ...SHORT_RETENTION, ...config } };
    const app = new DirectApplication(id, cluster(), gateway, options);
    const stateDir = mkdtempSync(join(folder, 'volume-'));
    const storedKeys = async () => {
      const digest = (await client.call('digest', { topic: changelog })) as { keys: object };
      return Object.keys(digest.keys);
    };
    const hasTask = async () => (await app.partitionsOf('b')).length === 1;
    const startB = async () => {
      await app.start('b', { stateDir });
      await waitFor('a task on b', hasTask, WAIT);
      await app.settled(2);
    };
    await app.createTopics();
    await client.call('createTopics', { topics: { [table]: PARTITIONS } });
    await Promise.all([app.start('a'), startB()]);
    await Promise.all([write(table, DELETED), write(table, KEPT)]);
    const isLoaded = async () => (await storedKeys()).length === DELETED.keys + KEPT.keys;
    await waitFor('the rows', isLoaded, WAIT);
    return { app, table, stateDir, storedKeys, startB };
  }

  async function countDeletedRowsThatJoin(id: string, config: object): Promise<number> {
    const { app, table, storedKeys, startB } = await runJoin(id, config);
    const isDeleted = (key: string) => key.startsWith(DELETED.keyPrefix);
    await app.close('b');
    await write(table, { ...DELETED, tombstones: true });
    // The broker compacts only closed segments, so the table must keep changing.
    const isCompacted = async () => {
      await write(table, KEPT);
      const keys = await storedKeys();
      return keys.length === KEPT.keys && !keys.some(isDeleted);
    };
    await waitFor('the removal of the tombstones', isCompacted, WAIT);
    await startB();
    await write(app.input, DELETED);
    await write(app.input, KEPT);
    const readJoined = async () => {
      const keys = Object.keys((await app.digest()).keys);
      return keys.filter((key) => !isDeleted(key)).length === KEPT.keys && keys;
    };
    const joined = await waitFor('the last records', readJoined, WAIT);
    await app.stop();
    return joined.filter(isDeleted).length;
  }

  it("joins deleted rows by default, and none with the example's maximum age", async () => {
    const [byDefault, withMaxAge] = await Promise.all([
      countDeletedRowsThatJoin('defaults', {}),
      countDeletedRowsThatJoin('example', { [MAX_AGE]: exampleAgeMs() }),
    ]);
    console.log(`      deleted rows that joined by default: ${byDefault}`);
    expect(byDefault).to.be.above(0);
    expect(withMaxAge).to.equal(0);
  });

  it("counts that age from a task's close, and not from its last commit", async () => {
    const config = { [MAX_AGE]: exampleAgeMs(), 'commit.interval.ms': 100 };
    const { app, table, stateDir } = await runJoin('closed', config);
    const [partition] = await app.partitionsOf('b');
    const modifiedAtMs = () => statSync(join(stateDir, app.id, `0_${partition}`)).mtimeMs;
    const beforeCommitMs = modifiedAtMs();
    await write(table, KEPT);
    await sleep(2_000);
    expect(modifiedAtMs()).to.equal(beforeCommitMs);
    await app.stop();
    expect(modifiedAtMs()).to.be.above(beforeCommitMs + 1_000);
  });
});
