import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { transactionalIdOf } from '../../../machines/model/stream-thread.ts';
import { type Cluster, EXACTLY_ONCE, SLOW_FEED } from '../../support/direct/direct-application.ts';
import { extendedSuite } from '../../support/extended.ts';
import { LONG_TRANSACTIONS } from '../../support/ha/failover-rig.ts';
import { INSTANCE_HOSTS } from '../../support/ha/instance-set.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import { requireKafka, requireTools } from '../../support/prerequisites.ts';
import {
  releasedBuild,
  releasedLibraryJar,
  skipWithoutRelease,
} from '../../support/released-build.ts';
import { waitFor } from '../../support/wait-for.ts';
import { type Mode, Site } from './site.ts';
import {
  inEach,
  NO_STANDBY_CONFIGS,
  prepareTakeovers,
  TAKEOVER_CONFIGS,
  TAKEOVER_TIMEOUT_MS,
  WatchedGroup,
  withoutRemoval,
} from './watched-group.ts';

const HOSTS = INSTANCE_HOSTS.slice(0, 2);
const MODES: readonly Mode[] = ['gateway', 'direct'];
const FREEZE_MS = 14_000;
/** A transaction stays open for long enough to be seen. */
const COMMIT_INTERVAL_MS = 3_000;
const COMMIT_MARGIN_MS = 300;
const SESSION_TIMEOUT_MS = 45_000;
/** This outlasts a takeover timeout that begins with the last step of an upgrade. */
const UPGRADE_AFTERMATH_MS = 10_000;
/**
 * A client gives up on a missing topic after two heartbeat intervals, which would be 2 s. Headgate
 * therefore sends an interval of 5 s. The topic must exist by that heartbeat, because the next one
 * races with the client's deadline.
 */
const LATE_TOPIC_MS = 3_000;

