import type { GroupView } from '../../actors/group-coordinator.ts';
import type { GroupChange, UnwordedEntry } from '../../actors/ports.ts';
import type {
  EventOf,
  LongestPauses,
  Pause,
  PauseGap,
  RebalanceId,
  TaskPause,
} from '../../machines/explain/events.ts';
import { hasTemporarilyLeft } from '../../machines/membership/static-member.ts';
import type { Member } from '../../machines/model/member.ts';
import { isClosedByClient } from '../../machines/model/presence.ts';
import type { GroupSettings } from '../../machines/model/settings.ts';
import { taskKeys } from '../../machines/model/task-list.ts';
import { NO_TASKS } from '../../machines/model/tasks.ts';
import type {
  GroupTransientState,
  MemberTransientState,
} from '../../machines/model/transient-state.ts';
import { sessionTimeoutOf } from '../../machines/state/session-timer.ts';
import type { Work } from '../lib/time-slicer.ts';
import {
  type Account,
  addGap,
  addTaskGap,
  closePause,
  isIncomplete,
  longestOf,
  newAccount,
  openPause,
  type PausedTask,
  pauseOf,
  taskPauseOf,
} from './pause-account.ts';
import { PauseAdoption, type RestoringTasks } from './pause-adoption.ts';
import { type PauseContext, type Restorations, readRestorations } from './restoration-report.ts';
import { RestorationWatch } from './restoration-watch.ts';

export type MeasuredPause = Omit<EventOf<'pauseMeasured'>, 'type'>;

/** What a group's pauses add up to since it was loaded. Neither value ever decreases. */
export type PauseTotals = { taskMs: number; incomplete: number };

/** A member with tasks that it has yet to be seen running. */
type Owner = {
  readonly tasks: Map<string, PausedTask & { readonly watch: RestorationWatch }>;
  /** The state whose report has been applied to all of those tasks. */
  applied: MemberTransientState | undefined;
  heardAtMs: number;
};

const UNOWNED_MAX = 100_000;
/** A figure can take a moment to become readable in the journal, so the latest ones are kept. */
const FINISHED_MAX = 4;
const PROGRESS_INTERVAL_MS_MIN = 10_000;
/** The interval grows to this share of the pause, so that a pause of a day writes only 80 entries. */
const PROGRESS_SHARE = 0.1;

/**
 * Adds up the time for which a group's active tasks do not run: from the last sign that a task ran
 * until it runs on its next owner. See docs/reference/history.md#paused-task-seconds.
 *
 * Most pauses begin when a member releases a task. `PauseAdoption` finds the others in the reports.
 */
export class PauseTracker {
  readonly totals: PauseTotals = { taskMs: 0, incomplete: 0 };
  /** The account to which new pauses are added. */
  #current: Account | undefined;
  /** The accounts of rebalances that ended before all of their tasks ran. */
  #lingering: Account[] = [];
  #finished: MeasuredPause[] = [];
  readonly #unowned = new Map<string, PausedTask>();
  readonly #owners = new Map<string, Owner>();
  /** The static members that have left temporarily. They keep their tasks, but do not run them. */
  readonly #away = new Set<string>();
  readonly #adoption: PauseAdoption;

  constructor(loadedAtMs?: number) {
    this.#adoption = new PauseAdoption(loadedAtMs);
  }

  /** Whether {@link adopt} or {@link poll} has anything to look for. */
  get awaitsReports(): boolean {
    return this.#owners.size > 0 || this.#adoption.hasReports;
  }

  /** Whether a task is paused, or may be. */
  get hasOpenPauses(): boolean {
    return this.#unowned.size > 0 || this.awaitsReports;
  }

  /** Notes that a member has reported the restoration of an active task. */
  reported(memberId: string, atMs: number): void {
    this.#adoption.reported(memberId, atMs);
  }

