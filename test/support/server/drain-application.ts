import { setTimeout } from 'node:timers/promises';
import { ClientConnection } from '../../../src/client/connection.ts';
import { expectAccepted, ScriptedMember } from '../../../src/client/member.ts';
import type { HostPort } from '../../../src/config/host-port.ts';
import { waitFor } from '../wait-for.ts';

export const END_OFFSET = 1_000_000n;
const TICK_MS = 20;

/**
 * A stateful application on the topic `in`, whose instances send heartbeats in the background and
 * reconnect when they must. Instance `orders-1` has that client id and the process id `p-orders-1`.
 */
export class DrainApplication {
  /** How far every standby and warm-up is behind. */
  lag = 0n;
  address: HostPort;
  readonly #groupId: string;
  readonly #taskCount: number;
  readonly #running = new Map<string, { member: ScriptedMember; stop: () => Promise<void> }>();

  constructor(address: HostPort, { groupId = 'orders', taskCount = 6 } = {}) {
    this.#taskCount = taskCount;
    this.address = address;
    this.#groupId = groupId;
  }

  /** Starts instances, and waits until the tasks are spread evenly. */
  async start(...names: readonly string[]): Promise<this> {
    await Promise.all(names.map((name) => this.join(name)));
    await this.balanced();
    return this;
  }

  async join(name: string, clientId = name): Promise<void> {
    const options = { clientId: `${clientId}-StreamThread-1-consumer` };
    let connection = await ClientConnection.open(this.address, options);
    const link = { request: (api, fields) => connection.request(api, fields) } as ClientConnection;
    const stateChangelogTopics = [{ name: `${this.#groupId}-store-changelog` }];
    const member = new ScriptedMember(link, {
      groupId: this.#groupId,
      processId: `p-${name}`,
      topology: {
        epoch: 0,
        subtopologies: [{ subtopologyId: '0', sourceTopics: ['in'], stateChangelogTopics }],
      },
    });
    expectAccepted(await member.join(), `join as ${name}`);
    let isRunning = true;
    const run = async () => {
      while (isRunning) {
        await this.#heartbeat(member).catch(async () => {
          connection.close();
          connection = await ClientConnection.open(this.address, options).catch(() => connection);
        });
        await setTimeout(TICK_MS);
      }
      await member.leave().catch(() => undefined);
      connection.close();
    };
    const ended = run();
    const stop = () => {
      isRunning = false;
      return ended;
    };
    this.#running.set(name, { member, stop });
  }

  activeCount(name: string): number {
    const tasks = this.#running.get(name)?.member.owned.activeTasks ?? [];
    return tasks.reduce((sum, { partitions }) => sum + partitions.length, 0);
  }

  async balanced(): Promise<void> {
    await waitFor('a balanced group', async () => {
      const counts = [...this.#running.keys()].map((name) => this.activeCount(name));
      const isComplete = counts.reduce((sum, count) => sum + count) === this.#taskCount;
      return (isComplete && Math.max(...counts) - Math.min(...counts) <= 1) || undefined;
    });
  }

  /** Makes instances leave, by default all of them. */
  async stop(names: readonly string[] = [...this.#running.keys()]): Promise<void> {
    await Promise.all(names.map((name) => this.#running.get(name)?.stop()));
    for (const name of names) this.#running.delete(name);
  }

  #heartbeat(member: ScriptedMember): Promise<unknown> {
    member.applyAssignment();
    const { standbyTasks, warmupTasks } = member.owned;
    const offsets = (offset: bigint) =>
      [...standbyTasks, ...warmupTasks].flatMap(({ subtopologyId, partitions }) =>
        [...partitions].map((partition) => ({ subtopologyId, partition, offset })),
      );
    return member.heartbeat({
      taskOffsets: offsets(END_OFFSET - this.lag),
      taskEndOffsets: offsets(END_OFFSET),
    });
  }
}
