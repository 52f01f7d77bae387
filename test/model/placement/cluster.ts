import { isAtRest } from '../../../machines/balancing/eligibility.ts';
import { findSwap } from '../../../machines/balancing/find-swap.ts';
import { decideSwap } from '../../../machines/balancing/install-swap.ts';
import { decideDrain, decideUndrain } from '../../../machines/drain/drain.ts';
import { decideLoadedMarks } from '../../../machines/drain/marks.ts';
import { decideSessionExpired } from '../../../machines/heartbeat/timeouts.ts';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import type { AssignmentMember } from '../../../machines/model/assignment.ts';
import { NOT_MEASURED } from '../../../machines/model/changelog-sizes.ts';
import type { DrainProgress, DrainState } from '../../../machines/model/drain.ts';
import type { Group } from '../../../machines/model/group.ts';
import { NOT_STARTED } from '../../../machines/model/lag.ts';
import type { Reachability } from '../../../machines/model/reachability.ts';
import {
  forEachTask,
  hasTask,
  subtractTasks,
  taskKeys,
} from '../../../machines/model/task-list.ts';
import { ROLES, type TaskOffset } from '../../../machines/model/tasks.ts';
import type { Client, HeartbeatRequest } from '../../../machines/state/commands.ts';
import type { GroupDecision } from '../../../machines/state/decision.ts';
import { drainingProcesses } from '../../../machines/state/draining.ts';
import {
  decideConnectionClosed,
  decideSuspectCheck,
} from '../../../machines/takeover/closed-connections.ts';
import { decideSilenceCheck } from '../../../machines/takeover/silent-processes.ts';
import { Chance } from '../../differential/chance.ts';
import { assignDirectly } from '../../support/assignors/assignment.ts';
import { drainProgress } from '../../support/machines/drain-progress.ts';
import {
  COORDINATOR_SETTINGS,
  GROUP_ID,
  GROUP_SETTINGS,
  InMemoryCoordinator,
  type Outcome,
} from '../../support/machines/in-memory-coordinator.ts';
import { Changelogs, topicOf } from './changelogs.ts';
import type { Disturbance, Scenario } from './scenario.ts';
import { type Process, StreamThread, TICK_MS } from './stream-thread.ts';
import { syntheticAssignor } from './synthetic-assignor.ts';

/** Shorter than the default, so that a stalled warm-up times out within a short scenario. */
export const WARMUP_WAIT_MAX_MS = 90_000;
/** The heartbeat interval of a group with a takeover timeout. */
export const TAKEOVER_INTERVAL_MS = 1000;
/** How much later than the others one process returns from a disturbance. */
const STRAGGLER_DELAY_MS = 7000;
const FATES = [
  'delivered',
  'delivered',
  'delivered',
  'delivered',
  'delivered',
  'lost request',
  'late request',
  'lost response',
] as const;
const TIMED_OUT = /: (.*) can now move .*(too little progress|no other process could run)/;
const TREATED_AS_IDLE = /: (.*) can now move .* is treated as caught up, because it is idle/;
const NO_LONGER_KEPT = /: standbys? (.*) no longer kept .*too little progress/;
const ABSURD_OFFSETS = [0n, 1n, 20_000n, 200_000n, 10n ** 12n, NOT_STARTED - 1n, NOT_STARTED];

/** The coordinator's order to a thread to give up an active task. */
export type Revocation = {
  readonly subtopologyId: string;
  readonly partition: number;
  readonly from: StreamThread;
  /** The thread that is to run the task in that epoch. */
  readonly to: StreamThread | undefined;
  readonly atMs: number;
  readonly epochAtMs: number;
  readonly isDrain: boolean;
};

type LateRequest = {
  readonly thread: StreamThread;
  readonly request: HeartbeatRequest;
  readonly client: Client;
  readonly atMs: number;
};