  /** Starts a pause for each task that the noted reports show as restoring, unless it has one. */
  adopt(view: GroupView, nowMs: number, context: PauseContext): void {
    for (const restoring of this.#adoption.takeRestoring(view, this.#unowned, nowMs, context))
      this.#startPauses(restoring, context);
  }

  /** Starts the account of a rebalance. It takes over a pause that has none yet. */
  begin(rebalance: RebalanceId, kind: 'start' | 'running' | PauseGap): void {
    const account = this.#account();
    account.rebalance = rebalance;
    if (kind === 'start') {
      account.isStart = true;
      this.#adoption.groupStarted();
    } else if (kind !== 'running') addGap(account, kind);
  }

  /** Follows the active tasks that change hands in an entry whose member events are complete. */
  record(entry: UnwordedEntry, change: GroupChange, context: PauseContext): void {
    const { events = [], memberId, atMs } = entry;
    for (const event of events) {
      if (event.type === 'memberRemoved') this.#away.delete(event.member.memberId);
      if (event.type !== 'tasksChanged') continue;
      if (event.added.active) this.#adoption.tasksAssigned(atMs);
      if (event.removed.active === undefined) continue;
      const member = change.before?.members.get(event.member.memberId);
      if (member) this.#release(member, event.removed.active, entry, change, context);
    }
    const mayComeOrGo = memberId !== null && (entry.cause === 'leave' || this.#away.has(memberId));
    const sender = mayComeOrGo ? change.after?.members.get(memberId) : undefined;
    if (sender !== undefined) {
      const tasks = taskKeys(sender.assigned.active, Number.POSITIVE_INFINITY);
      if (hasTemporarilyLeft(sender)) {
        this.#away.add(sender.memberId);
        this.#release(sender, tasks, entry, change, context);
      } else if (this.#away.delete(sender.memberId))
        this.#assign(sender, tasks, atMs, change, context);
    }
    if (memberId !== null && this.#owners.has(memberId)) {
      const revoking = change.after?.members.get(memberId)?.pendingRevocation.active ?? NO_TASKS;
      this.#revoke(
        memberId,
        taskKeys(revoking, Number.POSITIVE_INFINITY),
        atMs,
        change.transientAfter?.members.get(memberId),
        context,
      );
    }
    if (this.#unowned.size === 0) return;
    for (const event of events) {
      if (event.type !== 'tasksChanged' || event.added.active === undefined) continue;
      const member = change.after?.members.get(event.member.memberId);
      if (member) this.#assign(member, event.added.active, atMs, change, context);
    }
  }

  /** Ends every pause, because the group can no longer run tasks. */
  stop(atMs: number): void {
    for (const paused of this.#unowned.values()) this.#count(paused, atMs);
    for (const paused of this.#openTasks()) {
      addTaskGap(paused, 'stopped');
      this.#close(paused);
    }
    this.#unowned.clear();
    this.#owners.clear();
    this.#adoption.groupStopped();
    const current = this.#current;
    // The orderly stop of a group's only member interrupts nothing.
    if (current?.rebalance === null && current.taskMs === 0) this.#current = undefined;
    else if (current?.isStart === false) addGap(current, 'stopped');
  }

  /** Ends the current rebalance, and returns its pause so far. */
  end(endedAtMs: number): { readonly pause: Pause } & LongestPauses {
    // A task that has no owner now has been removed from the topology.
    for (const { account, task } of this.#unowned.values()) {
      account.openTasks--;
      if (!account.endedTasks.has(task)) account.tasks--;
    }
    this.#unowned.clear();
    const account = this.#account();
    this.#current = undefined;
    this.#adoption.rebalanceEnded(account, endedAtMs);
    if (account.openTasks > 0) this.#lingering.push(account);
    else this.#countIfIncomplete(account);
    return { pause: pauseOf(account), ...longestOf(this.#pausesOf(account)) };
  }

  /** Reads what the owners of paused tasks have reported. Such heartbeats write no journal entry. */
  poll(
    { members }: GroupTransientState,
    silenceMs: (memberId: string) => number | undefined,
    nowMs: number,
    settings: GroupSettings,
  ): void {
    for (const [memberId, owner] of this.#owners) {
      this.#observe(memberId, members.get(memberId), nowMs, settings);
      // This counts from the next poll on, because the heartbeat's report may be uncommitted.
      const silentMs = silenceMs(memberId);
      if (silentMs !== undefined) owner.heardAtMs = Math.round(nowMs - silentMs);
    }
  }

  /** Returns the open accounts whose progress the journal should get now, so that a restart loses little. */
  takeProgress(nowMs: number): readonly MeasuredPause[] {
    const progress: MeasuredPause[] = [];
    for (const account of this.#openAccounts()) {
      if (account.openTasks === 0) continue;
      account.progressDueAtMs ??= nowMs + PROGRESS_INTERVAL_MS_MIN;
      if (nowMs < account.progressDueAtMs) continue;
      const pauses = this.#pausesOf(account);
      const sinceMs = pauses.reduce(
        (min, { isOpen, startMs }) => (isOpen ? Math.min(min, startMs) : min),
        nowMs,
      );
      account.progressDueAtMs =
        nowMs + Math.max(PROGRESS_INTERVAL_MS_MIN, (nowMs - sinceMs) * PROGRESS_SHARE);
      progress.push({ ...measure(account), ...longestOf(pauses) });
    }
    return progress;
  }

  /** Returns the pauses that have ended outside a rebalance since the last call. */
  takeMeasured(): readonly MeasuredPause[] {
    const isOver = ({ openTasks }: Account): boolean => openTasks === 0;
    const over = this.#lingering.filter(isOver);
    if (this.#current?.rebalance === null && isOver(this.#current)) {
      over.push(this.#current);
      this.#current = undefined;
    }
    if (over.length === 0) return [];
    this.#lingering = this.#lingering.filter((account) => !isOver(account));
    for (const account of over) this.#countIfIncomplete(account);
    this.#finished = [...this.#finished, ...over.map(measure)].slice(-FINISHED_MAX);
    return over.map((account) => ({ ...measure(account), ...longestOf(account.ended) }));
  }

  /** Returns the pauses that the journal may not have yet, as of now. */
  recent(nowMs: number): readonly MeasuredPause[] {
    const uncountedMs = new Map<Account, number>();
    for (const { account, countedUntilMs } of this.#unowned.values()) {
      const ms = Math.max(0, nowMs - countedUntilMs);
      uncountedMs.set(account, (uncountedMs.get(account) ?? 0) + ms);
    }
    const open = this.#openAccounts().map((account) => ({
      of: account.rebalance,
      pause: { ...pauseOf(account), taskMs: account.taskMs + (uncountedMs.get(account) ?? 0) },
    }));
    return [...this.#finished, ...open];
  }

  /** Returns the single pauses whose final list the journal does not have yet. */
  *unrecorded(nowMs: number): Work<TaskPause[]> {
    const pauses = this.#openAccounts().flatMap((account) => account.ended);
    for (const paused of this.#openTasks()) {
      const pause = taskPauseOf(paused, true);
      const endMs = Math.max(pause.endMs, nowMs);
      pauses.push(this.#unowned.has(pause.task) ? { ...pause, endMs } : pause);
      yield;
    }
    return pauses;
  }

  #openAccounts(): readonly Account[] {
    return this.#current ? [...this.#lingering, this.#current] : this.#lingering;
  }

  #pausesOf(account: Account): readonly TaskPause[] {
    const open = this.#openTasks().filter((paused) => paused.account === account);
    return account.ended.concat(open.map((paused) => taskPauseOf(paused, true)));
  }

  #openTasks(): readonly PausedTask[] {
    const owned = [...this.#owners.values()].flatMap(({ tasks }) => [...tasks.values()]);
    return [...this.#unowned.values(), ...owned];
  }

  #release(
    member: Member,
    tasks: readonly string[],
    entry: UnwordedEntry,
    change: GroupChange,
    context: PauseContext,
  ): void {
    const { settings } = context;
    const { memberId } = member;
    const state = change.transientBefore?.members.get(memberId);
    const stoppedAtMs = lastSignOfLifeMs(member, state, entry, change, settings);
    this.#revoke(memberId, tasks, stoppedAtMs, state, context);
    this.#observe(memberId, state, stoppedAtMs, settings);
    const owner = this.#owners.get(memberId);
    // The load of a group restarts every session, so it hides when an unheard member fell silent.
    const isUnheard = state?.heartbeatVersion === undefined && isSilentRemoval(entry);
    const isRevoked = change.after?.members.has(memberId) === true && !this.#away.has(memberId);
    for (const task of tasks) {
      if (this.#unowned.has(task)) continue;
      let paused = owner && this.#takeLastingPause(owner, task, stoppedAtMs);
      if (paused === undefined) {
        const account = this.#account();
        if (this.#unowned.size >= UNOWNED_MAX) {
          addGap(account, 'unobserved');
          continue;
        }
        openPause(account, task);
        const isEstimate = stoppedAtMs < entry.atMs;
        paused = { account, task, startMs: stoppedAtMs, countedUntilMs: stoppedAtMs, isEstimate };
      }
      if (member.classic !== undefined) addTaskGap(paused, 'classic');
      else if (isUnheard) addTaskGap(paused, 'unobserved');
      paused.isRevoked = isRevoked;
      this.#unowned.set(task, paused);
    }
    if (owner?.tasks.size === 0) this.#owners.delete(memberId);
  }

  /**
   * Returns the pause of a task that moves again before it has run, so that the task counts towards the
   * rebalance in which it stopped. If the task may have run on this owner, its pause ends instead, at
   * the last sign that it stood still.
   */
  #takeLastingPause(owner: Owner, task: string, stoppedAtMs: number): PausedTask | undefined {
    const paused = owner.tasks.get(task);
    if (paused === undefined) return undefined;
    owner.tasks.delete(task);
    if (paused.watch.isRestoring || paused.countedUntilMs >= stoppedAtMs) return paused;
    addTaskGap(paused, 'handover');
    this.#close(paused);
    return undefined;
  }

  /** Applies the last report that says anything about tasks which the member is giving up. */
  #revoke(
    memberId: string,
    tasks: readonly string[],
    atMs: number,
    state: MemberTransientState | undefined,
    context: PauseContext,
  ): void {
    const owner = this.#owners.get(memberId);
    if (owner === undefined || tasks.length === 0 || state?.reportedAtMs === undefined) return;
    const remaining = newReport(owner, state);
    for (const task of tasks) {
      const watch = owner.tasks.get(task)?.watch;
      if (remaining !== undefined) watch?.report(task, remaining, state.reportedAtMs);
      watch?.revoke(atMs, context);
    }
  }

  /** Starts the pauses of a member's restoring tasks that have none. */
  #startPauses(restoring: RestoringTasks, context: PauseContext): void {
    const owner = this.#owners.get(restoring.memberId) ?? newOwner(restoring.atMs);
    const tasks = restoring.tasks.filter((task) => !owner.tasks.has(task));
    if (tasks.length === 0) return;
    this.#owners.set(restoring.memberId, owner);
    owner.applied = undefined;
    const pauses = this.#adoption.datePauses(
      { ...restoring, tasks },
      (previous) => this.#accountForReport(previous),
      context,
    );
    for (const paused of pauses) {
      const { account, task, startMs } = paused;
      openPause(account, task);
      account.progressDueAtMs ??= startMs + PROGRESS_INTERVAL_MS_MIN;
      owner.tasks.set(task, { ...paused, watch: new RestorationWatch(startMs, true) });
    }
  }

  /** Returns the open rebalance's account, or else reopens the previous one if that assigned the tasks. */
  #accountForReport(previous: Account | undefined): Account {
    if (previous === undefined || this.#current?.rebalance) return this.#account();
    if (!this.#lingering.includes(previous)) this.#lingering.push(previous);
    return previous;
  }

  /** A task that was not paused gets a pause only if a report shows that it is being restored. */
  #assign(
    member: Member,
    tasks: readonly string[],
    atMs: number,
    { transientAfter }: GroupChange,
    { hasPromptReports }: PauseContext,
  ): void {
    const { memberId } = member;
    const stateless = new Set<string>();
    for (const { subtopologyId, stateful } of transientAfter?.configured?.subtopologies ?? [])
      if (!stateful) stateless.add(subtopologyId);
    const gap = restorationGap(member, transientAfter?.members.get(memberId), hasPromptReports);
    for (const task of tasks) {
      const paused = this.#unowned.get(task);
      if (paused === undefined) continue;
      this.#unowned.delete(task);
      this.#count(paused, atMs);
      if (paused.isRevoked) addTaskGap(paused, 'handover');
      if (stateless.has(task.slice(0, task.lastIndexOf('_')))) this.#close(paused);
      else if (gap !== undefined) {
        addTaskGap(paused, gap);
        this.#close(paused);
      } else {
        const owner = this.#owners.get(memberId) ?? newOwner(atMs);
        this.#owners.set(memberId, owner);
        owner.applied = undefined;
        // A report can overtake the entries of its task's move, while those wait for an analysis.
        const adopted = owner.tasks.get(task);
        if (adopted !== undefined) this.#close(adopted);
        owner.tasks.set(
          task,
          Object.assign(paused, { isEstimate: true, watch: new RestorationWatch(atMs) }),
        );
      }
    }
  }

  #observe(
    memberId: string,
    state: MemberTransientState | undefined,
    nowMs: number,
    { taskOffsetIntervalMs }: GroupSettings,
  ): void {
    const owner = this.#owners.get(memberId);
    if (owner === undefined || state?.reportedAtMs === undefined) return;
    const { reportedAtMs } = state;
    const remaining = newReport(owner, state);
    owner.applied = state;
    const facts = {
      nowMs,
      hasAcknowledged: state.acknowledged,
      tasksChangedAtMs: state.tasksChangedAtMs,
      heardAtMs: Math.max(owner.heardAtMs, reportedAtMs),
      reportIntervalMs: taskOffsetIntervalMs,
    };
    for (const [task, paused] of owner.tasks) {
      if (remaining !== undefined) paused.watch.report(task, remaining, reportedAtMs);
      const isRunning = paused.watch.check(facts);
      paused.account.restorationMs += this.#count(paused, paused.watch.pausedUntilMs);
      if (!isRunning) continue;
      this.#close(paused);
      owner.tasks.delete(task);
    }
    if (owner.tasks.size === 0) this.#owners.delete(memberId);
  }

