import type { GroupChange, SettingsPort, UnwordedEntry } from '../../actors/ports.ts';
import type {
  JournalEvent,
  MemberRef,
  TaskIdsByRole,
  Trigger,
} from '../../machines/explain/events.ts';
import { flatMap } from '../../machines/lib/flat-map.ts';
import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import { phaseOf } from '../../machines/membership/migration-phase.ts';
import { hasTemporarilyLeft } from '../../machines/membership/static-member.ts';
import type { Group } from '../../machines/model/group.ts';
import type { Member } from '../../machines/model/member.ts';
import { REQUESTED_SHUTDOWN } from '../../machines/model/member-steps.ts';
import { subtractTasks, taskKeys, unionTasks } from '../../machines/model/task-list.ts';
import { NO_TASKS, ROLES, type Role, type TaskList } from '../../machines/model/tasks.ts';
import { settingsForStores } from '../../machines/state/reported-stores.ts';
import { describeTransition } from './describe-transition.ts';
import { InstanceFailures } from './instance-failures.ts';
import { generatedIdsIn, isGenerated, MemberNames } from './member-names.ts';
import { MoveTracker } from './move-tracker.ts';
import { PauseTracker } from './pause-tracker.ts';
import { advanceRebalance, type OpenRebalance } from './rebalances.ts';
import { recordFailures, recordStaticLeave } from './record-failures.ts';
import type { PauseContext } from './restoration-report.ts';
import { describeRemoval, findTrigger, isWarmupStep, removalCause } from './triggers.ts';
import { unfinishedDrainEvents } from './unfinished-drains.ts';
import type { WaitTracker } from './wait-tracker.ts';

type MutableEntry = { -readonly [Key in keyof UnwordedEntry]: UnwordedEntry[Key] };

const NO_MEMBERS = PersistentMap.empty<Member>();

/**
 * Derives journal events, such as joins, task moves and rebalances, by comparing a group's state
 * before and after each decision. The cost is proportional to the size of the change.
 */
export class GroupHistory {
  readonly pauses: PauseTracker;
  readonly failures = new InstanceFailures();
  /** The group's state as of its latest entry since it was loaded. */
  latest: Pick<UnwordedEntry, 'groupEpoch' | 'assignmentEpoch' | 'state'> | undefined;
  readonly #settings: SettingsPort;
  readonly #tracksLag: boolean;
  readonly #names = new MemberNames();
  readonly #moves = new MoveTracker();
  #openRebalance: OpenRebalance | undefined;
  /** What made a running group NotReady. It is the first trigger of the rebalance that follows. */
  #interruption: Trigger | undefined;
  #isFirstChange = true;
  #shutdownRequester: MemberRef | undefined;

  /** @param tracksLag Whether the protocol profile asks members for prompt reports of new tasks. */
  constructor(settings: SettingsPort, tracksLag = false, loadedAtMs?: number) {
    this.pauses = new PauseTracker(loadedAtMs);
    this.#tracksLag = tracksLag;
    this.#settings = settings;
  }

