/** Scenarios in which an application in direct mode changes its topology or its partition count. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { TopologyVersionsResponse } from '../../../src/admin/topology-routes.ts';
import {
  type DirectApplication,
  type Options,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import { waitFor } from '../../support/wait-for.ts';
import { type Change, FIRST, Rollout, TASKS, THREADS, WAIT } from './rollout.ts';
import { EOS, type Scenario } from './scenarios.ts';

export const STANDBYS = ['--set', 'group.streams.num.standby.replicas=1'];
const SIZE = { threads: THREADS, tasks: TASKS };
export const EXACT: Options = { ...EOS, ...SIZE };
export const AT_LEAST_ONCE: Options = { ...SIZE, config: { 'commit.interval.ms': 1_000 } };
const KEYS = Array.from({ length: 50 }, (_, index) => `k${index}`);

/** Returns a check that the group has not rebalanced since this call, and still processes. */
export async function watchGroup(
  app: DirectApplication,
  { names }: Rollout,
): Promise<() => Promise<void>> {
  const { groupEpoch, members } = await app.settled(THREADS * names.length);
  const expectTasksKept = app.watchTasks(...names);
  return async () => {
    await app.progresses();
    expect(await app.settled(members.length)).to.include({ groupEpoch });
    expectTasksKept();
  };
}

export const GUARDED_UPDATE: Scenario = {
  id: 'update',
  title: 'rejects a renumbered topology, delays one that lacks a topic, and rolls that one out',
  options: EXACT,
  flags: STANDBYS,
  async run(app, gateway) {
    const rollout = new Rollout(app, gateway);
    await rollout.begin();
    const expectUndisturbed = await watchGroup(app, rollout);
    expect(await rollout.failureOf({ epoch: 1, change: 'prepended' })).to.match(
      /update-in\W+ passes from subtopology \W+0\W+ to \W+1.*declare new parts last/,
    );
    await rollout.start({ epoch: 1, change: 'appended' });
    await rollout.diagnoses('topologyUpdateWaiting', /source topics are missing: update-in2/);
    await expectUndisturbed();
    await rollout.createSecondTopics();
    await rollout.expectSecondOutput();
    await Promise.all(['i1', 'i2'].map((name) => rollout.retire(name)));
    await app.expectExactOutput();
  },
};

/** Expects that every instance names a host for each key, and that this host has its count. */
async function expectQueries(app: DirectApplication, { names }: Rollout): Promise<void> {
  type Answer = { activeHost: string | null; value: string | null };
  const query = (name: string, key: string) =>
    app.cluster.client.call('queryApp', { name: `${app.id}-${name}`, key }) as Promise<Answer>;
  let missed = '';
  const findsAll = async () => {
    for (const key of KEYS) {
      for (const name of names) {
        const owner = `i${(await query(name, key)).activeHost?.split(':')[1]}`;
        missed = `${name} looks for ${key} on ${owner}`;
        if (!names.includes(owner) || (await query(owner, key)).value === null) return undefined;
      }
    }
    return true;
  };
  await waitFor('every key', findsAll, { ...WAIT, details: () => missed });
}

function rollsOut(change: Change, isStatic: boolean, options: Options): Scenario {
  const guarantee = options === EXACT ? 'exactly-once' : 'at-least-once';
  return {
    id: `${change}-${isStatic ? 'static' : 'drained'}`,
    title: `undoes the change "${change}" halfway and then rolls it out, with ${isStatic ? 'static members' : 'drains'} and ${guarantee}`,
    options,
    flags: STANDBYS,
    async run(app, gateway) {
      const rollout = new Rollout(app, gateway, { isStatic });
      await rollout.begin();
      await rollout.createSecondTopics();
      await rollout.replaceOldest({ epoch: 1, change });
      await waitForResponse<TopologyVersionsResponse>(
        'both descriptions',
        rollout.url('topology/versions'),
        ({ versions }) =>
          [0, 1].every((epoch) => versions.some(({ topologyEpoch }) => topologyEpoch === epoch)),
      );
      // The instance of the first version goes last, so the undo runs beside two stale topologies.
      rollout.names.reverse();
      await rollout.replaceOldest({ epoch: 2 });
      for (const _ of [0, 1]) await rollout.replaceOldest({ epoch: 3, change });
      if (change !== 'store') await rollout.expectSecondOutput();
      await app.expectExactOutput();
    },
  };
}

export const ROLLOUTS: readonly Scenario[] = [
  rollsOut('appended', false, EXACT),
  rollsOut('appended', true, AT_LEAST_ONCE),
  rollsOut('input', false, AT_LEAST_ONCE),
  rollsOut('input', true, EXACT),
  rollsOut('store', false, EXACT),
  rollsOut('store', true, EXACT),
];

const RENAMED: Scenario = {
  id: 'renamed',
  title: 'stops only the instance that renames a repartition topic, with or without the next epoch',
  options: { ...AT_LEAST_ONCE, shape: 'count' },
  flags: STANDBYS,
  async run(app, gateway) {
    const rollout = new Rollout(app, gateway);
    await rollout.begin();
    const expectUndisturbed = await watchGroup(app, rollout);
    const options = { shape: 'count', regroup: 'other' };
    expect(await rollout.failureOf({ epoch: 1, options })).to.match(
      /Cannot update the topology to epoch 1 .*drops a repartition topic.*Keep that topic/,
    );
    expect(await rollout.failureOf({ epoch: 0, options })).to.match(
      /No topology epoch makes that change safe.*drops a repartition topic/,
    );
    await expectUndisturbed();
    await app.expectExactOutput();
  },
};

