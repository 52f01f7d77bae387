/** Covers the rare cases of a failover with simulated mirroring. See also mirror-maker.test.ts. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { LoadClient } from '../support/kafka/load-client.ts';
import { freePorts, startKafka } from '../support/oracle.ts';
import { requireKafka, requireTools } from '../support/prerequisites.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';
import { followRecovery } from './another-cluster-steps.ts';

const INPUT = 'orders-in';
const COPY = 'orders-copy';
const HOUR_MS = 3_600_000;
const TIMEOUT_MS = 120_000;
/** The primary had deleted this many records of each partition before the mirroring began. */
const SHIFT = 100;
/** Partition 2 gets its first record after the export. */
const PARTITIONS = 3;

type Site = { readonly broker: string; readonly headgate: string };

describe('docs/recovery.md: another cluster', function () {
  this.timeout(TIMEOUT_MS);
  const cleanUps: (() => unknown)[] = [];
  let folder: string;
  let primary: Site;
  let spare: Site;
  let client: LoadClient;

  async function startSite(version: string): Promise<Site> {
    const broker = await startKafka(version, { 'group.initial.rebalance.delay.ms': 0 });
    cleanUps.push(() => broker.stop());
    const port = await freePorts(2);
    const flags = ['--port', String(port), '--upstream', broker.address];
    const gateway = HeadgateProcess.serve(join(folder, version), ...flags);
    cleanUps.push(() => gateway.kill('SIGKILL'));
    await gateway.ready();
    return { broker: broker.address, headgate: `127.0.0.1:${port}` };
  }

  const call = (site: Site, op: string, fields: object) =>
    client.call(op, { bootstrap: site.broker, ...fields });

  const offsetsOf = (site: Site, group: string) =>
    call(site, 'offsets', { group, kind: 'consumer' }) as Promise<Record<string, number>>;

  function follow(text: string, group = 'orders', meanwhile?: () => Promise<void>) {
    const names = {
      'primary:9092': primary.headgate,
      'spare:9092': spare.headgate,
      ' orders ': ` ${group} `,
    };
    return followRecovery(folder, text, names, meanwhile);
  }

  /** Writes a record to both clusters with one timestamp: up to two hours ago, or hours earlier. */
  async function produce(partition: number, name: string, hoursEarlier = 0): Promise<void> {
    const record = { topic: INPUT, partition, key: `k${name}`, ts: -hoursEarlier * HOUR_MS };
    await Promise.all([primary, spare].map((site) => call(site, 'produce', record)));
  }

  /** Starts an application that counts each key behind a repartition topic. */
  async function start(site: Site, applicationId: string, reset: string): Promise<void> {
    const out = `${applicationId}-out`;
    await call(site, 'createTopics', { topics: { [out]: 1 } });
    const options = {
      applicationId,
      bootstrap: site.headgate,
      shape: 'count',
      in: INPUT,
      out,
      stateDir: mkdtempSync(join(folder, 'state-')),
      config: { 'auto.offset.reset': reset },
    };
    await client.call('startApp', { name: applicationId, options });
  }

  async function commits(partition: number, records: number): Promise<void> {
    const poll = async () =>
      (await offsetsOf(primary, 'orders'))[`${INPUT}-${partition}`] === SHIFT + records ||
      undefined;
    await waitFor('a commit', poll, { timeoutMs: 60_000, pause: () => sleep(200) });
  }

  /** With `latest`, the application would skip any partition that was left without an offset. */
  async function expectOnSpare(group: string, names: readonly string[]): Promise<void> {
    await start(spare, group, 'latest');
    const fields = { topic: `${group}-out`, atLeast: names.length, timeoutMs: 60_000 };
    const { keys } = (await call(spare, 'digest', fields)) as { keys: object };
    await client.call('closeApp', { name: group });
    const once = names.map((name) => [`c${name}`, { n: 1, last: '1', steps: true }]);
    expect(keys).to.deep.equal(Object.fromEntries(once));
  }

  /** Does MirrorMaker's translation for partition 0, as if the others had no offset sync. */
  async function translate(): Promise<void> {
    const offset = (await offsetsOf(primary, COPY))[`${INPUT}-0`] ?? expect.fail('No copy');
    const partitions = [{ partitionIndex: 0, committedOffset: BigInt(offset - SHIFT) }];
    const broker = await WireClient.connect(Number(spare.broker.split(':')[1]));
    try {
      await broker.call('OffsetCommit', 8, {
        groupId: COPY,
        topics: [{ name: INPUT, partitions }],
      });
    } finally {
      broker.destroy();
    }
  }

  before(async function () {
    requireKafka(this);
    requireTools(this, 'jq');
    folder = mkdtempSync(join(tmpdir(), 'headgate-another-cluster-'));
    cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
    primary = await startSite('3.9.2');
    spare = await startSite('4.4.0');
    client = new LoadClient(primary.broker);
    cleanUps.push(() => client.kill());
    for (const site of [primary, spare])
      await call(site, 'createTopics', { topics: { [INPUT]: PARTITIONS } });
    for (let partition = 0; partition < PARTITIONS; partition++) {
      await call(primary, 'produce', { topic: INPUT, partition, count: SHIFT });
      await call(primary, 'deleteRecords', { topic: INPUT, partition });
    }
    await produce(0, 'finished', 5);
    await produce(1, 'untranslated');
    await start(primary, 'orders', 'earliest');
    await Promise.all([commits(0, 1), commits(1, 1)]);
    const { code, output } = await follow('copy.csv', 'orders', async () => {
      await produce(0, 'just-committed');
      await commits(0, 2);
    });
    expect(code, output).to.equal(0);
    await client.call('closeApp', { name: 'orders' });
    await produce(0, 'late-after-recent', 5);
    await produce(0, 'unread');
    await produce(2, 'late-alone', 5);
  });

  after(async () => {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  });

  const copied = { [`${INPUT}-0`]: SHIFT + 1, [`${INPUT}-1`]: SHIFT + 1 };
  const recent = ['untranslated', 'just-committed', 'late-after-recent', 'unread'];

  it('copies the earlier input offsets into a group of the kind that MirrorMaker lists', async () => {
    expect(await offsetsOf(primary, COPY)).to.deep.equal(copied);
    expect(await call(primary, 'groups', { consumers: true })).to.have.all.keys(COPY, 'orders');
  });

  it('fails and keeps the copy if the export has no offsets', async () => {
    const { code, output } = await follow('copy.csv', 'misspelled');
    expect(code).to.equal(2);
    expect(output).to.include('copy.csv contains no offsets');
    expect(await offsetsOf(primary, COPY)).to.deep.equal(copied);
  });

  it('fails and leaves every partition at its beginning if nothing was translated', async () => {
    expect((await follow('translated.csv')).code).to.equal(2);
    expect(Object.values(await offsetsOf(spare, 'orders'))).to.deep.equal([0, 0, 0]);
  });

  it('resumes at the translated offset, and reads the other partitions whole', async () => {
    await translate();
    const { code, output } = await follow('translated.csv');
    expect(code, output).to.equal(0);
    await expectOnSpare('orders', [...recent, 'late-alone']);
  });

  it('resumes by time, and discards a late record unless a recent one precedes it', async () => {
    const { code, output } = await follow('--by-duration', 'timed');
    expect(code, output).to.equal(0);
    await expectOnSpare('timed', recent);
  });

  it('advances the copy in the next round', async () => {
    const { code, output } = await follow('copy.csv');
    expect(code, output).to.equal(0);
    expect(await offsetsOf(primary, COPY)).to.deep.equal({ ...copied, [`${INPUT}-0`]: SHIFT + 2 });
  });
});
