import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Cluster,
  type Coordinator,
  DirectApplication,
  EXACTLY_ONCE,
  withoutLibrary,
} from '../../../test/support/direct/direct-application.ts';
import { MeteredGateway } from '../../../test/support/direct/metered-gateway.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../../test/support/ha/instance-set.ts';
import { formatNumber } from '../../lib/output.ts';
import { ApplicationCpu } from './application-cpu.ts';
import { prepareHalfWorking } from './half-working.ts';
import { measurePause, outage } from './pauses.ts';

const FAILOVER_MS = 30_000;
const TRAFFIC_MS = 30_000;
/** Five of these a second are 200 KB/s. */
const TICK = { records: 40, valueBytes: 1_000 };

/** Measures the traffic through Headgate, and then the pauses and the CPU of applications whose Headgate fails. */
export async function measureOutages(cluster: Cluster, outageMs: number): Promise<void> {
  const flags = ['--upstream', cluster.brokers];
  const open = (...more: string[]) => MeteredGateway.open(cluster.folder, [...flags, ...more]);
  const [killed, frozen, unreachable] = [await open(), await open(), await open()];
  const notLending = await open('--set', 'gateway.direct.commits.enable=false');
  const gateways = [killed, frozen, unreachable, notLending];
  const cpus = [
    ['Headgate is killed', new ApplicationCpu('cpu-killed', cluster, killed)],
    ['Headgate is frozen', new ApplicationCpu('cpu-frozen', cluster, frozen)],
    ['Headgate is unreachable', new ApplicationCpu('cpu-unreachable', cluster, unreachable)],
    [
      'Headgate is killed, without direct commits',
      new ApplicationCpu('cpu-held', cluster, notLending),
    ],
  ] as const;
  const instances = await InstanceSet.create({ flags, hasBalancer: false });
  try {
    await instances.start(...INSTANCE_HOSTS);
    await instances.settled();
    const start = async (id: string, coordinator: Coordinator, config = {}) => {
      const options = { outputByTask: true, config: { ...EXACTLY_ONCE, ...config } };
      const app = new DirectApplication(id, cluster, coordinator, options);
      await app.createTopics();
      await app.feed(4);
      await app.start('a');
      await app.progresses();
      return app;
    };
    const [direct, proxied, second, third, failover, baseline] = await Promise.all([
      start('killed', killed),
      start('proxied', killed, withoutLibrary(killed.bootstrap)),
      start('frozen', frozen),
      start('unreachable', unreachable),
      start('failover', { bootstrap: instances.bootstrap, admin: '' }),
      start('baseline', killed, withoutLibrary(cluster.brokers)),
    ]);
    const [measureHalfWorking] = await Promise.all([
      prepareHalfWorking(cluster, gateways),
      ...cpus.map(([, cpu]) => cpu.start()),
    ]);
    await Promise.all([
      measureTraffic(killed, direct, proxied),
      ...cpus.map(([, cpu]) => cpu.measureUsual(TRAFFIC_MS)),
    ]);
    await proxied.stop();

    const failOver = async () => {
      const first = (await instances.locate(failover.id)).owner;
      const kill = outage(
        () => instances.stop(first, 'SIGKILL'),
        () => instances.start(first),
        FAILOVER_MS,
      );
      await measurePause('the owner of three instances is killed', failover, kill);
      const { owner } = await instances.locate(failover.id);
      const freeze = outage(
        () => instances.freeze(owner),
        () => instances.resume(owner),
        FAILOVER_MS,
      );
      await measurePause('the owner of three instances is frozen', failover, freeze);
    };
    const { meter } = unreachable;
    await Promise.all([
      measurePause(
        'Headgate is killed',
        direct,
        outage(
          () => killed.kill(),
          () => killed.start(),
          outageMs,
        ),
      ),
      measurePause(
        'Headgate is frozen',
        second,
        outage(
          () => frozen.signal('SIGSTOP'),
          () => frozen.signal('SIGCONT'),
          outageMs,
        ),
      ),
      measurePause(
        'Headgate is unreachable',
        third,
        outage(
          () => meter.cutOff(''),
          () => meter.restore(),
          outageMs,
        ),
      ),
      measurePause("Kafka's coordinator, without a fault", baseline, () => sleep(outageMs)),
      failOver(),
      measureHalfWorking(outageMs),
      outage(
        () => notLending.kill(),
        () => notLending.start(),
        outageMs,
      )(),
      ...cpus.map(([name, cpu]) => cpu.measureOutage(name, outageMs)),
    ]);
    const apps = [direct, second, third, failover, ...cpus.map(([, { app }]) => app)];
    await Promise.all(apps.map((app) => app.expectExactOutput()));
    console.log('The output was exact.');
  } finally {
    await Promise.all([
      ...gateways.map((gateway) => gateway.close()),
      ...cpus.map(([, cpu]) => cpu.close()),
      instances.destroy(),
    ]);
  }
}

/** The same application through the gateway shows how many bytes there are in all. */
async function measureTraffic({ meter }: MeteredGateway, ...apps: readonly DirectApplication[]) {
  const bytes = () =>
    apps.map(({ id }) => meter.traffic(`${id}-`).reduce((sum, client) => sum + client.bytes, 0));
  for (const app of apps) await app.feed(TICK.records, TICK.valueBytes);
  const before = bytes();
  await sleep(TRAFFIC_MS);
  const [direct = 0, all = 0] = bytes().map((after, index) => after - (before[index] ?? 0));
  for (const app of apps) await app.feed(4);
  console.log(
    `Bytes through Headgate: ${formatNumber((100 * direct) / all, 3)}% (${direct} of ${all})`,
  );
}
