import { decideDrain, decideUndrain } from '../../../machines/drain/drain.ts';
import { decideLoadedMarks } from '../../../machines/drain/marks.ts';
import { drainProgress } from '../../../machines/drain/progress.ts';
import {
  decideConnectionClosed,
  decideSuspectCheck,
  type Reachability,
} from '../../../machines/membership/closed-connections.ts';
import { NOT_MEASURED } from '../../../machines/model/changelog-sizes.ts';
import type { DrainProgress, DrainState } from '../../../machines/model/drain.ts';
import type { Group } from '../../../machines/model/group.ts';
import { NOT_STARTED } from '../../../machines/model/lag.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { ROLES } from '../../../machines/model/tasks.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import type { GroupDecision } from '../../../machines/state/decision.ts';
import { Chance } from '../../differential/chance.ts';
import { assignDirectly } from '../../support/assignors/assignment.ts';
import {
  COORDINATOR_SETTINGS,
  GROUP_ID,
  GROUP_SETTINGS,
  InMemoryCoordinator,
  type Outcome,
} from '../../support/machines/in-memory-coordinator.ts';
import { syntheticAssignor } from '../refiner-simulation/synthetic-assignor.ts';
import type { Scenario } from './scenario.ts';
import { type Process, StreamThread, TICK_MS } from './stream-thread.ts';

/** Shorter than the default, so that a stalled warm-up times out within a short scenario. */
export const WARMUP_WAIT_MAX_MS = 90_000;
const ABSURD_OFFSETS = [0n, 1n, 20_000n, 200_000n, 10n ** 12n, NOT_STARTED - 1n, NOT_STARTED];

/** The real coordinator logic, the modelled application and its changelogs, on one clock. */
export class Cluster {
  readonly scenario: Scenario;
  readonly coordinator: InMemoryCoordinator;
  /** The processes that are running. */
  readonly processes: Process[] = [];
  /** The true end offset of each task's changelog. */
  readonly ends: number[];
  /** The events, decisions and assignments so far, for the report of a failure. */
  readonly history: string[] = [];
  readonly #random: Chance;
  readonly #heardAtMs = new Map<string, number>();
  readonly #reachability: Reachability = {
    silenceMs: (memberId) => this.nowMs - (this.#heardAtMs.get(memberId) ?? 0),
    msSinceOutage: Number.POSITIVE_INFINITY,
  };
  #drains: (DrainProgress & { readonly group: Group }) | undefined;
  #sizesExpireAtMs = 0;
  #ids = 0;

