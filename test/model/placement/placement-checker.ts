import type { Group } from '../../../machines/model/group.ts';
import { sameTasksByRole, taskKey } from '../../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE, type TaskList } from '../../../machines/model/tasks.ts';
import { drainingProcesses } from '../../../machines/state/draining.ts';
import { type ExceptionId, type Excuses, excuse } from '../../support/exceptions.ts';
import type { Cluster } from './cluster.ts';
import { HANDOVER_MS, PromiseChecker } from './promise-checker.ts';
import {
  ACCEPTABLE_LAG,
  type OpenTask,
  type Process,
  STALE_LAG,
  statefulTasks,
  TICK_MS,
} from './stream-thread.ts';

type Copy = { readonly process: Process; readonly memberId: string; readonly open: OpenTask };

/** What the checker remembers about a task. */
type Watch = {
  /** The process that has been running the task for a while. */
  ranOn?: Process | undefined;
  /** The returning process that has been given a warm-up of the task. */
  warmedUpOn?: Process;
  /** The returning process for which a detour of the task has been counted. */
  detouredOn?: Process;
  /** The end of the last wait in which a missing standby of the task has been counted. */
  deferredUntilMs?: number;
  /** The last second copy on one process that has been counted. */
  secondCopy?: OpenTask;
  /** Whether the present time without an owner has been counted. */
  isUnownedCounted?: boolean;
  /** When the task was last running. */
  ranAtMs: number;
  /** The number of its standbys in the target. */
  targeted: number;
  /** The number of caught-up copies that the task must keep. */
  protection: number;
  /** The member that last had a caught-up copy on each process. */
  readonly hosts: Map<Process, string>;
  /** When a target last gave the task to a sibling of its host on each process. */
  readonly replacedAtMs: Map<Process, number>;
  /** When a target last had any copy on another thread than the host of each process. */
  readonly passedAtMs: Map<Process, number>;
  /** For each tolerated condition, the time since which it has held. */
  readonly sinceMs: Map<string, number>;
};

/**
 * Checks the promises, and the goals of placement that go beyond them, against the true state of the
 * processes and changelogs. A goal needs all members to respond, so an outage postpones it.
 */
