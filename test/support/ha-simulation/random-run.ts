import type { ApiName } from '../../../src/wire/apis.ts';
import { type Interceptor, LOST } from './kafka-link.ts';
import { GROUP_IDS, INSTANCE_GROUP, INSTANCE_SESSION_MS, SHARD_COUNT } from './parameters.ts';
import type { SimulatedInstance } from './simulated-instance.ts';
import { type Mutation, World } from './world.ts';

type Fault = (world: World, instance: SimulatedInstance, durationMs: number) => void;

const INSTANCE_COUNT = 3;
const ROUNDS = 4;
const ROUND_MS_MAX = 7_000;
/** Long enough for the session of an instance and then that of a member to expire. */
const LONG_FAULT_MS = 8_000;
/** Covers a placeholder's JoinGroup that was lost, and the back-off after it. */
const RECOVERY_MS_MAX = 90_000;

/** The requests that change durable state in Kafka. */
export const DURABLE_STEPS: readonly ApiName[] = [
  'InitProducerId',
  'AddPartitionsToTxn',
  'Produce',
  'EndTxn',
  'JoinGroup',
  'SyncGroup',
  'LeaveGroup',
  'OffsetCommit',
];

const FAULTS: Readonly<Record<string, Fault>> = {
  crash: (_world, instance) => instance.kill(),
  stop: (_world, instance) => instance.stop(),
  pause: (_world, instance, durationMs) => instance.process.pause(durationMs),
  partition: (world, instance, durationMs) => intercept(world, instance, durationMs, () => LOST),
  'partition from the instance group': cutOffFromInstanceGroup,
  /** A virtual machine is suspended with an instance and a client, and its network recovers late. */
  suspension(world, instance, durationMs) {
    const client = world.threads.find(
      (thread) => thread.instance === instance && thread.tasks.size > 0,
    );
    instance.process.pause(durationMs, { stopsClock: true });
    client?.process.pause(durationMs, { stopsClock: true });
    cutOffFromInstanceGroup(world, instance, durationMs + INSTANCE_SESSION_MS);
  },
  'late commits'(world, instance, durationMs) {
    intercept(world, instance, 1_000, ({ api, direction }) =>
      api === 'OffsetCommit' && direction === 'request' ? durationMs : 0,
    );
  },
  'slow or lost messages'(world, instance, durationMs) {
    const api = world.pick([...DURABLE_STEPS, 'Heartbeat', 'Fetch']);
    const direction = world.pick(['request', 'response']);
    const delayMs = world.random.below(3) === 0 ? LOST : durationMs;
    intercept(world, instance, ROUND_MS_MAX, (message) =>
      message.api === api && message.direction === direction ? delayMs : 0,
    );
  },
};

/** Runs rounds of faults and membership changes, and then waits for the groups to recover. */
export async function randomRun(seed: number, mutate?: Mutation) {
  const world = new World(seed, mutate);
  const { time, random } = world;
  const faults: string[] = [];
  world.lossPerThousand = random.below(2) * 5;
  for (const groupId of GROUP_IDS) world.addThread(groupId);
  replaceInstances(world);
  await time.advance(random.below(3_000));
  for (let round = 0; round < ROUNDS; round++) {
    replaceInstances(world);
    changeMembers(world);
    if (random.below(4) === 0) world.kafka.log.compact();
    const disarm = armFault(world, faults);
    await time.advance(random.below(ROUND_MS_MAX));
    disarm();
  }
  await time.advance(LONG_FAULT_MS / 2);
  world.lossPerThousand = 0;
  await recover(world);
  return {
    violations: world.invariants.violations,
    faults,
    offsets: world.kafka.offsets,
    endMs: time.nowMs,
  };
}

/** Strikes the first instance for which Kafka executes a chosen request, before the response. */
function armFault(world: World, faults: string[]): () => void {
  const [name, fault] = world.pick(Object.entries(FAULTS)) ?? [];
  // Commits are favoured, because they select an instance that is serving a running application.
  const step = world.random.below(2) === 0 ? 'OffsetCommit' : world.pick(DURABLE_STEPS);
  let isArmed = true;
  for (const instance of world.instances) {
    intercept(world, instance, ROUND_MS_MAX, ({ api, direction }) => {
      if (!isArmed || api !== step || direction !== 'response') return 0;
      isArmed = false;
      const durationMs = Math.min(world.random.below(3 * LONG_FAULT_MS), LONG_FAULT_MS);
      faults.push(
        `${name} after ${step}: ${instance.id} at ${world.time.nowMs} ms for ${durationMs} ms`,
      );
      fault?.(world, instance, durationMs);
      return 0;
    });
  }
  return () => {
    isArmed = false;
  };
}

function changeMembers(world: World): void {
  for (const groupId of GROUP_IDS) {
    const threads = world.threads.filter((thread) => thread.groupId === groupId);
    if (world.random.below(5) >= threads.length ** 2) world.addThread(groupId);
    else world.pick(threads)?.leave();
  }
}

async function recover(world: World): Promise<void> {
  const { time } = world;
  for (const groupId of GROUP_IDS) {
    if (!world.threads.some((thread) => thread.groupId === groupId)) world.addThread(groupId);
  }
  const startMs = time.nowMs;
  while (time.nowMs < startMs + RECOVERY_MS_MAX) {
    replaceInstances(world);
    await time.advance(1_000);
    const isBalanced = world.instances.every(
      (instance) => instance.servedShards().length === SHARD_COUNT / INSTANCE_COUNT,
    );
    if (isBalanced && world.hasCommittedSince(startMs)) return;
  }
  world.invariants.report('no recovery', 'unbalanced shards or no commits');
}

function replaceInstances(world: World): void {
  while (world.instances.length < INSTANCE_COUNT) world.addInstance();
}

function cutOffFromInstanceGroup(
  world: World,
  instance: SimulatedInstance,
  durationMs: number,
): void {
  intercept(world, instance, durationMs, ({ groupId }) => (groupId === INSTANCE_GROUP ? LOST : 0));
}

function intercept(
  world: World,
  { link }: SimulatedInstance,
  durationMs: number,
  interceptor: Interceptor,
): void {
  link.interceptors.add(interceptor);
  world.time.after(durationMs, () => link.interceptors.delete(interceptor));
}
