/** Follows "Another cluster" of docs/recovery.md with the real MirrorMaker 2 between two brokers. */

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  DirectApplication,
  EXACTLY_ONCE,
  type Options,
  PARTITIONS,
  SLOW_FEED,
  startDirectClient,
  withoutLibrary,
} from '../support/direct/direct-application.ts';
import { MeteredGateway } from '../support/direct/metered-gateway.ts';
import { extendedSuite } from '../support/extended.ts';
import { mainFile } from '../support/headgate-process.ts';
import { type JavaProgram, KAFKA_VERSION } from '../support/kafka/java-program.ts';
import type { LoadClient } from '../support/kafka/load-client.ts';
import { startMirrorMaker } from '../support/kafka/mirror-maker.ts';
import { projectRoot, startKafka } from '../support/oracle.ts';
import { requireKafka, requireTools } from '../support/prerequisites.ts';
import { releasedMainFile, skipWithoutRelease } from '../support/released-build.ts';
import { waitFor } from '../support/wait-for.ts';
import { followRecovery } from './another-cluster-steps.ts';

const MODES = ['gateway', 'direct'] as const;
const INSTANCES = ['a', 'b'];
const HOUR_MS = 3_600_000;
/** The primary has deleted this many records before the mirroring, so the clusters' offsets differ. */
const SHIFT = 100;
const WAIT = { timeoutMs: 120_000, pause: () => sleep(1_000) };
/** An application with a `reset` has a backlog in its repartition topic, and runs that block of the page. */
const FAILOVERS: readonly Failover[] = [
  { id: 'plain', way: "with MirrorMaker's offsets" },
  { id: 'copied', way: 'from the delayed copy, with a backlog', reset: 'translated.csv' },
  { id: 'timed', way: 'by time, with a backlog', reset: '--by-duration' },
];

type Mode = (typeof MODES)[number];
type Failover = { readonly id: string; readonly way: string; readonly reset?: string };
type Site = { readonly brokers: string; readonly headgate: MeteredGateway };
type ByName<T> = Readonly<Record<string, T>>;

