import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { ReadyResponse } from '../../src/admin/views.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import type { FakeKafka } from '../support/fake-kafka/fake-kafka.ts';
import { FakeDeployment, groupOn, joinMember } from '../support/gateway/fake-deployment.ts';
import { HeadgateProcess, mainFile } from '../support/headgate-process.ts';
import { freePorts } from '../support/oracle.ts';
import { releasedMainFile, skipWithoutRelease } from '../support/released-build.ts';
import { waitFor } from '../support/wait-for.ts';

type Settings = Readonly<Record<string, string>>;
type Admin = { readonly adminUrl: string };

const SECRET = 'the-usual-peer-secret';
const OTHER_SECRET = { 'ha.peer.secret': 'a-different-peer-secret' };
/** Linux has this loopback address. */
const FIREWALL_HOST = '127.0.0.2';

describe('the admission of instances', function () {
  this.timeout(60_000);
  const cleanups: (() => unknown)[] = [];
  let deployment: FakeDeployment;
  let folder: string;
  let kafka: FakeKafka;

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-'));
    deployment = await FakeDeployment.open({
      'offsets.topic.num.partitions': '4',
      'ha.heartbeat.interval.ms': '20',
      'ha.peer.secret': SECRET,
    });
    kafka = deployment.cluster.kafka;
    kafka.coordinator.sessionTimeoutMs.min = 1_000;
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0)) await cleanup();
    await deployment.close();
    rmSync(folder, { recursive: true });
  });

  /** Returns settings that advertise an address at which every connection is dropped. */
  async function behindFirewall(): Promise<Settings> {
    const port = await freePorts(1);
    const firewall = createServer((socket) => socket.destroy()).listen(port, FIREWALL_HOST);
    await once(firewall, 'listening');
    cleanups.push(() => firewall.close());
    return { 'ha.peer.port': String(port), 'ha.peer.advertised.host': FIREWALL_HOST };
  }

  async function spawn(main: string, settings: Settings) {
    const adminPort = await freePorts(1);
    const ports = { port: 0, 'admin.port': adminPort, 'data.dir': folder };
    const flags = Object.entries({ ...deployment.settings, ...ports, ...settings });
    const args = ['serve', ...flags.map((pair) => `--set=${pair.join('=')}`)];
    const child = new HeadgateProcess(args, [], main);
    cleanups.push(() => child.kill('SIGKILL'));
    return { child, adminUrl: `http://127.0.0.1:${adminPort}` };
  }

  async function health({ adminUrl }: Admin) {
    const response = await fetch(`${adminUrl}/health/ready`);
    const { ready, shards } = (await response.json()) as ReadyResponse;
    return { ready, active: shards['active'] ?? 0 };
  }

  async function samples({ adminUrl }: Admin, name: string): Promise<string[]> {
    const text = await fetch(`${adminUrl}/metrics`).then(
      (response) => response.text(),
      () => '',
    );
    return text.split('\n').filter((line) => line.startsWith(name));
  }

  const firstSample = (instance: Admin, name: string) =>
    waitFor(name, async () => (await samples(instance, name))[0], { timeoutMs: 30_000 });
  const serving = (instance: Admin, count: number) =>
    waitFor(`${count} shards`, async () => (await health(instance)).active === count || undefined);
  const exclusion = (settings: Settings, reason: string) =>
    `headgate_instance_excluded{address="${FIREWALL_HOST}:${settings['ha.peer.port']}",reason="${reason}"} 1`;

  it('keeps an instance that the others cannot reach unready, and lets it stop', async () => {
    const running = await deployment.start();
    const firewall = await behindFirewall();
    const newcomer = await spawn(mainFile, { ...firewall, 'ha.session.timeout.ms': '1000' });
    await newcomer.child.waitForLine(newcomer.child.err, /gets no shards.*advertised.host/);
    expect(await samples(running, 'headgate_instance_excluded')).to.deep.equal([
      exclusion(firewall, 'unreachable'),
    ]);
    expect(await Promise.all([running, newcomer].map(health))).to.deep.equal([
      { ready: true, active: 4 },
      { ready: false, active: 0 },
    ]);
    expect([await newcomer.child.kill('SIGTERM'), newcomer.child.out]).to.deep.equal([0, []]);
  });

  it('hides an isolated instance from a leader of the latest release', async function () {
    skipWithoutRelease(this);
    const released = await spawn(await releasedMainFile(), await behindFirewall());
    await released.child.ready();
    const firewall = await behindFirewall();
    const newcomer = await spawn(mainFile, { ...firewall, ...OTHER_SECRET });
    expect(await firstSample(newcomer, 'headgate_instance_excluded')).to.equal(
      exclusion(firewall, 'unproven'),
    );
    expect(await Promise.all([released, newcomer].map(health))).to.deep.equal([
      { ready: true, active: 4 },
      { ready: false, active: 0 },
    ]);
    expect(await samples(released, 'headgate_shard_unloads')).to.deep.equal([
      'headgate_shard_unloads_total 0',
    ]);
  });

  it('gives nothing to an isolated instance of the latest release', async function () {
    skipWithoutRelease(this);
    const running = await deployment.start(await behindFirewall());
    const firewall = await behindFirewall();
    const stranger = await spawn(await releasedMainFile(), { ...firewall, ...OTHER_SECRET });
    for (const instance of [running, stranger])
      expect(await firstSample(instance, 'headgate_instance_excluded')).to.equal(
        exclusion(firewall, 'unproven'),
      );
    expect(await Promise.all([running, stranger].map(health))).to.deep.equal([
      { ready: true, active: 4 },
      { ready: false, active: 0 },
    ]);
    expect(await samples(running, 'headgate_shard_unloads')).to.deep.equal([
      'headgate_shard_unloads_total 0',
    ]);
  });

  it('follows a rotation of the secret in its files', async () => {
    const files = { current: SECRET, previous: SECRET };
    const write = (values: Partial<typeof files>) => {
      for (const [name, value] of Object.entries(values)) writeFileSync(join(folder, name), value);
    };
    const reloads = () => deployment.log.texts('info').filter((text) => /^Reloaded/.test(text));
    write(files);
    const running = await deployment.start({
      'ha.peer.secret': `\${dir:${folder}:current}`,
      'ha.peer.previous.secret': `\${dir:${folder}:previous}`,
    });
    const old = await deployment.start();
    write({ current: OTHER_SECRET['ha.peer.secret'] });
    await waitFor('a reload', async () => reloads()[0]);
    await old.stop();
    await deployment.start(OTHER_SECRET);
    await deployment.balanced();
    write({ previous: OTHER_SECRET['ha.peer.secret'] });
    await waitFor('a reload', async () => reloads()[1]);
    expect(await deployment.start().catch(String)).to.include('different values of ha.peer.secret');
    expect(await health(running)).to.deep.equal({ ready: true, active: 2 });
  });

  for (const [error, behaviour] of [
    ['UNKNOWN_SERVER_ERROR', 'fails'],
    ['COORDINATOR_NOT_AVAILABLE', 'does not end'],
  ] as const) {
    it(`starts, serves and names shard 0 if its load ${behaviour}`, async () => {
      for (const broker of deployment.cluster.brokers) {
        broker.on('InitProducerId', (request) =>
          request.transactionalId === 'headgate-shard-0'
            ? { errorCode: ERROR_CODES[error] }
            : kafka.handle('InitProducerId', request),
        );
      }
      const instance = await deployment.start({ 'ha.session.timeout.ms': '1000' });
      await serving(instance, 3);
      await joinMember(await deployment.connect(instance.address), groupOn(instance, 'app'));
      expect(await health(instance)).to.deep.equal({ ready: true, active: 3 });
      expect(await samples(instance, 'headgate_shard_unavailable')).to.deep.equal([
        'headgate_shard_unavailable{shard="0"} 1',
      ]);
    });
  }
});