  record(entry: UnwordedEntry, change: GroupChange, waits?: WaitTracker): UnwordedEntry {
    const { groupEpoch, assignmentEpoch, state } = entry;
    this.latest = { groupEpoch, assignmentEpoch, state };
    const events = this.#memberEvents(entry, change);
    const mentionedIds = mentionedIdsIn(entry, change);
    const names = this.#mentionedNames(entry, mentionedIds, events);
    const processNames = this.#mentionedProcessNames(mentionedIds);
    const named = withoutChange(entry);
    if (names.length > 0) named.names = names;
    if (processNames !== undefined) named.processNames = processNames;
    named.events = events;
    this.#shutdownRequester ??= shutdownRequesterIn(named);
    if (change.before !== change.after) this.#addGroupChanges(named, events, change);
    if (this.#openRebalance === undefined) waits?.forget(entry.groupId);
    else {
      const changed = waits?.record(named, change, this.#names);
      if (changed !== undefined) events.push(changed);
    }
    return named;
  }

  /** @param events The events of `named`, which each step reads and extends. */
  #addGroupChanges(named: UnwordedEntry, events: JournalEvent[], change: GroupChange): void {
    recordFailures(this.failures, named, change, this.#settings);
    recordStaticLeave(this.failures, named, change, this.#names);
    events.push(...this.#groupEvents(named, change));
    events.push(...this.#moves.complete(events));
    events.push(...this.#rebalanceEvents(named, change));
    for (const measured of this.pauses.takeMeasured())
      events.push({ type: 'pauseMeasured', ...measured });
    this.#isFirstChange = false;
  }

  pauseContext(groupId: string, group: Group | undefined): PauseContext {
    const configured = this.#settings.group(groupId);
    const settings = group === undefined ? configured : settingsForStores(group, configured);
    const hasPromptReports =
      (this.#tracksLag && settings.numWarmupReplicas > 0) ||
      settings.taskOffsetIntervalMs <= settings.heartbeatIntervalMs;
    return { settings, hasPromptReports };
  }

  #memberEvents(entry: UnwordedEntry, change: GroupChange): JournalEvent[] {
    const oldMembers = change.before?.members ?? NO_MEMBERS;
    const newMembers = change.after?.members ?? NO_MEMBERS;
    const events: JournalEvent[] = [];
    const changes: { memberId: string; before: Member | undefined; after: Member | undefined }[] =
      [];
    oldMembers.forEachChange(newMembers, (memberId, before, after) => {
      changes.push({ memberId, before, after });
    });
    // Removed members are named first, while they still count as part of the group.
    const names = this.#names.update(oldMembers);
    for (const { memberId, before, after } of changes) {
      if (before === undefined || after !== undefined) continue;
      const member = names.identityOf(before);
      const settings = this.#settings.group(entry.groupId);
      const cause = removalCause(entry.cause, before, change);
      const { reason, predicate } = describeRemoval(cause, before, settings, change);
      events.push(...taskEvents(names.refOf(memberId), before, undefined));
      events.push({ type: 'memberRemoved', member, reason, text: `${member.name} ${predicate}` });
      events.push(...unfinishedDrainEvents(change.before, before, member.name, predicate));
    }
    names.update(newMembers, changes);
    for (const { memberId, before, after } of changes) {
      if (after === undefined) continue;
      const member = names.refOf(memberId);
      if (before === undefined)
        events.push({ type: 'memberJoined', member: names.identityOf(after) });
      else if (hasTemporarilyLeft(after))
        events.push(
          ...unfinishedDrainEvents(change.before, before, member.name, 'left temporarily'),
        );
      events.push(...taskEvents(member, before, after));
      const from = before?.state ?? 'stable';
      if (from !== after.state)
        events.push({ type: 'memberStateChanged', member, from, to: after.state });
    }
    return events;
  }

  #mentionedNames(
    entry: UnwordedEntry,
    mentionedIds: readonly string[],
    events: readonly JournalEvent[],
  ): MemberRef[] {
    const ids = new Set(mentionedIds);
    for (const { said } of entry.report?.moves ?? []) {
      for (const id of generatedIdsIn(said)) ids.add(id);
    }
    if (entry.memberId !== null) ids.add(entry.memberId);
    const names: MemberRef[] = [];
    const removedNames = new Map<string, string>();
    for (const event of events) {
      if (event.type === 'memberRemoved')
        removedNames.set(event.member.memberId, event.member.name);
    }
    for (const memberId of ids) {
      const name = removedNames.get(memberId) ?? this.#names.nameOf(memberId);
      if (name !== memberId) names.push({ memberId, name });
    }
    return names;
  }

  #mentionedProcessNames(mentionedIds: readonly string[]): UnwordedEntry['processNames'] {
    const { processes } = this.#names;
    const ids = mentionedIds.filter((id) => processes.has(id) && isGenerated(id));
    if (ids.length === 0) return undefined;
    return Object.fromEntries(ids.map((id) => [id, processes.nameOf(id)]));
  }

  #groupEvents(entry: UnwordedEntry, change: GroupChange): JournalEvent[] {
    const { before, after } = change;
    const events: JournalEvent[] = [];
    const trigger = findTrigger(entry, change);
    if (trigger !== undefined) {
      events.push({ type: 'epochBumped', trigger });
      if (canRunTasks(before) && entry.state === 'NotReady') this.#interruption = trigger;
      if (trigger.kind !== 'warmup') this.#moves.addTrigger(entry.groupEpoch, trigger);
    }
    if (
      before &&
      after &&
      after.assignmentEpoch > before.assignmentEpoch &&
      !isWarmupStep(entry.cause, change)
    ) {
      const cause = this.#moves.plan(before, after);
      if (canRunTasks(after)) events.push({ type: 'targetPlanned', cause });
    }
    if (before?.migration?.phase !== after?.migration?.phase) {
      events.push({ type: 'migrationPhaseChanged', from: phaseOf(before), to: phaseOf(after) });
    }
    if (before?.state !== entry.state) {
      const transition = describeTransition(entry, change, trigger, this.#names);
      const shutdownRequester = entry.state === 'Empty' ? this.#shutdownRequester : undefined;
      events.push(shutdownRequester ? { ...transition, shutdownRequester } : transition);
    }
    if (entry.state === 'Empty') this.#shutdownRequester = this.#interruption = undefined;
    return events;
  }

  #rebalanceEvents(entry: UnwordedEntry, change: GroupChange): JournalEvent[] {
    const { before, after, epochReasons } = change;
    const events: JournalEvent[] = [];
    const wasLoadedUnsettled = this.#isFirstChange && canRunTasks(before) && !isSettled(before);
    const starts =
      this.#openRebalance === undefined &&
      (wasLoadedUnsettled || (epochReasons !== undefined && canRunTasks(after)));
    if (starts) {
      events.push({ type: 'rebalanceStarted' });
      const id = { firstEpoch: entry.groupEpoch, startedAtMs: entry.atMs };
      this.pauses.begin(id, wasLoadedUnsettled ? 'unobserved' : startingPoint(change));
    }
    this.#recordPauses(entry, change);
    if (!starts && this.#openRebalance === undefined) return events;
    if (starts && this.#interruption !== undefined) {
      const events = [{ type: 'epochBumped', trigger: this.#interruption } as const];
      this.#openRebalance = advanceRebalance(undefined, { ...entry, events });
      this.#interruption = undefined;
    }
    this.#openRebalance = advanceRebalance(this.#openRebalance, entry);
    if (canRunTasks(after) && !isSettled(after)) return events;
    const outcome = isSettled(after) ? 'completed' : 'abandoned';
    const { pause, ...longest } = this.pauses.end(entry.atMs);
    events.push({
      type: 'rebalanceEnded',
      rebalance: { ...this.#openRebalance.rebalance, outcome, pause },
      ...longest,
    });
    this.#openRebalance = undefined;
    if (outcome === 'completed') this.#moves.clear();
    return events;
  }

  #recordPauses(entry: UnwordedEntry, change: GroupChange): void {
    this.pauses.record(entry, change, this.pauseContext(entry.groupId, change.after));
    if (!canRunTasks(change.after)) this.pauses.stop(entry.atMs);
  }
}

/** A group that is taken over from the cluster is new to Headgate, but its tasks have been running. */
function startingPoint({ before, after }: GroupChange): 'running' | 'start' | 'classic' {
  if (canRunTasks(before)) return 'running';
  return after?.migration === undefined ? 'start' : 'classic';
}

/** Copies what a shard puts in an entry. V8 is much slower to do this with a rest or a spread. */
export function withoutChange(draft: UnwordedEntry): MutableEntry {
  const { groupId, atMs, groupEpoch, assignmentEpoch, state, cause, memberId, because } = draft;
  const entry: MutableEntry = {
    groupId,
    atMs,
    groupEpoch,
    assignmentEpoch,
    state,
    cause,
    memberId,
    because,
  };
  if (draft.lines !== undefined) entry.lines = draft.lines;
  if (draft.report !== undefined) entry.report = draft.report;
  return entry;
}

/** Searches only the texts that can name another member than the entry's, or a process. */
function mentionedIdsIn(
  { because, memberId }: UnwordedEntry,
  change: GroupChange,
): readonly string[] {
  const [reason = '', ...otherReasons] = change.epochReasons ?? [];
  const isPlainJoin = otherReasons.length === 0 && reason === `${memberId} joined`;
  return flatMap(because, (line) => {
    if (typeof line !== 'string')
      return line.type === 'waiting' ? [line.memberId, ...line.processIds] : [line.memberId];
    return isPlainJoin && line.startsWith(reason) ? [memberId ?? ''] : generatedIdsIn(line);
  });
}

/** The request changes no record, so only the decision's explanation shows it. */
function shutdownRequesterIn({ memberId, because, names }: UnwordedEntry): MemberRef | undefined {
  const isRequest = because.some(
    (line) => typeof line === 'string' && line.endsWith(REQUESTED_SHUTDOWN),
  );
  if (!isRequest || memberId === null) return undefined;
  return names?.find((member) => member.memberId === memberId) ?? { memberId, name: memberId };
}

function canRunTasks(group: Group | undefined): boolean {
  return group !== undefined && group.state !== 'Empty' && group.state !== 'NotReady';
}

/** Whether every member has its target assignment. A Stable group may still await warm-ups. */
function isSettled(group: Group | undefined): boolean {
  return group?.state === 'Stable' && group.offTarget.size === 0;
}

function taskEvents(
  member: MemberRef,
  before: Member | undefined,
  after: Member | undefined,
): JournalEvent[] {
  if (
    before?.assigned === after?.assigned &&
    before?.pendingRevocation === after?.pendingRevocation
  )
    return [];
  const added = heldOnlyBy(after, before);
  const removed = heldOnlyBy(before, after);
  const hasChanged = ROLES.some((role) => role in added || role in removed);
  return hasChanged ? [{ type: 'tasksChanged', member, added, removed }] : [];
}

function heldOnlyBy(member: Member | undefined, other: Member | undefined): TaskIdsByRole {
  const ids: { [R in Role]?: string[] } = {};
  for (const role of ROLES) {
    const tasks = subtractTasks(heldTasks(member, role), heldTasks(other, role));
    if (tasks.length > 0) ids[role] = taskKeys(tasks, Number.POSITIVE_INFINITY);
  }
  return ids;
}

/** Returns a member's tasks in one role, including those whose revocation it has yet to confirm. */
export function heldTasks(member: Member | undefined, role: Role): TaskList {
  return member ? unionTasks(member.assigned[role], member.pendingRevocation[role]) : NO_TASKS;
}