  constructor(scenario: Scenario) {
    const { assignor, seed, changelogs, standbys, hasSlowRuns, isGateway } = scenario;
    this.scenario = scenario;
    this.#random = new Chance(seed);
    this.ends = changelogs.map(({ records }) => records);
    const coordinator = new InMemoryCoordinator((problem) =>
      assignor === 'random'
        ? syntheticAssignor(this.#random.between(1, 1_000_000))(problem)
        : assignDirectly({ ...problem, assignor }),
    );
    coordinator.settings = {
      ...GROUP_SETTINGS,
      numStandbyReplicas: standbys,
      numWarmupReplicas: 2,
      initialRebalanceDelayMs: 3000,
      assignmentIntervalMs: 1000,
    };
    coordinator.coordinatorSettings = {
      ...COORDINATOR_SETTINGS,
      assignorResponseWaitMs: hasSlowRuns ? 0 : 100,
      handoverHeartbeatIntervalMs: TICK_MS,
      warmupWaitMaxMs: WARMUP_WAIT_MAX_MS,
    };
    coordinator.holdRuns = hasSlowRuns;
    coordinator.changelogSizes = isGateway ? NOT_MEASURED : undefined;
    for (const topic of ['in', 'log']) coordinator.setTopic(topic, changelogs.length);
    coordinator.setTopic('stateless', 2);
    this.coordinator = coordinator;
  }

  get nowMs(): number {
    return this.coordinator.nowMs;
  }

  get group(): Group | undefined {
    return this.coordinator.entry.group;
  }

  lagOn({ disk }: Process, task: number): number {
    return (this.ends[task] ?? 0) - (disk.get(task) ?? 0);
  }

  note(text: string): void {
    this.history.push(`${(this.nowMs / 1000).toFixed(2)} ${text}`);
  }

  /** Starts a new process, or restarts one. The process id is stored with the state. */
  start({
    name = `p${++this.#ids}`,
    processId = `${name}.${++this.#ids}`,
    disk = new Map(),
  }: Partial<Process> = {}): Process {
    const process: Process = {
      name,
      processId,
      disk,
      tasksAtStart: new Set(disk.keys()),
      threads: [],
      stalledUntilMs: 0,
      liesUntilMs: 0,
    };
    while (process.threads.length < this.scenario.threads) {
      const joinAtMs = this.nowMs + this.#random.between(0, 1) * TICK_MS;
      const memberId = `${name}-m${++this.#ids}`;
      const thread = new StreamThread(process, memberId, this.scenario.isStatic, joinAtMs);
      thread.connectionId = ++this.#ids;
      process.threads.push(thread);
    }
    this.processes.push(process);
    this.note(`${processId} starts`);
    return process;
  }

  stop(process: Process, how: 'leave' | 'kill'): void {
    this.processes.splice(this.processes.indexOf(process), 1);
    this.note(`${process.processId} stops (${how})`);
    if (how === 'kill') this.closeConnections(process);
    else
      for (const thread of process.threads)
        if (thread.epoch > 0) this.#send(thread, thread.leaveRequest());
  }

  /** A live client notices the loss only when its next heartbeat is due. */
  closeConnections({ threads }: Process): void {
    for (const thread of threads) {
      const { memberId, connectionId } = thread;
      const closed = { memberId, connectionId, isClosedByClient: true };
      const { entry } = this.coordinator;
      this.#execute(
        decideConnectionClosed(entry, closed, this.#reachability, this.coordinator.context()),
      );
      thread.connectionId = ++this.#ids;
      thread.fail(thread.heartbeatAtMs);
    }
  }

  failOver({ isSilent }: { readonly isSilent: boolean }): void {
    const { coordinator } = this;
    coordinator.failOver();
    coordinator.changelogQuery = undefined;
    this.#sizesExpireAtMs = 0;
    const marks = { groupId: GROUP_ID, orphanIds: [] };
    this.#execute(decideLoadedMarks(coordinator.existingEntry, marks, coordinator.context()));
    if (isSilent) return;
    for (const { threads } of this.processes)
      for (const thread of threads) thread.fail(thread.heartbeatAtMs);
  }

  /** Starts or undoes a drain, and returns whether the request was accepted. */
  setDraining({ processId }: Process, isDraining: boolean): boolean {
    const { existingEntry } = this.coordinator;
    const selectors = [{ kind: 'processId', value: processId }] as const;
    const decide = isDraining ? decideDrain : decideUndrain;
    const request = { groupId: GROUP_ID, selectors };
    const decision = decide(existingEntry, request, this.coordinator.context());
    this.#execute(decision);
    return decision.reply.kind === 'response' && decision.reply.value.kind === 'progress';
  }

  drainState({ processId }: Process): DrainState {
    const { group, transient } = this.coordinator.entry;
    if (group === undefined || group.drainMarks.size === 0) return 'notDraining';
    if (this.#drains?.group !== group)
      this.#drains = {
        group,
        ...drainProgress({ group, transient }, {}, this.coordinator.context()),
      };
    const progress = this.#drains.processes.find((other) => other.processId === processId);
    return progress?.state ?? 'notDraining';
  }

  /** Lets every thread work for one tick and send a heartbeat if one is due. */
  tick(): void {
    const { coordinator } = this;
    this.#record(coordinator.advance(TICK_MS));
    if (coordinator.heldRuns.length > 0) this.#record(coordinator.release());
    if (this.scenario.isGateway) this.#measureChangelogs();
    const { entry, nowMs } = coordinator;
    if (nowMs >= (entry.transient.connectionLoss?.suspect?.checkAtMs ?? Number.POSITIVE_INFINITY))
      this.#execute(decideSuspectCheck(entry, this.#reachability, coordinator.context()));
    for (const { threads } of this.processes) {
      for (const thread of threads) {
        const { owned } = thread;
        thread.reconcile(nowMs);
        if (thread.owned !== owned) this.note(describeTasks(thread));
        this.#process(thread);
        thread.restore(this.ends, nowMs);
        if (nowMs >= thread.heartbeatAtMs) this.#heartbeat(thread);
      }
    }
  }

  #process({ tasks, process }: StreamThread): void {
    for (const [task, { runningSinceMs }] of tasks) {
      if (runningSinceMs === undefined) continue;
      const written = ((this.scenario.changelogs[task]?.recordsPerSecond ?? 0) * TICK_MS) / 1000;
      const end = (this.ends[task] ?? 0) + written;
      this.ends[task] = end;
      process.disk.set(task, end);
    }
  }

