import type { DrainBody, DrainResponse } from '../../admin/api/types.ts';
import type { AdminClient } from '../../client/admin.ts';
import { ClientConnection } from '../../client/connection.ts';
import type { MemberTopology, ScriptedMember } from '../../client/member.ts';
import type { HostPort } from '../../lib/host-port.ts';
import { requestAdmin } from '../fetch-admin.ts';
import type { Pipeline } from './descriptions.ts';
import {
  type SimulatedApplication,
  SimulatedInstance,
  type Sleep,
  TICK_MS,
} from './simulated-instance.ts';
import type { Application } from './simulated-records.ts';

export const STATEFUL_GROUP = 'payments';
const SESSION_TIMEOUT_MS = 10_000;
const REPORT_INTERVAL_MS = 5_000;
/** How long the group rests between two steps. */
const REST_TICKS = 10;
const SOURCE_TOPIC = 'transactions';
const REPARTITION_TOPIC = `${STATEFUL_GROUP}-by-account-repartition`;
const OUTPUT_TOPIC = 'account-balances';
const PARTITIONS = 12;

export const STATEFUL_APPLICATION: Application = {
  groupId: STATEFUL_GROUP,
  partitions: PARTITIONS,
  topics: [SOURCE_TOPIC, REPARTITION_TOPIC],
};

/** The coordinator settings that permit {@link GROUP_CONFIGS}. */
export const STATEFUL_GROUP_BOUNDS = {
  'group.streams.min.session.timeout.ms': String(SESSION_TIMEOUT_MS),
  'group.streams.min.heartbeat.interval.ms': String(TICK_MS),
  'group.streams.min.task.offset.interval.ms': String(REPORT_INTERVAL_MS),
};

const GROUP_CONFIGS = {
  'streams.session.timeout.ms': SESSION_TIMEOUT_MS,
  'streams.heartbeat.interval.ms': TICK_MS,
  'streams.task.offset.interval.ms': REPORT_INTERVAL_MS,
  'streams.initial.rebalance.delay.ms': TICK_MS,
  'streams.assignment.interval.ms': TICK_MS,
  'streams.num.standby.replicas': 1,
};

const TOPOLOGY: MemberTopology = {
  epoch: 0,
  subtopologies: [
    {
      subtopologyId: '0',
      sourceTopics: [SOURCE_TOPIC],
      repartitionSinkTopics: [REPARTITION_TOPIC],
    },
    {
      subtopologyId: '1',
      repartitionSourceTopics: [{ name: REPARTITION_TOPIC }],
      stateChangelogTopics: [
        {
          name: `${STATEFUL_GROUP}-balances-changelog`,
          topicConfigs: [{ key: 'cleanup.policy', value: 'compact' }],
        },
      ],
    },
  ],
};

const PIPELINES: readonly Pipeline[] = [
  { from: SOURCE_TOPIC, processors: { validate: [], 'key-by-account': [] }, to: REPARTITION_TOPIC },
  { from: REPARTITION_TOPIC, processors: { 'update-balance': ['balances'] }, to: OUTPUT_TOPIC },
];

/** The steps repeat, and keep the group at two or three instances. */
const STEPS = ['start', 'drain', 'awaitDrain', 'stop', 'start', 'crash'] as const;

/**
 * The stateful group of `headgate demo --keep`. It repeatedly scales out, drains and stops an
 * instance, scales out again and loses an instance.
 */
