import { errorMessage } from '../../../machines/lib/error-message.ts';
import { sameTasksByRole } from '../../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE } from '../../../machines/model/tasks.ts';
import type { Excuses } from '../../support/exceptions.ts';
import { Cluster, WARMUP_WAIT_MAX_MS } from './cluster.ts';
import { PlacementChecker } from './placement-checker.ts';
import { RefinementChecker } from './refinement-checker.ts';
import type { Event, Scenario } from './scenario.ts';
import type { Process } from './stream-thread.ts';

/** Three times as long as one thread needs to restore every task of the largest scenario. */
const SETTLE_MS_MAX = 1_500_000;
/** Longer than the task offset interval, so that every member has reported. */
const IDLE_MS = 70_000;
/** Longer than any delay of a request. */
const LATE_MS_MAX = 15_000;
const PROCESSES_MAX = 5;

export type Result = {
  /** The first violated invariant. */
  readonly failure: string | undefined;
  readonly history: readonly string[];
  readonly checkedRefinements: number;
  readonly coverage: PlacementChecker['promises']['coverage'] & { readonly safeProcesses: number };
  readonly excuses: Readonly<Excuses>;
  /** The caught-up copies whose loss a fault explains. */
  readonly standbyExcuses: Readonly<Excuses>;
};

/** Runs a scenario, checking the invariants after every tick and convergence at the end. */
export function simulate(scenario: Scenario): Result {
  const cluster = new Cluster(scenario);
  const checker = new PlacementChecker(cluster);
  const { coordinator } = cluster;
  const refinements = new RefinementChecker();
  if (scenario.checksRefinements)
    coordinator.onDecision = () => refinements.check(coordinator.entry, coordinator.context());
  let failure: string | undefined;
  try {
    new Operator(cluster, scenario.usesPlacementRules === false ? undefined : checker).run();
  } catch (cause) {
    failure = errorMessage(cause);
    cluster.note('The run fails');
    cluster.noteState();
  }
  const { coverage, excuses } = checker.promises;
  const { safeProcessCount: safeProcesses, standbyExcuses } = checker;
  return {
    failure,
    history: cluster.history,
    checkedRefinements: refinements.checked,
    coverage: { ...coverage, safeProcesses },
    excuses,
    standbyExcuses,
  };
}

/** @throws With the scenario and the end of its history if an invariant is violated. */
export function simulateOrThrow(scenario: Scenario): Result {
  const result = simulate(scenario);
  const { failure, history } = result;
  if (failure !== undefined) {
    const title = `${failure} (family ${scenario.family}, TEST_SEED=${scenario.seed})`;
    throw new Error([title, JSON.stringify(scenario), ...history.slice(-300)].join('\n'));
  }
  return result;
}

/** Applies a scenario's events to the cluster. */
class Operator {
  readonly #cluster: Cluster;
  readonly #checker: PlacementChecker | undefined;
  readonly #retiring = new Set<Process>();
  readonly #restarts = new Map<Partial<Process>, number>();

  constructor(cluster: Cluster, checker: PlacementChecker | undefined) {
    this.#cluster = cluster;
    this.#checker = checker;
  }

  run(): void {
    const cluster = this.#cluster;
    const { scenario, coordinator } = cluster;
    while (cluster.processes.length < scenario.processes) cluster.start();
    this.#settle();
    for (const event of scenario.events) {
      this.#apply(event);
      if (event.gapMs === 'untilSettled') this.#settle();
      else this.#wait(event.gapMs);
    }
    this.#settle();
    const written = coordinator.log.length;
    this.#wait(IDLE_MS);
    // The drain mark of a member that has left is deleted some time later.
    const types = coordinator.log
      .slice(written)
      .flatMap(({ type, value }) => (type === 'drainMark' && value === null ? [] : type));
    if (types.length > 0) throw new Error(`An idle group wrote records: ${types}`);
  }

