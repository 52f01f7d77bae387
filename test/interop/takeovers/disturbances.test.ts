import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { type Cluster, SLOW_FEED } from '../../support/direct/direct-application.ts';
import { extendedSuite } from '../../support/extended.ts';
import { INSTANCE_HOSTS } from '../../support/ha/instance-set.ts';
import { KafkaTools } from '../../support/kafka/kafka-tools.ts';
import { requireKafka, requireTools } from '../../support/prerequisites.ts';
import { EOS } from '../direct/scenarios.ts';
import { Site } from './site.ts';
import {
  type GroupKind,
  inEach,
  prepareTakeovers,
  TAKEOVER_TIMEOUT_MS,
  WatchedGroup,
  withoutRemoval,
} from './watched-group.ts';

/** A request quota throttles for at most one window, which here exceeds the takeover timeout. */
const BROKER_SETTINGS = { 'quota.window.size.seconds': 6 };
const AT_LEAST_ONCE = { config: { 'commit.interval.ms': 1_000 } };
const STATELESS = {
  name: 'stateless',
  lacksStandbys: true,
  options: { ...AT_LEAST_ONCE, shape: 'stateless' },
} as const;
const KINDS: readonly GroupKind[] = (
  [
    { mode: 'gateway', name: 'alos', isStatic: true, options: AT_LEAST_ONCE },
    { mode: 'gateway', name: 'eos', isStatic: false, options: EOS },
    { mode: 'direct', name: 'alos', isStatic: false, options: AT_LEAST_ONCE },
    { mode: 'direct', name: 'eos', isStatic: true, options: EOS },
    { mode: 'gateway', name: 'large', isStatic: false, lacksStandbys: true, options: EOS },
    { mode: 'gateway', isStatic: false, ...STATELESS },
    { mode: 'direct', isStatic: true, ...STATELESS },
  ] as const
).map((kind) => ({ ...kind, survivors: ['b', 'c'], options: { ...kind.options, ...SLOW_FEED } }));

/** The changelogs are evidence only for an instance that has reached the cluster for this long. */
const SESSION_TIMEOUT_MS = 45_000;
const CUT_OFF_MS = 15_000;
const LATE_RETURN_MS = 7_000;
const HELD_COMMIT_MS = 9_000;
const BALANCER_DOWN_MS = 5_000;
/** HAProxy closes the connections of a frozen instance after about 8 s. */
const FROZEN_INSTANCE_MS = 10_000;
const RELAY_ROUNDS_MAX = 4;
const QUOTA_PROPAGATION_MS = 1_000;
const QUOTA_MS = 20_000;
const BACKLOG_RECORDS = 50_000;
/** At this cost, one poll's records keep a thread busy for longer than the takeover timeout. */
const SLOW_RECORD_MS = 8;
const SLOW_PHASE_MS = 10_000;

/** For each group, the processes that had no heartbeat answered for longer than the timeout. */
type Silent = readonly (readonly string[])[];

