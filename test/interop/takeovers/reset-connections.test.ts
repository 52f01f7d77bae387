/**
 * All connections of an at-least-once instance are reset for 20 s, while its cache holds a count of 1
 * for keys that get their second and last record during the cut. A new owner would write 2, and the
 * instance would overwrite that with 1 when it reconnects. The cut is timed so that the other
 * instance's commit, which empties its cache, falls between a removal after 10 s and the reconnection.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { Links } from '../../../bench/availability/random/overlapping/links.ts';
import {
  DirectApplication,
  SLOW_FEED,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { directProperties } from '../../support/direct/java-library.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extendedSuite } from '../../support/extended.ts';
import { CLIENT_DEFAULTS } from '../../support/kafka/deployment.ts';
import { readJournal } from '../../support/kafka/lag-api.ts';
import { waitFor } from '../../support/wait-for.ts';
import { WAIT } from '../direct/rollout.ts';
import { useCluster } from '../direct/use-cluster.ts';

const CUT_MS = 20_000;
/** The time from the start of the cut to the other instance's next commit. */
const COMMIT_IN_CUT_MS = 16_000;
const PROCESSING_MS = 2_000;
const QUIET_KEYS = 100;

type Mode = 'kafka' | 'direct' | 'gateway';
type Addresses = Links['addresses'];
type Rows = Readonly<Record<string, number>>;
type Tables = { readonly output: Rows; readonly changelog: Rows };
type Outcome = { readonly tables: Tables; readonly inputCounts: Rows };

function propertiesOf(mode: Mode, { brokers, headgate }: Addresses): object {
  if (mode === 'direct') return directProperties(brokers, headgate);
  return withoutLibrary(mode === 'kafka' ? brokers : headgate);
}

extendedSuite('an at-least-once instance whose connections are reset for 20 s', function () {
  this.timeout(400_000);
  const cluster = useCluster('4.4.0', '4.4.0');
  const cleanUps: (() => unknown)[] = [];
  let gateway: MeteredGateway;
  let outcomes: Record<Mode | 'control', Outcome>;

  async function rowsOf(topic: string, read: (row: { n: number; last: string }) => number) {
    const digest = await cluster().client.call('digest', { topic });
    const { keys } = digest as { keys: Record<string, { n: number; last: string }> };
    return Object.fromEntries(Object.entries(keys).map(([key, row]) => [key, read(row)]));
  }

  async function run(id: string, mode: Mode, groupConfig: object = {}): Promise<Outcome> {
    const { brokers, client } = cluster();
    const addresses = { brokers, headgate: gateway.bootstrap };
    const links = await Links.open(addresses);
    cleanUps.push(() => links.close());
    const app = new DirectApplication(id, cluster(), gateway, SLOW_FEED);
    const start = (name: string, to: Addresses) =>
      app.start(name, { config: { ...CLIENT_DEFAULTS, ...propertiesOf(mode, to) } });
    const committed = async (): Promise<number[]> => {
      const offsets = (await client.call('offsets', { group: id, kind: 'consumer' })) as Rows;
      return [0, 1].map((partition) => offsets[`${app.input}-${partition}`] ?? 0);
    };
    const quietRecords = { count: QUIET_KEYS, keys: QUIET_KEYS, keyPrefix: 'quiet', now: true };
    const writeQuietKeys = () => client.call('produce', { topic: app.input, ...quietRecords });

    const bootstrap = mode === 'kafka' ? brokers : gateway.bootstrap;
    const set = { 'streams.num.standby.replicas': 1, ...groupConfig };
    await client.call('setGroupConfig', { bootstrap, group: id, set });
    await app.createTopics();
    await app.feed(4);
    await Promise.all([start('a', links.addresses), start('b', addresses)]);
    const commits = async (before: readonly number[]) => {
      const poll = async () =>
        (await committed()).every((offset, partition) => offset > (before[partition] ?? 0));
      await waitFor(`the commits of ${id}`, poll, WAIT);
    };
    await commits([]);
    // The first commit can be that of a rebalance. The second one follows the commit interval.
    await commits(await committed());

    await sleep(CLIENT_DEFAULTS['commit.interval.ms'] - COMMIT_IN_CUT_MS - PROCESSING_MS);
    await writeQuietKeys();
    await sleep(PROCESSING_MS);
    links.cut('both', 'reset');
    await Promise.all([writeQuietKeys(), sleep(CUT_MS)]);
    links.heal();

    await sleep(10_000);
    await app.feed(0);
    await sleep(2_000);
    const ends = (await client.call('endOffsets', { topic: app.input })) as number[];
    await commits(ends.map((end) => end - 1));
    await app.stop();
    expect(app.events('uncaught')).to.deep.equal([]);
    return {
      inputCounts: await rowsOf(app.input, ({ n }) => n),
      tables: {
        output: await rowsOf(app.output, ({ last }) => Number(last)),
        // A count below 128 is the last of eight bytes, which the reader takes for text.
        changelog: await rowsOf(`${id}-counts-changelog`, ({ last }) => last.charCodeAt(7)),
      },
    };
  }

  async function journalOf(id: string): Promise<string> {
    return (await readJournal(gateway.admin, id)).flatMap(({ because }) => because).join('\n');
  }

  before(async () => {
    gateway = await MeteredGateway.open(cluster().folder, ['--upstream', cluster().brokers]);
    cleanUps.push(() => gateway.close());
    const [kafka, direct, throughGateway, control] = await Promise.all([
      run('kafka', 'kafka'),
      run('direct', 'direct'),
      run('gateway', 'gateway'),
      run('control', 'direct', { 'streams.disconnect.timeout.ms': 10_000 }),
    ]);
    outcomes = { kafka, direct, gateway: throughGateway, control };
    for (const [id, { inputCounts, tables }] of Object.entries(outcomes)) {
      const wrong = Object.entries(tables).map(([name, rows]) => {
        const keys = Object.keys(inputCounts);
        const low = keys.filter((key) => (rows[key] ?? 0) < (inputCounts[key] ?? 0));
        const high = keys.filter((key) => (rows[key] ?? 0) > (inputCounts[key] ?? 0));
        return `${name}: ${low.length} too low and ${high.length} too high of ${keys.length}`;
      });
      console.log(`      ${id}: ${wrong.join('; ')}`);
    }
  });

  after(() => Promise.all(cleanUps.map((cleanUp) => cleanUp())));

  for (const mode of ['kafka', 'direct', 'gateway'] as const) {
    it(`leaves every row right with default timeouts (${mode})`, () => {
      const { tables, inputCounts } = outcomes[mode];
      expect(tables).to.deep.equal({ output: inputCounts, changelog: inputCounts });
    });
  }

  it('journals why the instance stays, and what to set', async () => {
    for (const id of ['direct', 'gateway'])
      expect(await journalOf(id)).to.match(
        /but stays, because .*set streams.disconnect.timeout.ms/,
      );
  });

  it('overwrites newer rows if a disconnect timeout was set', async () => {
    expect(await journalOf('control')).to.include('did not reconnect within 10000 ms');
    for (const rows of Object.values(outcomes.control.tables)) {
      const quiet = Object.keys(rows).filter((key) => key.startsWith('quiet'));
      expect(quiet.map((key) => rows[key])).to.include(1);
    }
  });
});
