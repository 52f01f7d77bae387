import { NOT_STARTED } from '../../../machines/model/lag.ts';
import { sameTasksByRole, taskKey } from '../../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE } from '../../../machines/model/tasks.ts';
import { drainingProcesses } from '../../../machines/state/draining.ts';
import type { Cluster } from './cluster.ts';
import { ACCEPTABLE_LAG, type OpenTask, type Process, statefulTasks } from './stream-thread.ts';

/** A copy that was caught up when it was last reported can have fallen this far behind. */
const STALE_LAG = 2 * ACCEPTABLE_LAG;
/** The longest handover: the assignor, the old owner and the new owner each take one heartbeat. */
const HANDOVER_MS = 17_000;
/** The longest pause of a task in a scale-out or a drain. It consists of heartbeats on the short interval. */
const PLANNED_PAUSE_MS = 1500;

type Copy = { readonly process: Process; readonly open: OpenTask };

/** What the checker remembers about a task. */
type Watch = {
  /** The last process that ran the task, until another gets it. */
  ran?:
    | { readonly process: Process; readonly atMs: number; readonly isDraining: boolean }
    | undefined;
  /** The process that got the task when its warm-up timed out. It must complete the restoration. */
  timedOutOn?: Process | undefined;
  /** The number of caught-up copies that the task must keep. */
  protection: number;
  /** The processes whose latest replica of the task has no end offset. */
  readonly withoutEnd: Set<Process>;
  /** For each tolerated condition, the time since which it has held. */
  readonly sinceMs: Map<string, number>;
};

/**
 * Checks the placement invariants against the true state of the processes and changelogs, never
 * against the refiner's own view of them.
 */
