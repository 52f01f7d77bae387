import type { GroupWatcher, Log, SettingsPort } from '../../../actors/ports.ts';
import { hasClassicMembers } from '../../../machines/membership/migration-phase.ts';
import { findPredecessors } from '../../../machines/membership/predecessor.ts';
import { ONE_STANDBY } from '../../../machines/model/application-defaults.ts';
import type { Group } from '../../../machines/model/group.ts';
import { shardOf } from '../../../machines/model/ids.ts';
import { type MigrationPolicy, policyAllows } from '../../../machines/model/migration.ts';
import type { HeartbeatRequest } from '../../../machines/state/commands.ts';
import { sleep } from '../../lib/clock.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import { requestSlicer } from '../../lib/time-slicer.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import { toFailure } from '../placeholder/failure.ts';
import { hasOtherShardCount, type UpstreamMembership } from '../placeholder/upstream-group.ts';
import {
  blockersText,
  handBackBlockers,
  inspectClassicGroup,
  inspectInSteps,
  isClassicApplication,
  policyBlockers,
} from './blockers.ts';
import { ClassicObserver, isDisconnected } from './classic-observer.ts';
import { DirectCommits } from './direct-commits.ts';
import { HandBack } from './hand-back.ts';
import {
  COMPLETED,
  describeGroup,
  failureBlocker,
  MigrationRun,
  type RunDependencies,
  type RunResult,
} from './migration-run.ts';
import { PatternConsumers } from './pattern-consumers.ts';
import { accessBlockers, rehearseTakeover } from './rehearsal.ts';
import { RequestGate } from './request-gate.ts';
import type { Blocker, MigrationAdmin, MigrationStatus } from './status.ts';
import { streamsGroupStatus, upstreamGroupStatus } from './status-report.ts';
import { resumeTakeover, takeOver, takeoverBlockers } from './takeover.ts';

export type MigrationsDependencies = Omit<RunDependencies, 'observer' | 'gate' | 'warnings'> & {
  /** `group.streams.migration.policy`. */
  readonly migrationPolicy: MigrationPolicy;
  readonly settings: Pick<SettingsPort, 'group'>;
  /** Whether the server applies a takeover timeout. It does not concern group takeovers. */
  readonly allowsTakeovers: boolean;
  readonly shardCount: number;
  readonly log: Log;
};

export type Operation = 'takeover' | 'hand_back';
type Running = {
  readonly run: MigrationRun;
  readonly done: Promise<void>;
  readonly handBack: HandBack | undefined;
};
/** Why the latest attempt did not succeed. The time is monotonic. */
type Setback = { readonly blockers: readonly Blocker[]; readonly retryAtMs: number };

/** A waiting client retries about 30 times a second, unless each response is delayed. */
const JOIN_DELAY_MS = 1_000;
/** Attempts are spaced out, because each delays commits and an aborted one causes a rebalance. */
const BACK_OFF_MS = { blocked: 2_000, aborted: 15_000 };
/** If no attempt follows within this time, the streams member is no longer waiting. */
const SETBACK_RETENTION_MS = 10_000;
const OTHER_SHARD_COUNT =
  'The group is not in this store, and its placeholder belongs to a Headgate with another number of shards. Start Headgate with its previous store and offsets.topic.num.partitions.';

/**
 * Decides when to take a classic group over from the cluster and when to hand it back, and runs at
 * most one such operation per group at a time. See docs/migration.md.
 */
export class Migrations implements GroupWatcher, MigrationAdmin {
  readonly observer: ClassicObserver;
  readonly patternConsumers = new PatternConsumers();
  readonly gate: RequestGate;
  /** Called when a takeover or a hand-back ends. */
  onResult: (operation: Operation, outcome: 'completed' | 'aborted') => void = () => undefined;
  readonly #deps: MigrationsDependencies & RunDependencies;
  readonly #directCommits: DirectCommits;
  readonly #running = new Map<string, Running>();
  readonly #setbacks = new Map<string, Setback>();
  /** The monotonic time since which each hosted group has had only classic members. */
  readonly #classicSinceMs = new Map<string, number>();
  /** The groups that have a migration record. */
  readonly #withRecord = new Set<string>();
  readonly #shards = new Map<number, 'loaded' | 'unloaded'>();

