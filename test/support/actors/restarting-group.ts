/** Java instances that report their stores and restart with their disks, on a real shard with a fake clock. */

import { expect } from 'chai';
import { recordUnloggedStores } from '../../../machines/description/operations.ts';
import type { CoordinatorSettings, GroupSettings } from '../../../machines/model/settings.ts';
import { forEachTask, taskKeys } from '../../../machines/model/task-list.ts';
import type { TaskOffset } from '../../../machines/model/tasks.ts';
import type { KeyValue, Topology } from '../../../machines/model/topology.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../../machines/state/commands.ts';
import { assignDirectly } from '../assignors/assignment.ts';
import { GROUP_ID } from '../machines/in-memory-coordinator.ts';
import { SimulatedMember } from '../machines/simulated-member.ts';
import { UNLOGGED_REPORT } from '../machines/store-reports.ts';
import { ManualClock } from '../manual-clock.ts';
import { MemoryLog } from '../store/memory-log.ts';
import { FakeTopics, Harness } from './harness.ts';
import { SETTINGS, uuidOf } from './threaded-group.ts';

const STEP_MS = 250;
const CHANGELOG_END = 1_000_000n;

export type Shape = {
  readonly topology: Topology;
  /** The partition count of each topic. */
  readonly topics: Readonly<Record<string, number>>;
  /** The thread count of each process. A process's name is one hexadecimal digit. */
  readonly threads: Readonly<Record<string, number>>;
  readonly isStatic?: boolean;
  readonly settings?: Partial<GroupSettings>;
  readonly coordinator?: Partial<CoordinatorSettings>;
  readonly clientTags?: readonly KeyValue[];
  /** The instances lack the library: they report nothing, describe the store `counts`, and leave when they stop. */
  readonly isDescribed?: boolean;
};

/** How one run of a process differs from the shape. */
export type Run = Partial<Pick<Shape, 'topology' | 'clientTags'>> & {
  readonly clientId?: string;
  readonly threadNumbers?: readonly number[];
  /** Returns after how long a thread first joins. */
  readonly delayMs?: () => number;
  /** For how long the threads report that they restore their active tasks from the beginning. */
  readonly restoresForMs?: number;
};

/** A clean stop sends the temporary leaves of static members. A lost host closes no connection. */
export type Stop = 'clean' | 'killed' | 'hostLost';

type Thread = {
  readonly process: string;
  readonly member: SimulatedMember;
  readonly clientId: string;
  readonly instanceId: string | null;
  readonly clientTags: readonly KeyValue[];
  readonly restoresUntilMs: number;
  connectionId: number;
  dueMs: number;
};

export class RestartingGroup {
  harness!: Harness;
  /** The transactional ids for which an abort was requested. */
  readonly aborts: string[] = [];
  /** Each assignment of an active task to another process than its last, such as `0_1 a->b`. */
  readonly moves: string[] = [];
  /** The errors that a Java client does not retry. */
  readonly errors: string[] = [];
  readonly #shape: Shape;
  readonly #clock = new ManualClock();
  readonly #topics = new FakeTopics();
  readonly #log = new MemoryLog();
  readonly #owners = new Map<string, string>();
  #threads: Thread[] = [];
  #lastId = 0;

  private constructor(shape: Shape) {
    this.#shape = shape;
  }

  /** Starts the processes one after the other, and returns the group once it is stable. */
  static async start(shape: Shape): Promise<RestartingGroup> {
    const group = new RestartingGroup(shape);
    for (const [name, count] of Object.entries(shape.topics)) group.#topics.set(name, count);
    await group.#load({ ...SETTINGS, ...shape.settings });
    for (const process of Object.keys(shape.threads)) {
      group.launch(process);
      await group.run(2_000);
    }
    await group.settle();
    group.moves.length = 0;
    return group;
  }

  get stored() {
    return this.harness.router.view(GROUP_ID)?.group ?? expect.fail('The group does not exist');
  }

  get journal(): readonly string[] {
    return this.harness.journal.flatMap(({ because }) => because);
  }

  /** Returns the active tasks that the live threads of the processes have been given, sorted. */
  activeTasks(...processes: readonly string[]): readonly string[] {
    return this.#threads
      .filter(({ process }) => processes.includes(process))
      .flatMap(({ member }) => taskKeys(member.assigned.active, Number.POSITIVE_INFINITY))
      .sort();
  }

