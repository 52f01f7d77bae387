import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Cluster,
  DirectApplication,
  EXACTLY_ONCE,
} from '../../../test/support/direct/direct-application.ts';
import {
  becomeBorrowers,
  hasStandbys,
  ONE_STANDBY,
  startAndCrash,
  startWithoutService,
} from '../../../test/support/direct/faults.ts';
import { MeteredGateway } from '../../../test/support/direct/metered-gateway.ts';
import { measurePause, outage } from './pauses.ts';

const HEARTBEAT_INTERVAL_MS = 5_000;
/** The time between a crash and the next start. */
const RESTART_DELAY_MS = 5_000;
const THREE_INSTANCES = ['a', 'b', 'c'];

/**
 * Starts an application for each way in which Headgate half works, and returns the function that
 * measures their pauses. The caller closes `gateways`, to which this function adds.
 */
export async function prepareHalfWorking(
  cluster: Cluster,
  gateways: MeteredGateway[],
): Promise<(outageMs: number) => Promise<void>> {
  const { folder, brokers } = cluster;
  const start = async (id: string, opening: Promise<MeteredGateway>, names = ['a']) => {
    const gateway = await opening;
    gateways.push(gateway);
    const options = { outputByTask: true, config: EXACTLY_ONCE, tasks: Math.max(2, names.length) };
    const app = new DirectApplication(id, cluster, gateway, options);
    await app.run(...names);
    return { app, gateway, names };
  };
  const open = () => MeteredGateway.open(folder, ['--upstream', brokers]);
  const all = await Promise.all([
    start('crashing', open()),
    start('unserved', open()),
    start('refused', open(), THREE_INSTANCES),
    start('isolated', MeteredGateway.behindProxy(folder, brokers, ONE_STANDBY), THREE_INSTANCES),
  ]);
  const [crashing, unserved, refused, isolated] = all;
  await hasStandbys(isolated.app);
  await Promise.all(all.map(({ app, gateway, names }) => becomeBorrowers(app, gateway, ...names)));

  return async (outageMs) => {
    const crashLoop = async () => {
      const endMs = Date.now() + outageMs;
      await crashing.gateway.kill();
      for (let round = 0; Date.now() < endMs; round++) {
        await startAndCrash(crashing.gateway, round);
        await sleep(RESTART_DELAY_MS);
      }
      await crashing.gateway.start();
    };
    /** Measures the tasks of the two instances that stay. */
    const withLeave = async (
      name: string,
      app: DirectApplication,
      begin: () => void,
      end: () => void,
    ) => {
      const partitions = await app.partitionsOf('a', 'b');
      const leave = () => {
        begin();
        return app.close('c');
      };
      const targetMs = 2 * HEARTBEAT_INTERVAL_MS;
      await measurePause(name, app, outage(leave, end, outageMs), { partitions, targetMs });
    };
    const target = { targetMs: HEARTBEAT_INTERVAL_MS };
    await Promise.all([
      measurePause('Headgate crashes after each start', crashing.app, crashLoop, target),
      measurePause(
        'Headgate restarts and is unreachable',
        unserved.app,
        outage(
          () => startWithoutService(unserved.gateway),
          () => unserved.gateway.meter.restore(),
          outageMs,
        ),
        target,
      ),
      withLeave(
        'another instance leaves while Headgate refuses new connections',
        refused.app,
        () => refused.gateway.meter.refuseConnections(),
        () => refused.gateway.meter.restore(),
      ),
      withLeave(
        'another instance leaves while Headgate cannot reach the brokers',
        isolated.app,
        () => isolated.gateway.upstream.cutOff(''),
        () => isolated.gateway.upstream.restore(),
      ),
    ]);
    await Promise.all(all.map(({ app }) => app.expectExactOutput()));
  };
}
