import { setTimeout as sleep } from 'node:timers/promises';
import { Balancer } from '../../../test/interop/direct/balancer.ts';
import type { TrafficMeter } from '../../../test/support/gateway/traffic-meter.ts';
import { INSTANCE_HOSTS, type InstanceSet } from '../../../test/support/ha/instance-set.ts';
import type { FaultKind } from './application-case.ts';
import type { FaultStep } from './observation.ts';

const FAILING_HOST = INSTANCE_HOSTS[2];
/** HAProxy moves the clients of a frozen instance, and its shards move, before this time is up. */
export const FAILOVER_MS = 14_000;
/** In a crash loop, the runs take turns with these times. Some members are heard in the longer one. */
const UPTIMES_MS = [300, 3000];
/** The library takes a heartbeat for lost after 6 s. */
const RESPONSE_DELAY_MS = 10_000;

export type Deployment = {
  readonly instances: InstanceSet;
  /** Carries Headgate's connections to the broker, but not those of direct mode. */
  readonly upstream: TrafficMeter;
  start(...hosts: readonly string[]): Promise<void>;
  /** Removes the placeholders from the brokers' groups, so that no lent identity is valid. */
  removePlaceholders(): Promise<void>;
  report(step: FaultStep): void;
};

/** Resolves when the cause of the fault has been removed. */
type Fault = (deployment: Deployment, lengthMs: number) => Promise<void>;

const FAULTS: Readonly<Record<Exclude<FaultKind, 'none'>, Fault>> = {
  async freeze(deployment, lengthMs) {
    deployment.instances.freeze(FAILING_HOST);
    await awaitReturn(deployment, lengthMs);
    deployment.instances.resume(FAILING_HOST);
  },

  async kill(deployment, lengthMs) {
    await deployment.instances.stop(FAILING_HOST, 'SIGKILL');
    await awaitReturn(deployment, lengthMs);
    await deployment.start(FAILING_HOST);
  },

  /** Only one instance keeps starting. It loads every shard, and needs a third of the CPU. */
  async crashLoop({ instances, start }, lengthMs) {
    const endsAt = Date.now() + lengthMs;
    await stopAll(instances, 'SIGKILL');
    for (let run = 0; Date.now() < endsAt; run++) {
      await start(FAILING_HOST);
      await instances.settled();
      await sleep(UPTIMES_MS[run % UPTIMES_MS.length]);
      await stopAll(instances, 'SIGKILL');
    }
    await start(...INSTANCE_HOSTS);
  },

  async noService({ instances, start }, lengthMs) {
    await instances.stopBalancers();
    await stopAll(instances, 'SIGTERM');
    await start(...INSTANCE_HOSTS);
    await instances.settled();
    await sleep(lengthMs);
    instances.startBalancer();
  },

  async refusedConnections({ instances }, lengthMs) {
    instances.balancers.at(-1)?.stopListening();
    await sleep(lengthMs);
    instances.startBalancer();
  },

  async noBrokers({ upstream }, lengthMs) {
    upstream.cutOff('');
    await sleep(lengthMs);
    upstream.restore();
  },

  async cutOffInstance({ instances, upstream }, lengthMs) {
    upstream.cutOffProcess(instances.process(FAILING_HOST).pid);
    await sleep(lengthMs);
    upstream.restore();
  },

  /** A proxy that delays the responses to heartbeats takes the place of HAProxy. */
  async slowResponses({ instances }, lengthMs) {
    await instances.stopBalancers();
    const { port } = instances.bootstrapAddresses[0] ?? { port: 0 };
    const balancer = await Balancer.open(port, instances.lastBrokerPort - port + 1);
    try {
      balancer.target = { bootstrap: `${FAILING_HOST}:${port}` };
      balancer.heartbeatDelayMs = () => RESPONSE_DELAY_MS;
      await sleep(lengthMs);
    } finally {
      balancer.close();
    }
    instances.startBalancer();
  },

  /** The cases of this fault close their instances shortly before its end. */
  async closeInOutage({ instances }, lengthMs) {
    await instances.stopBalancers();
    await sleep(lengthMs);
    instances.startBalancer();
  },

  async emptyStore({ instances, start }, lengthMs) {
    await stopAll(instances, 'SIGKILL');
    instances.abandonStore();
    await sleep(lengthMs);
    await start(...INSTANCE_HOSTS);
  },

  async standalone({ instances, start }, lengthMs) {
    await stopAll(instances, 'SIGKILL');
    await instances.startStandalone(FAILING_HOST);
    await sleep(lengthMs);
    await stopAll(instances, 'SIGKILL');
    await start(...INSTANCE_HOSTS);
  },

  /** Every member drops its tasks at its deadline, and no other member can run them meanwhile. */
  async lostTasks({ instances, removePlaceholders }, lengthMs) {
    await instances.stopBalancers();
    await Promise.all([removePlaceholders(), sleep(lengthMs)]);
    instances.startBalancer();
  },
};

/** These faults need a proxy or a coordinator that the secured cluster does not have. */
export const PLAINTEXT_FAULTS: readonly FaultKind[] = [
  'noBrokers',
  'cutOffInstance',
  'slowResponses',
  'standalone',
];

/** Resolves when all instances serve their shards again. */
export async function injectFault(
  deployment: Deployment,
  kind: Exclude<FaultKind, 'none'>,
  lengthMs: number,
): Promise<void> {
  deployment.report('headgateFails');
  await FAULTS[kind](deployment, lengthMs);
  await deployment.instances.settled();
  deployment.report('headgateRecovered');
}

/** The time between a failover and the failed instance's return excuses nothing. */
async function awaitReturn({ instances, report }: Deployment, lengthMs: number): Promise<void> {
  if (lengthMs <= FAILOVER_MS) return sleep(lengthMs);
  const returnsAt = Date.now() + lengthMs;
  await sleep(FAILOVER_MS);
  await instances.settled();
  report('headgateRecovered');
  await sleep(Math.max(0, returnsAt - Date.now()));
  report('headgateReturns');
}

async function stopAll(instances: InstanceSet, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  await Promise.all(instances.hosts.map((host) => instances.stop(host, signal)));
}
