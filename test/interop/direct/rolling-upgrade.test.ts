/**
 * Two instances are upgraded from the last release and rolled back, one at a time. Each of them owns
 * one of two groups. A restart leaves the running members connected to the other instance, and a
 * member that joins afterwards is sent to the restarted one, so each instance relays to the other.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { shardOf } from '../../../machines/model/ids.ts';
import {
  type Cluster,
  DirectApplication,
  SLOW_FEED,
  startDirectClient,
} from '../../support/direct/direct-application.ts';
import { libraryJar } from '../../support/direct/java-library.ts';
import { extendedSuite } from '../../support/extended.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../support/ha/instance-set.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import {
  applicationAcls,
  GATEWAY_ACLS,
  STORE_ACLS,
  startSecureCluster,
} from '../../support/kafka/secure-cluster.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { releasedLibraryJar, skipWithoutRelease } from '../../support/released-build.ts';
import { parseSamples } from '../../support/server/metric-samples.ts';
import { waitFor } from '../../support/wait-for.ts';
import { Balancer } from './balancer.ts';
import { EOS } from './scenarios.ts';

const [FIRST, SECOND] = INSTANCE_HOSTS;
const HOSTS = [FIRST, SECOND];
const GROUP_IDS = ['upgraded-0', 'upgraded-1'];
/** There is a task for a third member, and the output shows the commits of each task. */
const OPTIONS = { ...EOS, ...SLOW_FEED, tasks: 3, outputByTask: true };
const WAIT = { timeoutMs: 90_000, pause: () => sleep(250) };
const BORROWERS = 'headgate_borrowers';
const COMMITS = 'headgate_request_duration_seconds_count{api="TxnOffsetCommit"}';
const RELAYED = 'headgate_relay_requests_total{outcome="relayed"}';
const SECRET = 'a-random-secret-for-this-test';
const READ_TOKEN = 'the-read-token-of-prometheus';

const toFlags = (...settings: readonly string[]) => settings.flatMap((each) => ['--set', each]);

/** One application in two JVMs. Member `a` has this checkout's library, and `b` the released one. */
type Group = { readonly current: DirectApplication; readonly released: DirectApplication };

