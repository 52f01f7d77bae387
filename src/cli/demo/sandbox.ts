import type { DrainCoordinator } from '../../../actors/group-coordinator.ts';
import { taskKey } from '../../../machines/model/task-list.ts';
import { HttpError } from '../../admin/http-error.ts';
import type { AdminClient } from '../../client/admin.ts';
import { ClientConnection } from '../../client/connection.ts';
import type { MemberTopology, ScriptedMember } from '../../client/member.ts';
import type { HostPort } from '../../lib/host-port.ts';
import { JAVA_CLIENT } from '../../server/heartbeat-connections.ts';
import {
  accepts,
  type ProcessAction,
  type ProcessStatus,
  SANDBOX_GROUP,
  type SandboxProcess,
  type SandboxTask,
} from './sandbox-api.ts';
import { SimulatedInstance } from './simulated-instance.ts';
import type { Application } from './simulated-records.ts';

const SOURCE_TOPIC = 'readings';
const SUBTOPOLOGY_ID = '0';
const PARTITIONS = 6;
const INITIAL_PROCESSES = 3;
const PROCESSES_MAX = 6;
const SESSION_TIMEOUT_MS = 6_000;
/** With one thread, a process is one member. Its state is small, so that warm-ups end soon. */
const PROCESS_SIZE = { threads: 1, changelogRecords: 300_000n };

export const SANDBOX_APPLICATION: Application = {
  groupId: SANDBOX_GROUP,
  partitions: PARTITIONS,
  topics: [SOURCE_TOPIC],
};

/** The coordinator settings that permit {@link GROUP_CONFIGS}, besides those of the stateful group. */
export const SANDBOX_BOUNDS = {
  'group.streams.min.session.timeout.ms': String(SESSION_TIMEOUT_MS),
};

const GROUP_CONFIGS = new Map([
  ['streams.session.timeout.ms', String(SESSION_TIMEOUT_MS)],
  ['streams.disconnect.timeout.ms', '3000'],
  ['streams.heartbeat.interval.ms', '1000'],
  ['streams.initial.rebalance.delay.ms', '500'],
  ['streams.num.standby.replicas', '1'],
]);

const TOPOLOGY: MemberTopology = {
  epoch: 0,
  subtopologies: [
    {
      subtopologyId: SUBTOPOLOGY_ID,
      sourceTopics: [SOURCE_TOPIC],
      stateChangelogTopics: [
        {
          name: `${SANDBOX_GROUP}-averages-changelog`,
          topicConfigs: [{ key: 'cleanup.policy', value: 'compact' }],
        },
      ],
    },
  ],
};

const STATUS_AFTER = {
  stop: 'stopped',
  kill: 'killed',
  freeze: 'frozen',
  resume: 'running',
} as const;

type Process = {
  readonly instance: SimulatedInstance;
  readonly connection: ClientConnection;
  status: ProcessStatus;
};

/**
 * The group of `headgate demo --keep` that changes only when the user acts. Actions and heartbeats take
 * turns, so that no connection is closed during a request.
 */
export class Sandbox {
  /** Called after each heartbeat, if set. */
  onHeartbeat: (() => void) | undefined;
  readonly #processes = new Map<string, Process>();
  /** Undefined before {@link open} and after {@link close}. */
  #address: HostPort | undefined;
  #started = 0;
  #lastTurn: Promise<unknown> = Promise.resolve();

  async open(address: HostPort, admin: AdminClient): Promise<void> {
    await admin.createTopic(SOURCE_TOPIC, PARTITIONS);
    await admin.alterGroupConfigs(SANDBOX_GROUP, GROUP_CONFIGS);
    this.#address = address;
    for (let count = 0; count < INITIAL_PROCESSES; count++) await this.start();
  }

  async close(): Promise<void> {
    this.#address = undefined;
    await this.#lastTurn;
    for (const { connection } of this.#processes.values()) connection.close();
  }

  get processes(): readonly Omit<SandboxProcess, 'member'>[] {
    return Array.from(this.#processes, ([name, { instance, status }]) => ({
      name,
      processId: instance.processId,
      status,
    }));
  }

  /** The members of the running processes. */
  get members(): readonly ScriptedMember[] {
    return [...this.#processes.values()].flatMap(({ instance, status }) =>
      status === 'running' ? instance.members : [],
    );
  }

  get tasks(): readonly Pick<SandboxTask, 'task' | 'isPaused'>[] {
    const running = this.members.flatMap(({ owned }) => owned.activeTasks);
    return Array.from({ length: PARTITIONS }, (_, partition) => ({
      task: taskKey(SUBTOPOLOGY_ID, partition),
      isPaused: !running.some(({ partitions }) => partitions.includes(partition)),
    }));
  }

  /** Sends a heartbeat from each running process. */
  tick(): Promise<void> {
    return this.#inTurn(async (address) => {
      for (const [name, { instance, connection, status }] of this.#processes) {
        if (status !== 'running') continue;
        // The coordinator closes the idle connection of a process that stays frozen for weeks.
        await (connection.isOpen ? instance.tick() : this.#launch(name, address));
        this.onHeartbeat?.();
      }
    });
  }

  /** Returns the new process's name. @throws {HttpError} 409 if there are too many. */
  start(): Promise<string> {
    return this.#inTurn(async (address) => {
      for (const [name, { status }] of this.#processes)
        if (status === 'stopped' || status === 'killed') this.#processes.delete(name);
      if (this.#processes.size >= PROCESSES_MAX) {
        throw new HttpError(
          409,
          `The sandbox is limited to ${PROCESSES_MAX} processes. Stop or kill one first.`,
        );
      }
      const name = `${SANDBOX_GROUP}-${++this.#started}`;
      await this.#launch(name, address);
      return name;
    });
  }

  /** @throws {HttpError} 404 for an unknown process, or 409 if the action is not possible now. */
  act(action: ProcessAction, name: string, drains: DrainCoordinator): Promise<void> {
    return this.#inTurn(async () => {
      const process = this.#processes.get(name);
      if (process === undefined) throw new HttpError(404, `The sandbox has no process "${name}"`);
      const { instance, connection, status } = process;
      if (!accepts(status, action))
        throw new HttpError(409, `Cannot ${action} ${name}, because it is ${status}`);
      if (action === 'drain') {
        const selectors = [{ kind: 'processId', value: instance.processId }] as const;
        const outcome = await drains.start({ groupId: SANDBOX_GROUP, selectors });
        if (outcome.kind === 'refused') throw new HttpError(409, outcome.message);
        return;
      }
      if (action === 'stop' && connection.isOpen) await instance.leave();
      if (action === 'stop' || action === 'kill') connection.close();
      process.status = STATUS_AFTER[action];
    });
  }

  async #launch(name: string, address: HostPort): Promise<void> {
    // The coordinator takes a closed connection as a sign of death only from a Java client.
    const options = { clientId: name, softwareName: JAVA_CLIENT };
    const connection = await ClientConnection.open(address, options);
    const application = { groupId: SANDBOX_GROUP, topology: TOPOLOGY };
    const instance = new SimulatedInstance(connection, name, application, PROCESS_SIZE);
    await instance.join().catch((error: unknown) => {
      connection.close();
      throw error;
    });
    this.#processes.set(name, { instance, connection, status: 'running' });
  }

  #inTurn<T>(work: (address: HostPort) => Promise<T>): Promise<T> {
    const result = this.#lastTurn.then(() => {
      if (this.#address === undefined) throw new HttpError(503, 'The demo is starting or stopping');
      return work(this.#address);
    });
    this.#lastTurn = result.catch(() => undefined);
    return result;
  }
}
