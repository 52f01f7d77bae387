import type { ApiName } from '../../../src/wire/apis.ts';
import type { Borrower } from './borrower.ts';
import { type Interceptor, LOST, type Message } from './kafka-link.ts';
import type { Operator } from './operator.ts';
import {
  GROUP_IDS,
  INSTANCE_GROUP,
  INSTANCE_SESSION_MS,
  REQUEST_TIMEOUT_MS,
  TOPIC_ROLES,
  TRANSACTION_TIMEOUT_MS,
} from './parameters.ts';
import type { PeerInterceptor } from './peer-network.ts';
import type { ClientInterceptor, SimulatedClient } from './simulated-client.ts';
import type { SimulatedInstance } from './simulated-instance.ts';
import type { SimulatedProcess } from './simulated-time.ts';
import type { StreamThread } from './stream-thread.ts';
import { StreamsMember } from './streams-member.ts';
import type { World } from './world.ts';

export type Fault = (world: World, instance: SimulatedInstance, durationMs: number) => void;
export type Faults = Readonly<Record<string, Fault>>;

/** Long enough for the session of an instance and then that of a member to expire. */
export const LONG_FAULT_MS = 8_000;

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
  'TxnOffsetCommit',
];

/** Faults of a process and of its connections to Kafka. */
export const INSTANCE_FAULTS: Faults = {
  crash(world, instance) {
    instance.kill();
    // If the whole machine has failed, its peers notice only the silence.
    if (world.random.below(2) === 0) world.peerNetwork.closeSockets(instance);
  },
  stop: (_world, instance, durationMs) => instance.stop(durationMs),
  pause: (_world, instance, durationMs) => instance.process.pause(durationMs),
  'partition from Kafka': (world, instance, durationMs) =>
    intercept(world, instance, durationMs, () => LOST),
  'partition from the instance group': cutOffFromInstanceGroup,
  /** A virtual machine is suspended with an instance and a client, and its network recovers late. */
  suspension(world, struck, durationMs) {
    const thread = world.threads.find(
      ({ owner, client, committer, tasks }) =>
        tasks.size > 0 && client.instance === owner && committer.client.instance === owner,
    );
    const isMigrating = GROUP_IDS.some((groupId) => struck.frozenPhase(groupId) !== undefined);
    const instance = isMigrating ? struck : (thread?.owner ?? struck);
    instance.process.pause(durationMs, { stopsClock: true });
    pauseAndReplace(world, thread, durationMs, { stopsClock: true });
    interceptPeers(world, durationMs + INSTANCE_SESSION_MS, (_from, to) =>
      to === instance ? LOST : 0,
    );
    cutOffFromInstanceGroup(world, instance, durationMs + INSTANCE_SESSION_MS);
  },
  'late commits'(world, instance, durationMs) {
    intercept(world, instance, 1_000, ({ api, direction }) =>
      api.endsWith('OffsetCommit') && direction === 'request' ? durationMs : 0,
    );
  },
  'slow or lost messages'(world, instance, durationMs) {
    const api = world.pick([...DURABLE_STEPS, 'Heartbeat', 'Fetch', 'DescribeGroups']);
    const direction = world.pick(['request', 'response']);
    const delayMs = world.random.below(3) === 0 ? LOST : durationMs;
    intercept(world, instance, LONG_FAULT_MS, (message) =>
      message.api === api && message.direction === direction ? delayMs : 0,
    );
  },
  'paused member'(world, _instance, durationMs) {
    pauseAndReplace(
      world,
      world.pick(world.threads.filter(({ tasks }) => tasks.size > 0)),
      durationMs,
    );
  },
  /** The transaction outlasts its member's session, and is then committed. */
  'paused transaction'(world) {
    const thread = world.threads.find(({ committer }) => committer.isInTransaction);
    pauseAndReplace(world, thread, TRANSACTION_TIMEOUT_MS - REQUEST_TIMEOUT_MS / 2);
  },
};

/** Faults of the connections between instances. */
export const PEER_FAULTS: Faults = {
  'lost peer packets': peerFault((world) => (world.random.below(2) === 0 ? LOST : 0)),
  'slow peer links': peerFault((world) => world.random.below(INSTANCE_SESSION_MS)),
  'partition from peers': peerFault(() => LOST),
  'partition from one peer'(world, instance, durationMs) {
    const pair = [instance, world.pick(world.instances.filter((other) => other !== instance))];
    interceptPeers(world, durationMs, (from, to) =>
      pair.includes(from) && pair.includes(to) ? LOST : 0,
    );
  },
  'outbound partition': (world, instance, durationMs) =>
    interceptPeers(world, durationMs, (from) => (from === instance ? LOST : 0)),
  'inbound partition': (world, instance, durationMs) =>
    interceptPeers(world, durationMs, (_from, to) => (to === instance ? LOST : 0)),
  'closed peer connections': (world, instance) => world.peerNetwork.closeSockets(instance),
  'forgotten peer connections': (world, instance) => world.peerNetwork.forgetConnections(instance),
  freeze: (_world, instance, durationMs) => instance.process.pause(durationMs),
};