  /** Counts a task as paused until the given time, and returns the time that this adds. */
  #count(paused: PausedTask, untilMs: number): number {
    const ms = Math.max(0, untilMs - paused.countedUntilMs);
    paused.countedUntilMs += ms;
    paused.account.taskMs += ms;
    this.totals.taskMs += ms;
    return ms;
  }

  #close(paused: PausedTask): void {
    closePause(paused);
    this.#adoption.pauseClosed(paused);
  }

  #countIfIncomplete(account: Account): void {
    if (account.isCountedIncomplete || !isIncomplete(account)) return;
    account.isCountedIncomplete = true;
    this.totals.incomplete++;
  }

  #account(): Account {
    this.#current ??= newAccount();
    return this.#current;
  }
}

function measure(account: Account): MeasuredPause {
  return { of: account.rebalance, pause: pauseOf(account) };
}

function newOwner(heardAtMs: number): Owner {
  return { tasks: new Map(), applied: undefined, heardAtMs };
}

function newReport({ applied }: Owner, state: MemberTransientState): Restorations | undefined {
  const isApplied =
    applied?.taskOffsets === state.taskOffsets && applied.taskEndOffsets === state.taskEndOffsets;
  return isApplied ? undefined : readRestorations(state);
}

/** Whether an entry removes a member without a request from that member. */
function isSilentRemoval({ cause, events = [] }: UnwordedEntry): boolean {
  const isOwnRequest = cause === 'leave' || cause === 'heartbeat';
  return !isOwnRequest && events.some(({ type }) => type === 'memberRemoved');
}

