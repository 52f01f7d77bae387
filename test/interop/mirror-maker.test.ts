/** Follows "Another cluster" of docs/recovery.md with the real MirrorMaker 2 between two brokers. */

import { join } from 'node:path';
import { expect } from 'chai';
import {
  DirectApplication,
  EXACTLY_ONCE,
  type Options,
  PARTITIONS,
  SLOW_FEED,
  withoutLibrary,
} from '../support/direct/direct-application.ts';
import { extendedSuite } from '../support/extended.ts';
import { requireKafka, requireTools } from '../support/prerequisites.ts';
import { waitFor } from '../support/wait-for.ts';
import { followRecovery } from './another-cluster-steps.ts';
import type { Site } from './lost-state/site.ts';
import { EACH_ONCE, MirroredClusters, WAIT } from './mirrored-clusters.ts';

const MODES = ['gateway', 'direct'] as const;
const INSTANCES = ['a', 'b'];
/** An application with a `reset` has a backlog in its repartition topic, and runs that block of the page. */
const FAILOVERS: readonly Failover[] = [
  { id: 'plain', way: "with MirrorMaker's offsets, once they are confirmed after a refusal" },
  { id: 'copied', way: 'from the delayed copy, with a backlog', reset: 'translated.csv' },
  { id: 'timed', way: 'by time, with a backlog', reset: '--by-duration' },
];

type Mode = (typeof MODES)[number];
type Failover = { readonly id: string; readonly way: string; readonly reset?: string };
type ByName<T> = Readonly<Record<string, T>>;

extendedSuite('MirrorMaker 2 between two clusters', function () {
  this.timeout(600_000);
  const cleanUps = new AsyncDisposableStack();
  /** The scenarios mostly wait, so they all start at once, and each test awaits its own. */
  const scenarios = new Map<string, Promise<unknown>>();
  let folder: string;
  let clusters: MirroredClusters;
  let primary: Site;
  let spare: Site;

  function begin(name: string, scenario: Promise<unknown>): void {
    scenarios.set(name, scenario);
    // The scenario's test reports a failure.
    scenario.catch(() => {});
  }

  const outcomeOf = (name: string) => scenarios.get(name) ?? expect.fail(`No scenario ${name}`);

  const consumerGroups = () =>
    clusters.call<ByName<{ state: string }>>(primary, 'groups', { consumers: true });

  const application = (id: string, { cluster, coordinator }: Site, options: Options) =>
    new DirectApplication(id, cluster, coordinator, options);

  const settingsOf = (mode: Mode, { coordinator }: Site) =>
    mode === 'direct'
      ? EXACTLY_ONCE
      : { ...withoutLibrary(coordinator.bootstrap), 'commit.interval.ms': 1_000 };

  /** Waits until the group's offsets on the spare cluster have passed all input up to now. */
  async function isFollowed({ id, input }: DirectApplication): Promise<void> {
    const ends = await clusters.call<number[]>(primary, 'endOffsets', { topic: input });
    await clusters.reaches(
      spare,
      id,
      Object.fromEntries(ends.map((end, n) => [`${input}-${n}`, end + 1])),
    );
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

  async function follow(id: string, text: string, meanwhile?: () => Promise<void>): Promise<void> {
    const names = {
      'primary:9092': primary.coordinator.bootstrap,
      'spare:9092': spare.coordinator.bootstrap,
      orders: id,
    };
    const { code, output } = await followRecovery(folder, text, names, meanwhile);
    expect(code, output).to.equal(0);
  }

  const failoverOptions = ({ reset }: Failover) => ({
    shape: reset === undefined ? 'keyed' : 'count',
    config: EXACTLY_ONCE,
  });

  /** With a backlog, the record `committed` waits in the repartition topic. */
  async function prepareFailover(failover: Failover): Promise<void> {
    const { id, reset } = failover;
    const app = application(id, primary, failoverOptions(failover));
    const partition = `${app.input}-0`;
    const commitAnother = () => clusters.commitAnother(app);
    await clusters.finishOne(app, INSTANCES);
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
      await clusters.reaches(spare, `${id}-copy`, { [partition]: 1 });
    }
    await clusters.reaches(spare, id, { [partition]: 2 });
    const output = reset === undefined ? { finished: 1, committed: 1 } : { finished: 1 };
    await clusters.leaveUnread(app, output);
  }

  /** MirrorMaker copies the metadata of the application's commits, but not its changelogs. */
  async function confirmAfterRefusal(app: DirectApplication): Promise<void> {
    const { id } = app;
    await app.start('refused');
    const { error } = await waitFor('the refusal', () => app.events('uncaught')[0], WAIT);
    await app.close('refused');
    const flags = '--all-topics --to-current --execute';
    expect(error).to.contain(`none of its changelogs exists (${id}-counts-changelog)`);
    expect(error).to.contain(`"headgate groups reset-offsets ${id} ${flags}"`);
    const topics = await clusters.call(spare, 'topics', { prefix: `${id}-` });
    expect(topics).to.have.all.keys(app.input, app.output);

    const offsets = await clusters.offsetsOf(spare, id);
    await follow(id, `orders ${flags}`);
    expect(await clusters.offsetsOf(spare, id)).to.deep.equal(offsets);
  }

  before(async function () {
    requireKafka(this);
    requireTools(this, 'jq');
    clusters = await MirroredClusters.start(cleanUps);
    ({ primary, spare } = clusters);
    folder = primary.cluster.folder;
    for (const mode of MODES) await clusters.createTopics(`migrated-${mode}`, PARTITIONS);
    for (const { id } of FAILOVERS) await clusters.createShiftedTopics(id);
    await clusters.startMirrorMaker();

    for (const mode of MODES) begin(mode, migrate(mode));
    for (const failover of FAILOVERS) begin(failover.id, prepareFailover(failover));
  });

  after(() => cleanUps.disposeAsync());

  for (const mode of MODES)
    it(`follows a group through a rolling migration, and a full stop into ${mode} mode`, () =>
      outcomeOf(mode));

  describe('and a failover', () => {
    before(async () => {
      await Promise.allSettled(scenarios.values());
      await clusters.stopMirrorMaker();
    });

    for (const failover of FAILOVERS) {
      it(`skips no input ${failover.way}`, async () => {
        const { id, reset } = failover;
        await outcomeOf(id);
        // These offsets have passed `committed`, even where that record has no output yet.
        expect(await clusters.offsetsOf(spare, id)).to.deep.equal({ [`${id}-in-0`]: 2 });
        const app = application(id, spare, failoverOptions(failover));
        await (reset === undefined ? confirmAfterRefusal(app) : follow(id, reset));
        expect(await clusters.failOver(app)).to.deep.equal(EACH_ONCE);
      });
    }
  });
});
