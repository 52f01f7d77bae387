import { randomUUID } from 'node:crypto';
import type { Task, TaskProgress } from '../../client/client-api.js';
import type { ClientConnection } from '../../client/connection.ts';
import {
  expectAccepted,
  type HeartbeatResponse,
  type MemberOptions,
  ScriptedMember,
} from '../../client/member.ts';
import { type Claims, fromWireAssignment } from '../../client/membership/claims.ts';
import { MemberTopology } from '../../client/membership/member-topology.ts';
import { OffsetReporter } from '../../client/membership/offset-reporter.ts';
import { fromTaskIds } from '../../client/tasks.ts';
import { describeTopology, type Pipeline } from './descriptions.ts';
import { heartbeatOrRejoin, repeatIfAsked } from './heartbeat-or-rejoin.ts';
import { RESTORATION_MS } from './sandbox-api.ts';

export const TICK_MS = 500;
/** The most by which a heartbeat is late: half of the shortest interval that the coordinator asks for. */
export const POLL_MS = 25;
const RESTORED_PER_TICK = 100_000n;
const CHANGELOG_RECORDS = RESTORED_PER_TICK * BigInt(RESTORATION_MS / TICK_MS);
/** How long a thread keeps running the active tasks that it must revoke, so that revocations are visible. */
const REVOCATION_TICKS = 3;
/** How long the state of a closed task stays on disk, like a short `state.cleanup.delay.ms`. */
const CLEANUP_TICKS = 10;
const REBALANCE_TIMEOUT_MS = 60_000;

/** What the instances of one application share. */
export type SimulatedApplication = Required<Pick<MemberOptions, 'groupId' | 'topology'>> & {
  readonly threads: number;
  /** The processors, if the application describes them. */
  readonly pipelines?: readonly Pipeline[];
  /** The stateful tasks that have had an owner. The first owner of a task has nothing to restore. */
  readonly startedTasks: Set<string>;
};

export type Sleep = (delayMs: number) => Promise<void>;

type Thread = {
  readonly member: ScriptedMember;
  readonly reporter: OffsetReporter;
  /** Each response replaces this object, so that the end of an earlier interval has no effect. */
  nextHeartbeat: { isDue: boolean };
  revokingTicks: number;
};

type Store = { readonly task: Task; offset: bigint; closedTicks: number };

/**
 * An application instance that processes no records, but restores and reports state as Kafka Streams
 * does. An active task runs at once if the instance has a caught-up copy of its state. Otherwise it
 * pauses until the rest of its changelog has been restored.
 */
export class SimulatedInstance {
  readonly name: string;
  readonly processId: string = randomUUID();
  readonly #connection: ClientConnection;
  readonly #application: SimulatedApplication;
  readonly #sleep: Sleep;
  readonly #threads: readonly Thread[];
  readonly #topology: MemberTopology;
  /** The state on the instance's disk, by task id. */
  readonly #stores = new Map<string, Store>();
  #ticks = 0;

