import { createHash } from 'node:crypto';
import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { computeDrainProgress } from '../../../../machines/drain/progress.ts';
import type { MemberRef } from '../../../../machines/explain/events.ts';
import { ASSIGNORS } from '../../../../machines/model/assignors.ts';
import type { DrainProgress } from '../../../../machines/model/drain.ts';
import type { Group, GroupState } from '../../../../machines/model/group.ts';
import { ROLES } from '../../../../machines/model/tasks.ts';
import { mapInSteps, type Work } from '../../../lib/time-slicer.ts';
import { VERSION } from '../../../lib/version.ts';
import {
  type AdminDependencies,
  handoverView,
  settingsInEffect,
  shardFor,
} from '../../dependencies.ts';
import { diagnose } from '../diagnosis/diagnose.ts';
import { withFailingReceivers } from '../diagnosis/failing-instance.ts';
import { bySeverity, type DiagnosisInput } from '../diagnosis/finding.ts';
import { groupVerdict } from '../diagnosis/group-verdict.ts';
import { askedStandbys } from '../diagnosis/store-findings.ts';
import type { Fingerprint } from '../live-updates.ts';
import type { Diagnosis, GroupListResponse, GroupRow, OverviewResponse } from '../types.ts';
import { drainView } from './drains.ts';
import { lagSummary } from './lag.ts';
import { countHeld, namesOf, sortNaturally } from './members.ts';

export type GroupViewDependencies = Pick<
  AdminDependencies,
  | 'coordinator'
  | 'shards'
  | 'settings'
  | 'behaviour'
  | 'drainExpiryMs'
  | 'history'
  | 'topics'
  | 'topicCreator'
  | 'lag'
  | 'migrations'
  | 'observer'
  | 'refusals'
  | 'outage'
  | 'clock'
  | 'log'
>;

/** What the journal has recorded about a group since the coordinator started. */
type Activity = {
  events: number;
  departedRequester?: MemberRef;
  entered?: { readonly state: GroupState; readonly atMs: number };
};

/** Builds the group list and a group's overview, and detects when they change. */
export class GroupViews {
  readonly #dependencies: GroupViewDependencies;
  readonly #activity = new Map<string, Activity>();
  #lagRevision = 0;

