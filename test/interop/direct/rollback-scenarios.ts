/** Scenarios in which a canary is aborted, and the group returns to the topology of the old instances. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { MemberView } from '../../../src/admin/views.ts';
import type { DirectApplication, Options } from '../../support/direct/direct-application.ts';
import type { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { WireClient } from '../../support/server/wire-client.ts';
import { waitFor } from '../../support/wait-for.ts';
import { FIRST, Rollout, TASKS, THREADS, type Version, WAIT } from './rollout.ts';
import type { Scenario } from './scenarios.ts';
import { AT_LEAST_ONCE, EXACT, STANDBYS } from './topology-scenarios.ts';

/** A return that is due and possible happens at the next heartbeat. */
const TWO_HEARTBEATS_MS = 11_000;
/** Ten commits a second by each of twenty threads would starve the broker on two cores. */
const FEWER_COMMITS = { 'commit.interval.ms': 1_000 };
const IN_MEMORY = {
  'dsl.store.suppliers.class':
    'org.apache.kafka.streams.state.BuiltInDslStoreSuppliers$InMemoryDslStoreSuppliers',
};

/** The edits are those of `DslCatalogue.java`. The edit "store" adds the store "audit". */
const edited = (epoch: number, ...edits: string[]): Version => ({ epoch, options: { edits } });
const killable = (version: Version): Version => ({ ...version, isKillable: true });
const CANARY = edited(1, 'store');

type Rig = {
  readonly app: DirectApplication;
  readonly gateway: MeteredGateway;
  readonly rollout: Rollout;
};
type Setup = Pick<Scenario, 'id' | 'title' | 'options' | 'flags'> & {
  readonly isStatic?: boolean;
  readonly isInMemory?: boolean;
  /** By default, there is one task for each thread of three instances. */
  readonly tasks?: number;
};

function rollback(setup: Setup, run: (rig: Rig) => Promise<void>): Scenario {
  const { isStatic = false, isInMemory = false, tasks = 3 * THREADS } = setup;
  const config = { ...setup.options.config, ...FEWER_COMMITS, ...(isInMemory && IN_MEMORY) };
  const options: Options = { ...setup.options, shape: 'dsl', tasks, config };
  return {
    ...setup,
    options,
    async run(app, gateway) {
      const rollout = new Rollout(app, gateway, { isStatic, options });
      await run({ app, gateway, rollout }).finally(() => rollout.stop());
    },
  };
}

async function membersOf({ app }: Rig): Promise<readonly MemberView[]> {
  return (await app.group('its state', () => true)).members;
}

/** Waits until an instance processes the first input. */
async function processes({ app, rollout }: Rig, name: string): Promise<void> {
  const { client } = rollout.hostOf(name).cluster;
  const count = async () => Number(await client.call('processed', { name: `${app.id}-${name}` }));
  const before = await count();
  await waitFor(`${app.id}-${name} to process`, async () => (await count()) > before, WAIT);
}

async function startCanary(rig: Rig, version = CANARY, name?: string): Promise<string> {
  const canary = await rig.rollout.join(version, name);
  await processes(rig, canary);
  return canary;
}

async function restartHeadgate({ gateway }: Rig, meanwhile?: () => Promise<void>): Promise<void> {
  await gateway.kill();
  await meanwhile?.();
  await gateway.start();
}

async function expectFenced({ rollout }: Rig, version: Version, epoch: number): Promise<void> {
  expect(await rollout.failureOf(version))
    .to.include(`the group is already at topology epoch ${epoch}`)
    .and.include('stop every instance with a higher epoch');
}

async function expectNoReturn({ app }: Rig, epoch: number): Promise<void> {
  await sleep(TWO_HEARTBEATS_MS);
  expect((await app.group('its state', () => true)).topology).to.include({ epoch });
}

/** Waits until StreamsGroupDescribe has a description with exactly these stores. */
async function describesStores({ app, gateway }: Rig, ...stores: string[]): Promise<void> {
  const client = await WireClient.connect(Number(gateway.bootstrap.split(':')[1]));
  const request = { groupIds: [app.id], includeTopologyDescription: true };
  let text = '';
  const poll = async () => {
    const { groups } = await client.call('StreamsGroupDescribe', 1, request);
    text = JSON.stringify(groups[0]?.topologyDescription ?? null);
    return ['counts', 'audit', 'second'].every(
      (store) => text.includes(`"${store}"`) === stores.includes(store),
    );
  };
  const wait = { ...WAIT, details: () => text };
  await waitFor(`the stores ${stores} in ${app.id}`, poll, wait).finally(() => client.destroy());
}