  constructor(
    connection: ClientConnection,
    name: string,
    application: SimulatedApplication,
    sleep: Sleep,
  ) {
    const { groupId, topology, threads } = application;
    this.name = name;
    this.#connection = connection;
    this.#application = application;
    this.#sleep = sleep;
    this.#topology = new MemberTopology(
      0,
      (topology.subtopologies ?? []).map(({ subtopologyId = '', stateChangelogTopics = [] }) => ({
        subtopologyId,
        sourceTopics: [],
        changelogTopics: stateChangelogTopics.map(({ name = '' }) => ({ name })),
      })),
    );
    this.#threads = Array.from({ length: threads }, (_, index) => {
      const member = new ScriptedMember(connection, {
        groupId,
        topology,
        memberId: `${name}-t${index + 1}`,
        processId: this.processId,
        rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS,
      });
      const state = { offsets: () => this.#progress(member) };
      const reporter = new OffsetReporter(state, this.#topology, () => {});
      return { member, reporter, nextHeartbeat: { isDue: true }, revokingTicks: 0 };
    });
  }

  get members(): readonly ScriptedMember[] {
    return this.#threads.map(({ member }) => member);
  }

  get activeTasks(): readonly string[] {
    return this.members.flatMap(({ owned }) => fromTaskIds(owned.activeTasks)).map(({ id }) => id);
  }

  /** The active tasks that are not restoring. */
  get runningTasks(): readonly string[] {
    return this.activeTasks.filter((id) => !this.#isBehind(id));
  }

  /** Whether a thread is revoking, restoring or warming up a task. */
  get isBusy(): boolean {
    return this.members.some(
      (member) =>
        member.assigned !== member.owned ||
        member.owned.warmupTasks.length > 0 ||
        this.#isRestoring(member),
    );
  }

  async join(): Promise<void> {
    for (const thread of this.#threads) {
      const { member } = thread;
      const response = await repeatIfAsked(() => member.join());
      expectAccepted(response, `join the group as ${member.memberId}`);
      await this.#obey(thread, response);
    }
  }

  async leave(): Promise<void> {
    // An error means that the member has already been removed.
    for (const { member } of this.#threads) await member.leave();
  }

  /** Restores some records, and advances revocations. Call this every {@link TICK_MS}. */
  tick(): void {
    this.#ticks++;
    for (const [id, store] of this.#stores)
      if (++store.closedTicks > CLEANUP_TICKS) this.#stores.delete(id);
    for (const thread of this.#threads) {
      this.#restore(thread.member);
      thread.revokingTicks = mustRevoke(thread.member) ? thread.revokingTicks + 1 : 0;
    }
  }

  /** Sends the heartbeats that are due, and applies new assignments. Call this every {@link POLL_MS}. */
  async poll(): Promise<void> {
    for (const thread of this.#threads) {
      const { member } = thread;
      if (thread.nextHeartbeat.isDue) await this.#heartbeat(thread);
      if (member.assigned === member.owned) continue;
      if (mustRevoke(member) && thread.revokingTicks < REVOCATION_TICKS) continue;
      thread.revokingTicks = 0;
      member.applyAssignment();
      this.#open(member);
      // Kafka Streams acknowledges an assignment without waiting for the heartbeat interval.
      await this.#heartbeat(thread);
    }
  }

  async #heartbeat(thread: Thread): Promise<void> {
    const { member, reporter } = thread;
    const report = reporter.next(this.#statefulTasks(member), this.#ticks * TICK_MS);
    const response = await heartbeatOrRejoin(member, report);
    if (response.hasRejoined) reporter.reset();
    await this.#obey(thread, response);
  }

  /** Adopts the intervals in a response, and describes the topology if the response asks for that. */
  async #obey(thread: Thread, response: HeartbeatResponse): Promise<void> {
    const nextHeartbeat = { isDue: false };
    thread.nextHeartbeat = nextHeartbeat;
    void this.#sleep(response.heartbeatIntervalMs).then(() => {
      nextHeartbeat.isDue = true;
    });
    thread.reporter.configure(response);
    const { memberId } = thread.member;
    const { groupId, pipelines } = this.#application;
    if (response.topologyDescriptionRequired && pipelines !== undefined)
      await describeTopology(this.#connection, { groupId, memberId }, pipelines);
  }

  /** Creates a store for each task of a thread that has none on disk. */
  #open(member: ScriptedMember): void {
    const { startedTasks } = this.#application;
    for (const [id, { task, role }] of this.#statefulTasks(member)) {
      const store = this.#stores.get(id) ?? { task, offset: 0n, closedTicks: 0 };
      this.#stores.set(id, store);
      store.closedTicks = 0;
      if (role !== 'active' || startedTasks.has(id)) continue;
      startedTasks.add(id);
      store.offset = CHANGELOG_RECORDS;
    }
  }

  /** Advances a thread's stores. As in Kafka Streams, its replicas wait while it restores an active task. */
  #restore(member: ScriptedMember): void {
    const isRestoring = this.#isRestoring(member);
    for (const [id, { role }] of this.#statefulTasks(member)) {
      const store = this.#stores.get(id) as Store;
      store.closedTicks = 0;
      if (this.#isBehind(id) && (role === 'active' || !isRestoring))
        store.offset += RESTORED_PER_TICK;
    }
  }

  /** Returns the positions of a thread's stores and of the closed ones, whose end offsets are unknown. */
  #progress(member: ScriptedMember): TaskProgress[] {
    const own = this.#statefulTasks(member);
    const open = this.members.map((each) => this.#statefulTasks(each));
    return [...this.#stores].flatMap(([id, { task, offset }]) => {
      const position = { subtopologyId: task.subtopologyId, partition: task.partition, offset };
      if (own.has(id)) return { ...position, endOffset: CHANGELOG_RECORDS };
      return open.some((tasks) => tasks.has(id)) ? [] : position;
    });
  }

  #isRestoring({ owned }: ScriptedMember): boolean {
    return fromTaskIds(owned.activeTasks).some(({ id }) => this.#isBehind(id));
  }

  /** A stateless task has no store, and is never behind. */
  #isBehind(taskId: string): boolean {
    return (this.#stores.get(taskId)?.offset ?? CHANGELOG_RECORDS) < CHANGELOG_RECORDS;
  }

  #statefulTasks({ owned }: ScriptedMember): Claims {
    const claims = [...fromWireAssignment(owned)];
    return new Map(claims.filter(([, { task }]) => this.#topology.isStateful(task.subtopologyId)));
  }
}

/** Whether a member's new assignment lacks one of its active tasks. */
function mustRevoke({ owned, assigned }: ScriptedMember): boolean {
  const next = fromWireAssignment(assigned);
  return fromTaskIds(owned.activeTasks).some(({ id }) => next.get(id)?.role !== 'active');
}