/** Faults that can cost a member its membership. Most of them strike one member's connection. */
export const MEMBER_FAULTS: Faults = {
  'late heartbeats': clientFault('request', (durationMs) => durationMs / 2),
  'lost responses': clientFault('response', () => LOST),
  'reset connections'(world) {
    for (const { client } of world.threads) if (world.random.below(2) === 0) client.reset();
  },
  /** The member cannot reconnect for a while. */
  'reset and outage'(world, _instance, durationMs) {
    const client = world.pick(world.threads)?.client;
    client?.reset();
    interceptClient(world, client, durationMs / 2, () => LOST);
  },
  /** The leave is late, and the join that follows it is not. */
  resubscription(world, _instance, durationMs) {
    const thread = world.pick(world.threads);
    if (!(thread instanceof StreamsMember)) return;
    thread.resubscribe();
    interceptClient(world, thread.client, 1_000, (direction) =>
      direction === 'request' ? world.random.below(durationMs / 2 + 1) : 0,
    );
  },
  'killed process': (world) => world.pick(world.threads)?.kill(),
  'restarted process'(world) {
    const thread = world.pick(world.threads);
    if (thread === undefined) return;
    const { groupId, protocol, processId, clientId, isTransactional } = thread;
    thread.kill();
    world.addThread(groupId, protocol, { processId, clientId, isTransactional });
  },
  /** The instance keeps its lease. */
  stall: (world, instance) =>
    instance.process.pause(INSTANCE_SESSION_MS / 2 + world.random.below(INSTANCE_SESSION_MS / 4)),
  'slow store'(world, instance, durationMs) {
    intercept(world, instance, durationMs, ({ api, direction }) =>
      ['AddPartitionsToTxn', 'Produce', 'EndTxn'].includes(api) && direction === 'response'
        ? world.random.below(0.9 * REQUEST_TIMEOUT_MS)
        : 0,
    );
  },
};

/** Faults of members in direct mode. */
export const DIRECT_FAULTS: Faults = {
  /** The member reaches the brokers, but no instance. */
  'cut-off borrower'(world, _instance, durationMs) {
    const thread = pickBorrower(world);
    for (const client of [thread?.client, thread?.committer.client])
      interceptClient(world, client, durationMs, () => LOST);
  },
  /** The next owner of the shard does not know the borrower, and cannot join its placeholder at once. */
  'cut-off borrower and failover'(world, instance, durationMs) {
    DIRECT_FAULTS['cut-off borrower']?.(world, instance, 2 * LONG_FAULT_MS);
    instance.kill();
    for (const other of world.instances) {
      intercept(world, other, 2 * LONG_FAULT_MS, ({ api, groupId, direction }) =>
        api === 'JoinGroup' && groupId !== INSTANCE_GROUP && direction === 'request'
          ? durationMs
          : 0,
      );
    }
  },
  /** The owner crashes after it has removed a borrower, and before the identity is replaced. */
  'failover before a recall'(world, _instance, durationMs) {
    const thread = pickBorrower(world, 0);
    const owner = thread?.owner;
    if (thread === undefined || owner === undefined) return;
    for (const client of [thread.client, thread.committer.client])
      interceptClient(world, client, 2 * LONG_FAULT_MS, () => LOST);
    intercept(world, owner, LONG_FAULT_MS, ({ api, groupId }) => {
      if (api !== 'DescribeGroups' && api !== 'JoinGroup') return 0;
      if (groupId === INSTANCE_GROUP || !owner.directMode.loans.isRecalling(thread.groupId))
        return 0;
      world.time.after(world.random.below(durationMs / 8 + 1), () => owner.kill());
      return LOST;
    });
  },
  /** Each owner of the group crashes soon after it has loaded the shard. */
  'crash loop'(world, _instance, durationMs) {
    const groupId = pickBorrower(world, 0)?.groupId ?? '';
    const endMs = world.time.nowMs + durationMs;
    const crash = () => {
      const owner = world.instances.find(({ harness }) => harness.router.view(groupId));
      if (owner !== undefined) {
        owner.kill();
        world.peerNetwork.closeSockets(owner);
        world.addInstance();
      }
      if (world.time.nowMs < endMs) world.time.after(INSTANCE_SESSION_MS + 500, crash);
    };
    crash();
  },
  /** A task moves to a new thread, which leaves again while commits from before the move are late. */
  'returning task'(world, _instance, durationMs) {
    const thread = pickBorrower(world, 0);
    if (thread?.borrower === undefined) return;
    const { groupId, isTransactional } = thread;
    const visitor = world.addThread(groupId, 'streams', { isTransactional });
    delayDirectCommits(world, thread.borrower, durationMs / 2);
    world.time.after(1_000 + world.random.below(2_000), () => visitor.leave());
  },
  'cut-off group'(world, _instance, durationMs) {
    const groupId = pickBorrower(world)?.groupId;
    for (const thread of world.threads.filter((other) => other.groupId === groupId)) {
      for (const client of [thread.client, thread.committer.client])
        interceptClient(world, client, durationMs, () => LOST);
    }
  },
  'late direct commits'(world, _instance, durationMs) {
    const borrower = pickBorrower(world)?.borrower;
    if (borrower !== undefined) delayDirectCommits(world, borrower, durationMs / 2);
  },
};