/** What an old instance must be able to do afterwards. Only `i1` needs to be killable. */
const ROUTINES = {
  async restart({ rollout }: Rig) {
    await rollout.close('i2');
    await rollout.join(FIRST, 'i2');
  },
  async crash({ rollout }: Rig) {
    await rollout.kill('i1');
    await rollout.join(FIRST, 'i1');
  },
  async drain({ rollout }: Rig) {
    await rollout.retire('i2');
    await rollout.join(FIRST, 'i2');
  },
  /** REPLACE_THREAD calls `addStreamThread`. The provoked failures are reported under another id. */
  async thread(rig: Rig) {
    const { app, rollout } = rig;
    const applicationId = `${app.id}-poisoned`;
    const { lines } = app.cluster.client;
    const failures = () => lines.filter((line) => line.applicationId === applicationId);
    const known = new Set((await membersOf(rig)).map(({ memberId }) => memberId));
    await app.update('i2', { onError: 'thread', poison: 'v', applicationId });
    await app.cluster.client.waitFor('a failed thread', () => failures().length > 0);
    await app.update('i2', { poison: null });
    await app.group('a new thread', ({ members }) =>
      rollout.membersOf('i2', members).some(({ memberId }) => !known.has(memberId)),
    );
    await rollout.settled();
    await app.update('i2', { onError: null, applicationId: app.id });
    for (const failure of failures()) expect(JSON.stringify(failure)).to.include('Poisoned record');
  },
};

/** Runs every routine. The first does not wait for the return. */
async function runRoutines(rig: Rig, first: keyof typeof ROUTINES): Promise<void> {
  for (const routine of new Set([ROUTINES[first], ...Object.values(ROUTINES)])) {
    await routine(rig);
    await rig.rollout.hasEpoch(0);
    await rig.rollout.settled();
  }
  await describesStores(rig, 'counts');
}

/** Ends the input, and returns its number of records, also by key. */
async function endInput({ app }: Rig) {
  await app.feed(0);
  await sleep(1_000);
  const { client } = app.cluster;
  const ends = (await client.call('endOffsets', { topic: app.input })) as number[];
  const atLeast = ends.reduce((sum, end) => sum + end);
  const input = await client.call('digest', { topic: app.input, atLeast, timeoutMs: 100_000 });
  expect(input).to.include({ records: atLeast });
  return input as Awaited<ReturnType<DirectApplication['digest']>>;
}

/** Under at-least-once, a crash may count a record twice, but none may be missing. */
async function expectNoLoss(rig: Rig): Promise<void> {
  const input = await endInput(rig);
  let short: string[] = [];
  const poll = async () => {
    const { keys } = await rig.app.digest(input.records);
    short = Object.entries(input.keys)
      .filter(([key, { n }]) => Number(keys[key]?.last ?? 0) < n)
      .map(([key]) => key);
    return short.length === 0;
  };
  await waitFor(`every count of ${rig.app.id}`, poll, { ...WAIT, details: () => `${short}` });
}

export const ABORTED_CANARY = rollback(
  {
    id: 'rollback',
    title: 'returns to the old topology when a canary leaves, so that an old instance can restart',
    options: EXACT,
  },
  async (rig) => {
    const { app, rollout } = rig;
    await rollout.begin();
    const canary = await startCanary(rig);
    await describesStores(rig, 'counts', 'audit');
    await rollout.close(canary);
    await ROUTINES.restart(rig);
    await rollout.hasEpoch(0);
    await describesStores(rig, 'counts');
    await app.expectExactOutput();
  },
);