  #heartbeat(thread: StreamThread): void {
    const { nowMs } = this;
    const distort = nowMs < thread.process.liesUntilMs ? () => this.#absurdOffsets() : undefined;
    const { response } = this.#send(thread, thread.request(nowMs, distort));
    if (response?.error === 'NONE') thread.receive(response, nowMs);
    else if (response?.error === 'COORDINATOR_LOAD_IN_PROGRESS') thread.fail(nowMs + TICK_MS);
    // The process is restarted until the session of its killed predecessor has expired.
    else if (response?.error === 'UNRELEASED_INSTANCE_ID') thread.fail(nowMs + 5000);
    else throw new Error(`A live member was rejected: ${response?.errorMessage}`);
  }

  #absurdOffsets(): ReadonlyMap<number, bigint> {
    const tasks = [...this.ends.keys()].filter(() => this.#random.between(0, 3) > 0);
    return new Map(tasks.map((task) => [task, this.#random.pick(ABSURD_OFFSETS)]));
  }

  #send({ memberId, clientId, connectionId }: StreamThread, request: HeartbeatRequest): Outcome {
    this.#heardAtMs.set(memberId, this.nowMs);
    const client = { clientId, clientHost: '/127.0.0.1', apiVersion: 1, connectionId };
    return this.#record(this.coordinator.heartbeat(request, client));
  }

  #measureChangelogs(): void {
    const { coordinator, nowMs } = this;
    const query = coordinator.changelogQuery;
    if (nowMs >= this.#sizesExpireAtMs) coordinator.changelogSizes = NOT_MEASURED;
    if (query === undefined) return;
    const ends = query.partitions.map(
      ({ partition }) => [partition, BigInt(this.ends[partition] ?? 0)] as const,
    );
    const byTopic = new Map([['log', new Map(ends)]]);
    coordinator.changelogSizes = { measuredAtMs: nowMs, byTopic, endOffsets: byTopic };
    coordinator.changelogQuery = undefined;
    this.#sizesExpireAtMs = nowMs + query.ttlMs;
  }

  #execute(decision: GroupDecision<unknown> | undefined): void {
    if (decision !== undefined) this.#record(this.coordinator.execute(decision));
  }

  #record(outcome: Outcome): Outcome {
    for (const line of outcome.because) this.note(`  ${line}`);
    return outcome;
  }
}

function describeTasks({ memberId, owned }: StreamThread): string {
  const roles = ROLES.map((role) => `${role} [${taskKeys(owned[role], 20)}]`);
  return `${memberId} has ${roles.join(' ')}`;
}
