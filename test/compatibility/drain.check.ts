import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { JournalResponse } from '../../src/admin/views.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { systemClock } from '../../src/lib/clock.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import { FakeIo } from '../support/fake-io.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../support/ha/instance-set.ts';
import { HeadgateProcess, mainFile } from '../support/headgate-process.ts';
import { ScriptedGroup } from '../support/migration/scripted-group.ts';
import { PARTITIONS, type StreamsMember, TOPIC } from '../support/migration/scripted-members.ts';
import { freePorts } from '../support/oracle.ts';
import { releasedMainFile, skipWithoutRelease } from '../support/released-build.ts';
import { createTopics } from '../support/server/open-coordinator.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { CHANGELOG, drainState, RunningDrain } from './running-drain.ts';

const FLAGS = [
  'offsets.topic.num.partitions=2',
  'assignor.threads=1',
  'group.streams.initial.rebalance.delay.ms=0',
  'group.streams.assignment.interval.ms=0',
].map((setting) => `--set=${setting}`);

/** A group of the processes `leaving` and `staying`. */
class Application {
  readonly group: ScriptedGroup;
  readonly leaving: StreamsMember;
  readonly staying: StreamsMember;
  readonly #address: () => HostPort | undefined;

  constructor(groupId: string, address: () => HostPort | undefined) {
    this.#address = address;
    this.group = new ScriptedGroup({ port: 0, adminPort: 0 }, groupId, 50);
    this.leaving = this.start('leaving');
    this.staying = this.start('staying');
  }