const LEAVES = rollback(
  {
    id: 'canary-leaves',
    title: 'lets old instances carry on after a canary has left, and accepts a fix with epoch 2',
    options: EXACT,
    flags: STANDBYS,
  },
  async (rig) => {
    const { app, rollout } = rig;
    await rollout.begin(killable(FIRST));
    const canary = await startCanary(rig);
    await expectFenced(rig, FIRST, 1);
    await rollout.close(canary);
    await runRoutines(rig, 'drain');
    await restartHeadgate(rig);
    expect(await rollout.failureOf(edited(3, 'store'))).to.include('expected 0 to 2');
    await startCanary(rig, edited(2, 'store'), canary);
    await describesStores(rig, 'counts', 'audit');
    await app.expectExactOutput();
  },
);

const CRASHES = rollback(
  {
    id: 'canary-crashes',
    title:
      'makes an old instance wait for the end of a crashed canary, and accepts a fix with epoch 1',
    options: AT_LEAST_ONCE,
    isInMemory: true,
  },
  async (rig) => {
    const { app, gateway, rollout } = rig;
    await rollout.begin(killable(FIRST));
    const canary = await startCanary(rig, killable(CANARY));
    await rollout.kill(canary);
    // Without standbys, the canary stays in the group for a whole session.
    const successor = await rollout.start(FIRST);
    const hasAsked = () =>
      gateway.meter
        .traffic(`${app.id}-${successor}-`)
        .some(({ apis }) => apis.includes('StreamsGroupHeartbeat'));
    await app.cluster.client.waitFor('the first join', hasAsked);
    await sleep(2_000);
    const members = await membersOf(rig);
    expect(rollout.membersOf(canary, members)).to.have.length(THREADS);
    expect(rollout.membersOf(successor, members)).to.deep.equal([]);
    await rollout.joined(successor, FIRST);
    await rollout.close(successor);
    await runRoutines(rig, 'crash');
    await rollout.createSecondTopics();
    await rollout.join(edited(1, 'appended'));
    await rollout.expectSecondOutput();
    await describesStores(rig, 'counts', 'second');
    await expectNoLoss(rig);
  },
);

/** The canary takes the place of `i2`, and so its instance id and its state directory. */
function replaced(setup: Omit<Setup, 'title'>, restartsHeadgate: boolean): Scenario {
  const title = `replaces a static canary with the old version after a close and after a crash${restartsHeadgate ? ', across restarts of Headgate' : ''}`;
  return rollback({ ...setup, title, isStatic: true, tasks: TASKS }, async (rig) => {
    const { app, rollout } = rig;
    await rollout.begin(killable(FIRST));
    await rollout.close('i2');
    await startCanary(rig, CANARY, 'i2');
    await rollout.close('i2');
    if (restartsHeadgate) await restartHeadgate(rig);
    await expectNoReturn(rig, 1);
    const away = rollout.membersOf('i2', await membersOf(rig));
    expect(away.map(({ memberEpoch }) => memberEpoch)).to.deep.equal([-2, -2]);
    await rollout.join(FIRST, 'i2');
    await rollout.hasEpoch(0);
    await processes(rig, 'i2');

    await rollout.close('i2');
    await startCanary(rig, killable(CANARY), 'i2');
    if (restartsHeadgate) await restartHeadgate(rig, () => rollout.kill('i2'));
    else await rollout.kill('i2');
    await rollout.join(FIRST, 'i2');
    await runRoutines(rig, restartsHeadgate ? 'restart' : 'crash');
    await (setup.options === EXACT ? app.expectExactOutput() : expectNoLoss(rig));
  });
}

const THREE_EPOCHS = rollback(
  {
    id: 'three-epochs',
    title: 'returns through three epochs, across restarts of Headgate',
    options: EXACT,
    flags: STANDBYS,
  },
  async (rig) => {
    const { app, rollout } = rig;
    await rollout.begin(killable(FIRST));
    await rollout.createSecondTopics();
    const first = await startCanary(rig);
    const second = await rollout.join(killable(edited(2, 'store', 'appended')));
    await rollout.expectSecondOutput();
    await expectFenced(rig, CANARY, 2);
    await restartHeadgate(rig);
    await rollout.settled();
    await rollout.kill(second);
    await rollout.hasEpoch(1);
    await describesStores(rig, 'counts', 'audit');
    await expectFenced(rig, FIRST, 1);
    await restartHeadgate(rig);
    await rollout.settled();
    await rollout.close(first);
    await runRoutines(rig, 'thread');
    await app.expectExactOutput();
  },
);

