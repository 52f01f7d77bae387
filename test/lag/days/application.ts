import { expect } from 'chai';
import { forEachTask } from '../../../machines/model/task-list.ts';
import type { TaskOffset } from '../../../machines/model/tasks.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { toWire } from '../../../src/description/wire-format.ts';
import { SimulatedMember } from '../../support/machines/simulated-member.ts';
import { subtopology, topicInfo } from '../../support/machines/topology-samples.ts';
import { type MonitoredCluster, STEP_SECONDS } from './monitored-cluster.ts';

export type Load = {
  /** The records that arrive in a partition in that second. */
  readonly input: (second: number, partition: number) => number;
  /** The records per second that a task can process. */
  readonly capacity: number;
};

type Instance = {
  member: SimulatedMember;
  connectionId: number;
  output: string;
  readonly changelogRecords: number;
  /** The changelog records that the instance has restored, by partition. */
  readonly restored: number[];
};

const PARTITIONS = 2;
const COMMIT_SECONDS = 30;
const RESTORED_PER_SECOND = 1_000;

/** Records arrive at 10 per second on average, in one batch every `minutes`. */
export const batches = (minutes: number) => (second: number) =>
  second % (60 * minutes) === 0 ? 600 * minutes : 0;

/** An at-least-once application with default settings, which processes the tasks that it is given. */
export class Application {
  readonly groupId: string;
  readonly partitions;
  /** What the instances that start from now on run. */
  version = { output: 'out' };
  /** How long the instances that start from now on take to restore a task. */
  restorationSeconds = 0;
  isRestorationStuck = false;
  /** When a record had first waited for ten minutes. It does not depend on Headgate's estimate. */
  behindAtSecond: number | undefined;
  readonly #cluster: MonitoredCluster;
  readonly #load: Load;
  readonly #instances = new Map<number, Instance>();
  readonly #uncommitted = [0, 0];
  readonly #recentEnds: number[][] = [];
  #starts = 0;

  constructor(cluster: MonitoredCluster, groupId: string, load: Load) {
    this.#cluster = cluster;
    this.groupId = groupId;
    this.#load = load;
    this.partitions = cluster.createTopic(`${groupId}-in`, PARTITIONS);
    cluster.applications.push(this);
    this.start(1, 2);
  }

  /** Starts instances. One that has run before keeps its process id. */
  start(...instances: number[]): void {
    const { groupId, version } = this;
    const [changelog, output] = [`${groupId}-counts-changelog`, `${groupId}-${version.output}`];
    for (const topic of [changelog, output]) this.#cluster.createTopic(topic, PARTITIONS);
    const topics = {
      sourceTopics: [`${groupId}-in`],
      stateChangelogTopics: [topicInfo(changelog)],
    };
    const topology = { epoch: 0, subtopologies: [subtopology('0', topics)] };
    for (const n of instances) {
      const connectionId = ++this.#starts;
      const member = new SimulatedMember(`m${connectionId}`, `p${n}`, topology);
      const changelogRecords = this.restorationSeconds * RESTORED_PER_SECOND;
      this.#instances.set(n, { member, connectionId, output, changelogRecords, restored: [] });
    }
  }

  /** Closes instances, which commit first. */
  async stop(
    instances: readonly number[],
    { leaves = true, shutdownApplication = false } = {},
  ): Promise<void> {
    for (const n of instances) {
      const instance = this.#instances.get(n) ?? expect.fail(`Instance ${n} is not running`);
      const { member, connectionId } = instance;
      forEachTask(member.running.active, (_, index) => this.#commit(index));
      this.#instances.delete(n);
      if (leaves) {
        const request = { ...member.leave(), shutdownApplication };
        await this.#cluster.finish(this.#send(n, instance, request));
      }
      const closed = { memberId: member.memberId, connectionId, isClosedByClient: true };
      this.#cluster.router.connectionClosed(this.groupId, closed);
    }
  }

  async drain(n: number): Promise<void> {
    const selectors = [{ kind: 'processId', value: `p${n}` }] as const;
    const outcome = await this.#cluster.finish(
      this.#cluster.router.drains.start({ groupId: this.groupId, selectors }),
    );
    expect(outcome.kind).to.not.equal('refused');
  }