  start(name: string): StreamsMember {
    return this.group.streams(name, { processId: name, connect: () => this.#connect() });
  }

  async drain(admin: string): Promise<void> {
    const args = [this.group.groupId, '--client-id', 'leaving', '--admin', admin];
    const command = new HeadgateProcess(['groups', 'drain', ...args, '--timeout', '30']);
    expect(await command.exited, command.err.join('\n')).to.equal(0);
  }

  state(admin: string): Promise<string> {
    return drainState(admin, this.group.groupId);
  }

  /** Causes a new assignment, and checks that the drained process gets no part of it. */
  async expectStillDrained(admin: string): Promise<void> {
    const extra = this.start(`extra-${Date.now()}`);
    await this.group.sharing(this.staying, extra);
    await extra.leave();
    await this.group.sharing(this.staying);
    await this.group.until('a safe process', async () => (await this.state(admin)) === 'safe');
    await this.group.expectUnharmed();
  }

  async #connect(): Promise<WireClient> {
    const socket = connect(this.#address() ?? expect.fail('No server is running'));
    await once(socket, 'connect');
    return new WireClient(socket);
  }
}

describe('a drain in a LevelDB store', function () {
  this.timeout(120_000);
  const folder = mkdtempSync(join(tmpdir(), 'headgate-drain-'));
  let app: Application | undefined;
  let drain: RunningDrain | undefined;
  let adminPort: number;
  let admin: string;
  let address: HostPort | undefined;

  async function serve(name: string, main = mainFile) {
    const flags = [`--data-dir=${join(folder, name)}`, '--port=0', `--admin-port=${adminPort}`];
    const server = new HeadgateProcess(['serve', ...flags, ...FLAGS], [], main);
    address = await server.ready();
    return { server, address };
  }

  async function store(...args: string[]): Promise<void> {
    const io = new FakeIo();
    expect(await io.run('store', ...args), io.errors).to.equal(0);
  }

  beforeEach(async () => {
    adminPort = await freePorts(1);
    admin = `127.0.0.1:${adminPort}`;
  });

  afterEach(async () => {
    app?.group.kill();
    await drain?.stop();
    await HeadgateProcess.killAll();
  });

  after(() => rmSync(folder, { recursive: true, force: true }));

  it('keeps running through an upgrade from the last release, a rollback and a restored backup', async function () {
    skipWithoutRelease(this);
    const released = await releasedMainFile();
    const journal = async () => {
      const response = await fetch(`http://${admin}/groups/g/journal`);
      const { entries } = (await response.json()) as JournalResponse;
      return entries;
    };
    let running = await serve('upgraded', released);
    const connection = await ClientConnection.open(running.address, { clientId: 'test' });
    await createTopics(connection, { [TOPIC]: PARTITIONS.length, [CHANGELOG]: PARTITIONS.length });
    connection.close();
    drain = new RunningDrain('g', () => WireClient.connect(address?.port ?? 0));
    await drain.start(admin, released);

    let entries = await journal();
    for (const [name, main] of [
      ['upgraded', mainFile],
      ['upgraded', released],
      ['from-backup', mainFile],
    ] as const) {
      if (name === 'from-backup') {
        await store('backup', join(folder, 'released.backup'), '--admin', admin);
        await store('restore', join(folder, 'released.backup'), join(folder, name));
      }
      expect(await running.server.kill('SIGTERM')).to.equal(0);
      running = await serve(name, main);
      await drain.expectRunning(admin);
      const earlier = entries;
      entries = await journal();
      expect(entries.slice(0, earlier.length)).to.deep.equal(earlier);
    }
    await drain.finish();
  });

  it('survives a backup and its restoration', async () => {
    const first = await serve('first');
    const connection = await ClientConnection.open(first.address, { clientId: 'test' });
    await createTopics(connection, { [TOPIC]: PARTITIONS.length });
    connection.close();
    app = new Application('g', () => address);
    const { group, leaving, staying } = app;
    await group.sharing(leaving, staying);
    await app.drain(admin);
    await group.until('the last epoch', () => leaving.epoch === staying.epoch);
    await store('backup', join(folder, 'backup'), '--admin', admin);
    await first.server.kill('SIGKILL');
    await store('restore', join(folder, 'backup'), join(folder, 'restored'));

    await serve('restored');
    await app.expectStillDrained(admin);
    const journal = await (await fetch(`http://${admin}/groups/g/journal`)).text();
    expect(journal).to.contain('the process of the previous owner is draining');
  });
});

// Each test continues with the instances that the previous one left running.
describe('a drain with several instances', function () {
  this.timeout(120_000);
  const [FIRST, SECOND] = INSTANCE_HOSTS;
  /** These groups are in different shards, so each instance owns one of them. */
  const apps: Application[] = [];
  let cluster: FakeCluster;
  let instances: InstanceSet;
  let admin: string;

  before(async () => {
    cluster = await FakeCluster.open(systemClock);
    cluster.setTopic(TOPIC, PARTITIONS.length);
    cluster.kafka.coordinator.sessionTimeoutMs.min = 3_000;
    const flags = [`--upstream=127.0.0.1:${cluster.broker(1).port}`, ...FLAGS];
    flags.push('--set=ha.heartbeat.interval.ms=100', '--set=ha.session.timeout.ms=3000');
    instances = await InstanceSet.create({ flags, hasBalancer: false });
    await instances.start(FIRST);
    await instances.start(SECOND);
    await instances.settled();
    admin = instances.adminAddress(FIRST);
    for (const id of ['a', 'b'])
      apps.push(new Application(id, () => instances.bootstrapAddresses[0]));
    for (const { group, leaving, staying } of apps) await group.sharing(leaving, staying);
  });

  afterEach(function () {
    if (this.currentTest?.isFailed()) console.log(instances.log.join('\n'));
  });

  after(async () => {
    for (const { group } of apps) group.kill();
    await instances?.destroy();
    await cluster?.stop();
  });

  it('reaches the owner of the group through any instance', async () => {
    const owners = await Promise.all(apps.map(({ group }) => instances.locate(group.groupId)));
    expect(owners.map(({ owner }) => owner)).to.have.members([FIRST, SECOND]);
    await Promise.all(apps.map((app) => app.drain(admin)));
    expect(apps.map(({ leaving }) => leaving.owned)).to.deep.equal([[], []]);
    for (const { group, staying } of apps) await group.sharing(staying);
    for (const { group } of apps)
      expect(
        await new FakeIo().run('groups', 'rebalance', group.groupId, '--admin', admin),
      ).to.equal(0);
  });

  it('survives the crash of an instance', async () => {
    await instances.stop(SECOND, 'SIGKILL');
    await instances.settled();
    await Promise.all(apps.map((app) => app.expectStillDrained(admin)));
  });
});