extendedSuite('MirrorMaker 2 between two clusters', function () {
  this.timeout(600_000);
  const cleanUps: (() => unknown)[] = [];
  /** The scenarios mostly wait, so they all start at once, and each test awaits its own. */
  const scenarios = new Map<string, Promise<unknown>>();
  let folder: string;
  let client: LoadClient;
  let mirrorMaker: JavaProgram<never>;
  let primary: Site;
  let spare: Site;

  async function startSite(brokers?: string, main = mainFile): Promise<Site> {
    if (brokers === undefined) {
      const broker = await startKafka(KAFKA_VERSION);
      cleanUps.push(() => broker.stop());
      return startSite(broker.address);
    }
    const headgate = await MeteredGateway.open(folder, ['--upstream', brokers], main);
    cleanUps.push(() => headgate.close());
    return { brokers, headgate };
  }

  function begin(name: string, scenario: Promise<unknown>): void {
    scenarios.set(name, scenario);
    // The scenario's test reports a failure.
    scenario.catch(() => {});
  }

  const outcomeOf = (name: string) => scenarios.get(name) ?? expect.fail(`No scenario ${name}`);

  const call = <T>({ brokers }: Site, op: string, fields: object) =>
    client.call(op, { bootstrap: brokers, ...fields }) as Promise<T>;

  const offsetsOf = (site: Site, group: string) =>
    call<ByName<number>>(site, 'offsets', { group, kind: 'consumer' });

  const consumerGroups = () =>
    call<ByName<{ state: string }>>(primary, 'groups', { consumers: true });

  const application = (id: string, { brokers, headgate }: Site, options: Options) =>
    new DirectApplication(id, { brokers, folder, client }, headgate, options);

  const settingsOf = (mode: Mode, { headgate }: Site) =>
    mode === 'direct'
      ? EXACTLY_ONCE
      : { ...withoutLibrary(headgate.bootstrap), 'commit.interval.ms': 1_000 };

  /** Waits until a group has at least these offsets. */
  async function reaches(site: Site, group: string, wanted: ByName<number>): Promise<void> {
    let offsets: ByName<number> = {};
    const poll = async () => {
      offsets = await offsetsOf(site, group);
      return Object.entries(wanted).every(([name, offset]) => (offsets[name] ?? -1) >= offset);
    };
    await waitFor(`${group} on ${site.brokers} to reach ${JSON.stringify(wanted)}`, poll, {
      ...WAIT,
      details: () => JSON.stringify(offsets),
    });
  }

  /** Waits until the group's offsets on the spare cluster have passed all input up to now. */
  async function isFollowed({ id, input }: DirectApplication): Promise<void> {
    const ends = await call<number[]>(primary, 'endOffsets', { topic: input });
    await reaches(spare, id, Object.fromEntries(ends.map((end, n) => [`${input}-${n}`, end + 1])));
    // MirrorMaker follows a group that it no longer lists until it next refreshes the list.
    expect(await consumerGroups()).to.include.keys(id);
  }

  const start = (app: DirectApplication, name: string, config: object) =>
    app.start(name, { config, stateDir: join(folder, `${app.id}-${name}`) });

  async function migrate(mode: Mode): Promise<void> {
    const app = application(`migrated-${mode}`, primary, SLOW_FEED);
    const guarantee = mode === 'direct' ? EXACTLY_ONCE : {};
    const throughGateway = { ...settingsOf('gateway', primary), ...guarantee };
    async function roll(config: object): Promise<void> {
      for (const name of INSTANCES) {
        await app.close(name);
        await start(app, name, config);
        await isFollowed(app);
      }
    }
    await app.feed(PARTITIONS);
    const classic = { ...throughGateway, 'group.protocol': 'classic' };
    await Promise.all(INSTANCES.map((name) => start(app, name, classic)));
    await isFollowed(app);
    await roll(throughGateway);
    if (mode === 'direct') await roll(settingsOf(mode, primary));
    await app.settled(INSTANCES.length);

    await Promise.all(INSTANCES.map((name) => app.close(name)));
    const isEmpty = async () => (await consumerGroups())[app.id]?.state === 'Empty';
    await waitFor(`the placeholder of ${app.id} to leave`, isEmpty, WAIT);
    await start(app, 'a', settingsOf(mode, primary));
    await isFollowed(app);
    await app.stop();
  }

  async function upgrade(site: Site): Promise<void> {
    const runs = MODES.map(async (mode) => {
      const config = settingsOf(mode, site);
      const app = application(`upgraded-${mode}`, site, { ...SLOW_FEED, config });
      await app.feed(PARTITIONS);
      await app.start('a');
      await reaches(primary, app.id, { [`${app.input}-0`]: 1 });
      expect(await consumerGroups()).not.to.have.any.keys(app.id);
      return app;
    });
    const apps = await Promise.all(runs);
    await site.headgate.kill();
    await site.headgate.start([], mainFile);
    await Promise.all(apps.map(isFollowed));
    await Promise.all(apps.map((app) => app.stop()));
  }

  async function follow(id: string, text: string, meanwhile?: () => Promise<void>): Promise<void> {
    const names = {
      'primary:9092': primary.headgate.bootstrap,
      'spare:9092': spare.headgate.bootstrap,
      orders: id,
    };
    const { code, output } = await followRecovery(folder, text, names, meanwhile);
    expect(code, output).to.equal(0);
  }

  const failoverOptions = ({ reset }: Failover) => ({
    shape: reset === undefined ? 'keyed' : 'count',
    config: EXACTLY_ONCE,
  });

  /** Returns how often the output of an application has each name. */
  async function outputOf(site: Site, id: string, atLeast: number): Promise<ByName<number>> {
    const fields = { topic: `${id}-out`, atLeast, timeoutMs: 90_000, isolation: 'read_committed' };
    const { keys } = await call<{ keys: ByName<{ n: number }> }>(site, 'digest', fields);
    return Object.fromEntries(Object.entries(keys).map(([key, { n }]) => [key.slice(1), n]));
  }

  /**
   * Leaves three mirrored records: `finished` has its output, `committed` has a committed input
   * offset, and `unread` has neither. With a backlog, `committed` waits in the repartition topic.
   */
  async function prepareFailover(failover: Failover): Promise<void> {
    const { id, reset } = failover;
    const app = application(id, primary, failoverOptions(failover));
    const partition = `${app.input}-0`;
    const produce = (name: string, ts = 0) =>
      call(primary, 'produce', { topic: app.input, key: `k${name}`, ts });
    async function commitAnother(): Promise<void> {
      await produce('committed');
      await reaches(primary, id, { [partition]: SHIFT + 2 });
    }
    await produce('finished', -5 * HOUR_MS);
    await Promise.all(INSTANCES.map((name) => app.start(name)));
    await outputOf(primary, id, 1);
    if (reset === undefined) await commitAnother();
    else {
      const { members } = await app.group(
        'a task for each instance',
        ({ members }) =>
          members.filter(({ assigned }) => assigned.active.length === 1).length === 2,
      );
      const counter = members.find(({ assigned }) => assigned.active.includes('1_0'));
      await app.update(counter?.clientId.startsWith(`${id}-a-`) ? 'a' : 'b', { paused: true });
      await follow(id, 'copy.csv', commitAnother);
      await reaches(spare, `${id}-copy`, { [partition]: 1 });
    }
    await reaches(spare, id, { [partition]: 2 });
    await app.stop();
    await produce('unread');

    const output = reset === undefined ? { finished: 1, committed: 1 } : { finished: 1 };
    expect(await outputOf(primary, id, 1)).to.deep.equal(output);
    expect(await outputOf(spare, id, Object.keys(output).length)).to.deep.equal(output);
    const input = await call(spare, 'digest', { topic: app.input, atLeast: 3 });
    expect(input).to.include({ records: 3 });
  }

  before(async function () {
    skipWithoutRelease(this);
    requireKafka(this);
    requireTools(this, 'jq');
    folder = mkdtempSync(join(tmpdir(), 'headgate-mirror-maker-'));
    cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
    [primary, spare] = await Promise.all([startSite(), startSite()]);
    client = startDirectClient(primary.brokers);
    cleanUps.push(() => client.kill());

    const createTopics = (id: string, partitions: number) =>
      call(primary, 'createTopics', {
        topics: { [`${id}-in`]: partitions, [`${id}-out`]: partitions },
      });
    for (const mode of MODES)
      for (const kind of ['migrated', 'upgraded'])
        await createTopics(`${kind}-${mode}`, PARTITIONS);
    for (const { id } of FAILOVERS) {
      await createTopics(id, 1);
      await call(primary, 'produce', { topic: `${id}-in`, count: SHIFT });
      await call(primary, 'deleteRecords', { topic: `${id}-in` });
    }

    const page = readFileSync(join(projectRoot, 'docs/recovery.md'), 'utf8');
    mirrorMaker = await startMirrorMaker(folder, [
      /^```properties\n(.*?)^```$/ms.exec(page)?.[1] ?? expect.fail('The page has no properties'),
      `primary.bootstrap.servers=${primary.brokers}`,
      `spare.bootstrap.servers=${spare.brokers}`,
      'primary->spare.topics=.*-in,.*-out',
    ]);
    cleanUps.push(() => mirrorMaker.kill());

    const released = await startSite(primary.brokers, await releasedMainFile());
    begin('upgrade', upgrade(released));
    for (const mode of MODES) begin(mode, migrate(mode));
    for (const failover of FAILOVERS) begin(failover.id, prepareFailover(failover));
  });

  after(async () => {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  });

  it('follows a running group in each mode from the upgrade of the last release on', () =>
    outcomeOf('upgrade'));

  for (const mode of MODES)
    it(`follows a group through a rolling migration, and a full stop into ${mode} mode`, () =>
      outcomeOf(mode));

  describe('and a failover', () => {
    before(async () => {
      await Promise.allSettled(scenarios.values());
      await mirrorMaker.kill();
    });

    for (const failover of FAILOVERS) {
      it(`skips no input ${failover.way}`, async () => {
        const { id, reset } = failover;
        await outcomeOf(id);
        // These offsets have passed `committed`, even where that record has no output yet.
        expect(await offsetsOf(spare, id)).to.deep.equal({ [`${id}-in-0`]: 2 });
        if (reset !== undefined) await follow(id, reset);
        const app = application(id, spare, failoverOptions(failover));
        await app.start('spare');
        expect(await outputOf(spare, id, 3)).to.deep.equal({
          finished: 1,
          committed: 1,
          unread: 1,
        });
        await app.close('spare');
      });
    }
  });
});