const MISSING_SOURCE: Scenario = {
  id: 'missing',
  title:
    'admits a waiting instance after a restart of Headgate, and answers queries on both versions',
  options: AT_LEAST_ONCE,
  flags: STANDBYS,
  async run(app, gateway) {
    const rollout = new Rollout(app, gateway);
    await rollout.begin();
    await app.borrows(...rollout.names);
    const expectUndisturbed = await watchGroup(app, rollout);
    await rollout.start({ epoch: 1, change: 'appended' });
    await rollout.diagnoses('topologyUpdateWaiting', /missing-in2/);
    await gateway.kill();
    await gateway.start();
    await rollout.diagnoses('topologyUpdateWaiting', /missing-in2/);
    await expectUndisturbed();
    await rollout.createSecondTopics();
    await rollout.expectSecondOutput();
    await rollout.retire('i1');
    await rollout.settled();
    await expectQueries(app, rollout);

    await rollout.close('i3');
    await rollout.hasEpoch(0);
    await expectQueries(app, rollout);
    await rollout.start({ epoch: 2 });
    await rollout.settled();
    await app.expectExactOutput();
  },
};

const BACK_TO_ZERO: Scenario = {
  id: 'zero',
  title: 'starts topology epoch 0 in both modes once an updated group is empty',
  options: EXACT,
  flags: STANDBYS,
  async run(app, gateway) {
    const rollout = new Rollout(app, gateway);
    await rollout.begin();
    await rollout.createSecondTopics();
    for (const config of [{}, withoutLibrary(gateway.bootstrap)]) {
      await rollout.start({ epoch: 1, change: 'appended' });
      await rollout.settled();
      expect(await rollout.failureOf(FIRST)).to.include(
        'deploy the old code with topology.epoch=2',
      );
      await Promise.all([...rollout.names].map((name) => rollout.close(name)));
      await app.group('an empty group', ({ state }) => state === 'Empty');
      await rollout.start({ epoch: 0, options: { config } });
      await rollout.settled();
    }
    await app.expectExactOutput();
  },
};

const ALL_LEFT: Scenario = {
  id: 'left',
  title: 'accepts a renumbered topology once all static members have left temporarily',
  options: EXACT,
  flags: STANDBYS,
  async run(app, gateway) {
    const rollout = new Rollout(app, gateway, { isStatic: true });
    await rollout.begin();
    await rollout.createSecondTopics();
    const names = [...rollout.names];
    await Promise.all(names.map((name) => rollout.close(name)));
    await app.group(
      'the leaves',
      ({ members }) => members.length > 0 && members.every(({ memberEpoch }) => memberEpoch < 0),
    );
    for (const name of names) {
      // The state directory names its tasks by subtopology id, so the new version needs an empty one.
      const stateDir = `${app.cluster.folder}/${app.id}-${name}`;
      await rollout.start({ epoch: 1, change: 'prepended', options: { stateDir } }, name);
    }
    await rollout.expectSecondOutput();
    await app.expectExactOutput();
  },
};

const GROWN = TASKS + 2;

async function grow({ cluster }: DirectApplication, ...topics: string[]): Promise<void> {
  for (const topic of topics) await cluster.client.call('addPartitions', { topic, count: GROWN });
}

/** Writes one record with the key `k0` to the last partition. */
async function produceToNewPartition({ cluster, input }: DirectApplication): Promise<void> {
  const record = { key: 'k0', value: 'v', partition: GROWN - 1, now: true };
  await cluster.client.call('produce', { topic: input, count: 1, ...record });
}

const STATELESS_GROWS: Scenario = {
  id: 'wider',
  title: 'adds tasks to a running stateless application whose input gains partitions',
  options: { ...EXACT, shape: 'stateless' },
  async run(app, gateway) {
    const rollout = new Rollout(app, gateway);
    await rollout.begin();
    await grow(app, app.input);
    await produceToNewPartition(app);
    await app.group(
      'the new tasks',
      ({ members }) => members.flatMap(({ assigned }) => assigned.active).length === GROWN,
    );
    await app.feed(0);
    await sleep(1_000);
    const ends = (await app.cluster.client.call('endOffsets', { topic: app.input })) as number[];
    const inputs = ends.reduce((sum, end) => sum + end);
    expect(await app.digest(inputs)).to.include({ records: inputs });
  },
};

const STATEFUL_GROWS: Scenario = {
  id: 'wider-state',
  title:
    'stops a stateful application whose input gains partitions, until its changelog has them too',
  options: AT_LEAST_ONCE,
  async run(app, gateway) {
    const rollout = new Rollout(app, gateway);
    await app.createTopics();
    await app.feed(TASKS);
    const failure = rollout.failureOf(FIRST);
    await app.settled(THREADS);
    await app.progresses();
    await grow(app, app.input);
    expect(await failure).to.include(`has ${TASKS} partitions, expected ${GROWN}`);
    await grow(app, `${app.id}-counts-changelog`);
    await rollout.start(FIRST);
    await rollout.settled();
    await app.feed(0);
    await produceToNewPartition(app);
    // The count of the key that has moved starts again.
    const hasRestarted = async () => (await app.digest()).keys['k0']?.last === '1' || undefined;
    await waitFor('the count of the moved key', hasRestarted, WAIT);
  },
};

export const OTHER_UPDATES: readonly Scenario[] = [
  RENAMED,
  MISSING_SOURCE,
  BACK_TO_ZERO,
  ALL_LEFT,
  STATELESS_GROWS,
  STATEFUL_GROWS,
];