export class PlacementChecker {
  /** Shows that the invariants were put to the test. */
  readonly coverage = { handovers: 0, drainHandovers: 0, safeProcesses: 0 };
  readonly #cluster: Cluster;
  readonly #watches: Watch[];
  readonly #safe = new Set<Process>();
  #draining: ReadonlySet<string> = new Set();
  /** The last time at which the group had a member that was not running, or lost one. */
  #lossAtMs = 0;
  #stops = 0;
  #processes: readonly Process[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#watches = cluster.ends.map(() => ({
      protection: 0,
      withoutEnd: new Set(),
      sinceMs: new Map(),
    }));
  }

  /** @throws If an invariant is violated. */
  check(): void {
    const { group, coordinator, processes, scenario } = this.#cluster;
    if (group === undefined) return;
    this.#draining = drainingProcesses(group, coordinator.behaviour);
    this.#noteLosses();
    this.#checkSafeProcesses();
    const copies = this.#watches.map((): Copy[] => []);
    for (const process of processes)
      for (const { tasks } of process.threads)
        for (const [task, open] of tasks) copies[task]?.push({ process, open });
    this.#watches.forEach((watch, task) => {
      const held = copies[task] ?? [];
      const owner = this.#checkOwnership(task, watch, held);
      // The coordinator cannot tell false offsets from true ones.
      if (scenario.family === 'lies') return;
      this.#checkHandover(task, watch, owner);
      for (const { process, open } of held) {
        if (open.role === 'active') continue;
        if (open.knownEnd === NOT_STARTED) watch.withoutEnd.add(process);
        else watch.withoutEnd.delete(process);
      }
      this.#checkProtection(task, watch, held);
      this.#checkBestCopy(task, watch, owner);
      if (scenario.family === 'restarts') this.#checkReturn(task, watch, held);
    });
  }

  #noteLosses(): void {
    const { group, processes, nowMs } = this.#cluster;
    let live = 0;
    for (const { threads } of processes) for (const { epoch } of threads) if (epoch > 0) live++;
    const hasLost = this.#processes.some(
      (process) => !processes.includes(process) && !this.#safe.has(process),
    );
    if (hasLost) this.#stops++;
    if (hasLost || live !== group?.members.size || live === 0) this.#lossAtMs = nowMs;
    this.#processes = [...processes];
  }

  /** A task has one owner, apart from a handover, and at most one copy on each process. */
  #checkOwnership(task: number, watch: Watch, held: readonly Copy[]): Copy | undefined {
    const owners = held.filter(({ open }) => open.role === 'active');
    if (owners.length > 1) fail(task, 'has two active owners');
    if (held.some(({ process }, i) => held.findIndex((copy) => copy.process === process) !== i))
      fail(task, 'has two copies on one process');
    if (this.#persists(watch, 'unowned', owners.length === 0)) fail(task, 'stays without an owner');
    return owners[0];
  }

  /** A running task moves only to a caught-up copy, and a planned move barely pauses it. */
  #checkHandover(task: number, watch: Watch, owner: Copy | undefined): void {
    const cluster = this.#cluster;
    const { nowMs, scenario } = cluster;
    const { ran } = watch;
    if (owner === undefined) return;
    const { process, open } = owner;
    if (ran !== undefined && ran.process !== process) {
      const lag = cluster.lagOn(process, task);
      // A process can stop before the coordinator knows, or after it was chosen.
      const followsLoss = this.#lossAtMs > ran.atMs - HANDOVER_MS;
      // Only a gateway can tell a replica that has never applied a record from an empty changelog.
      const seemsEmpty = !scenario.isGateway && watch.withoutEnd.has(process);
      const hasTimedOut =
        process.stalledUntilMs > ran.atMs - HANDOVER_MS && (!ran.isDraining || seemsEmpty);
      const kind = ran.isDraining ? 'was drained' : 'moved';
      if (lag > STALE_LAG && !followsLoss && !hasTimedOut)
        fail(task, `${kind} to a copy that is not caught up (${process.processId}, lag ${lag})`);
      if (hasTimedOut) watch.timedOutOn = process;
      if (scenario.family !== 'planned') watch.ran = undefined;
      else if (open.runningSinceMs === undefined) return;
      else if (nowMs - ran.atMs > PLANNED_PAUSE_MS && (cluster.ends[task] ?? 0) > ACCEPTABLE_LAG)
        fail(task, `paused for ${nowMs - ran.atMs} ms in a planned handover`);
      this.coverage[ran.isDraining ? 'drainHandovers' : 'handovers']++;
      watch.ran = undefined;
    }
    // A move that was decided during the restoration can take effect just after it.
    if (open.runningSinceMs === undefined) return;
    watch.timedOutOn = undefined;
    if (watch.ran === undefined && nowMs - open.runningSinceMs < HANDOVER_MS) return;
    watch.ran = { process, atMs: nowMs, isDraining: this.#draining.has(process.processId) };
  }

  /** No move leaves a task with fewer caught-up copies than it had and than its target has. */
  #checkProtection(task: number, watch: Watch, held: readonly Copy[]): void {
    const cluster = this.#cluster;
    const { group, processes, nowMs } = cluster;
    if ((cluster.ends[task] ?? 0) <= ACCEPTABLE_LAG) return;
    let [targeted, current, established] = [0, 0, 0];
    for (const { standby } of group?.targets.values() ?? [])
      if (statefulTasks(standby).includes(task)) targeted++;
    for (const { process, open } of held) {
      const lag = cluster.lagOn(process, task);
      if (lag <= STALE_LAG) current++;
      if (lag <= 100 && nowMs - open.opensAtMs > HANDOVER_MS) established++;
    }
    // A kept copy is released if its replacement makes no progress.
    const isExcused =
      this.#lossAtMs > nowMs - HANDOVER_MS ||
      processes.some(({ stalledUntilMs }) => stalledUntilMs > nowMs - HANDOVER_MS);
    const previous = isExcused ? 0 : watch.protection;
    watch.protection = Math.min(1 + targeted, Math.max(previous, established));
    if (this.#persists(watch, 'unprotected', current < watch.protection))
      fail(task, `lost a caught-up standby (${current} of ${watch.protection} copies are left)`);
  }

  /** No task is being restored for long while a process that could run it has current state. */
  #checkBestCopy(task: number, watch: Watch, owner: Copy | undefined): void {
    const cluster = this.#cluster;
    const isAvoidable =
      owner !== undefined &&
      owner.process !== watch.timedOutOn &&
      cluster.lagOn(owner.process, task) > STALE_LAG &&
      cluster.processes.some(
        (process) => !this.#draining.has(process.processId) && cluster.lagOn(process, task) <= 1000,
      );
    if (this.#persists(watch, 'restoring', isAvoidable))
      fail(task, 'is being restored although a caught-up copy exists');
  }

  /** A process that returns with its disk gets back tasks for which it has state, and keeps them. */
  #checkReturn(task: number, { ran }: Watch, held: readonly Copy[]): void {
    const { processes, scenario } = this.#cluster;
    const returned = processes.length === scenario.processes ? processes.at(-1) : undefined;
    if (returned === undefined || returned.tasksAtStart.size === 0) return;
    const { processId, tasksAtStart } = returned;
    const role = held.find(({ process }) => process === returned)?.open.role;
    // Threads join one at a time, and the later assignor runs may choose a task to warm up.
    const mayRestore = role === undefined || (role === 'warmup' && scenario.threads > 1);
    if (!mayRestore && !tasksAtStart.has(task))
      fail(task, `is restored from the start by the returning process ${processId}`);
    // After its first restart, a process has state only for the tasks that were its share.
    const isCopied = held.some(({ open }) => open.role === 'warmup');
    if (this.#stops === 1 && ran?.process === returned && isCopied)
      fail(task, `is being taken away again from the returning process ${processId}`);
  }

  /** A process that was reported safe has no task for as long as its mark is in effect. */
  #checkSafeProcesses(): void {
    const cluster = this.#cluster;
    for (const process of cluster.processes) {
      const { processId, threads } = process;
      if (!this.#draining.has(processId)) this.#safe.delete(process);
      else if (!this.#safe.has(process) && cluster.drainState(process) === 'safe') {
        this.#safe.add(process);
        this.coverage.safeProcesses++;
      }
      if (!this.#safe.has(process)) continue;
      for (const { memberId, owned } of threads) {
        const assigned = cluster.group?.members.get(memberId)?.assigned ?? NO_TASKS_BY_ROLE;
        if (![owned, assigned].every((tasks) => sameTasksByRole(tasks, NO_TASKS_BY_ROLE)))
          throw new Error(`${processId} has a task although it was reported safe`);
      }
    }
  }

  /** Whether a condition has held for longer than a handover while all members were running. */
  #persists({ sinceMs }: Watch, condition: string, holds: boolean): boolean {
    const { nowMs } = this.#cluster;
    if (!holds) sinceMs.delete(condition);
    else if (!sinceMs.has(condition)) sinceMs.set(condition, nowMs);
    return nowMs - Math.max(sinceMs.get(condition) ?? nowMs, this.#lossAtMs) > HANDOVER_MS;
  }
}

function fail(task: number, text: string): never {
  throw new Error(`Task ${taskKey('0', task)} ${text}`);
}
