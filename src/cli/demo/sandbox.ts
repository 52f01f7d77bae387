import { taskKey } from '../../../machines/model/task-list.ts';
import { HttpError } from '../../admin/http-error.ts';
import type { AdminClient } from '../../client/admin.ts';
import { ClientConnection } from '../../client/connection.ts';
import type { MemberTopology } from '../../client/member.ts';
import type { HostPort } from '../../lib/host-port.ts';
import { JAVA_CLIENT } from '../../server/heartbeat-connections.ts';
import {
  accepts,
  type ProcessAction,
  type ProcessStatus,
  type SandboxProcess,
  type SandboxTask,
} from './sandbox-api.ts';
import { type SimulatedApplication, SimulatedInstance, type Sleep } from './simulated-instance.ts';
import type { Application } from './simulated-records.ts';

const SUBTOPOLOGY_ID = '0';
const PARTITIONS = 6;
const INITIAL_PROCESSES = 3;
const PROCESSES_MAX = 6;
const SESSION_TIMEOUT_MS = 6_000;

/** The coordinator settings that permit {@link GROUP_CONFIGS}, besides those of the stateful group. */
export const SANDBOX_BOUNDS = {
  'group.streams.min.session.timeout.ms': String(SESSION_TIMEOUT_MS),
};

/** The group has no standbys, because a standby would hide what a drain saves. */
const GROUP_CONFIGS = new Map([
  ['streams.session.timeout.ms', String(SESSION_TIMEOUT_MS)],
  ['streams.disconnect.timeout.ms', '3000'],
  ['streams.heartbeat.interval.ms', '1000'],
  ['streams.initial.rebalance.delay.ms', '500'],
  // All tasks of a process warm up together, so that a drain takes one restoration.
  ['streams.num.warmup.replicas', String(PARTITIONS)],
]);

const STATUS_AFTER = {
  stop: 'stopped',
  kill: 'killed',
  freeze: 'frozen',
  resume: 'running',
  drain: 'running',
} as const;

type Process = {
  readonly instance: SimulatedInstance;
  readonly connection: ClientConnection;
  status: ProcessStatus;
};

/**
 * A group of `headgate demo --keep` that changes only when the user or a script acts. Actions and
 * heartbeats take turns, so that no connection is closed during a request.
 */
export class Sandbox {
  readonly groupId: string;
  /** Called after each poll, if set. */
  onPoll: (() => void) | undefined;
  readonly #sourceTopic: string;
  readonly #sleep: Sleep;
  readonly #application: SimulatedApplication;
  readonly #processes = new Map<string, Process>();
  /** Undefined before {@link open} and after {@link close}. */
  #address: HostPort | undefined;
  #started = 0;
  #lastTurn: Promise<unknown> = Promise.resolve();

  constructor(groupId: string, sourceTopic: string, sleep: Sleep) {
    this.groupId = groupId;
    this.#sleep = sleep;
    this.#sourceTopic = sourceTopic;
    const topology = topologyOf(groupId, sourceTopic);
    // With one thread, a process is one member.
    this.#application = { groupId, topology, threads: 1, startedTasks: new Set() };
  }

  get input(): Application {
    return { groupId: this.groupId, partitions: PARTITIONS, topics: [this.#sourceTopic] };
  }

  async open(address: HostPort, admin: AdminClient): Promise<void> {
    await admin.createTopic(this.#sourceTopic, PARTITIONS);
    await admin.alterGroupConfigs(this.groupId, GROUP_CONFIGS);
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

  get runningTasks(): readonly string[] {
    return this.#running.flatMap(({ runningTasks }) => runningTasks);
  }

  get tasks(): readonly Pick<SandboxTask, 'task' | 'isPaused' | 'isRestoring'>[] {
    const { runningTasks } = this;
    const active = this.#running.flatMap(({ activeTasks }) => activeTasks);
    return Array.from({ length: PARTITIONS }, (_, partition) => {
      const task = taskKey(SUBTOPOLOGY_ID, partition);
      const isPaused = !runningTasks.includes(task);
      return { task, isPaused, isRestoring: isPaused && active.includes(task) };
    });
  }

  tick(): void {
    for (const instance of this.#running) instance.tick();
  }

  /** Lets each running process send the heartbeats that are due. */
  poll(): Promise<void> {
    return this.#inTurn(async (address) => {
      for (const [name, { instance, connection, status }] of this.#processes) {
        if (status !== 'running') continue;
        // The coordinator closes the idle connection of a process that stays frozen for weeks.
        await (connection.isOpen ? instance.poll() : this.#launch(name, address));
      }
      this.onPoll?.();
    });
  }

  /** Returns the new process's name. @throws {HttpError} 409 if there are too many. */
  start(): Promise<string> {
    return this.#inTurn(async (address) => {
      if (this.processes.filter(({ status }) => !hasEnded(status)).length >= PROCESSES_MAX) {
        throw new HttpError(
          409,
          `The sandbox is limited to ${PROCESSES_MAX} processes. Stop or kill one first.`,
        );
      }
      const name = `${this.groupId}-${++this.#started}`;
      await this.#launch(name, address);
      return name;
    });
  }

  /** Stops listing a process if it has ended. */
  forget(name: string): void {
    const process = this.#processes.get(name);
    if (process !== undefined && hasEnded(process.status)) this.#processes.delete(name);
  }

  /**
   * Returns the process id. A process takes no part in its drain, so the caller starts that.
   *
   * @throws {HttpError} 404 for an unknown process, or 409 if the action is not possible now.
   */
  act(action: ProcessAction, name: string): Promise<string> {
    return this.#inTurn(async () => {
      const process = this.#processes.get(name);
      if (process === undefined) throw new HttpError(404, `The sandbox has no process "${name}"`);
      const { instance, connection, status } = process;
      if (!accepts(status, action))
        throw new HttpError(409, `Cannot ${action} ${name}, because it is ${status}`);
      if (action === 'stop' && connection.isOpen) await instance.leave();
      if (action === 'stop' || action === 'kill') connection.close();
      process.status = STATUS_AFTER[action];
      return instance.processId;
    });
  }

  get #running(): readonly SimulatedInstance[] {
    return [...this.#processes.values()].flatMap(({ instance, status }) =>
      status === 'running' ? instance : [],
    );
  }

  async #launch(name: string, address: HostPort): Promise<void> {
    // The coordinator takes a closed connection as a sign of death only from a Java client.
    const options = { clientId: name, softwareName: JAVA_CLIENT };
    const connection = await ClientConnection.open(address, options);
    const instance = new SimulatedInstance(connection, name, this.#application, this.#sleep);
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

function hasEnded(status: ProcessStatus): boolean {
  return status === 'stopped' || status === 'killed';
}

function topologyOf(groupId: string, sourceTopic: string): MemberTopology {
  const changelog = {
    name: `${groupId}-averages-changelog`,
    topicConfigs: [{ key: 'cleanup.policy', value: 'compact' }],
  };
  return {
    epoch: 0,
    subtopologies: [
      {
        subtopologyId: SUBTOPOLOGY_ID,
        sourceTopics: [sourceTopic],
        stateChangelogTopics: [changelog],
      },
    ],
  };
}