extendedSuite('groups with a takeover timeout, on three brokers and three instances', function () {
  this.timeout(600_000);
  const site = new Site();
  let groups: readonly WatchedGroup[] = [];
  /** Runs process `a` of each group, as a user of its own. */
  let jvm: Cluster;
  let startedAtMs = 0;
  let instanceStartedAtMs = 0;

  before(async function () {
    requireKafka(this);
    requireTools(this, 'haproxy');
    await site.start({ brokerCount: 3, hosts: INSTANCE_HOSTS, brokerSettings: BROKER_SETTINGS });
    instanceStartedAtMs = Date.now();
    jvm = site.startJvm('bob');
    groups = KINDS.map((kind) => new WatchedGroup(site, kind));
    await inEach(groups, async (group) => {
      await group.enableTakeovers();
      await group.run(jvm);
      await group.caughtUp();
      if (group.kind.name === 'large') await group.growState();
      await group.processes();
    });
  });

  beforeEach(async () => {
    startedAtMs = Date.now();
    await instancesTrustChangelogs();
  });

  afterEach(async function () {
    if (!this.currentTest?.isFailed()) return;
    console.log(site.instances.log.slice(-40).join('\n'));
    await inEach(groups, (group) => group.printHistory(startedAtMs));
  });

  after(() => site.stop());

  /** Runs an event until every process is heard again, and expects that nobody is removed. */
  function survive(event: () => Promise<unknown>): Promise<Silent> {
    return withoutRemoval(groups, async () => {
      let isOver = false;
      async function longestSilenceMs(clientIdPrefix: string): Promise<number> {
        let longestMs = 0;
        for (let isLast = false; !isLast;) {
          isLast = isOver;
          const sinceMs = Date.now();
          await site.meter.nextHeartbeat(clientIdPrefix);
          longestMs = Math.max(longestMs, Date.now() - sinceMs);
        }
        return longestMs;
      }
      const [silencesMs] = await Promise.all([
        inEach(groups, ({ id, names }) =>
          Promise.all(names.map((name) => longestSilenceMs(`${id}-${name}-`))),
        ),
        event().finally(() => {
          isOver = true;
        }),
      ]);
      const seconds = silencesMs.map((row) => row.map((ms) => (ms / 1_000).toFixed(1)).join(' '));
      console.log(`      longest silences in s: ${seconds.join(' | ')}`);
      return groups.map(({ names }, group) =>
        names.filter((_, index) => (silencesMs[group]?.[index] ?? 0) > TAKEOVER_TIMEOUT_MS),
      );
    });
  }

  async function owner(): Promise<string> {
    return (await site.instances.locate(groups[0]?.id ?? '')).owner;
  }

  /** Waits until every instance has run for so long that it would trust the changelogs. */
  function instancesTrustChangelogs(): Promise<void> {
    return sleep(Math.max(0, instanceStartedAtMs + SESSION_TIMEOUT_MS - Date.now()));
  }

  function statefulGroups(): readonly WatchedGroup[] {
    return groups.filter(({ kind }) => kind.name !== STATELESS.name);
  }

  async function restartBalancer(downMs: number): Promise<void> {
    await site.instances.stopBalancers();
    await sleep(downMs);
    site.instances.startBalancer();
  }

  it("lose no member while one process's commit stays unanswered for 9 s", async () => {
    const [silent] = await survive(async () => {
      site.upstream.holdAt('OffsetCommit', `${groups[0]?.id}-a-`);
      await sleep(AT_LEAST_ONCE.config['commit.interval.ms'] + HELD_COMMIT_MS);
      site.upstream.release();
    });
    expect(silent).to.deep.equal(['a']);
  });

  it('lose no member in a cut-off of 15 s, after which one process returns 7 s late', async () => {
    const direct = groups.filter(({ kind }) => kind.mode === 'direct');
    await inEach(direct, ({ app, kind }) => app.borrows(...kind.survivors));
    await inEach(direct, ({ victim }) => victim.borrows('a'));
    const silent = await survive(async () => {
      site.meter.cutOff('');
      await sleep(CUT_OFF_MS);
      site.meter.restore();
      site.meter.cutOffProcess(jvm.client.pid);
      const returns = inEach(groups, async ({ id }) => {
        await site.meter.nextHeartbeat(`${id}-a-`);
        return Date.now();
      });
      await inEach(groups, ({ id, kind }) =>
        Promise.all(kind.survivors.map((name) => site.meter.nextHeartbeat(`${id}-${name}-`))),
      );
      await sleep(LATE_RETURN_MS);
      const restoredAtMs = Date.now();
      site.meter.restore();
      expect(Math.min(...(await returns)), 'the late return').to.be.at.least(restoredAtMs);
    });
    expect(silent).to.deep.equal(groups.map(({ names }) => names));
  });

  it('lose no member in a restart of the load balancer', async () => {
    const silent = await survive(() => restartBalancer(BALANCER_DOWN_MS));
    expect(silent).to.deep.equal(groups.map(({ names }) => names));
  });

  it('lose no member while an instance that relays its heartbeats is frozen', async () => {
    // HAProxy places the connections, and only a minority of a group's processes can be removed.
    for (let round = 0; round < RELAY_ROUNDS_MAX; round++) {
      if (round > 0) await survive(() => restartBalancer(0));
      const ownerHost = await owner();
      const relay = INSTANCE_HOSTS.filter((host) => host !== ownerHost)[round % 2] ?? '';
      const silent = await survive(async () => {
        site.instances.freeze(relay);
        await sleep(FROZEN_INSTANCE_MS);
        site.instances.resume(relay);
        await site.instances.settled();
      });
      if (silent.some((names) => names.length === 1)) return;
    }
    expect.fail('No frozen instance relayed the heartbeats of exactly one process of a group');
  });

  it('lose no member in a failover of Headgate', async () => {
    const host = await owner();
    await survive(async () => {
      await site.instances.stop(host, 'SIGKILL');
      await site.instances.settled();
      await site.instances.start(host);
      instanceStartedAtMs = Date.now();
      await site.instances.settled();
    });
  });

  it('lose no member in a rolling restart of Headgate', async () => {
    // The owner goes first, so that the groups move to an instance that trusts the changelogs.
    const hosts = new Set([await owner(), ...INSTANCE_HOSTS]);
    await survive(async () => {
      for (const host of hosts) {
        await site.instances.restart(host);
        instanceStartedAtMs = Date.now();
        await site.instances.settled();
      }
    });
  });

  it('lose no member in a rolling restart of the brokers', async () => {
    await survive(async () => {
      await site.restartBrokersInTurn();
      await site.instances.settled();
    });
  });

  it('lose no member whose user a request quota throttles', async () => {
    const tools = new KafkaTools();
    async function alterQuota(...change: readonly string[]): Promise<void> {
      const { code, output } = await tools.run('kafka-configs', [
        ...['--bootstrap-server', jvm.brokers, '--command-config', site.clientConfig('admin')],
        ...['--alter', '--entity-type', 'users', '--entity-name', 'bob', ...change],
      ]);
      expect(code, output).to.equal(0);
    }
    const [silent] = await survive(async () => {
      // A throttled fetch returns nothing, so each thread holds a record to write and commit.
      await inEach(statefulGroups(), async ({ victim }) => {
        await victim.update('a', { blocked: 'processor' });
        await jvm.client.waitFor('a record', () => victim.events('blocked').length > 0);
      });
      await alterQuota('--add-config', 'request_percentage=0.0001');
      await sleep(QUOTA_PROPAGATION_MS);
      await inEach(groups, ({ victim }) => victim.update('a', { blocked: '' }));
      await sleep(QUOTA_MS);
      await alterQuota('--delete-config', 'request_percentage');
    }).finally(() => tools.close());
    expect(silent).to.deep.equal(['a']);
    for (const { id, victim } of statefulGroups()) {
      const metrics = await victim.metrics('a', 'producer-metrics');
      expect(metrics['produce-throttle-time-max'], id).to.be.above(TAKEOVER_TIMEOUT_MS);
    }
  });

  it('lose no member while they work off a backlog, and have written exact output throughout', async () => {
    await survive(async () => {
      await inEach(statefulGroups(), async (group) => {
        await group.update({ blocked: 'processor' });
        const records = { count: BACKLOG_RECORDS, keyPrefix: 'backlog', now: true };
        await site.driver.client.call('produce', { topic: group.app.input, ...records });
        await group.victim.update('a', { slowMs: SLOW_RECORD_MS });
      });
      await inEach(groups, (group) => group.update({ blocked: '' }));
      await sleep(SLOW_PHASE_MS);
      await inEach(statefulGroups(), async (group) => {
        await group.victim.update('a', { slowMs: 0 });
        await group.app.expectExactOutput();
        await group.feed();
      });
    });
  });

  it('lose a frozen process in about the timeout', async () => {
    const expectTakeovers = await prepareTakeovers(groups);
    jvm.client.signal('SIGSTOP');
    await expectTakeovers(Date.now());
    await inEach(groups, async (group) => {
      await group.processes();
      if (['eos', 'large'].includes(group.kind.name)) await group.app.expectExactOutput();
    });
  });
});
