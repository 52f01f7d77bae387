import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { expectAccepted, type ScriptedMember } from '../../src/client/member.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import { LoadClient, MAX_IN_FLIGHT, SOURCE_TOPIC } from '../lib/load-client.ts';

export type BystanderLoad = {
  readonly address: HostPort;
  readonly members: number;
  readonly beatsPerSecond: number;
};

const GROUP_SIZE = 10;

/**
 * Members of stable groups whose heartbeat latency is measured while other groups rebalance.
 *
 * Bystanders have their own thread, so that the rebalancing members cannot delay their timers. They
 * also have their own connections, because the server responds in order on each connection.
 */
export class Bystanders {
  readonly #worker: Worker;

  private constructor(worker: Worker) {
    this.#worker = worker;
  }

  /** Resolves when all members have joined and their groups are stable. */
  static async start(load: BystanderLoad): Promise<Bystanders> {
    const worker = new Worker(new URL(import.meta.url), { workerData: load });
    await once(worker, 'message');
    return new Bystanders(worker);
  }

  /**
   * Sends heartbeats at a constant rate and returns their latencies in milliseconds.
   *
   * Latency starts at the actual send time, because the server is not responsible for a sender
   * that lacks CPU time. A late sender catches up and skips no heartbeats.
   */
  async measureLatencies(seconds: number): Promise<Float64Array> {
    const response = once(this.#worker, 'message');
    this.#worker.postMessage(seconds);
    const [latenciesMs] = (await response) as [Float64Array];
    return latenciesMs;
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }
}

async function timeHeartbeats(
  members: readonly ScriptedMember[],
  beatsPerSecond: number,
  seconds: number,
): Promise<Float64Array> {
  const latenciesMs = new Float64Array(seconds * beatsPerSecond);
  let inFlight = 0;
  const send = async (index: number) => {
    const member = members[index % members.length] as ScriptedMember;
    const sentMs = performance.now();
    inFlight++;
    expectAccepted(await member.heartbeat(), 'send a heartbeat');
    inFlight--;
    latenciesMs[index] = performance.now() - sentMs;
  };
  const startMs = performance.now();
  for (let index = 0; index < latenciesMs.length; index++) {
    const dueMs = startMs + (index * 1000) / beatsPerSecond;
    while (performance.now() < dueMs) await sleep(1);
    if (inFlight >= MAX_IN_FLIGHT) {
      throw new Error(`Cannot sustain ${beatsPerSecond} heartbeats per second. Lower --rate.`);
    }
    // A rejection ends this worker, and `measureLatencies` rejects with the same error.
    void send(index);
  }
  while (inFlight > 0) await sleep(1);
  return latenciesMs;
}

async function runWorker(load: BystanderLoad): Promise<void> {
  const client = await LoadClient.connect(load.address);
  const members = Array.from({ length: load.members }, (_, index) => {
    const groupId = `calm-${Math.floor(index / GROUP_SIZE)}`;
    return client.createMember(index, { groupId, topics: [SOURCE_TOPIC] });
  });
  await client.joinAndWaitUntilStable(members);
  parentPort?.on('message', async (seconds: number) => {
    parentPort?.postMessage(await timeHeartbeats(members, load.beatsPerSecond, seconds));
  });
  parentPort?.postMessage('ready');
}

if (!isMainThread) await runWorker(workerData as BystanderLoad);