extendedSuite('takeovers from real applications', function () {
  this.timeout(600_000);
  const site = new Site();
  let groups: readonly WatchedGroup[] = [];
  /** Runs process `a` of each group. */
  let jvm: Cluster;
  let startedAtMs = 0;

  before(async function () {
    requireKafka(this);
    requireTools(this, 'haproxy');
    await site.start({ brokerCount: 1, hosts: HOSTS });
  });

  beforeEach(() => {
    startedAtMs = Date.now();
  });

  afterEach(async function () {
    if (!this.currentTest?.isFailed()) return;
    console.log(site.instances.log.slice(-40).join('\n'));
    await inEach(groups, (group) => group.printHistory(startedAtMs));
  });

  after(() => site.stop());

  /** An exactly-once group of two processes, with the transaction timeout and the exception handler that the manual advises. */
  function groupOf(mode: Mode, name: string, isStatic: boolean, config: object = {}): WatchedGroup {
    const timeout = mode === 'gateway' && LONG_TRANSACTIONS;
    const handler = mode === 'gateway' && { onError: 'thread' };
    const options = { config: { ...EXACTLY_ONCE, ...timeout, ...config }, ...handler };
    return new WatchedGroup(site, { mode, name, isStatic, survivors: ['b'], options });
  }

  async function replaceInstances(start: (host: string) => Promise<void>): Promise<void> {
    const { instances } = site;
    for (const host of HOSTS) {
      expect(await instances.stop(host, 'SIGTERM')).to.equal(0);
      await start(host);
      await instances.settled();
    }
  }

  async function stopGroups(): Promise<void> {
    await jvm?.client.kill();
    await inEach(groups, ({ app }) => app.stop());
    groups = [];
  }

  describe('with the config', () => {
    before(async () => {
      jvm = site.startJvm('bob');
      const config = { 'commit.interval.ms': COMMIT_INTERVAL_MS };
      groups = MODES.flatMap((mode) => [
        groupOf(mode, 'static', true, config),
        groupOf(mode, 'dynamic', false, config),
      ]);
      await inEach(groups, async (group) => {
        await group.configure(TAKEOVER_CONFIGS);
        await group.run(jvm);
        await group.caughtUp();
        await group.processes();
      });
    });

    after(stopGroups);

    /** Stops the JVM at a moment at which `a` has an open transaction in every group. */
    async function freezeInTransactions(): Promise<number> {
      const transactionalIds = await inEach(groups, async (group) => {
        const member = group.memberOfVictim(await group.caughtUp());
        return (member && transactionalIdOf(group.id, member)) ?? expect.fail('No member of a');
      });
      const broker = await site.kafka.connect('admin');
      async function areOpen(ageMaxMs: number): Promise<boolean> {
        const response = await broker.call('DescribeTransactions', 0, { transactionalIds });
        return response.transactionStates.every(
          ({ transactionState, transactionStartTimeMs }) =>
            transactionState === 'Ongoing' &&
            Date.now() - Number(transactionStartTimeMs) < ageMaxMs,
        );
      }
      try {
        await waitFor('open transactions', () => areOpen(COMMIT_INTERVAL_MS - COMMIT_MARGIN_MS), {
          timeoutMs: 120_000,
          pause: () => sleep(50),
        });
        jvm.client.signal('SIGSTOP');
        return Date.now();
      } finally {
        broker.destroy();
      }
    }

    /** Freezes `a`, and expects a takeover during the freeze, its return and exact output. */
    async function freezeAndResume(): Promise<void> {
      const expectTakeovers = await prepareTakeovers(groups);
      const frozenAtMs = await freezeInTransactions();
      const [pausesMs] = await Promise.all([
        inEach(groups, (group) => group.processes().then(() => Date.now() - frozenAtMs)),
        sleep(FREEZE_MS).then(() => jvm.client.signal('SIGCONT')),
      ]);
      await expectTakeovers(frozenAtMs);
      console.log(`      committed again after ${pausesMs.join(', ')} ms`);
      expect(Math.max(...pausesMs), 'the longest pause').to.be.below(FREEZE_MS);
      await inEach(groups, async (group) => {
        const { id, app } = group;
        await group.caughtUp();
        await group.processes();
        const aborts = await group.journal(frozenAtMs, /^The open transaction .* aborted/);
        expect(aborts, `the aborts of ${id}`).to.have.length(1);
        await app.expectExactOutput();
        group.expectOnlyDeathsOfRemovedThreads();
        await group.feed();
      });
    }

    it('replace a process that freezes for 14 s inside a transaction, and let it rejoin', () =>
      freezeAndResume());
  });

  /** Both takeover configs are stored. Process `a` can run the library of the last release. */
  function testWithoutStandbys(name: string, { hasReleasedLibrary = false } = {}): void {
    before(async function () {
      if (hasReleasedLibrary) skipWithoutRelease(this);
      jvm = site.startJvm('bob', hasReleasedLibrary ? await releasedLibraryJar() : undefined);
      groups = MODES.map(
        (mode) =>
          new WatchedGroup(site, { ...groupOf(mode, name, false).kind, lacksStandbys: true }),
      );
      await inEach(groups, async (group) => {
        await group.enableTakeovers();
        await group.run(jvm);
        await group.caughtUp();
        await (name === 'large' ? group.growState() : group.processes());
      });
    });

    after(stopGroups);

    it('lose no member in a rollback to the last release and the next upgrade', async function () {
      skipWithoutRelease(this);
      await releasedBuild();
      await withoutRemoval(groups, async () => {
        await replaceInstances((host) => site.instances.startReleased(host));
        await inEach(groups, (group) => group.processes());
        await replaceInstances((host) => site.instances.start(host));
        await sleep(UPGRADE_AFTERMATH_MS);
      });
    });

    it('replace a frozen process, let it rejoin, and write exact output', async () => {
      const expectTakeovers = await prepareTakeovers(groups);
      jvm.client.signal('SIGSTOP');
      await expectTakeovers(Date.now());
      await inEach(groups, (group) => group.processes());
      jvm.client.signal('SIGCONT');
      await inEach(groups, async (group) => {
        await group.caughtUp();
        await group.processes();
        await group.app.expectExactOutput();
        group.expectOnlyDeathsOfRemovedThreads();
      });
    });
  }

  describe('with large state and no standby', () => testWithoutStandbys('large'));

  describe('with small state and the released library', () =>
    testWithoutStandbys('released', { hasReleasedLibrary: true }));

  describe('of other groups', () => {
    beforeEach(() => {
      jvm = site.startJvm('bob');
    });

    afterEach(stopGroups);

    it('replace a crashed static member at its restart, without a standby or any config', async () => {
      groups = MODES.map((mode) => groupOf(mode, 'restarted', true));
      const predecessors = await inEach(groups, async (group) => {
        await group.run(jvm);
        await group.balanced(0);
        await group.processes();
        return group.memberOfVictim(await group.balanced(0));
      });
      await jvm.client.kill();
      const killedAtMs = Date.now();
      jvm = site.startJvm('bob');
      await inEach(groups, async (group) => {
        const { id, app } = group;
        const predecessor = predecessors[groups.indexOf(group)];
        await group.startVictim(jvm);
        await group.processes();
        const pauseMs = Date.now() - killedAtMs;
        const successor = group.memberOfVictim(await group.balanced(0));
        expect(successor?.memberId).to.not.equal(predecessor?.memberId);
        expect(successor?.assigned).to.deep.equal(predecessor?.assigned);
        console.log(`      ${id} paused for ${pauseMs} ms`);
        expect(pauseMs, `the pause of ${id}`).to.be.below(SESSION_TIMEOUT_MS / 2);
        await app.expectExactOutput();
        group.expectNoThreadDeath();
      });
    });

    /** One group for each mode and guarantee, with the default exception handler. */
    function everyKind(name: string, survivors: readonly string[]): WatchedGroup[] {
      return MODES.flatMap((mode) =>
        Object.entries({ alo: { 'commit.interval.ms': 1_000 }, eos: EXACTLY_ONCE }).map(
          ([guarantee, config]) =>
            new WatchedGroup(site, {
              mode,
              name: `${name}-${guarantee}`,
              isStatic: false,
              survivors,
              options: { config, ...SLOW_FEED },
            }),
        ),
      );
    }

    it('remove a process that keeps falling silent once, and again after its restart', async () => {
      groups = everyKind('backoff', ['b']);
      // The manual advises this handler through the gateway, where a removal can end a thread.
      const slow = ({ kind }: WatchedGroup) => ({
        config: { 'retry.backoff.ms': 5_000, 'retry.backoff.max.ms': 30_000 },
        ...(kind.mode === 'gateway' && { onError: 'thread' }),
      });
      // The killed run is rightly removed at its doubled timeout, unless its successor joins first.
      const removalsOf = (group: WatchedGroup) => group.journal(0, /returned after its removal/);
      const warns = (group: WatchedGroup, isExpected: boolean) =>
        waitForResponse(
          `${group.id}: falseRemoval is ${isExpected}`,
          `http://${site.admin}/api/group?group=${group.id}`,
          (body) => JSON.stringify(body).includes('"falseRemoval"') === isExpected,
        );
      await inEach(groups, async (group) => {
        await group.configure(TAKEOVER_CONFIGS);
        await group.run(jvm, slow(group));
        await warns(group, true);
        await group.caughtUp();
        await sleep(25_000);
        expect(await removalsOf(group), group.id).to.have.length(1);
        group.expectOnlyDeathsOfRemovedThreads('offsetsOfRemovedMember');
      });
      await jvm.client.kill();
      jvm = site.startJvm('bob');
      await inEach(groups, async (group) => {
        await group.startVictim(jvm, slow(group));
        const hasReturned = async () => (await removalsOf(group)).length === 2;
        await waitFor('the next removal', hasReturned, {
          timeoutMs: 120_000,
          pause: () => sleep(500),
        });
        await warns(group, true);
        // This is the finding's advice. The client's backoff has a jitter of 20%.
        await group.configure({ 'streams.takeover.timeout.ms': 6_000 + 2_000 });
        await warns(group, false);
        await sleep(20_000);
        await group.processes();
        expect(await removalsOf(group), group.id).to.have.length(2);
        group.expectOnlyDeathsOfRemovedThreads('offsetsOfRemovedMember');
        if (group.id.includes('eos')) await group.app.expectExactOutput();
      });
    });

    for (const freezesMs of [[9_000], [4_400, 4_400, 4_400]]) {
      it(`remove a process once in freezes of ${freezesMs.join(', ')} ms, and at twice the timeout when it fails`, async () => {
        groups = everyKind(`doubled-${freezesMs.length}`, ['b']);
        const recovered = () =>
          inEach(groups, async (group) => {
            await group.caughtUp();
            await group.processes();
          });
        await inEach(groups, async (group) => {
          await group.configure({ ...TAKEOVER_CONFIGS, ...NO_STANDBY_CONFIGS });
          await group.run(jvm, group.kind.mode === 'gateway' ? { onError: 'thread' } : {});
        });
        await recovered();
        for (const freezeMs of freezesMs) {
          jvm.client.signal('SIGSTOP');
          await sleep(freezeMs);
          jvm.client.signal('SIGCONT');
          await recovered();
        }
        for (const group of groups)
          expect(await group.journal(0, /process was silent/), group.id).to.have.length(1);
        const expectTakeovers = await prepareTakeovers(groups, 2 * TAKEOVER_TIMEOUT_MS);
        jvm.client.signal('SIGSTOP');
        const frozenAtMs = Date.now();
        const pausesMs = await inEach(groups, (group) =>
          group.processes().then(() => Date.now() - frozenAtMs),
        );
        console.log(`      committed again after ${pausesMs.join(', ')} ms`);
        await expectTakeovers(frozenAtMs);
        await inEach(groups, async (group) => {
          group.expectOnlyDeathsOfRemovedThreads();
          if (group.id.includes('eos')) await group.app.expectExactOutput();
        });
      });
    }

    it('let a changed topology wait for the instances that stopped without leaving', async () => {
      groups = everyKind('changed', []);
      await inEach(groups, async (group) => {
        await group.run(jvm);
        await group.processes();
      });
      await jvm.client.kill();
      jvm = site.startJvm('bob');
      await inEach(groups, async (group) => {
        await group.startVictim(jvm, { change: 'store' });
        await group.processes();
        expect(await group.journal(0, /adopted a changed topology/), group.id).to.have.length(1);
        group.expectNoThreadDeath();
        if (group.id.includes('eos')) await group.app.expectExactOutput();
      });
    });

    it('let a thread wait 3 s for its source topic, although it heartbeats every second', async () => {
      groups = MODES.map((mode) => groupOf(mode, 'late', false));
      await inEach(groups, async (group) => {
        const { app } = group;
        await group.configure(TAKEOVER_CONFIGS);
        await group.startVictim(jvm);
        await app.group('a member', ({ members }) => members.length > 0);
        const [join = expect.fail('The journal is empty')] = await group.journal(0, /joined/);
        await sleep(join.atMs + LATE_TOPIC_MS - Date.now());
        await app.createTopics();
        await group.feed();
        const isDecided = async () =>
          group.victim.events('uncaught').length > 0 || (await app.partitionsOf('a')).length > 0;
        await waitFor('the tasks', isDecided, { timeoutMs: 60_000, pause: () => sleep(500) });
        group.expectNoThreadDeath();
        await group.processes();
        await app.expectExactOutput();
      });
    });
  });
});
