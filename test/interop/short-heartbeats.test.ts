// The effects of a short heartbeat interval and disconnect timeout, each beside the defaults.

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { SHORT_HEARTBEATS } from '../../bench/availability/case.ts';
import { DirectApplication, withoutLibrary } from '../support/direct/direct-application.ts';
import { hasStandbys, ONE_STANDBY } from '../support/direct/faults.ts';
import type { MeteredGateway } from '../support/direct/metered-gateway.ts';
import { extendedSuite } from '../support/extended.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { defineScenarios, EOS, type Scenario } from './direct/scenarios.ts';
import { useCluster } from './direct/use-cluster.ts';

const COUNTING_MS = 20_000;
/** This lies between the short disconnect timeout and the default one. */
const SLOW_RESTART_MS = 6_000;
/**
 * These errors of Kafka's client can stop a removed thread through the gateway. The application
 * therefore returns REPLACE_THREAD, as docs/failures.md#false-removals advises.
 */
const DEATHS_OF_REMOVED_THREADS = [
  'pollWithoutSubscription',
  'assignmentWithoutSubscription',
  'topologyAfterJoin',
] as const;

async function shorten({ id }: DirectApplication, { bootstrap }: MeteredGateway): Promise<void> {
  const changes = Object.entries(SHORT_HEARTBEATS).flatMap((entry) => ['--set', entry.join('=')]);
  const command = new HeadgateProcess([
    'groups',
    'config',
    id,
    '--bootstrap',
    bootstrap,
    ...changes,
  ]);
  expect(await command.exited, command.err.join('\n')).to.equal(0);
}

async function countHeartbeats({ admin }: MeteredGateway): Promise<number> {
  const total = async () => {
    const text = await (await fetch(`http://${admin}/metrics`)).text();
    const series =
      /^headgate_request_duration_seconds_count\{.*"StreamsGroupHeartbeat".*\} (\d+)/gm;
    return [...text.matchAll(series)].reduce((sum, [, count]) => sum + Number(count), 0);
  };
  const before = await total();
  await sleep(COUNTING_MS);
  return (await total()) - before;
}

const MORE_HEARTBEATS: Scenario = {
  id: 'short-count',
  title: 'sends five times the heartbeats, and needs no restart or rebalance',
  options: EOS,
  flags: ONE_STANDBY,
  async run(app, gateway) {
    await app.run('a', 'b');
    await hasStandbys(app);
    await sleep(COUNTING_MS);
    const { groupEpoch } = await app.settled(2);
    const expectNoLoss = app.watchTasks('a', 'b');
    const usual = await countHeartbeats(gateway);
    await shorten(app, gateway);
    await Promise.all(['a', 'b'].map((name) => gateway.meter.nextHeartbeat(`${app.id}-${name}-`)));
    expect((await countHeartbeats(gateway)) / usual).to.be.within(3.5, 7);
    expect((await app.settled(2)).groupEpoch).to.equal(groupEpoch);
    expectNoLoss();
    await app.expectExactOutput();
  },
};

/** The proxy of instance `b` restarts slowly three times, the second time for both instances. */
function slowProxy(mode: 'gateway' | 'direct'): Scenario {
  return {
    id: `short-proxy-${mode}`,
    title: `removes a live instance whose own proxy restarts slowly, in ${mode} mode`,
    options: EOS,
    flags: ONE_STANDBY,
    excusedDeaths: mode === 'gateway' ? DEATHS_OF_REMOVED_THREADS : [],
    async run(app, gateway) {
      const overrides =
        mode === 'gateway' ? { config: withoutLibrary(gateway.bootstrap), onError: 'thread' } : {};
      const isRemovedByRestart = async (clientIdPrefix: string) => {
        await hasStandbys(app);
        await app.progresses();
        await sleep(COUNTING_MS);
        const { groupEpoch } = await app.settled(2);
        gateway.meter.cutOff(clientIdPrefix);
        await sleep(SLOW_RESTART_MS);
        gateway.meter.restore();
        await gateway.meter.nextHeartbeat(`${app.id}-b-`);
        await app.progresses();
        return (await app.settled(2)).groupEpoch > groupEpoch;
      };
      await app.createTopics();
      await app.feed(4);
      await Promise.all(['a', 'b'].map((name) => app.start(name, overrides)));
      await app.settled(2);
      const byDefault = await isRemovedByRestart(`${app.id}-b`);
      await shorten(app, gateway);
      const together = await isRemovedByRestart(app.id);
      expect(app.events('uncaught'), 'the deaths before the removal').to.deep.equal([]);
      const alone = await isRemovedByRestart(`${app.id}-b`);
      expect({ byDefault, together, alone }).to.deep.equal({
        ...{ byDefault: false, together: false },
        alone: true,
      });
      await app.expectExactOutput();
    },
  };
}

const LATE_TOPIC: Scenario = {
  id: 'short-topic',
  title: 'stops an application whose source topic is created 3 s after its join',
  options: {},
  async run(patient, gateway) {
    const hasty = new DirectApplication('short-hasty', patient.cluster, gateway, {});
    await shorten(hasty, gateway);
    const startEarly = async (app: DirectApplication) => {
      await app.start('a');
      await app.group('a member', ({ members }) => members.length === 1);
      await sleep(3_000);
      await app.createTopics();
      await app.feed(4);
    };
    try {
      await Promise.all([patient, hasty].map(startEarly));
      await patient.progresses();
      expect(JSON.stringify(hasty.events('uncaught'))).to.include('MissingSourceTopicException');
    } finally {
      await hasty.stop();
    }
  },
};

const EARLIER_HOLD: Scenario = {
  id: 'short-hold',
  title: 'stops a member without an identity after 4 s instead of 8 s',
  options: {},
  flags: ['--set', 'gateway.direct.commits.enable=false'],
  async run(app, gateway) {
    const writesAfter = async (...silencesMs: readonly number[]) => {
      await app.progresses();
      for (const _ of [1, 2]) await gateway.meter.nextHeartbeat(`${app.id}-a-`);
      gateway.signal('SIGSTOP');
      const frozenAtMs = Date.now();
      await sleep(12_000);
      const gaps = await Promise.all(silencesMs.map((ms) => app.gaps(frozenAtMs + ms)));
      gateway.signal('SIGCONT');
      return gaps.map((partitions) => partitions.some(({ records }) => records > 0));
    };
    // A regular commit would block the thread before the early one does.
    await app.createTopics();
    await app.feed(4);
    await app.start('a', { config: { 'commit.interval.ms': 600_000 } });
    await app.settled(1);
    expect(await writesAfter(6_000, 10_000)).to.deep.equal([true, false]);
    await shorten(app, gateway);
    expect(await writesAfter(2_000, 6_000)).to.deep.equal([true, false]);
    await app.expectExactOutput();
  },
};

extendedSuite('a heartbeat interval of 1 s and a disconnect timeout of 3 s, on Kafka 4.4', () => {
  const cluster = useCluster('4.4.0', '4.4.0');
  defineScenarios(
    [MORE_HEARTBEATS, slowProxy('gateway'), slowProxy('direct'), LATE_TOPIC, EARLIER_HOLD],
    () => cluster(),
  );
});