const TEN_RESTARTS = rollback(
  {
    id: 'ten-restarts',
    title: 'keeps the output exact while a canary restarts ten times',
    options: EXACT,
  },
  async (rig) => {
    const { app, rollout } = rig;
    await rollout.begin();
    const canary = await startCanary(rig);
    for (let restart = 0; restart < 10; restart++) {
      await rollout.close(canary);
      // The other restarts race with the return.
      if (restart % 2 === 0) await rollout.hasEpoch(0);
      await rollout.join(CANARY, canary);
      if (restart % 3 === 0) await processes(rig, canary);
    }
    await app.expectExactOutput();
  },
);

const WITHDRAWN_REPARTITION = rollback(
  {
    id: 'withdrawn',
    title: 'keeps the records of a withdrawn repartition topic until that version runs again',
    options: EXACT,
    flags: STANDBYS,
    tasks: TASKS,
  },
  async (rig) => {
    const { app, rollout } = rig;
    const joining = edited(1, 'table-join');
    await rollout.begin();
    await rollout.createSecondTopics();
    // This canary commits only when it gives up tasks, so it cannot read what it wrote last.
    const config = { 'commit.interval.ms': 600_000, 'producer.transaction.timeout.ms': 900_000 };
    const canary = await rollout.join({ epoch: 1, options: { ...joining.options, config } });
    await rollout.drain(['i1', 'i2']);
    await processes(rig, canary);
    await rollout.close(canary);
    await rollout.drain(['i1', 'i2'], 'undrain');
    await ROUTINES.restart(rig);
    await rollout.hasEpoch(0);
    await rollout.settled();

    const input = await endInput(rig);
    const { client } = app.cluster;
    const hasNoLag = async () => {
      const offsets = (await client.call('offsets', { group: app.id, kind: 'consumer' })) as object;
      const consumed = Object.entries(offsets).filter(([key]) => key.startsWith(`${app.input}-`));
      return consumed.reduce((sum, [, offset]) => sum + offset, 0) === input.records;
    };
    await waitFor(`the end of ${app.input}`, hasNoLag, WAIT);
    const waiting = (await app.gaps(0)).reduce(
      (rest, { records }) => rest - records,
      input.records,
    );
    console.log(`      ${waiting} of ${input.records} records wait in the repartition topic`);
    expect(waiting).to.be.within(1, input.records - 1);

    await rollout.join(joining, canary);
    // The waiting counts arrive after later ones, so only their number can be compared.
    const countsOf = ({ keys }: typeof input) =>
      Object.entries(keys).map(([key, { n }]) => [key, n]);
    expect(countsOf(await app.digest(input.records))).to.deep.equal(countsOf(input));
  },
);

const DELETED_TOPIC = rollback(
  {
    id: 'deleted',
    title: 'does not return while a topic of the old version is deleted',
    options: AT_LEAST_ONCE,
  },
  async (rig) => {
    const { app, rollout } = rig;
    const { client } = app.cluster;
    const old = edited(0, 'appended-copy');
    await rollout.createSecondTopics();
    await rollout.begin(old, old);
    const canary = await startCanary(rig, edited(1));
    await rollout.settled();
    await client.call('deleteTopics', { topics: [rollout.secondInput] });
    await sleep(TWO_HEARTBEATS_MS);
    await rollout.close(canary);
    await expectNoReturn(rig, 1);
    await restartHeadgate(rig);
    await expectNoReturn(rig, 1);
    await rollout.settled();
    await client.call('createTopics', { topics: { [rollout.secondInput]: TASKS } });
    await rollout.hasEpoch(0);
    await rollout.settled();
    await app.expectExactOutput();
  },
);

export const ROLLBACKS_ON_4_4: readonly Scenario[] = [
  LEAVES,
  replaced({ id: 'replaced-alos', options: AT_LEAST_ONCE, flags: STANDBYS }, true),
  TEN_RESTARTS,
  WITHDRAWN_REPARTITION,
];

export const ROLLBACKS_ON_3_9: readonly Scenario[] = [
  CRASHES,
  replaced({ id: 'replaced-eos', options: EXACT, isInMemory: true }, false),
  THREE_EPOCHS,
  DELETED_TOPIC,
];
