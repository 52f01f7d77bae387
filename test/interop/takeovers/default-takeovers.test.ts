/**
 * Exactly-once applications in direct mode with a standby get a takeover timeout of 20 s without any
 * config. Nobody has asked for that timeout, so routine events must not make it remove a live instance.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { Links } from '../../../bench/availability/random/overlapping/links.ts';
import {
  type Cluster,
  EXACTLY_ONCE,
  type Options,
  SLOW_FEED,
} from '../../support/direct/direct-application.ts';
import { extendedSuite } from '../../support/extended.ts';
import { INSTANCE_HOSTS } from '../../support/ha/instance-set.ts';
import { requireKafka, requireTools } from '../../support/prerequisites.ts';
import { Site } from './site.ts';
import { type GroupKind, inEach, WatchedGroup, withoutRemoval } from './watched-group.ts';

const DEFAULT_TIMEOUT_MS = 20_000;
const HEARTBEAT_INTERVAL_MS = 5_000;
/** The changelogs are evidence only for an instance that has reached the cluster for this long. */
const SESSION_TIMEOUT_MS = 45_000;
const FREEZE_MS = 12_000;
/** This outlasts the takeover timeout, but not the session of an idle group. */
const LONG_OUTAGE_MS = 25_000;
const CUT_MS = 30_000;
/** Each task has over 10,000 records of state, and a promoted standby reads only the last few. */
const PROMOTION_RECORDS_MAX = 500;

const OPTIONS: Options = {
  ...SLOW_FEED,
  // Each partition of the output then shows the pauses of one task.
  outputByTask: true,
  config: { ...EXACTLY_ONCE, 'num.standby.replicas': 1 },
};
/** This group has no input during an event. */
const IDLE = 'idle';
const KINDS: readonly GroupKind[] = [
  { name: 'busy', survivors: ['b', 'c'] },
  { name: 'threads', survivors: ['b', 'c'], threads: 2 },
  { name: 'pair', survivors: ['b'] },
  { name: IDLE, survivors: ['b', 'c'] },
].map((kind) => ({ ...kind, mode: 'direct', isStatic: false, options: OPTIONS }));