  hasActiveTasks(n: number): boolean {
    return (this.#instances.get(n)?.member.running.active.length ?? 0) > 0;
  }

  async step(second: number): Promise<void> {
    const batch = this.isRestorationStuck ? 0 : STEP_SECONDS * RESTORED_PER_SECOND;
    for (const { member, changelogRecords, restored } of this.#instances.values()) {
      forEachTask([...member.running.active, ...member.running.warmup], (_, index) => {
        restored[index] = Math.min(changelogRecords, (restored[index] ?? 0) + batch);
      });
      forEachTask(member.running.active, (_, index) => {
        if (restored[index] !== changelogRecords) return;
        this.#process(index);
        if (second % COMMIT_SECONDS === 0) this.#commit(index);
      });
    }
    await this.#sendHeartbeats();
    // A handover shortens the heartbeat interval, so a step then has more than one.
    if (this.#cluster.router.view(this.groupId)?.group.state !== 'Stable')
      await this.#sendHeartbeats();
    for (const [index, partition] of this.partitions.entries())
      for (let at = second; at < second + STEP_SECONDS && !partition.failure; at++)
        partition.end += Math.round(this.#load.input(at, index));
    this.#recentEnds.push(this.partitions.map(({ end }) => end));
    const ends = this.#recentEnds.length > 600 / STEP_SECONDS ? this.#recentEnds.shift() : [];
    if (this.partitions.some(({ committed }, index) => committed < (ends?.[index] ?? 0)))
      this.behindAtSecond ??= second;
  }

  partition(index = 0) {
    return this.partitions[index] ?? expect.fail(`There is no partition ${index}`);
  }

  async #sendHeartbeats(): Promise<void> {
    for (const [n, instance] of this.#instances) {
      const { member } = instance;
      const isSettled = member.running === member.assigned;
      if (!isSettled) forEachTask(member.running.active, (_, index) => this.#commit(index));
      const request = member.request(isSettled ? 'silent' : 'told');
      await this.#send(n, instance, { ...request, ...offsetReport(instance) });
    }
  }

  #process(index: number): void {
    const { end, committed, failure } = this.partition(index);
    const possible = (this.#uncommitted[index] ?? 0) + STEP_SECONDS * this.#load.capacity;
    if (!failure) this.#uncommitted[index] = Math.max(0, Math.min(end - committed, possible));
  }

  #commit(index: number): void {
    this.partition(index).committed += Math.round(this.#uncommitted[index] ?? 0);
    this.#uncommitted[index] = 0;
  }

  async #send(n: number, { member, connectionId, output }: Instance, request: HeartbeatRequest) {
    const { groupId } = this;
    const { router } = this.#cluster;
    const clientId = `${groupId}-${n}-StreamThread-1-consumer`;
    const client = { clientId, clientHost: `/192.0.2.${n}`, apiVersion: 1, connectionId };
    const response = await router.heartbeat({ ...request, groupId }, client);
    if (response.error === 'COORDINATOR_LOAD_IN_PROGRESS') {
      // After an error, the client sends its lists of tasks again.
      member.running = { ...member.running };
      return;
    }
    if (response.error !== 'NONE') expect.fail(`${clientId} got ${response.error}`);
    member.receive(response);
    if (!response.topologyDescriptionRequired) return;
    const nodes = [
      { type: 'source', name: 'source', topics: [`${groupId}-in`], successors: ['sink'] },
      { type: 'sink', name: 'sink', topic: output, successors: [] },
    ] as const;
    await router.descriptions.push({
      groupId,
      memberId: member.memberId,
      topologyEpoch: member.topology.epoch,
      topologyDescription: toWire({ subtopologies: [{ id: '0', nodes }], globalStores: [] }),
    });
  }
}

/** Lists the warm-ups, and the active tasks that do not run yet. */
function offsetReport({ member, changelogRecords, restored }: Instance): Partial<HeartbeatRequest> {
  if (changelogRecords === 0 && member.running.warmup.length === 0) return {};
  const taskOffsets: TaskOffset[] = [];
  for (const role of ['active', 'warmup'] as const) {
    forEachTask(member.running[role], (subtopologyId, partition) => {
      if (role === 'warmup' || (restored[partition] ?? 0) < changelogRecords)
        taskOffsets.push({ subtopologyId, partition, offset: BigInt(restored[partition] ?? 0) });
    });
  }
  const offset = BigInt(changelogRecords);
  return { taskOffsets, taskEndOffsets: taskOffsets.map((task) => ({ ...task, offset })) };
}