  #apply({ kind, choice, downtimeMs }: Event): void {
    const cluster = this.#cluster;
    const { processes, nowMs } = cluster;
    const process = processes[choice % processes.length];
    const isLast = processes.length - this.#retiring.size <= 1;
    const removes = ['stop', 'kill', 'retire', 'hostFailure'].includes(kind);
    if (process === undefined || kind === 'add' || (removes && isLast)) {
      if (processes.length < PROCESSES_MAX) cluster.start();
      return;
    }
    cluster.note(`Event: ${kind} ${process.processId}`);
    const { name } = process;
    switch (kind) {
      case 'drain':
        cluster.setDraining(process, true);
        return;
      case 'retire':
        if (cluster.setDraining(process, true)) this.#retiring.add(process);
        return;
      case 'undo':
        for (const other of processes) cluster.setDraining(other, false);
        // The next event can drain the process again before the next tick.
        this.#checker?.check();
        return;
      case 'stop':
      case 'kill':
        cluster.stop(process, kind === 'stop' ? 'leave' : 'kill');
        return;
      case 'restart':
      case 'restartWiped':
      case 'crashAndRestart':
        cluster.stop(process, kind === 'crashAndRestart' ? 'kill' : 'leave');
        this.#restarts.set(kind === 'restartWiped' ? { name } : process, nowMs + downtimeMs);
        return;
      case 'connectionReset':
        cluster.closeConnections(process);
        return;
      case 'hostFailure':
      case 'hostFailureAndRestart':
        cluster.stop(process, 'vanish');
        if (kind !== 'hostFailure') this.#restarts.set(process, nowMs + downtimeMs);
        return;
      case 'freeze':
        process.frozenUntilMs = nowMs + downtimeMs;
        return;
      case 'zoneLoss':
        process.frozenUntilMs = nowMs + 14_000 + downtimeMs;
        cluster.disturb(choice < 30 ? 'load' : 'brokerOutage', process, 0);
        return;
      case 'cutOff':
      case 'isolate':
        if (kind === 'cutOff') cluster.closeConnections(process);
        process.isolatedUntilMs = nowMs + downtimeMs;
        return;
      case 'flakyNetwork':
        process.flakyUntilMs = nowMs + 60_000;
        return;
      case 'slowHeartbeats':
        process.slowUntilMs = nowMs + 60_000;
        return;
      case 'retention':
        cluster.changelogs.expire();
        return;
      case 'addThread':
      case 'removeThread':
      case 'replaceThread':
        this.#changeThreads(process, kind, choice);
        return;
      case 'swap':
        cluster.swapByLoad();
        return;
      case 'stall':
        process.stalledUntilMs = nowMs + 2 * WARMUP_WAIT_MAX_MS;
        return;
      case 'lie':
        process.liesUntilMs = nowMs + 60_000;
        return;
      case 'failover':
      case 'silentFailover':
        cluster.failOver({ isSilent: kind === 'silentFailover' });
        return;
      default:
        cluster.disturb(kind, process, downtimeMs);
    }
  }

  #changeThreads(process: Process, kind: Event['kind'], choice: number): void {
    const { threads } = process;
    const removed = threads[choice % threads.length];
    if (kind !== 'removeThread' || threads.length === 1) this.#cluster.addThread(process);
    if (kind === 'addThread' || removed === undefined) return;
    this.#cluster.removeThread(removed);
    this.#checker?.noteLostThread();
  }

  #tick(): void {
    const cluster = this.#cluster;
    for (const [process, atMs] of this.#restarts) {
      if (cluster.nowMs < atMs) continue;
      this.#restarts.delete(process);
      cluster.start(process);
    }
    cluster.tick();
    this.#checker?.check();
    for (const process of this.#retiring) {
      const state = cluster.processes.includes(process) ? cluster.drainState(process) : 'left';
      if (state !== 'draining') this.#retiring.delete(process);
      if (state === 'safe') cluster.stop(process, 'leave');
    }
  }

  #wait(ms: number): void {
    const untilMs = this.#cluster.nowMs + ms;
    while (this.#cluster.nowMs < untilMs) this.#tick();
  }

  /** The deadline does not end a restoration that is still gaining on a busy changelog. */
  #settle(): void {
    const cluster = this.#cluster;
    let deadlineMs = cluster.nowMs + SETTLE_MS_MAX;
    let lagAtDeadline = Number.POSITIVE_INFINITY;
    for (;;) {
      this.#wait(10_000);
      const lag = this.#totalLag();
      const obstacle = this.#findObstacle() ?? (lag > 0 ? `${lag} records are unrestored` : '');
      if (obstacle === '') return;
      if (cluster.nowMs <= deadlineMs) continue;
      if (lag === 0 || lag >= lagAtDeadline)
        throw new Error(`The group does not reach its target: ${obstacle}`);
      lagAtDeadline = lag;
      deadlineMs += 120_000;
    }
  }

  /** Adds up the lags of the open tasks that are still restoring. */
  #totalLag(): number {
    const cluster = this.#cluster;
    let total = 0;
    for (const process of cluster.processes) {
      for (const task of process.threads.flatMap(({ tasks }) => [...tasks.keys()])) {
        const lag = cluster.lagOn(process, task);
        if (lag > 200) total += lag;
      }
    }
    return total;
  }

  /** Returns why the group has not reached its target, if it has not. */
  #findObstacle(): string | undefined {
    const cluster = this.#cluster;
    const { group, processes, nowMs } = cluster;
    if (this.#restarts.size > 0) return 'a process is restarting';
    if (processes.length === 0) return undefined;
    if (group?.state !== 'Stable') return `it is ${group?.state}`;
    if (group.members.size !== processes.flatMap(({ threads }) => threads).length)
      return 'a member has stopped';
    for (const process of processes) {
      const { processId, threads, stalledUntilMs, liesUntilMs } = process;
      const { frozenUntilMs, isolatedUntilMs, flakyUntilMs, slowUntilMs } = process;
      const outageEndMs = Math.max(frozenUntilMs, isolatedUntilMs, flakyUntilMs + LATE_MS_MAX);
      if (nowMs < Math.max(outageEndMs, slowUntilMs, stalledUntilMs, liesUntilMs + IDLE_MS))
        return `${processId} is faulty`;
      if (cluster.drainState(process) === 'draining') return `${processId} is still draining`;
      for (const { memberId, owned, epoch } of threads) {
        if (epoch === 0 || !sameTasksByRole(owned, group.targets.get(memberId) ?? NO_TASKS_BY_ROLE))
          return `${memberId} is off target`;
      }
    }
    return undefined;
  }
}