extendedSuite('a rolling upgrade and a rollback in direct mode, with SASL', () => {
  const cleanUps: (() => unknown)[] = [];
  const taskChecks: (() => void)[] = [];
  let instances: InstanceSet;
  let balancer: Balancer;
  let port: number;
  let groups: readonly Group[] = [];

  const inEach = <T>(step: (group: Group) => Promise<T>) => Promise.all(groups.map(step));

  function sendConnectionsTo(host: string): void {
    balancer.target = { bootstrap: `${host}:${port}` };
  }

  /** Returns the value of a series on each instance, as a Prometheus that has the read token sees it. */
  function sample(series: string): Promise<readonly number[]> {
    const read = async (host: string) => {
      const headers = { authorization: `Bearer ${READ_TOKEN}` };
      const response = await fetch(`http://${host}:${instances.metricsPort}/metrics`, { headers });
      expect(response.status, `the scrape of ${host}`).to.equal(200);
      return parseSamples(await response.text())[series] ?? 0;
    };
    return Promise.all(HOSTS.map(read));
  }

  /** Expects that every member has an identity, and that every task commits without Headgate. */
  async function expectDirectCommits(memberCount: number): Promise<void> {
    await inEach(({ current }) => current.settled(memberCount));
    const haveBorrowed = async () => (await sample(BORROWERS)).every((n) => n === memberCount);
    await waitFor(`${memberCount} borrowers on each instance`, haveBorrowed, WAIT);
    await inEach(({ current, released }) =>
      Promise.all([current.borrows('a'), released.borrows('b')]),
    );
    // A commit that began without an identity has ended once its task has more output.
    await inEach(({ current }) => current.progresses());
    const commits = await sample(COMMITS);
    await inEach(({ current }) => current.progresses());
    expect(await sample(COMMITS), 'the commits through Headgate').to.deep.equal(commits);
  }

  async function replace(host: string, start: 'start' | 'startReleased'): Promise<void> {
    sendConnectionsTo(host === FIRST ? SECOND : FIRST);
    expect(await instances.stop(host, 'SIGTERM')).to.equal(0);
    await instances[start](host);
    const owners = await inEach(async ({ current }) => (await instances.locate(current.id)).owner);
    expect(owners, 'the owners').to.have.members(HOSTS);
    await expectDirectCommits(2);
    for (const expectTasksKept of taskChecks) expectTasksKept();
  }

  /** Adds a member with this library to each group, through the restarted instance, and removes it. */
  async function joinAndLeave(host: string, library: keyof Group): Promise<void> {
    sendConnectionsTo(host);
    await inEach(async ({ [library]: app }) => {
      await app.start('c');
      await app.group(
        'three members with a task',
        ({ members }) => members.filter(({ assigned }) => assigned.active.length > 0).length === 3,
      );
      await app.borrows('c');
    });
    await expectDirectCommits(3);
    const before = await sample(RELAYED);
    const haveRelayed = async () =>
      (await sample(RELAYED)).every((count, index) => count > (before[index] ?? Infinity));
    await waitFor('a relayed heartbeat in each direction', haveRelayed, WAIT);
    await inEach(({ [library]: app }) => app.close('c'));
    await expectDirectCommits(2);
  }

  before(async function () {
    skipWithoutRelease(this);
    requireKafka(this);
    const [jar, releasedJar] = [libraryJar(), await releasedLibraryJar()];
    const secure = await startSecureCluster(KAFKA_VERSION);
    cleanUps.push(() => secure.stop());
    // Without the last ACL, an instance warns that it cannot check the internal topics.
    await secure.addAcls('headgate', [
      ...GATEWAY_ACLS,
      ...STORE_ACLS,
      ['DESCRIBE_CONFIGS', 'TOPIC', '*'],
    ]);
    for (const id of GROUP_IDS) await secure.addAcls('alice', applicationAcls(id, []));
    const folder = mkdtempSync(join(tmpdir(), 'headgate-direct-'));
    cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
    const startJvm = (jar: string): Cluster => {
      const brokers = secure.secureBootstrap;
      const client = startDirectClient(brokers, {
        clientConfig: secure.clientConfig('admin'),
        jar,
      });
      cleanUps.push(() => client.kill());
      return { brokers, folder, client, clientConfig: secure.clientConfig('alice') };
    };
    const jvms = { current: startJvm(jar), released: startJvm(releasedJar) };

    balancer = await Balancer.open();
    cleanUps.push(() => balancer.close());
    expect(GROUP_IDS.map((id) => shardOf(id, HOSTS.length))).to.have.members([0, 1]);
    const settings = toFlags(
      'advertised.host=127.0.0.1',
      `offsets.topic.num.partitions=${HOSTS.length}`,
      `ha.peer.secret=${SECRET}`,
      `admin.read.token=${READ_TOKEN}`,
    );
    const flags = [...secure.gatewayFlags, ...balancer.flags, ...settings];
    instances = await InstanceSet.create({ flags, hasBalancer: false });
    cleanUps.push(() => instances.destroy());
    for (const host of HOSTS) await instances.startReleased(host);
    await instances.settled();
    port = instances.bootstrapAddresses[0]?.port ?? expect.fail('No instance');
    sendConnectionsTo(SECOND);

    const coordinator = { bootstrap: balancer.bootstrap, admin: instances.adminAddress(FIRST) };
    groups = GROUP_IDS.map((id) => ({
      current: new DirectApplication(id, jvms.current, coordinator, OPTIONS),
      released: new DirectApplication(id, jvms.released, coordinator, OPTIONS),
    }));
    await inEach(async ({ current, released }) => {
      await current.createTopics();
      await current.feed(2 * OPTIONS.tasks);
      await Promise.all([current.start('a'), released.start('b')]);
    });
    await expectDirectCommits(2);
    for (const { current, released } of groups)
      taskChecks.push(current.watchTasks('a'), released.watchTasks('b'));
  });

  afterEach(function () {
    if (!this.currentTest?.isFailed()) return;
    const problems = groups.flatMap((group) => Object.values(group).flatMap((a) => a.problems()));
    console.log([...instances.log, ...problems].join('\n'));
  });

  after(async () => {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  });

  it('keep commits direct with a new instance and a released leader', async () => {
    await replace(SECOND, 'start');
    await joinAndLeave(SECOND, 'released');
  });

  it('keep commits direct once both instances are new', () => replace(FIRST, 'start'));

  it('keep commits direct with a released instance and a new leader', async () => {
    await replace(FIRST, 'startReleased');
    await joinAndLeave(FIRST, 'current');
  });

  it('keep commits direct once both instances are rolled back', () =>
    replace(SECOND, 'startReleased'));

  it('leave the output exact', async () => {
    await inEach(({ current }) => current.expectExactOutput());
    for (const { current, released } of groups)
      expect([...current.events('uncaught'), ...released.events('uncaught')]).to.deep.equal([]);
  });

  it('cause no warning in either release', () => {
    expect(instances.warnings).to.deep.equal([]);
  });
});