export class StatefulGroup {
  readonly #address: HostPort;
  readonly #adminAddress: HostPort;
  readonly #sleep: Sleep;
  readonly #application: SimulatedApplication = {
    groupId: STATEFUL_GROUP,
    topology: TOPOLOGY,
    pipelines: PIPELINES,
    threads: 2,
    startedTasks: new Set(),
  };
  /** Oldest first. */
  readonly #instances: SimulatedInstance[] = [];
  /** The members of the instance that ended last. Their connection stays open, as after a hang. */
  #ended: readonly ScriptedMember[] = [];
  #started = 0;
  #steps = 0;
  #ticksToNextStep = REST_TICKS;

  private constructor(address: HostPort, adminAddress: HostPort, sleep: Sleep) {
    this.#sleep = sleep;
    this.#adminAddress = adminAddress;
    this.#address = address;
  }

  static async start(
    admin: AdminClient,
    { address, adminAddress }: { readonly address: HostPort; readonly adminAddress: HostPort },
    sleep: Sleep,
  ): Promise<StatefulGroup> {
    await admin.createTopic(SOURCE_TOPIC, PARTITIONS);
    await admin.createTopic(OUTPUT_TOPIC, PARTITIONS);
    await admin.alterGroupConfigs(
      STATEFUL_GROUP,
      new Map(Object.entries(GROUP_CONFIGS).map(([name, value]) => [name, String(value)])),
    );
    const group = new StatefulGroup(address, adminAddress, sleep);
    await group.#startInstance();
    await group.#startInstance();
    return group;
  }

  get runningTasks(): readonly string[] {
    return this.#instances.flatMap(({ runningTasks }) => runningTasks);
  }

  close(): void {
    const running = this.#instances.flatMap(({ members }) => members);
    for (const member of [...running, ...this.#ended]) member.close();
  }

  async poll(): Promise<void> {
    for (const instance of this.#instances) await instance.poll();
  }

  /** Call this every {@link TICK_MS}. Returns a description of the step that it took, if any. */
  async tick(): Promise<string | undefined> {
    for (const instance of this.#instances) instance.tick();
    const isBusy = this.#instances.some((instance) => instance.isBusy);
    this.#ticksToNextStep = Math.max(this.#ticksToNextStep - 1, isBusy ? REST_TICKS : 0);
    if (this.#ticksToNextStep > 0) return undefined;
    this.#ticksToNextStep = REST_TICKS;
    return this.#step();
  }

  async #step(): Promise<string | undefined> {
    const step = STEPS[this.#steps++ % STEPS.length];
    if (step === 'start')
      return `${await this.#startInstance()} starts, and warms up its tasks before it takes them over.`;
    const oldest = this.#instances[0] as SimulatedInstance;
    if (step === 'drain') {
      await requestDrain(this.#adminAddress, STATEFUL_GROUP, oldest.processId);
      return `${oldest.name} is drained: its tasks move before it stops. See the Overview.`;
    }
    if (step === 'awaitDrain') {
      if (await requestDrain(this.#adminAddress, STATEFUL_GROUP, oldest.processId))
        return `${oldest.name} is safe to stop.`;
      this.#steps--;
      return undefined;
    }
    this.#instances.shift();
    for (const member of this.#ended) member.close();
    this.#ended = oldest.members;
    if (step === 'crash') {
      this.#ticksToNextStep += SESSION_TIMEOUT_MS / TICK_MS;
      return `${oldest.name} crashes. Standbys take over when its session expires in ${SESSION_TIMEOUT_MS / 1_000} s.`;
    }
    await oldest.leave();
    return `${oldest.name} shuts down and leaves the group.`;
  }

  async #startInstance(): Promise<string> {
    const name = `${STATEFUL_GROUP}-${++this.#started}`;
    const connection = await ClientConnection.open(this.#address, { clientId: name });
    const instance = new SimulatedInstance(connection, name, this.#application, this.#sleep);
    await instance.join();
    this.#instances.push(instance);
    return instance.name;
  }
}

/** Starts or renews a drain, and returns whether the process is safe to stop. */
export async function requestDrain(
  adminAddress: HostPort,
  groupId: string,
  processId: string,
): Promise<boolean> {
  const request: DrainBody = { processIds: [processId] };
  const { body } = await requestAdmin(adminAddress, `/groups/${groupId}/drain`, request);
  return (body as Partial<DrainResponse> | undefined)?.safe === true;
}