extendedSuite('the default takeover timeout, on three brokers and three instances', function () {
  this.timeout(600_000);
  const site = new Site();
  let groups: readonly WatchedGroup[] = [];
  /** Runs process `a` of each group. */
  let jvm: Cluster;
  /** Carries the connections from that JVM to Headgate. */
  let links: Links;
  let victimOptions: Options;
  let startedAtMs = 0;

  before(async function () {
    requireKafka(this);
    requireTools(this, 'haproxy');
    await site.start({ brokerCount: 3, hosts: INSTANCE_HOSTS });
    const changelogsAreTrusted = sleep(SESSION_TIMEOUT_MS);
    jvm = site.startJvm('bob');
    links = await Links.open({ brokers: jvm.brokers, headgate: site.bootstrap });
    victimOptions = { config: { 'headgate.bootstrap.servers': links.addresses.headgate } };
    groups = KINDS.map((kind) => new WatchedGroup(site, kind));
    await inEach(groups, async (group) => {
      await group.run(jvm, victimOptions);
      await group.caughtUp();
      await group.growState();
    });
    await changelogsAreTrusted;
  });

  beforeEach(() => {
    startedAtMs = Date.now();
  });

  afterEach(async function () {
    if (!this.currentTest?.isFailed()) return;
    console.log(site.instances.log.slice(-40).join('\n'));
    await inEach(groups, (group) => group.printHistory(startedAtMs));
  });

  after(async () => {
    links?.close();
    await site.stop();
  });

  /** Runs an event until every process is heard again. The idle group has no input in that time. */
  async function runEvent(event: () => Promise<unknown>): Promise<void> {
    const idle = groups.filter(({ kind }) => kind.name === IDLE);
    await inEach(idle, ({ app }) => app.feed(0));
    try {
      await event();
      await inEach(groups, ({ id, names }) =>
        Promise.all(names.map((name) => site.meter.nextHeartbeat(`${id}-${name}-`))),
      );
    } finally {
      await inEach(idle, (group) => group.feed());
    }
  }

  /** Expects that an event changes no member and no assignment. */
  function survive(event: () => Promise<unknown>): Promise<void> {
    return withoutRemoval(groups, () => runEvent(event));
  }

  /**
   * Expects that Headgate removes nobody in an event of the brokers. A thread whose transaction times
   * out meanwhile leaves and rejoins by itself, so the assignments may change.
   */
  async function surviveBrokers(event: () => Promise<unknown>): Promise<void> {
    await inEach(groups, (group) => group.caughtUp());
    await runEvent(async () => {
      await event();
      await site.instances.settled();
    });
    await inEach(groups, async (group) => {
      await group.processes();
      await group.caughtUp();
      expect(await group.journal(startedAtMs, /was removed/), group.id).to.deep.equal([]);
      group.expectNoThreadDeath();
    });
  }

  /** Cuts `a` off from Headgate, and checks everything until it has its share of the tasks again. */
  async function cutOffVictim(how: 'hold' | 'reset'): Promise<void> {
    await inEach(groups, (group) => group.caughtUp());
    const cutAtMs = Date.now();
    await runEvent(async () => {
      links.cut('headgate', how);
      await sleep(CUT_MS);
      links.heal();
    });
    await inEach(groups, async (group) => {
      await group.caughtUp();
      await group.processes();
      const [removal] = await group.journal(cutAtMs, /was removed/);
      const restored = group.restorations(cutAtMs);
      const pauseMs = Math.max(...(await group.app.gaps(cutAtMs)).map(({ ms }) => ms));
      const cause = removal?.text.match(/because [^;]*/);
      const outcome = removal ? `removed after ${removal.atMs - cutAtMs} ms ${cause}` : 'stayed';
      const pause = group.kind.name === IDLE ? '' : `, longest pause ${pauseMs} ms`;
      console.log(`      ${group.id}: ${outcome}, restored [${restored}] records${pause}`);
      expect(removal, `the removal from ${group.id}`).not.to.equal(undefined);
      expect(restored, `the promotions in ${group.id}`).not.to.deep.equal([]);
      expect(Math.max(...restored), group.id).to.be.at.most(PROMOTION_RECORDS_MAX);
      group.expectNoThreadDeath();
      await group.app.expectExactOutput();
      await group.feed();
    });
  }

  it('removes no instance that is frozen for 12 s', async () => {
    await survive(async () => {
      jvm.client.signal('SIGSTOP');
      await sleep(FREEZE_MS);
      jvm.client.signal('SIGCONT');
    });
  });

  for (const downMs of [0, LONG_OUTAGE_MS]) {
    it(`removes nobody in a restart of HAProxy that takes ${downMs / 1_000} s`, async () => {
      await survive(async () => {
        await site.instances.stopBalancers();
        await sleep(downMs);
        site.instances.startBalancer();
      });
    });
  }

  it('removes nobody in a rolling restart of the brokers', async () => {
    await surviveBrokers(() => site.restartBrokersInTurn());
  });

  it('removes nobody in a rolling restart of Headgate', async () => {
    // The owner goes first, so that the groups move to an instance that has run for long.
    const { owner } = await site.instances.locate(groups[0]?.id ?? '');
    await survive(async () => {
      for (const host of new Set([owner, ...INSTANCE_HOSTS])) {
        await site.instances.restart(host);
        await site.instances.settled();
      }
    });
  });

  it('removes nobody if all of Headgate is stopped for 25 s', async () => {
    await survive(async () => {
      await Promise.all(INSTANCE_HOSTS.map((host) => site.instances.stop(host, 'SIGTERM')));
      await sleep(LONG_OUTAGE_MS);
      await site.instances.start(...INSTANCE_HOSTS);
      await site.instances.settled();
    });
  });

  it('removes nobody if all brokers are killed and restart at once', async () => {
    await surviveBrokers(async () => {
      const killedAtMs = Date.now();
      await Promise.all(site.brokerIds.map((id) => site.kafka.kill(id)));
      await site.kafka.startStopped();
      console.log(`      the brokers were back after ${Date.now() - killedAtMs} ms`);
      await site.replicated();
    });
  });

  it('ends no thread and restores no task if one instance gets no answer from Headgate for 30 s', () =>
    cutOffVictim('hold'));

  it('ends no thread and restores no task if its connections to Headgate are reset for 30 s', () =>
    cutOffVictim('reset'));

  it('removes a frozen instance after about 20 s, and the output has been exact throughout', async () => {
    // A restart ends the doubled timeout that follows a false removal.
    await inEach(groups, async (group) => {
      await group.victim.close('a');
      await group.startVictim(jvm, victimOptions);
    });
    const states = await inEach(groups, (group) => group.caughtUp());
    jvm.client.signal('SIGSTOP');
    const frozenAtMs = Date.now();
    const delaysMs = await inEach(groups, (group) => {
      const before = states[groups.indexOf(group)] ?? expect.fail(`${group.id} has no state`);
      return group.expectTakeover(before, frozenAtMs, DEFAULT_TIMEOUT_MS, HEARTBEAT_INTERVAL_MS);
    });
    console.log(`      removed after ${delaysMs.join(', ')} ms`);
    await inEach(groups, async (group) => {
      await group.processes();
      await group.app.expectExactOutput();
    });
  });
});