/** Faults and procedures that concern the topics of one group. */
export const TOPIC_FAULTS: Faults = {
  ...Object.fromEntries(
    TOPIC_ROLES.flatMap((role) => [
      [`lost ${role}`, byOperator((operator) => operator.lose(role))],
      [
        `lost ${role} in a full stop`,
        byOperator((operator) => operator.lose(role, { isStopped: true })),
      ],
    ]),
  ),
  'full stop': byOperator((operator) => operator.restart()),
  'reset through Headgate': byOperator((operator) => operator.reset('through Headgate')),
  'reset on the brokers': byOperator((operator) => operator.reset('on the brokers')),
  'accepted loss': byOperator((operator, { random }) =>
    operator.planLoss(random.below(2) === 0 ? 'changelog' : 'repartition'),
  ),
};

/** Faults of the metadata that one broker reports. */
export const METADATA_FAULTS: Faults = {
  'lagging broker': (world, _instance, durationMs) => world.topics?.freezeBroker(durationMs, false),
  'blank broker': (world, _instance, durationMs) => world.topics?.freezeBroker(durationMs, true),
  /** The next owner of a group has no earlier report to compare with. */
  'blank broker and failover'(world, instance) {
    world.topics?.freezeBroker(LONG_FAULT_MS, true);
    (world.pick(world.threads)?.owner ?? instance).stop();
  },
};

function byOperator(act: (operator: Operator, world: World) => void): Fault {
  return (world) => {
    const operator = world.pick(world.topics?.operators ?? []);
    if (operator !== undefined) act(operator, world);
  };
}

function delayDirectCommits(world: World, borrower: Borrower, delayMs: number): void {
  intercept(world, borrower, 1_500, ({ api, direction }) =>
    api.endsWith('OffsetCommit') && direction === 'request' ? delayMs : 0,
  );
}

/** Also starts a thread by default, so that tasks move. */
function pickBorrower(world: World, newThreads: 0 | 1 = 1): StreamThread | undefined {
  const borrowers = world.threads.filter(({ borrower, tasks }) => borrower && tasks.size > 0);
  const thread = world.pick(borrowers);
  if (thread !== undefined && newThreads > 0)
    world.addThread(thread.groupId, 'streams', { isTransactional: thread.isTransactional });
  return thread;
}

/** Affects the messages of one member for a second, and resets its connection in half of the cases. */
function clientFault(
  affected: Message['direction'],
  delayMs: (durationMs: number) => number,
): Fault {
  return (world, _instance, durationMs) => {
    const client = world.pick(world.threads)?.client;
    interceptClient(world, client, 1_000, (direction) =>
      direction === affected ? delayMs(durationMs) : 0,
    );
    if (world.random.below(2) === 0) world.time.after(1_000, () => client?.reset());
  };
}

function interceptClient(
  world: World,
  client: SimulatedClient | undefined,
  durationMs: number,
  delayMs: (direction: Message['direction']) => number,
): void {
  const interceptor: ClientInterceptor = (other, direction) =>
    other === client ? delayMs(direction) : 0;
  world.clientInterceptors.add(interceptor);
  world.time.after(durationMs, () => world.clientInterceptors.delete(interceptor));
}

/** Another thread starts, so that the tasks of the paused one can move. */
function pauseAndReplace(
  world: World,
  thread: StreamThread | undefined,
  ...pause: Parameters<SimulatedProcess['pause']>
): void {
  if (thread === undefined) return;
  thread.process.pause(...pause);
  world.addThread(thread.groupId, thread.protocol, { isTransactional: thread.isTransactional });
}

function peerFault(delayMs: (world: World) => number): Fault {
  return (world, instance, durationMs) =>
    interceptPeers(world, durationMs, (from, to) =>
      from === instance || to === instance ? delayMs(world) : 0,
    );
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
  { link }: Pick<SimulatedInstance, 'link'>,
  durationMs: number,
  interceptor: Interceptor,
): void {
  link.interceptors.add(interceptor);
  world.time.after(durationMs, () => link.interceptors.delete(interceptor));
}

function interceptPeers(world: World, durationMs: number, interceptor: PeerInterceptor): void {
  const { interceptors } = world.peerNetwork;
  interceptors.add(interceptor);
  world.time.after(durationMs, () => interceptors.delete(interceptor));
}