  launch(process: string, run: Run = {}): void {
    const { threads, isStatic, topology, clientTags = UNLOGGED_REPORT } = this.#shape;
    const nowMs = this.#clock.monotonicMs();
    const numbers = Array.from({ length: threads[process] ?? 1 }, (_, index) => index + 1);
    for (const number of run.threadNumbers ?? numbers) {
      const connectionId = ++this.#lastId;
      // Java's member ids are random, so their order must say nothing about the process.
      const memberId = `m${(connectionId * 7_919) % 1_009}`;
      this.#threads.push({
        process,
        member: new SimulatedMember(memberId, uuidOf(process), run.topology ?? topology),
        clientId: `${run.clientId ?? process}-StreamThread-${number}-consumer`,
        instanceId: isStatic ? `${process}-${number}` : null,
        clientTags: run.clientTags ?? (this.#shape.isDescribed ? [] : clientTags),
        restoresUntilMs: nowMs + (run.restoresForMs ?? 0),
        connectionId,
        dueMs: nowMs + (run.delayMs?.() ?? 0),
      });
    }
  }

  async stop(process: string, stop: Stop): Promise<void> {
    const stopping = this.#threads.filter((thread) => thread.process === process);
    this.#threads = this.#threads.filter((thread) => thread.process !== process);
    for (const thread of stop === 'hostLost' ? [] : stopping) {
      const { member, instanceId, connectionId } = thread;
      if (stop === 'clean' && instanceId !== null)
        await this.#send(thread, { ...member.leave(), memberEpoch: -2 });
      else if (stop === 'clean' && this.#shape.isDescribed)
        await this.#send(thread, member.leave());
      const closed = { memberId: member.memberId, connectionId, isClosedByClient: true };
      this.harness.router.connectionClosed(GROUP_ID, closed);
    }
    await this.#clock.settle();
  }

  /** Replaces the coordinator by one that loads the log. Every live thread reconnects. */
  async failOver(): Promise<void> {
    await this.harness.settle(this.harness.shards.close(0));
    await this.#load(this.harness.settings);
    for (const thread of this.#threads) thread.connectionId = ++this.#lastId;
  }

  async run(durationMs: number): Promise<void> {
    for (let ms = 0; ms < durationMs; ms += STEP_MS) {
      await this.#clock.advance(STEP_MS);
      for (const thread of this.#threads)
        if (thread.dueMs <= this.#clock.monotonicMs()) await this.#heartbeat(thread);
    }
  }

  /** Runs until the members are exactly the live threads, and each has its target. */
  async settle(): Promise<void> {
    for (let ms = 0; ; ms += 1_000) {
      await this.run(1_000);
      const { state, offTarget, members } = this.stored;
      const hasAll = this.#threads.every(({ member }) => members.has(member.memberId));
      const isComplete = hasAll && members.size === this.#threads.length;
      if (isComplete && state === 'Stable' && offTarget.size === 0) return;
      expect(ms, `the time for which the group is ${state}`).to.be.below(900_000);
    }
  }

  async #describe(): Promise<void> {
    const topology = this.stored.topology ?? expect.fail('The group has no topology');
    const command = recordUnloggedStores(topology, [{ names: ['counts'], changelogs: 0 }]);
    await this.harness.settle(
      this.harness.router.decide(GROUP_ID, 'topology description', command),
    );
  }

  async #load(settings: GroupSettings): Promise<void> {
    const abort = (_group: string, _member: string, id: string) => this.aborts.push(id);
    this.harness = await new Harness({
      recordLog: this.#log,
      compute: assignDirectly,
      clock: this.#clock,
      topics: this.#topics,
      settings,
      coordinator: {
        ...(this.#shape.isDescribed && { storesDescriptions: true }),
        ...this.#shape.coordinator,
      },
      overrides: { transactions: { abort } },
    }).start();
  }

  async #heartbeat(thread: Thread): Promise<void> {
    const { member, process, clientTags } = thread;
    const fields = member.epoch === 0 ? { clientTags } : this.#report(thread);
    const response = await this.#send(thread, { ...member.request('told'), ...fields });
    if (response.error === 'COORDINATOR_LOAD_IN_PROGRESS') return;
    if (response.error !== 'NONE') this.errors.push(`${process} ${response.error}`);
    member.receive(response);
    if (response.topologyDescriptionRequired) await this.#describe();
    // A client acknowledges new tasks at once.
    const intervalMs = response.activeTasks === null ? response.heartbeatIntervalMs : 0;
    thread.dueMs = this.#clock.monotonicMs() + intervalMs;
    for (const task of taskKeys(member.assigned.active, Number.POSITIVE_INFINITY)) {
      const last = this.#owners.get(task) ?? process;
      if (last !== process) this.moves.push(`${task} ${last}->${process}`);
      this.#owners.set(task, process);
    }
  }

  /** Every replica is caught up. */
  #report({ member, restoresUntilMs }: Thread): Partial<HeartbeatRequest> {
    const { active, standby, warmup } = member.assigned;
    const taskOffsets: TaskOffset[] = [];
    const add = (offset: bigint) => (subtopologyId: string, partition: number) => {
      const found = member.topology.subtopologies.find((s) => s.subtopologyId === subtopologyId);
      if (found?.stateChangelogTopics.length)
        taskOffsets.push({ subtopologyId, partition, offset });
    };
    for (const replicas of [standby, warmup]) forEachTask(replicas, add(CHANGELOG_END));
    if (this.#clock.monotonicMs() < restoresUntilMs) forEachTask(active, add(1n));
    const taskEndOffsets = taskOffsets.map((entry) => ({ ...entry, offset: CHANGELOG_END }));
    return { taskOffsets, taskEndOffsets };
  }

  #send(thread: Thread, request: HeartbeatRequest): Promise<HeartbeatResponse> {
    const { clientId, connectionId, instanceId } = thread;
    const client = { clientId, clientHost: '/127.0.0.1', apiVersion: 1, connectionId };
    return this.harness.heartbeat({ ...request, instanceId }, client);
  }
}
