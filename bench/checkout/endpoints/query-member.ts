import { setTimeout as sleep } from 'node:timers/promises';
import type { TaskList } from '../../../machines/model/tasks.ts';
import type { RequestInput } from '../../../src/wire/apis.ts';
import { decodeWithoutEndpoints } from '../../../src/wire/heartbeat-response.ts';
import type { WireClient } from '../../../test/support/server/wire-client.ts';

type Request = RequestInput<'StreamsGroupHeartbeat'>;

export const SOURCE = 'in';
export const CHANGELOG = 'changelog';
const VERSION = 1;
const CHANGELOG_END = 1_000_000;
const RESTORATION_MS = 5_000;
const TOPOLOGY = {
  subtopologies: [
    { subtopologyId: '0', sourceTopics: [SOURCE], stateChangelogTopics: [{ name: CHANGELOG }] },
  ],
};

/** A stream thread with an endpoint. It skips the endpoint map, or the clients would be the bottleneck. */
export class QueryMember {
  readonly #client: WireClient;
  readonly #ids: Request;
  readonly #processId: string;
  #memberEpoch = 0;
  #endpointEpoch = 0;
  #tasks: Record<'activeTasks' | 'standbyTasks' | 'warmupTasks', TaskList> = {
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
  };
  #hasNewTasks = true;
  #warmingSinceMs = new Map<number, number>();
  #isLeaving = false;

  constructor(client: WireClient, groupId: string, processId: string, thread: number) {
    this.#client = client;
    this.#ids = { groupId, memberId: `${processId}-${thread}` };
    this.#processId = processId;
  }

  /** Sends heartbeats until `leave` is called, and reports the latency and size of each response. */
  async run(onResponse: (latencyMs: number, bytes: number) => void): Promise<void> {
    while (!this.#isLeaving) {
      const startMs = performance.now();
      const { frame, intervalMs } = await this.heartbeat();
      onResponse(performance.now() - startMs, frame.length);
      await sleep(this.#hasNewTasks ? 0 : intervalMs);
    }
    await this.#send({ memberEpoch: -1 });
    this.#client.destroy();
  }

  leave(): void {
    this.#isLeaving = true;
  }

  async heartbeat(fields: Request = {}): Promise<{ frame: Buffer; intervalMs: number }> {
    const frame = await this.#send({
      memberEpoch: this.#memberEpoch,
      endpointInformationEpoch: this.#endpointEpoch,
      ...(this.#memberEpoch === 0 && this.#joinFields()),
      ...(this.#hasNewTasks && this.#tasks),
      ...((this.#hasNewTasks || this.#warmingSinceMs.size > 0) && this.#offsets()),
      ...fields,
    });
    const response = decodeWithoutEndpoints(VERSION, frame);
    if (response.errorCode !== 0) throw new Error(`A heartbeat failed: ${response.errorMessage}`);
    this.#memberEpoch = response.memberEpoch;
    this.#endpointEpoch = response.endpointInformationEpoch;
    const { activeTasks, standbyTasks, warmupTasks } = response;
    const before = JSON.stringify(this.#tasks);
    if (activeTasks && standbyTasks && warmupTasks)
      this.#tasks = { activeTasks, standbyTasks, warmupTasks };
    this.#hasNewTasks = JSON.stringify(this.#tasks) !== before;
    return { frame, intervalMs: response.heartbeatIntervalMs };
  }

  #joinFields(): Request {
    const processId = this.#processId;
    const userEndpoint = { host: `${processId}.orders.example.com`, port: 8080 };
    return { processId, userEndpoint, topology: TOPOLOGY, rebalanceTimeoutMs: 300_000 };
  }

  #offsets(): Request {
    const nowMs = performance.now();
    const { warmupTasks, standbyTasks } = this.#tasks;
    const replicas = [...warmupTasks, ...standbyTasks].flatMap(({ partitions }) => partitions);
    this.#warmingSinceMs = new Map(replicas.map((p) => [p, this.#warmingSinceMs.get(p) ?? nowMs]));
    const list = (shareOf: (sinceMs: number) => number) =>
      [...this.#warmingSinceMs].map(([partition, sinceMs]) => ({
        subtopologyId: '0',
        partition,
        offset: BigInt(Math.round(CHANGELOG_END * shareOf(sinceMs))),
      }));
    return {
      taskOffsets: list((sinceMs) => Math.min(1, (nowMs - sinceMs) / RESTORATION_MS)),
      taskEndOffsets: list(() => 1),
    };
  }

  async #send(fields: Request): Promise<Buffer> {
    const client = this.#client;
    client.write(client.request('StreamsGroupHeartbeat', VERSION, { ...this.#ids, ...fields }));
    const [frame] = await client.take(1);
    if (frame === undefined) throw new Error('The server closed a connection');
    return frame;
  }
}