/** The real coordinator logic, the modelled application and its changelogs, on one clock. */
export class Cluster {
  readonly scenario: Scenario;
  readonly coordinator: InMemoryCoordinator;
  /** The processes that are running. */
  readonly processes: Process[] = [];
  /** The threads that are running or may still be in the group, by member id. */
  readonly threads = new Map<string, StreamThread>();
  readonly changelogs: Changelogs;
  /** The revocations that no checker has taken yet. */
  readonly revocations: Revocation[] = [];
  /** The last time at which the journal said that the wait of a task had timed out. */
  readonly timedOutAtMs = new Map<number, number>();
  /** When each task last lost a kept standby, because its replacement made no progress. */
  readonly releasedAtMs = new Map<number, number>();
  /** When a task's replica was last taken for caught up without an end offset. */
  readonly idleAtMs = new Map<number, number>();
  loadedAtMs = 0;
  /** The number of heartbeats that the coordinator has received. */
  heartbeatCount = 0;
  /** The last time at which a disturbance showed, other than the silence of most processes. */
  disturbedAtMs = 0;
  /** Is called with the threads that a check for silent processes has just removed. */
  onTakeover: ((threads: readonly StreamThread[]) => void) | undefined;
  /** The events, decisions and assignments so far, for the report of a failure. */
  readonly history: string[] = [];
  readonly #random: Chance;
  readonly #lateRequests = new Set<LateRequest>();
  /** For each member whose thread has joined again, the silence after which it is removed. */
  readonly #predecessors = new Map<string, number>();
  readonly #reachability: Reachability = {
    silenceMs: (memberId) =>
      this.nowMs - Math.max(this.loadedAtMs, this.threads.get(memberId)?.arrivedAtMs ?? 0),
    msSinceAnyBrokerDown: Number.POSITIVE_INFINITY,
  };
  /** The disturbances that are not over, from the time at which the server can notice them. */
  #disturbances: {
    readonly kind: Disturbance;
    readonly fromMs: number;
    readonly untilMs: number;
  }[] = [];
  readonly #noticedAtMs = new Map<Disturbance, number>();
  #drains: (DrainProgress & { readonly group: Group; readonly atMs: number }) | undefined;
  #sizesExpireAtMs = 0;
  #ids = 0;

  constructor(scenario: Scenario) {
    const { assignor, seed, changelogs, standbys, hasSlowRuns, isGateway, takeoverTimeoutMs } =
      scenario;
    this.scenario = scenario;
    this.#random = new Chance(seed);
    this.changelogs = new Changelogs(scenario);
    const asSeen = (member: AssignmentMember): AssignmentMember => ({
      ...member,
      taskOffsets: member.taskOffsets.filter(
        ({ partition }) => partition !== scenario.overlookedTask,
      ),
    });
    const coordinator = new InMemoryCoordinator((problem) =>
      assignor === 'random'
        ? syntheticAssignor(this.#random.between(1, 1_000_000))(problem)
        : assignDirectly({ ...problem, assignor, members: problem.members.map(asSeen) }),
    );
    coordinator.settings = {
      ...GROUP_SETTINGS,
      numStandbyReplicas: standbys,
      numWarmupReplicas: 2,
      drainWarmupsMax: scenario.drainWarmupsMax,
      initialRebalanceDelayMs: 3000,
      assignmentIntervalMs: 1000,
      loadWindowMs: scenario.family === 'threads' ? 600_000 : 0,
      assignorName: assignor === 'random' ? 'balanced' : assignor,
      assignorSelected: true,
      ...(takeoverTimeoutMs && { takeoverTimeoutMs, heartbeatIntervalMs: TAKEOVER_INTERVAL_MS }),
      ...(!scenario.hasDefaultDisconnectTimeout && { isDisconnectTimeoutSet: true }),
      ...(scenario.isStandbyOptional && { isStandbyOptional: true }),
    };
    coordinator.coordinatorSettings = {
      ...COORDINATOR_SETTINGS,
      assignorResponseWaitMs: hasSlowRuns ? 0 : 100,
      handoverHeartbeatIntervalMs: TICK_MS,
      warmupWaitMaxMs: WARMUP_WAIT_MAX_MS,
    };
    if (scenario.usesPlacementRules === false)
      coordinator.behaviour = { ...coordinator.behaviour, usesPlacementRules: false };
    coordinator.verifiesRecords = seed % 8 === 0;
    coordinator.holdRuns = hasSlowRuns;
    coordinator.changelogSizes = isGateway ? NOT_MEASURED : undefined;
    coordinator.onEffect = (effect) => {
      if (effect.type === 'armPredecessor')
        this.#predecessors.set(effect.memberId, effect.silenceMs);
    };
    for (const topic of ['in', ...scenario.stores.map(topicOf)])
      coordinator.setTopic(topic, changelogs.length);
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
    return this.changelogs.lagOf(task, disk.get(task));
  }

  /** Returns the member that has a stateful task open as active. */
  ownerOf(task: number): StreamThread | undefined {
    for (const { threads } of this.processes)
      for (const thread of threads)
        if (thread.tasks.get(task)?.role === 'active' && this.group?.members.has(thread.memberId))
          return thread;
    return undefined;
  }

  note(text: string): void {
    this.history.push(`${(this.nowMs / 1000).toFixed(2)} ${text}`);
  }

  /** Adds the true lags and the last reports to the history. */
  noteState(): void {
    const list = (offsets: readonly TaskOffset[] = []): string =>
      offsets
        .map(({ partition, offset }) => `0_${partition}:${offset === NOT_STARTED ? '?' : offset}`)
        .join();
    for (const task of this.scenario.changelogs.keys())
      this.note(`Changelogs of 0_${task}: ${JSON.stringify(this.changelogs.partitionsOf(task))}`);
    for (const process of this.processes) {
      const lags = Array.from(
        process.disk.keys(),
        (task) => `0_${task}:${this.lagOn(process, task)}`,
      );
      this.note(`${process.processId} has the lags ${lags}`);
      for (const thread of process.threads) {
        const report = this.coordinator.entry.transient.members.get(thread.memberId);
        this.note(
          `${describeTasks(thread)}, offsets ${list(report?.taskOffsets)}, ends ${list(report?.taskEndOffsets)}`,
        );
      }
    }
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
      startedAtMs: this.nowMs,
      threads: [],
      threadCount: 0,
      frozenUntilMs: 0,
      isolatedUntilMs: 0,
      flakyUntilMs: 0,
      slowUntilMs: 0,
      stalledUntilMs: 0,
      liesUntilMs: 0,
    };
    while (process.threads.length < this.scenario.threads) this.addThread(process);
    this.processes.push(process);
    this.note(`${processId} starts`);
    return process;
  }

  addThread(process: Process): void {
    const joinAtMs = this.nowMs + this.#random.between(0, 1) * TICK_MS;
    const memberId = `${process.name}-m${++this.#ids}`;
    // Each thread has a pace of its own, so that the threads do not poll in step.
    const { pollIntervalMaxMs: maxMs = 0 } = this.scenario;
    const pollIntervalMs = maxMs === 0 ? 0 : this.#random.between(0.75 * maxMs, maxMs);
    const thread = new StreamThread(process, memberId, this.scenario, joinAtMs, pollIntervalMs);
    thread.connectionId = ++this.#ids;
    process.threads.push(thread);
    this.threads.set(memberId, thread);
  }

  /** A thread that is removed leaves for good, even if it is a static member. */
  removeThread(thread: StreamThread): void {
    const { threads } = thread.process;
    threads.splice(threads.indexOf(thread), 1);
    this.note(`${thread.memberId} stops`);
    this.#stopThread(thread, { ...thread.leaveRequest(), memberEpoch: -1 });
  }

  stop(process: Process, how: 'leave' | 'kill' | 'vanish'): void {
    this.processes.splice(this.processes.indexOf(process), 1);
    this.note(`${process.processId} stops (${how})`);
    const isReachable = this.nowMs >= process.isolatedUntilMs;
    if (how === 'kill' && isReachable) this.closeConnections(process);
    for (const thread of process.threads)
      this.#stopThread(thread, how === 'leave' && isReachable ? thread.leaveRequest() : undefined);
  }

  #stopThread(thread: StreamThread, leave: HeartbeatRequest | undefined): void {
    if (leave !== undefined && thread.epoch > 0) {
      this.#send(thread, leave, clientOf(thread));
      thread.hasClosedConnection = true;
    }
    thread.loseTasks(this.nowMs);
    thread.hasStopped = true;
    thread.downAtMs ??= this.nowMs;
    thread.faultyAtMs = Number.POSITIVE_INFINITY;
  }

  /** A live client notices the loss only when its next heartbeat is due. */
  closeConnections({ threads }: Process): void {
    for (const thread of threads) {
      this.#close(thread, true);
      thread.hasClosedConnection = true;
      thread.faultyAtMs = this.nowMs;
      thread.fail(thread.heartbeatAtMs);
    }
  }

  #close(thread: StreamThread, isClosedByClient: boolean): void {
    const { memberId, connectionId } = thread;
    const closed = { memberId, connectionId, isClosedByClient };
    const { entry } = this.coordinator;
    thread.hasLostConnection ||=
      !isClosedByClient || this.nowMs - thread.arrivedAtMs > 2 * TAKEOVER_INTERVAL_MS;
    this.#execute(
      decideConnectionClosed(entry, closed, this.#reachability, this.coordinator.context()),
    );
    thread.connectionId = ++this.#ids;
  }

  /** Makes some tasks busy, and swaps two of them if that evens out the load. */
  swapByLoad(): void {
    const { group, transient } = this.coordinator.entry;
    if (group === undefined || !isAtRest({ group, transient })) return;
    const ratesOf = (task: string): number[] => [
      task[0] === '0' ? this.#random.pick([1, 100, 1000]) : 0,
    ];
    const thresholds = { skew: 1.15, gain: 0.05, rate: 1 };
    const swap = runToCompletion(
      findSwap({ group, ratesOf, thresholds, tags: [], reports: transient.members }),
    );
    if (swap === undefined) return;
    const { incarnation } = transient;
    const request = { groupId: GROUP_ID, incarnation, groupEpoch: group.groupEpoch, swap };
    this.#execute(decideSwap(this.coordinator.existingEntry, request, this.coordinator.context()));
  }

  failOver({ isSilent }: { readonly isSilent: boolean }): void {
    const { coordinator } = this;
    coordinator.failOver();
    coordinator.changelogQuery = undefined;
    this.#sizesExpireAtMs = 0;
    this.#predecessors.clear();
    this.loadedAtMs = this.nowMs;
    this.disturbedAtMs = this.nowMs;
    const marks = { groupId: GROUP_ID, orphanIds: [] };
    this.#execute(decideLoadedMarks(coordinator.existingEntry, marks, coordinator.context()));
    if (isSilent) return;
    for (const { threads } of this.processes)
      for (const thread of threads) thread.fail(thread.heartbeatAtMs);
  }

  /** Starts a disturbance, from which `straggler` returns later than the other processes. */
  disturb(kind: Disturbance, straggler: Process, downtimeMs: number): void {
    const { nowMs, processes } = this;
    // The model has no grace for sessions after a stall, and a client retries a request after 30 s.
    const durationMs = Math.min(14_000, Math.max(kind === 'proxyRestart' ? 0 : 3000, downtimeMs));
    const untilMs = kind === 'load' ? nowMs : nowMs + durationMs;
    const isShared = ['networkOutage', 'proxyRestart', 'coordinatorStall'].includes(kind);
    for (const process of processes) {
      if (kind === 'proxyRestart') this.closeConnections(process);
      const delayMs = process === straggler ? STRAGGLER_DELAY_MS : 0;
      if (isShared || process === straggler)
        process.isolatedUntilMs = Math.max(process.isolatedUntilMs, untilMs + delayMs);
    }
    if (kind === 'load') this.failOver({ isSilent: false });
    else if (kind !== 'networkOutage' && kind !== 'proxyRestart') {
      // A request counts as slow once it has waited for a second.
      const fromMs = kind === 'slowRequest' ? nowMs + 1000 : nowMs;
      this.#disturbances.push({ kind, fromMs, untilMs });
    }
  }

  /** Starts or undoes a drain, and returns whether the request was accepted. */
  setDraining({ processId }: Process, isDraining: boolean): boolean {
    const { existingEntry } = this.coordinator;
    const selectors = [{ kind: 'processId', value: processId }] as const;
    const decide = isDraining ? decideDrain : decideUndrain;
    const request = { groupId: GROUP_ID, selectors };
    const decision = decide(existingEntry, request, this.coordinator.context());
    this.#execute(decision);
    return decision.reply.kind === 'response' && decision.reply.value.kind === 'accepted';
  }

  drainState({ processId }: Process): DrainState {
    const { group, transient } = this.coordinator.entry;
    if (group === undefined || group.drainMarks.size === 0) return 'notDraining';
    if (this.#drains?.group !== group || this.#drains.atMs !== this.nowMs)
      this.#drains = {
        group,
        atMs: this.nowMs,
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
    const { nowMs } = coordinator;
    this.#noticeDisturbances();
    const isStalled = this.#noticedAtMs.get('coordinatorStall') === nowMs;
    if (!isStalled) this.#runChecks();
    for (const late of this.#lateRequests) {
      if (nowMs < late.atMs || isStalled) continue;
      this.#lateRequests.delete(late);
      this.note(`A late request of ${late.thread.memberId} arrives`);
      this.#send(late.thread, late.request, late.client);
    }
    for (const { threads, frozenUntilMs, isolatedUntilMs } of this.processes) {
      for (const thread of threads) {
        const isDown = nowMs < Math.max(frozenUntilMs, isolatedUntilMs);
        thread.downAtMs = isDown ? (thread.downAtMs ?? nowMs) : undefined;
        if (isDown) thread.faultyAtMs = nowMs;
        if (nowMs < frozenUntilMs) continue;
        const { owned } = thread;
        thread.poll(nowMs);
        if (thread.owned !== owned) this.note(describeTasks(thread));
        this.#process(thread);
        thread.restore(this.changelogs, nowMs);
        if (nowMs >= thread.heartbeatAtMs && !isDown && !isStalled) this.#heartbeat(thread);
      }
    }
  }

  #noticeDisturbances(): void {
    const { nowMs } = this;
    this.#disturbances = this.#disturbances.filter(({ untilMs }) => nowMs < untilMs);
    for (const { kind, fromMs } of this.#disturbances) {
      if (nowMs < fromMs) continue;
      this.#noticedAtMs.set(kind, nowMs);
      this.disturbedAtMs = nowMs;
    }
  }

  #runChecks(): void {
    const { coordinator, nowMs } = this;
    const isDue = (check: { readonly checkAtMs: number } | undefined): boolean =>
      check !== undefined && nowMs >= check.checkAtMs;
    if (isDue(coordinator.entry.transient.connectionLoss?.suspect))
      this.#execute(decideSuspectCheck(coordinator.entry, this.#observe(), coordinator.context()));
    this.#expirePredecessors();
    if (!isDue(coordinator.entry.transient.silenceWatch)) return;
    const before = this.group?.members;
    this.#execute(decideSilenceCheck(coordinator.entry, this.#observe(), coordinator.context()));
    const after = this.group?.members;
    if (before === after) return;
    this.onTakeover?.(
      [...this.threads.values()].filter(
        ({ memberId }) => before?.has(memberId) && !after?.has(memberId),
      ),
    );
  }

  /** Returns what the server has noticed outside of the group's decisions. */
  #observe(): Reachability {
    const msSince = (kind: Disturbance): number =>
      this.nowMs - (this.#noticedAtMs.get(kind) ?? Number.NEGATIVE_INFINITY);
    return {
      ...this.#reachability,
      msSinceAnyBrokerDown: msSince('brokerOutage'),
      // All instances have run from the start, and the brokers never fail together.
      clusterReachedForMs: this.nowMs,
      findDisturbance: (periodMs) =>
        Math.min(msSince('slowRequest'), msSince('throttledRequest')) <= periodMs
          ? 'a request was delayed'
          : undefined,
    };
  }

  #expirePredecessors(): void {
    const { coordinator } = this;
    for (const [memberId, silenceMs] of this.#predecessors) {
      if (this.#reachability.silenceMs(memberId) < silenceMs) continue;
      this.#predecessors.delete(memberId);
      const cause = 'its process has restarted';
      this.#execute(
        decideSessionExpired(coordinator.existingEntry, memberId, coordinator.context(), cause),
      );
    }
  }

  /** What a removed member writes is fenced. */
  #process(thread: StreamThread): void {
    const { tasks, memberId, isDelayed } = thread;
    if (isDelayed || this.group?.members.has(memberId) !== true) return;
    for (const [task, { runningSinceMs, positions }] of tasks) {
      if (runningSinceMs === undefined) continue;
      const written = ((this.scenario.changelogs[task]?.recordsPerSecond ?? 0) * TICK_MS) / 1000;
      this.changelogs.append(task, written, positions);
      if (written > 0) thread.wroteAtMs = this.nowMs;
    }
  }

  #heartbeat(thread: StreamThread): void {
    const { nowMs } = this;
    const { liesUntilMs, flakyUntilMs } = thread.process;
    const request = thread.request(
      nowMs,
      nowMs < liesUntilMs ? () => this.#absurdOffsets() : undefined,
    );
    const client = clientOf(thread);
    const fate = nowMs < flakyUntilMs ? this.#random.pick(FATES) : 'delivered';
    const wasMember = this.group?.members.has(thread.memberId) === true;
    let response: Outcome['response'];
    if (fate === 'delivered' || fate === 'lost response') {
      thread.lastSilenceMs = nowMs - thread.heardAtMs;
      thread.heardAtMs = nowMs;
      thread.hasClosedConnection = false;
      response = this.#send(thread, request, client).response;
      if (this.group?.members.has(thread.memberId) !== wasMember) thread.lastSilenceMs = 0;
    } else if (fate === 'late request') {
      const atMs = nowMs + this.#random.pick([500, 2000, 6000, 14_000]);
      this.#lateRequests.add({ thread, request, client, atMs });
    }
    if (fate !== 'delivered') {
      this.note(`${thread.memberId}: ${fate}`);
      this.#close(thread, false);
      thread.faultyAtMs = nowMs;
      thread.fail(nowMs + TICK_MS);
    } else if (response?.error === 'NONE') {
      thread.receive(response, nowMs);
      if (nowMs < thread.process.slowUntilMs) this.#delayHeartbeat(thread);
    } else if (response?.error === 'COORDINATOR_LOAD_IN_PROGRESS') thread.fail(nowMs + TICK_MS);
    // The process is restarted until the session of its killed predecessor has expired.
    else if (response?.error === 'UNRELEASED_INSTANCE_ID') thread.fail(nowMs + 5000);
    else if (response?.error === 'UNKNOWN_MEMBER_ID' && !wasMember) thread.loseTasks(nowMs);
    else throw new Error(`Promise 1: a live member was rejected: ${response?.errorMessage}`);
  }

  #delayHeartbeat(thread: StreamThread): void {
    const ticks = this.#random.between(1, (this.scenario.takeoverTimeoutMs ?? 0) / TICK_MS - 1);
    thread.heartbeatAtMs = Math.max(thread.heartbeatAtMs, this.nowMs + ticks * TICK_MS);
  }

  #absurdOffsets(): ReadonlyMap<number, bigint> {
    const tasks = [...this.scenario.changelogs.keys()].filter(() => this.#random.between(0, 3) > 0);
    return new Map(tasks.map((task) => [task, this.#random.pick(ABSURD_OFFSETS)]));
  }

  #send(thread: StreamThread, request: HeartbeatRequest, client: Client): Outcome {
    const { memberId } = thread;
    thread.arrivedAtMs = this.nowMs;
    this.heartbeatCount++;
    this.#predecessors.delete(memberId);
    const before = this.group?.members.get(memberId)?.assigned.active;
    const outcome = this.#record(this.coordinator.heartbeat(request, client));
    const after = this.group?.members.get(memberId)?.assigned.active;
    const { connectionId = 0 } = client;
    if (outcome.response?.error === 'NONE') {
      thread.accepted = { atMs: this.nowMs, connectionId };
      thread.hasLostConnection = connectionId !== thread.connectionId;
    } else if (after !== undefined && connectionId !== thread.accepted.connectionId)
      this.disturbedAtMs = this.nowMs;
    if (before !== undefined && after !== undefined && before !== after && request.memberEpoch > 0)
      forEachTask(subtractTasks(before, after), (id, partition) =>
        this.#noteRevocation(thread, id, partition),
      );
    return outcome;
  }

  #noteRevocation(from: StreamThread, subtopologyId: string, partition: number): void {
    const { entry, behaviour, nowMs } = this.coordinator;
    const { group, transient } = entry;
    if (group === undefined) return;
    const { intermediate } = transient;
    const receiverId = [...group.members.keys()].find((memberId) => {
      const tasks = intermediate?.refinement.slices.get(memberId) ?? group.targets.get(memberId);
      return hasTask(tasks?.active ?? [], subtopologyId, partition);
    });
    this.revocations.push({
      subtopologyId,
      partition,
      from,
      to: this.threads.get(receiverId ?? ''),
      atMs: nowMs,
      epochAtMs: intermediate?.frozenAtMs ?? nowMs,
      isDrain: drainingProcesses(group, behaviour).has(from.process.processId),
    });
  }

  #measureChangelogs(): void {
    const { coordinator, nowMs } = this;
    const query = coordinator.changelogQuery;
    if (nowMs >= this.#sizesExpireAtMs) coordinator.changelogSizes = NOT_MEASURED;
    if (query === undefined) return;
    coordinator.changelogSizes = this.changelogs.measure(query, nowMs);
    coordinator.changelogQuery = undefined;
    this.#sizesExpireAtMs = nowMs + query.ttlMs;
  }

  #execute(decision: GroupDecision<unknown> | undefined): void {
    if (decision !== undefined) this.#record(this.coordinator.execute(decision));
  }

  #record(outcome: Outcome): Outcome {
    for (const line of outcome.because) {
      this.note(`  ${line}`);
      const tasks = TIMED_OUT.exec(line)?.[1] ?? '';
      for (const [, task] of tasks.matchAll(/0_(\d+)/g))
        this.timedOutAtMs.set(Number(task), this.nowMs);
      for (const [, task] of (NO_LONGER_KEPT.exec(line)?.[1] ?? '').matchAll(/0_(\d+)/g))
        this.releasedAtMs.set(Number(task), this.nowMs);
      for (const [, task] of (TREATED_AS_IDLE.exec(line)?.[1] ?? '').matchAll(/0_(\d+)/g))
        this.idleAtMs.set(Number(task), this.nowMs);
    }
    return outcome;
  }
}

function clientOf({ clientId, connectionId }: StreamThread): Client {
  return { clientId, clientHost: '/127.0.0.1', apiVersion: 1, connectionId };
}

function describeTasks({ memberId, owned }: StreamThread): string {
  const roles = ROLES.map((role) => `${role} [${taskKeys(owned[role], 20)}]`);
  return `${memberId} has ${roles.join(' ')}`;
}