  constructor(dependencies: GroupViewDependencies) {
    this.#dependencies = dependencies;
    const { coordinator, history, lag } = dependencies;
    lag.subscribe(() => this.#lagRevision++);
    history.subscribe((event, { groupId, state, atMs }) => {
      const activity = this.#activity.get(groupId) ?? { events: 0 };
      activity.events++;
      if (event.type === 'stateChanged') activity.entered = { state: event.to, atMs };
      if (
        event.type === 'memberRemoved' &&
        event.member.memberId === coordinator.view(groupId)?.transient.shutdownRequestedBy
      ) {
        activity.departedRequester = event.member;
      }
      if (state === 'Dead') this.#activity.delete(groupId);
      else this.#activity.set(groupId, activity);
    });
  }

  *list(search: string, limit: number): Work<Omit<GroupListResponse, 'bootstrapAddress'>> {
    const rows = yield* this.#rows(search.toLowerCase());
    return {
      nowMs: this.#dependencies.clock.nowMs(),
      version: VERSION,
      mode: this.#dependencies.migrations === undefined ? 'standalone' : 'gateway',
      unavailableShards: this.#unavailableShards(),
      ...(this.#isOutage() && { brokersUnreachable: true }),
      total: rows.length,
      groups: yield* mapInSteps(rows.sort(bySeverity).slice(0, limit), (row) => this.#withLag(row)),
    };
  }

  *overview(view: GroupView): Work<OverviewResponse> {
    const { coordinator, settings, clock } = this.#dependencies;
    const { groupId, groupEpoch, assignmentEpoch, topology, members } = view.group;
    const progress = yield* this.#drains(view);
    const diagnosis = yield* this.#diagnose(view, progress);
    const names = yield* namesOf(view.group);
    const failing = this.#dependencies.observer?.of(view).failing;
    const drains = yield* mapInSteps(progress.processes, (process) =>
      withFailingReceivers(drainView(process, names), process, view.group, failing),
    );
    const held = { active: 0, standby: 0, warmup: 0 };
    for (const member of members.values()) {
      const counts = countHeld(member);
      for (const role of ROLES) held[role] += counts[role];
      yield;
    }
    return {
      ...this.#withLag(yield* this.#row(view, diagnosis)),
      nowMs: clock.nowMs(),
      diagnosis,
      groupEpoch,
      assignmentEpoch,
      topologyEpoch: topology?.epoch ?? null,
      assignor: coordinator.problem(groupId)?.assignor ?? null,
      standbyReplicas: settingsInEffect(view.group, { settings }).numStandbyReplicas,
      assignors: ASSIGNORS,
      held,
      drains: yield* sortNaturally(drains, ({ name }) => name),
    };
  }

  *listFingerprint(): Work<Fingerprint> {
    const hash = createHash('sha256');
    yield* mapInSteps(yield* this.#rows(''), (row) => hash.update(JSON.stringify(row)));
    return [hash.digest('base64'), this.#lagRevision, this.#unavailableShards(), this.#isOutage()];
  }

  *groupFingerprint(groupId: string): Work<Fingerprint> {
    const { coordinator, settings, shards } = this.#dependencies;
    const shardState = shardFor(groupId, shards).state;
    const view = coordinator.view(groupId);
    if (view === undefined)
      return [shardState, this.#dependencies.migrations?.waitingMessage(groupId)];
    const { headline, findings } = yield* this.#diagnose(view);
    return [
      shardState,
      view.group,
      view.transient,
      settings.group(groupId),
      this.#activity.get(groupId)?.events,
      this.#dependencies.lag.total(groupId)?.measuredAtMs,
      // A pause can grow or end without any change of the group.
      JSON.stringify(
        this.#dependencies.history.recentPauses(groupId, this.#dependencies.clock.nowMs()),
      ),
      headline,
      ...findings.flatMap(({ severity, text }) => [severity, text]),
    ];
  }

  forget(groupIds: readonly string[]): void {
    for (const groupId of groupIds) this.#activity.delete(groupId);
  }

  *#rows(search: string): Work<Omit<GroupRow, 'lag'>[]> {
    const { coordinator } = this.#dependencies;
    const rows: Omit<GroupRow, 'lag'>[] = [];
    for (const groupId of coordinator.groupIds()) {
      const view = groupId.toLowerCase().includes(search) ? coordinator.view(groupId) : undefined;
      if (view !== undefined) rows.push(yield* this.#row(view, yield* this.#diagnose(view)));
      yield;
    }
    return [...rows, ...this.#waitingRows(search)];
  }

  /** A group whose takeover is blocked appears as a streams group that has no members yet. */
  #waitingRows(search: string): Omit<GroupRow, 'lag'>[] {
    const { coordinator, migrations } = this.#dependencies;
    return (migrations?.waitingGroupIds() ?? [])
      .filter((groupId) => groupId.toLowerCase().includes(search) && !coordinator.view(groupId))
      .map((groupId) => ({
        groupId,
        state: 'NotReady',
        stateSinceMs: null,
        severity: 'warning',
        verdict: 'Degraded',
        headline: `NotReady: ${migrations?.waitingMessage(groupId)}`,
        members: 0,
        processes: 0,
        tasks: 0,
      }));
  }

  *#row(
    { group, transient }: GroupView,
    { severity, headline, findings }: Diagnosis,
  ): Work<Omit<GroupRow, 'lag'>> {
    const { groupId, state, members, targetTaskCount } = group;
    const { lag, migrations } = this.#dependencies;
    const sample = lag.total(groupId) ?? (migrations === undefined ? 'none' : undefined);
    const processIds = yield* mapInSteps(members.values(), ({ processId }) => processId);
    return {
      groupId,
      state,
      stateSinceMs: this.#stateSinceMs(group),
      severity,
      verdict: groupVerdict(state, findings, sample),
      headline,
      members: members.size,
      processes: new Set(processIds).size,
      tasks:
        transient.configured?.subtopologies.reduce((sum, { taskCount }) => sum + taskCount, 0) ??
        targetTaskCount,
    };
  }

  #stateSinceMs({ groupId, state }: Group): number | null {
    const entered = this.#activity.get(groupId)?.entered;
    if (entered === undefined) return null;
    // A state change reaches the journal late if an assignment is still being analyzed. Until then,
    // report that the state has just begun.
    return entered.state === state ? entered.atMs : this.#dependencies.clock.nowMs();
  }

  #withLag(row: Omit<GroupRow, 'lag'>): GroupRow {
    return { ...row, ...lagSummary(this.#dependencies.lag, row.groupId) };
  }

  #drains(view: GroupView): Work<DrainProgress> {
    return computeDrainProgress(view, {}, handoverView(view, this.#dependencies).context);
  }

  *#diagnose(view: GroupView, progress?: DrainProgress): Work<Diagnosis> {
    return yield* diagnose(yield* this.diagnosisInput(view, progress));
  }

  *diagnosisInput(view: GroupView, progress?: DrainProgress): Work<DiagnosisInput> {
    const drains = progress ?? (yield* this.#drains(view));
    const { settings, shards, topicCreator, clock } = this.#dependencies;
    const { groupId } = view.group;
    const { timers, limits } = shardFor(groupId, shards);
    const observed = this.#dependencies.observer?.of(view);
    const emptySinceMs = view.group.members.size === 0 ? observed?.sinceMs : undefined;
    return {
      ...view,
      observed,
      refusal: this.#dependencies.refusals?.latest(groupId, emptySinceMs),
      behaviour: this.#dependencies.behaviour,
      isStandalone: this.#dependencies.migrations === undefined,
      settings: settingsInEffect(view.group, { settings }),
      askedStandbys: askedStandbys(view.group, settings),
      timers,
      limits,
      topics: this.#dependencies.topics,
      topicCreator,
      migrationBlockers: this.#dependencies.migrations?.blockers(groupId),
      departedRequester: this.#activity.get(groupId)?.departedRequester,
      drains,
      drainExpiryMs: this.#dependencies.drainExpiryMs,
      nowMs: clock.nowMs(),
    };
  }

  #isOutage(): boolean {
    return this.#dependencies.outage?.().endedMsAgo === 0;
  }

  #unavailableShards(): number {
    return this.#dependencies.shards.filter(({ state }) => state !== 'active').length;
  }
}