export class PlacementChecker {
  readonly promises: PromiseChecker;
  /** Counts the missing copies that a fault explains. They are too many to share the other budgets. */
  readonly standbyExcuses: Excuses = {};
  safeProcessCount = 0;
  readonly #cluster: Cluster;
  readonly #watches: Watch[];
  readonly #safe = new Set<Process>();
  /** The threads of safe processes that are no longer members. */
  readonly #removed = new Set<string>();
  #draining: ReadonlySet<string> = new Set();
  /** The last time at which the group had a member that was not running, or lost one. */
  #lossAtMs = 0;
  #stops = 0;
  #memberIds: ReadonlySet<string> = new Set();
  /** Until when new replicas may wait for a process to return. */
  #waitEndMs = 0;
  /** The epoch from which they must wait. */
  #waitEpoch = Number.POSITIVE_INFINITY;
  /** When each process last replaced a thread within one tick. */
  readonly #replacedAtMs = new Map<string | undefined, number>();
  /** Whether only processes that had just replaced a thread are awaited. */
  #awaitsReplacer = false;
  readonly #returnedAtMs = new Map<string | undefined, number>();
  #targets: Group['targets'] | undefined;
  #processes: readonly Process[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.promises = new PromiseChecker(cluster);
    this.#watches = cluster.scenario.changelogs.map(() => ({
      ranAtMs: 0,
      targeted: 0,
      protection: 0,
      hosts: new Map(),
      replacedAtMs: new Map(),
      passedAtMs: new Map(),
      sinceMs: new Map(),
    }));
  }

  /** @throws If an invariant is violated. */
  check(): void {
    const { group, coordinator, processes, scenario, nowMs } = this.#cluster;
    if (group === undefined) return;
    this.promises.check();
    if (group.holders.warmup.size > scenario.drainWarmupsMax)
      throw new Error(`${group.holders.warmup.size} tasks have warm-ups, which exceeds the limit`);
    const wasDraining = this.#draining;
    this.#draining = drainingProcesses(group, coordinator.behaviour);
    this.#noteLosses();
    if (scenario.takeoverTimeoutMs !== undefined && scenario.standbys > 0)
      this.#noteWait(group, wasDraining);
    this.#checkSafeProcesses();
    this.#noteTargets();
    // The goals tolerate a whole handover, so they need no check in every tick.
    if (nowMs % 1000 !== 0) return;
    const copies = this.#watches.map((): Copy[] => []);
    for (const process of processes)
      for (const { tasks, memberId } of process.threads)
        if (group.members.has(memberId))
          for (const [task, open] of tasks) copies[task]?.push({ process, memberId, open });
    this.#watches.forEach((watch, task) => {
      const held = copies[task] ?? [];
      const owner = this.#checkOwnership(task, watch, held);
      // The coordinator cannot tell false offsets from true ones.
      if (scenario.family === 'lies') return;
      const { runningSinceMs } = owner?.open ?? {};
      if (runningSinceMs !== undefined) {
        watch.ranAtMs = nowMs;
        watch.ranOn = nowMs - runningSinceMs < HANDOVER_MS ? undefined : owner?.process;
      }
      this.#checkProtection(task, watch, held);
      this.#checkBestCopy(task, watch, owner);
      if (scenario.takeoverTimeoutMs !== undefined) this.#checkStandbys(task, watch, held);
      if (scenario.family === 'restarts') this.#checkReturn(task, watch, held);
    });
  }

  /** A target may be replaced between two checks, and its revocations may follow only then. */
  #noteTargets(): void {
    const { group, scenario, loadedAtMs, nowMs } = this.#cluster;
    if (group === undefined || (group.targets === this.#targets && nowMs % 1000 !== 0)) return;
    this.#targets = group.targets;
    // A target keeps a standby on its thread only if the assignor saw that thread with the task.
    const isUninformed =
      scenario.hasSlowRuns || group.assignmentTimestampMs < loadedAtMs + HANDOVER_MS;
    this.#watches.forEach((watch, task) => {
      const has = (tasks: TaskList = []) => statefulTasks(tasks).includes(task);
      watch.targeted = [...group.targets.values()].filter(({ standby }) => has(standby)).length;
      watch.protection = Math.min(watch.protection, 1 + watch.targeted);
      for (const [process, hostId] of watch.hosts) {
        // A process has one copy, so a thread can build its own only in place of its sibling's.
        const isReplaced = process.threads.some(({ memberId }) => {
          const { active, standby } = group.targets.get(memberId) ?? {};
          return memberId !== hostId && (has(active) || (isUninformed && has(standby)));
        });
        if (isReplaced) watch.replacedAtMs.set(process, nowMs);
        // A standby that is closed for its sibling is not opened again if the next target drops both.
        const targeted = process.threads.filter(({ memberId }) => {
          const { active, standby } = group.targets.get(memberId) ?? {};
          return has(active) || has(standby);
        });
        if (targeted.some(({ memberId }) => memberId !== hostId))
          watch.passedAtMs.set(process, nowMs);
        const isOvertaken =
          targeted.length === 0 &&
          nowMs - (watch.passedAtMs.get(process) ?? -HANDOVER_MS) <= 1000 &&
          !has(group.members.get(hostId)?.assigned.standby);
        if (!isOvertaken) continue;
        this.promises.backlogGaps.noteDropped(task, process, 'overtakenStandby');
        if (watch.protection > 1) this.promises.excuse('overtakenStandby');
        watch.protection = Math.max(0, watch.protection - 1);
        watch.hosts.delete(process);
      }
    });
  }

  #noteLosses(): void {
    const { group, processes, nowMs } = this.#cluster;
    let [live, isFaulty] = [0, false];
    for (const { threads } of processes) {
      for (const { epoch, faultyAtMs } of threads) {
        if (epoch > 0) live++;
        isFaulty ||= faultyAtMs === nowMs;
      }
    }
    const hasLost = this.#processes.some(
      (process) => !processes.includes(process) && !this.#safe.has(process),
    );
    if (hasLost) this.#stops++;
    if (hasLost || isFaulty || live !== group?.members.size || live === 0) this.#lossAtMs = nowMs;
    if (hasLost || processes.length !== this.#processes.length) this.#processes = [...processes];
  }

  /**
   * An undrained member that goes before its session ends starts the wait, unless its process has
   * already returned. A new member or a load ends it. A process that has just returned need not start one.
   */
  #noteWait({ members, groupEpoch }: Group, wasDraining: ReadonlySet<string>): void {
    const { threads, coordinator, loadedAtMs, nowMs } = this.#cluster;
    const { sessionTimeoutMs } = coordinator.settings;
    const [before, after] = [this.#memberIds, new Set(members.keys())];
    this.#memberIds = after;
    const isEnded =
      [...after].some((memberId) => !before.has(memberId)) || loadedAtMs >= nowMs - TICK_MS;
    const processIdOf = (memberId: string) => threads.get(memberId)?.process.processId;
    for (const memberId of after) {
      if (this.#waitEndMs > 0 && !before.has(memberId))
        this.#returnedAtMs.set(processIdOf(memberId), nowMs);
    }
    const gone = [...before].filter((memberId) => {
      const thread = after.has(memberId) ? undefined : threads.get(memberId);
      if (thread === undefined || wasDraining.has(thread.process.processId)) return false;
      const hasReturned = [...after].some((id) => {
        const { process } = threads.get(id) ?? thread;
        return process !== thread.process && process.processId === thread.process.processId;
      });
      return !hasReturned && nowMs - thread.arrivedAtMs < sessionTimeoutMs;
    });
    const isRecent = (atMs = -Infinity) => nowMs - atMs <= sessionTimeoutMs;
    const awaited = gone.map(processIdOf).filter((id) => !isRecent(this.#returnedAtMs.get(id)));
    const mustWait = awaited.length > 0;
    if (mustWait) {
      const isOnlyWait = this.#awaitsReplacer || this.#waitEpoch === Number.POSITIVE_INFINITY;
      this.#awaitsReplacer =
        isOnlyWait && awaited.every((id) => isRecent(this.#replacedAtMs.get(id)));
    }
    for (const memberId of after) {
      if (!before.has(memberId) && awaited.includes(processIdOf(memberId)))
        this.#replacedAtMs.set(processIdOf(memberId), nowMs);
    }
    if (gone.length > 0) this.#waitEndMs = nowMs + sessionTimeoutMs;
    else if (isEnded) this.#waitEndMs = Math.min(this.#waitEndMs, nowMs);
    // The order of the events within a tick is unknown.
    if (isEnded || this.#draining.size > 0 || nowMs >= this.#waitEndMs)
      this.#waitEpoch = Number.POSITIVE_INFINITY;
    else if (mustWait) this.#waitEpoch = Math.min(this.#waitEpoch, groupEpoch);
  }

  /** No new replica is built while a process is awaited, and every standby is built afterwards. */
  #checkStandbys(task: number, watch: Watch, held: readonly Copy[]): void {
    const { group, processes, nowMs } = this.#cluster;
    for (const { process, open } of held) {
      if (open.role === 'active' || (open.newInEpoch ?? 0) < this.#waitEpoch) continue;
      if (!this.#awaitsReplacer)
        fail(task, `gets a new replica on ${process.processId} although a process is awaited`);
      this.promises.excuse('replacedThreadReturns');
      this.#waitEpoch = Number.POSITIVE_INFINITY;
    }
    const isMissing = processes.some(
      (process) =>
        held.every((copy) => copy.process !== process) &&
        process.threads.some(({ memberId }) =>
          statefulTasks(group?.targets.get(memberId)?.standby ?? []).includes(task),
        ),
    );
    const isWaiting = nowMs < this.#waitEndMs && this.#draining.size === 0;
    if (this.#persists(watch, 'unbuilt', isMissing && !isWaiting))
      fail(task, 'lacks a standby although no process is awaited');
    if (!this.#persists(watch, 'deferred', isMissing && isWaiting)) return;
    if (watch.deferredUntilMs !== this.#waitEndMs) this.promises.excuse('standbyWait');
    watch.deferredUntilMs = this.#waitEndMs;
  }

  /** Notes the loss of copies that the end of no process shows. */
  noteLostThread(): void {
    this.#lossAtMs = this.#cluster.nowMs;
  }

  /**
   * During a backlog, a thread applies an assignment in its next poll, or in the one after that if it
   * has yet to apply an earlier one.
   */
  get #handoverMs(): number {
    return HANDOVER_MS + 2 * (this.#cluster.scenario.pollIntervalMaxMs ?? 0);
  }

  /** A task has an owner, apart from a handover, and at most one copy on each process. */
  #checkOwnership(task: number, watch: Watch, held: readonly Copy[]): Copy | undefined {
    const owners = held.filter(({ open }) => open.role === 'active');
    const { backlogGaps } = this.promises;
    const second = held.find(
      ({ process }, i) => held.findIndex((copy) => copy.process === process) !== i,
    );
    if (second !== undefined) {
      const gap =
        backlogGaps.explainSecondCopy(task, second.process) ??
        fail(task, 'has two copies on one process');
      if (watch.secondCopy !== second.open) this.promises.excuse(gap);
      watch.secondCopy = second.open;
    }
    const isUnowned = this.#persists(watch, 'unowned', owners.length === 0, this.#handoverMs);
    if (isUnowned) {
      const sinceMs = Math.max(watch.sinceMs.get('unowned') ?? 0, this.#lossAtMs);
      const gap =
        backlogGaps.explainUnowned(task, sinceMs, HANDOVER_MS) ??
        fail(task, 'stays without an owner');
      if (!watch.isUnownedCounted) this.promises.excuse(gap);
    }
    watch.isUnownedCounted = isUnowned;
    return owners[0];
  }

  /** No move leaves a task with fewer caught-up copies than it had and than its target has. */
  #checkProtection(task: number, watch: Watch, held: readonly Copy[]): void {
    const cluster = this.#cluster;
    const { scenario, nowMs } = cluster;
    if (cluster.changelogs.lagOf(task, undefined) <= ACCEPTABLE_LAG) return;
    let [current, established] = [0, 0];
    for (const process of watch.hosts.keys()) {
      const replacedAtMs = watch.replacedAtMs.get(process) ?? -HANDOVER_MS;
      // A standalone coordinator does not know the lag of state that was closed for a cancelled move.
      const isAbandoned =
        !scenario.isGateway &&
        replacedAtMs < nowMs &&
        held.every((copy) => copy.process !== process);
      const isLost = isAbandoned || cluster.lagOn(process, task) > STALE_LAG;
      if (!isLost || replacedAtMs <= nowMs - HANDOVER_MS) continue;
      if (watch.protection > 1) this.promises.excuse('standbyMadeWay');
      watch.protection = Math.max(0, watch.protection - 1);
      watch.hosts.delete(process);
    }
    for (const { process, memberId, open } of held) {
      const lag = cluster.lagOn(process, task);
      if (lag <= STALE_LAG) watch.hosts.set(process, memberId);
      else if (process.stalledUntilMs > nowMs - 1000 && watch.hosts.delete(process)) {
        if (watch.protection > 1) excuse(this.standbyExcuses, 'stalledStandby');
        watch.protection = Math.max(0, watch.protection - 1);
      }
      if (lag <= STALE_LAG) current++;
      if (lag <= 200 && nowMs - open.opensAtMs > HANDOVER_MS) established++;
    }
    const releasedAtMs = cluster.releasedAtMs.get(task) ?? -Infinity;
    // The replacement may be compared with the kept copy, whose report can be a minute old.
    const gainMax = STALE_LAG + 60 * (scenario.changelogs[task]?.recordsPerSecond ?? 0);
    const isReleased =
      releasedAtMs + this.#handoverMs > nowMs &&
      held.some(({ process }) => this.promises.isStuck(process, task, releasedAtMs, gainMax));
    if (isReleased && current < watch.protection) this.promises.excuse('warmupTimeout');
    // An empty or emptied changelog hides the end offsets, and with them the restoration that pauses a replacement.
    const idleAtMs = cluster.idleAtMs.get(task) ?? -HANDOVER_MS;
    const isUnseen =
      Math.max(releasedAtMs, idleAtMs) + HANDOVER_MS > nowMs &&
      !scenario.isGateway &&
      scenario.stores.some(({ changelog }) => changelog === 'empty' || changelog === 'expired');
    if (isUnseen && !isReleased && current < watch.protection) this.promises.excuse('standalone');
    const exception = this.#explainMissingCopy(task, watch);
    if (exception !== undefined && !isReleased && !isUnseen && current < watch.protection)
      excuse(this.standbyExcuses, exception);
    const previous = exception !== undefined || isReleased || isUnseen ? 0 : watch.protection;
    watch.protection = Math.min(1 + watch.targeted, Math.max(previous, established));
    if (!this.#persists(watch, 'unprotected', current < watch.protection)) return;
    const sinceMs = watch.sinceMs.get('unprotected') ?? nowMs;
    for (const process of watch.hosts.keys()) {
      if (current >= watch.protection) break;
      const gap = this.promises.backlogGaps.explainLostCopy(task, process, sinceMs - 1000);
      if (gap === undefined || (gap === 'deadOwner' && current === 0)) continue;
      this.promises.excuse(gap);
      watch.protection--;
      watch.hosts.delete(process);
    }
    if (current < watch.protection)
      fail(task, `lost a caught-up standby (${current} of ${watch.protection} copies are left)`);
  }

  /** Returns the exception that allows a task to have fewer caught-up copies at present, if any. */
  #explainMissingCopy(task: number, { ranAtMs }: Watch): ExceptionId | undefined {
    const { timedOutAtMs, nowMs } = this.#cluster;
    if (this.#lossAtMs > nowMs - HANDOVER_MS) return 'memberDown';
    if ((this.promises.misjudgedAtMs.get(task) ?? -HANDOVER_MS) + HANDOVER_MS > nowMs)
      return 'standalone';
    if (this.promises.hasFallenBehind(task, ranAtMs)) return 'grantedTaskFellBehind';
    // After a timeout, the active copy is not current until the task runs again.
    const hasTimedOut = (timedOutAtMs.get(task) ?? -Infinity) + this.#handoverMs > ranAtMs;
    return hasTimedOut ? 'warmupTimeout' : undefined;
  }

  /** No task is being restored for long while a process that could run it has current state. */
  #checkBestCopy(task: number, watch: Watch, owner: Copy | undefined): void {
    const cluster = this.#cluster;
    const isAvoidable =
      owner !== undefined &&
      // A restoration that followed a timeout is never interrupted.
      (cluster.timedOutAtMs.get(task) ?? -Infinity) + this.#handoverMs <= watch.ranAtMs &&
      cluster.lagOn(owner.process, task) > STALE_LAG &&
      cluster.processes.some(
        (process) => !this.#draining.has(process.processId) && cluster.lagOn(process, task) <= 1000,
      );
    if (!this.#persists(watch, 'restoring', isAvoidable)) return;
    // Each handover to a stalled replica that seemed idle used up one of the task's interruptions.
    const { interruptions } = cluster.coordinator.entry.transient.intermediate ?? {};
    const isPinned = (interruptions?.get(taskKey('0', task))?.count ?? 0) >= 3;
    const isMisjudged = (this.promises.misjudgedAtMs.get(task) ?? 0) > watch.ranAtMs;
    if (cluster.scenario.isGateway || !(isPinned || isMisjudged))
      fail(task, 'is being restored although a caught-up copy exists');
    this.promises.excuse('standalone');
    watch.sinceMs.delete('restoring');
  }

  /** A process that returns with its disk gets back tasks for which it has state, and keeps them. */
  #checkReturn(task: number, watch: Watch, held: readonly Copy[]): void {
    const { processes, scenario } = this.#cluster;
    const returned = processes.length === scenario.processes ? processes.at(-1) : undefined;
    if (returned === undefined || returned.tasksAtStart.size === 0) return;
    const { processId, tasksAtStart } = returned;
    const role = held.find(({ process }) => process === returned)?.open.role;
    // A later assignor run may choose a task to warm up: threads join one at a time, and `sticky`
    // considers state only up to the lower quota. That costs no pause.
    const mayWarmUp = scenario.threads > 1 || scenario.assignor === 'sticky';
    const lacksState = role !== undefined && !tasksAtStart.has(task);
    // A sum of offsets shows that several stores are all on disk only if it matches a measurement.
    const { isGateway, stores, threads } = scenario;
    const isSumUnclear = !isGateway || stores.some(({ changelog }) => changelog === 'expired');
    const reject = (text: string): void => {
      if (!isSumUnclear || stores.length === 1 || threads === 1) fail(task, text);
      if (watch.detouredOn !== returned) this.promises.excuse('needlessDetour');
      watch.detouredOn = returned;
    };
    if (lacksState && !(role === 'warmup' && mayWarmUp))
      reject(`is restored from the start by the returning process ${processId}`);
    if (lacksState && watch.warmedUpOn !== returned) this.promises.excuse('needlessWarmup');
    if (lacksState) watch.warmedUpOn = returned;
    // After its first restart, a process has state only for the tasks that were its share.
    const isCopied = held.some(({ open }) => open.role === 'warmup');
    if (this.#stops === 1 && watch.ranOn === returned && isCopied)
      reject(`is being taken away again from the returning process ${processId}`);
  }

  /** A process that was reported safe has no task for as long as its mark is in effect. */
  #checkSafeProcesses(): void {
    const cluster = this.#cluster;
    // The marks are suspended while every process has one, which may last for less than a tick.
    const wasSuspended = cluster.processes.every(
      ({ processId, startedAtMs }) =>
        this.#draining.has(processId) || cluster.nowMs - startedAtMs < 1000,
    );
    for (const process of cluster.processes) {
      const { processId, threads } = process;
      if (wasSuspended || !this.#draining.has(processId)) this.#safe.delete(process);
      else if (!this.#safe.has(process) && cluster.drainState(process) === 'safe') {
        this.#safe.add(process);
        this.safeProcessCount++;
      }
      if (!this.#safe.has(process)) continue;
      for (const { memberId, owned } of threads) {
        const assigned = cluster.group?.members.get(memberId)?.assigned ?? NO_TASKS_BY_ROLE;
        if (cluster.group?.members.has(memberId) !== true) {
          if (!this.#removed.has(memberId) && !sameTasksByRole(owned, NO_TASKS_BY_ROLE))
            this.promises.excuse('removedMemberRuns');
          this.#removed.add(memberId);
        } else if (![owned, assigned].every((tasks) => sameTasksByRole(tasks, NO_TASKS_BY_ROLE)))
          throw new Error(`${processId} has a task although it was reported safe`);
      }
    }
  }

  /** Whether a condition has held for longer than a handover while all members were running. */
  #persists(
    { sinceMs }: Watch,
    condition: string,
    holds: boolean,
    handoverMs = HANDOVER_MS,
  ): boolean {
    const { nowMs } = this.#cluster;
    if (!holds) sinceMs.delete(condition);
    else if (!sinceMs.has(condition)) sinceMs.set(condition, nowMs);
    const startMs = sinceMs.get(condition) ?? nowMs;
    if (nowMs - Math.max(startMs, this.#lossAtMs) > handoverMs) return true;
    if (nowMs - startMs === handoverMs + 1000) this.promises.excuse('memberDown');
    return false;
  }
}

function fail(task: number, text: string): never {
  throw new Error(`Task ${taskKey('0', task)} ${text}`);
}