  constructor(deps: MigrationsDependencies) {
    const { clock, log } = deps;
    this.observer = new ClassicObserver(deps);
    this.gate = new RequestGate(clock);
    const { observer, gate } = this;
    this.#deps = { ...deps, observer, gate, warnings: rateLimitedWarnings(log, clock) };
    this.#directCommits = new DirectCommits(this.#deps);
  }

  isMigrating(groupId: string): boolean {
    return this.#running.has(groupId);
  }

  /** Whether it is certain that no streams group has this id. */
  isUpstream(groupId: string): boolean {
    return (
      this.#shards.get(this.#shardOf(groupId)) === 'loaded' && this.#group(groupId) === undefined
    );
  }

  isUnloaded(groupId: string): boolean {
    return this.#shards.get(this.#shardOf(groupId)) === 'unloaded';
  }

  handBackOf(groupId: string): HandBack | undefined {
    return this.#running.get(groupId)?.handBack;
  }

  /**
   * Prepares the group for an authorized streams member, by taking it over if it is a running
   * classic application. Resolves to a message if the member has to retry.
   *
   * @throws UpstreamError
   */
  async admit(join: HeartbeatRequest): Promise<string | undefined> {
    const { groupId } = join;
    const { clock } = this.#deps;
    if (this.#isUnclaimed(groupId)) {
      const group = await describeGroup(this.#deps, groupId);
      if (hasOtherShardCount(group)) return this.#awaitOtherPlaceholder(groupId);
      if (this.#mayTakeOver(groupId)) await this.#attemptTakeover(join, group);
    }
    const running = this.#running.get(groupId);
    if (running !== undefined) await withTimeout(clock, JOIN_DELAY_MS, running.done);
    if (this.isMigrating(groupId))
      return `The group is being migrated. ${blockersText(this.blockers(groupId))}`.trim();
    const message = this.waitingMessage(groupId);
    if (message !== undefined) await sleep(clock, JOIN_DELAY_MS);
    return message;
  }

  /**
   * Whether the group is a classic application that the policy allows the gateway to take over.
   *
   * @throws UpstreamError
   */
  async isTakeoverCandidate(groupId: string): Promise<boolean> {
    if (!policyAllows(this.#deps.migrationPolicy, 'upgrade')) return false;
    const group = await describeGroup(this.#deps, groupId);
    // Another member's join may have started or completed the takeover in the meantime.
    const hasStarted = this.isMigrating(groupId) || group.placeholder?.isForeign === false;
    return hasStarted || isClassicApplication(group, this.observer.members(groupId));
  }

  /**
   * Whether a member of a streams group that is not stored may join again. It may if only a
   * placeholder holds the id, as after a start with an empty store. It also may if the group has
   * become a classic application, or is about to, and the policy allows a takeover. Any other group
   * could be another cluster's, or a classic one that is briefly empty.
   *
   * Resolves to a message if the member has to retry.
   *
   * @throws UpstreamError
   */
  async mayRejoin(groupId: string): Promise<boolean | string> {
    const wasMigrating = this.isMigrating(groupId);
    const group = await describeGroup(this.#deps, groupId);
    if (hasOtherShardCount(group)) return this.#awaitOtherPlaceholder(groupId);
    const hasOnlyPlaceholder = group.placeholder !== undefined && group.members.length === 0;
    if (hasOnlyPlaceholder && !wasMigrating && !this.isMigrating(groupId)) return true;
    if (!policyAllows(this.#deps.migrationPolicy, 'upgrade')) return false;
    // An empty group keeps the protocol type of its last member, such as the placeholder.
    if (group.members.length === 0) return group.protocolType !== '';
    return (
      group.placeholder?.isForeign === false ||
      isClassicApplication(group, this.observer.members(groupId))
    );
  }

  /** Returns the observed classic members whose connections have closed. */
  disconnectedMemberIds(groupId: string): string[] {
    return [...this.observer.members(groupId)]
      .filter(([, observed]) => isDisconnected(observed))
      .map(([memberId]) => memberId);
  }

  /**
   * Removes the remaining classic members of a process that has restarted with the streams protocol.
   * The join itself removes only one, and the process may now have fewer threads.
   */
  removePredecessors(groupId: string, successorId: string): void {
    const group = this.#group(groupId);
    const successor = group?.migration && group.members.get(successorId);
    if (group === undefined || successor === undefined) return;
    const predecessors = findPredecessors(group, successor, this.disconnectedMemberIds(groupId));
    for (const { memberId, instanceId } of predecessors) {
      const removalReason = 'its process restarted with the streams protocol';
      void this.#deps
        .coordinator()
        .migration.leave({ groupId, memberId, instanceId, removalReason });
    }
  }

  async handBack(groupId: string): Promise<readonly Blocker[]> {
    const group = this.#group(groupId);
    if (!group?.members.size || group.migration?.phase === 'HandingBack') return [];
    const blockers = this.#handBackBlockers(group);
    if (blockers.length > 0) return blockers;
    // Storing the phase makes `groupChanged` start the hand-back, as it also does after a restart.
    const error = await this.#deps.coordinator().migration.beginHandBack(groupId, null);
    return error === undefined ? [] : [failureBlocker(error.text ?? error.error)];
  }

  async status(groupId: string): Promise<MigrationStatus | undefined> {
    const { migrationPolicy: policy, settings, allowsTakeovers } = this.#deps;
    const upstream = this.#hasMembers(groupId)
      ? undefined
      : await describeGroup(this.#deps, groupId);
    const predicted = upstream === undefined ? [] : await this.#predictBlockers(groupId, upstream);
    const group = this.#group(groupId);
    const context = {
      groupId,
      policy,
      // A group takeover keeps the members' standbys, unless a config turns them off.
      settings: settings.group(groupId, ONE_STANDBY),
      allowsTakeovers,
      patternConsumers: this.patternConsumers,
      blockers: this.blockers(groupId),
    };
    if (group !== undefined && (group.members.size > 0 || !upstream?.members.length))
      return streamsGroupStatus(
        group,
        this.#deps.coordinator().view(groupId)?.transient.configured,
        context,
      );
    return upstream?.exists
      ? requestSlicer.run(
          upstreamGroupStatus(upstream, this.observer.members(groupId), context, predicted),
        )
      : undefined;
  }

  blockers(groupId: string): readonly Blocker[] {
    const known = this.#running.get(groupId)?.run ?? this.#setbacks.get(groupId);
    if (known !== undefined) return known.blockers;
    const group = this.#classicSinceMs.has(groupId) ? this.#group(groupId) : undefined;
    return group === undefined ? [] : this.#handBackBlockers(group);
  }

  waitingGroupIds(): readonly string[] {
    return [...this.#setbacks.keys()].filter((groupId) => !this.#hasMembers(groupId));
  }

  waitingMessage(groupId: string): string | undefined {
    const setback = this.#hasMembers(groupId) ? undefined : this.#setbacks.get(groupId);
    return (
      setback &&
      `The migration from the classic protocol is blocked. ${blockersText(setback.blockers)}`
    );
  }

  notFoundMessage(groupId: string): string | undefined {
    if (this.#group(groupId) !== undefined) return undefined;
    const observed = [...this.observer.members(groupId).values()];
    const isClassic = observed.some(({ join }) => join?.isStreams ?? true);
    const hint = `Cannot find streams group "${groupId}", but a classic group uses this id, or has used it recently. Use "headgate groups describe" with --admin HOST:PORT for its members and diagnosis, and "headgate groups why" for its history.`;
    return this.waitingMessage(groupId) ?? (isClassic ? hint : undefined);
  }

  /** Returns the groups that a streams member is waiting to join or that have classic members. */
  inProgress(): readonly { readonly phase: string; readonly isBlocked: boolean }[] {
    const mixedIds = [...this.#withRecord].filter((groupId) => {
      const group = this.#group(groupId);
      return group !== undefined && hasClassicMembers(group);
    });
    return [...this.waitingGroupIds(), ...mixedIds].map((groupId) => ({
      phase: this.#group(groupId)?.migration?.phase ?? 'Upstream',
      isBlocked: this.blockers(groupId).length > 0,
    }));
  }

  groupChanged(groupId: string): void {
    const group = this.#group(groupId);
    const phase = group?.migration?.phase;
    if (phase === undefined) this.#withRecord.delete(groupId);
    else this.#withRecord.add(groupId);
    if (group === undefined || phase !== 'Hosted' || hasStreamsMember(group))
      this.#classicSinceMs.delete(groupId);
    else if (!this.#classicSinceMs.has(groupId))
      this.#classicSinceMs.set(groupId, this.#deps.clock.monotonicMs());
    if (phase === undefined || phase === 'Hosted' || this.isMigrating(groupId)) return;
    const run = new MigrationRun(groupId, this.#deps);
    if (phase === 'TakingOver') this.#start(run, resumeTakeover(run), 'takeover');
    else {
      const handBack = new HandBack(run);
      this.#start(run, handBack.drive(), 'hand_back', handBack);
    }
  }

  shardLoaded(shard: number, groupIds: readonly string[]): void {
    this.#shards.set(shard, 'loaded');
    for (const groupId of groupIds) this.groupChanged(groupId);
  }

  shardUnloaded(shard: number): void {
    this.#shards.set(shard, 'unloaded');
    this.#forget((groupId) => this.#shardOf(groupId) === shard);
  }

  /** Starts the hand-backs that are due, and drops outdated state. */
  sweep(): void {
    const { clock, settings } = this.#deps;
    const nowMs = clock.monotonicMs();
    this.observer.sweep();
    this.#directCommits.sweep();
    for (const [groupId, { retryAtMs }] of this.#setbacks) {
      if (nowMs - retryAtMs > SETBACK_RETENTION_MS) this.#setbacks.delete(groupId);
    }
    for (const [groupId, sinceMs] of this.#classicSinceMs) {
      const isDue = nowMs - sinceMs >= settings.group(groupId).sessionTimeoutMs;
      if (isDue && this.#isBackOffOver(groupId)) void this.handBack(groupId);
    }
  }

  close(): void {
    this.#forget(() => true);
  }

  #mayTakeOver(groupId: string): boolean {
    return policyAllows(this.#deps.migrationPolicy, 'upgrade') && this.#isUnclaimed(groupId);
  }

  /** That placeholder must stay alone, because members in direct mode still commit with its identity. */
  async #awaitOtherPlaceholder(groupId: string): Promise<string> {
    this.#deps.warnings.warn({ groupId }, OTHER_SHARD_COUNT);
    await sleep(this.#deps.clock, JOIN_DELAY_MS);
    return OTHER_SHARD_COUNT;
  }

  #isUnclaimed(groupId: string): boolean {
    const { placeholders } = this.#deps;
    return (
      !this.isMigrating(groupId) &&
      !this.isUnloaded(groupId) &&
      !this.#hasMembers(groupId) &&
      placeholders.identity(groupId) === undefined &&
      this.#isBackOffOver(groupId)
    );
  }

  #isBackOffOver(groupId: string): boolean {
    return this.#deps.clock.monotonicMs() >= (this.#setbacks.get(groupId)?.retryAtMs ?? 0);
  }

  /** Returns the blockers of a takeover that the members' metadata alone does not show. */
  async #predictBlockers(groupId: string, group: UpstreamMembership): Promise<readonly Blocker[]> {
    const deps = this.#deps;
    const observed = this.observer.members(groupId);
    if (!isClassicApplication(group, observed)) return [];
    const inspection = await requestSlicer.run(inspectInSteps(group, observed));
    const canRehearse =
      inspection.blockers.length === 0 && policyAllows(deps.migrationPolicy, 'upgrade');
    const found = await Promise.all([
      accessBlockers(deps, groupId),
      canRehearse ? rehearseTakeover(deps, groupId, inspection) : [],
      this.#directCommits.blockers(groupId, inspection),
    ]);
    return found.flat();
  }

  async #attemptTakeover(join: HeartbeatRequest, group: UpstreamMembership): Promise<void> {
    const { groupId } = join;
    if (!isClassicApplication(group, this.observer.members(groupId))) {
      this.#setbacks.delete(groupId);
      const isStray = group.placeholder?.isForeign === false && group.members.length > 0;
      if (isStray && this.#mayTakeOver(groupId)) this.#removeStrayPlaceholder(groupId);
      return;
    }
    const inspection = inspectClassicGroup(group, this.observer.members(groupId));
    const blockers = [
      ...(await takeoverBlockers(this.#deps, join, group)),
      ...(inspection.blockers.length > 0
        ? []
        : await this.#directCommits.blockers(groupId, inspection)),
    ];
    if (!this.#mayTakeOver(groupId)) return;
    if (blockers.length > 0) this.#recordSetback(groupId, blockers, 0);
    else {
      const run = new MigrationRun(groupId, this.#deps);
      this.#start(run, takeOver(run, join), 'takeover');
    }
  }

  /**
   * A paused instance can join a placeholder to a classic group. It never rejoins, so it would hold
   * the next rebalance open, and with it the takeover.
   */
  #removeStrayPlaceholder(groupId: string): void {
    const run = new MigrationRun(groupId, this.#deps);
    const removal = run.removePlaceholder('The cluster coordinates this group');
    this.#start(
      run,
      removal.then(() => COMPLETED),
    );
  }

  #start(
    run: MigrationRun,
    work: Promise<RunResult>,
    operation?: Operation,
    handBack?: HandBack,
  ): void {
    const { groupId } = run;
    const done = work
      .catch(
        (error: unknown): RunResult => ({
          outcome: 'blocked',
          blockers: [failureBlocker(toFailure(groupId, error).reason)],
        }),
      )
      .then((result) => {
        if (!run.isCancelled) this.#finish(groupId, result, operation);
      });
    this.#running.set(groupId, { run, done, handBack });
  }

  #finish(
    groupId: string,
    { outcome, blockers }: RunResult,
    operation: Operation | undefined,
  ): void {
    this.#running.delete(groupId);
    this.#deps.placeholders.resume(groupId);
    if (outcome === 'completed') this.#setbacks.delete(groupId);
    else this.#recordSetback(groupId, blockers, BACK_OFF_MS[outcome]);
    if (operation !== undefined && outcome !== 'blocked') this.onResult(operation, outcome);
    // If another phase was stored during this run, start the operation for that phase now.
    this.groupChanged(groupId);
  }

  #recordSetback(groupId: string, blockers: readonly Blocker[], backOffMs: number): void {
    const { clock, warnings } = this.#deps;
    this.#setbacks.set(groupId, { blockers, retryAtMs: clock.monotonicMs() + backOffMs });
    if (blockers.every(({ kind }) => kind === 'rebalancing')) return;
    warnings.warn({ groupId, reason: blockersText(blockers) }, 'A migration is blocked');
  }

  #handBackBlockers(group: Group): readonly Blocker[] {
    const { migrationPolicy, placeholders, clock } = this.#deps;
    const { groupId } = group;
    const isJoined = !this.isMigrating(groupId) && placeholders.identity(groupId) !== undefined;
    return [
      ...policyBlockers(migrationPolicy, 'downgrade'),
      ...handBackBlockers(group, this.observer.members(groupId), clock.monotonicMs()),
      ...(isJoined ? [] : [failureBlocker('The placeholder has not joined the upstream group')]),
    ];
  }

  #forget(matches: (groupId: string) => boolean): void {
    for (const [groupId, { run }] of this.#running) if (matches(groupId)) run.cancel();
    for (const byGroup of [this.#running, this.#setbacks, this.#classicSinceMs, this.#withRecord]) {
      for (const groupId of byGroup.keys()) if (matches(groupId)) byGroup.delete(groupId);
    }
    this.gate.release(matches);
    this.observer.forget(matches);
    this.#directCommits.sweep();
  }

  #group(groupId: string): Group | undefined {
    return this.#deps.coordinator().view(groupId)?.group;
  }

  #hasMembers(groupId: string): boolean {
    return (this.#group(groupId)?.state ?? 'Empty') !== 'Empty';
  }

  #shardOf(groupId: string): number {
    return shardOf(groupId, this.#deps.shardCount);
  }
}

function hasStreamsMember({ members }: Group): boolean {
  for (const { classic } of members.values()) if (classic === undefined) return true;
  return false;
}