/** The operating system closes a process's connections as it dies, which dates a crash exactly. */
function lastSignOfLifeMs(
  member: Member,
  state: MemberTransientState | undefined,
  entry: UnwordedEntry,
  { after, silencesMs }: GroupChange,
  settings: GroupSettings,
): number {
  if (after?.members.has(member.memberId) || !isSilentRemoval(entry)) return entry.atMs;
  // An expired session has no timer left to read.
  const expiredMs = entry.cause === 'session expired' ? sessionTimeoutOf(member, settings) : 0;
  const heardAtMs = Math.round(entry.atMs - (silencesMs?.get(member.memberId) ?? expiredMs));
  const closedAtMs = isClosedByClient(state) ? state?.connection?.endedAtMs : undefined;
  return Math.max(heardAtMs, closedAtMs ?? heardAtMs);
}

/** Returns why the member's restorations cannot be followed, if they cannot. */
function restorationGap(
  { classic }: Member,
  state: MemberTransientState | undefined,
  hasPromptReports: boolean,
): PauseGap | undefined {
  if (classic !== undefined) return 'classic';
  if ((state?.heartbeatVersion ?? 0) < 1 || state?.reportedAtMs === undefined) return 'unreported';
  return hasPromptReports ? undefined : 'rareReports';
}
