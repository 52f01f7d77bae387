/**
 * Judges one group by what has really happened to its topics, in both directions: a stop needs a loss
 * that no reset or acceptance has lifted, and a group must not use or create a topic that it has lost.
 *
 * Between the two lie the losses that allow either. For example, the group has yet to commit with
 * that topic, or the response to a reset is still on its way.
 */

import type { Group } from '../../../machines/model/group.ts';
import type { ExceptionId } from '../exceptions.ts';
import { METADATA_POLL_MS, TOPIC_ROLES, type TopicRole, topicName } from './parameters.ts';
import type { SimulatedInstance } from './simulated-instance.ts';
import type { StreamThread, Task } from './stream-thread.ts';
import type { World } from './world.ts';

type Loss = {
  readonly role: TopicRole;
  readonly topicId: string;
  readonly atMs: number;
  /** The tasks that had a position in a lost input. */
  readonly readers: readonly Task[];
  /** The loss justifies a stop in response to a request that was sent before this time. */
  liftedAtMs: number;
  mustStop: boolean;
  isReported?: boolean;
  /** Whether someone other than Headgate has created the topic again. */
  isReplaced?: boolean;
  excuse?: ExceptionId | undefined;
};

/** The delay of a confirmation, and two polls, because not every report reaches the cache. */
const CONFIRMATION_MS = 3 * METADATA_POLL_MS;

/** What the brokers have told one instance about one topic. A missing topic has no id. */
export class TopicReports {
  /** For each id that was ever reported, when two brokers had contradicted it for long enough. */
  readonly #refutedAtMs = new Map<string, number>();
  #series: { topicId: string | undefined; broker: string; sinceMs: number } | undefined;

  add(topicId: string | undefined, broker: string, nowMs: number): void {
    if (topicId !== undefined && !this.#refutedAtMs.has(topicId))
      this.#refutedAtMs.set(topicId, Number.POSITIVE_INFINITY);
    const series = this.#series;
    if (series === undefined || series.topicId !== topicId)
      this.#series = { topicId, broker, sinceMs: nowMs };
    else if (series.broker !== broker && nowMs - series.sinceMs >= CONFIRMATION_MS) {
      for (const [other, atMs] of this.#refutedAtMs)
        if (other !== topicId) this.#refutedAtMs.set(other, Math.min(atMs, nowMs));
    }
  }

  mayBelieve(topicId: string, atMs: number): boolean {
    return atMs <= (this.#refutedAtMs.get(topicId) ?? -1);
  }
}

export class LossChecker {
  hasRun = false;
  readonly #world: World;
  readonly #groupId: string;
  readonly #losses: Loss[] = [];
  /** The topics on which the committed results depend. */
  readonly #inUse = new Set<TopicRole>();
  readonly #acceptedInAdvance = new Set<TopicRole>();
  readonly #heardAtMs = new Map<SimulatedInstance, number>();
  #changedAtMs = 0;
  /** Since when the group has been empty without a chance to store its offsets. */
  #unknownStopAtMs: number | undefined;

  constructor(world: World, groupId: string) {
    this.#world = world;
    this.#groupId = groupId;
  }

  /** Whether the group has run with all of its present topics. */
  get isSettled(): boolean {
    return this.#inUse.size === TOPIC_ROLES.length;
  }

  get hasLostTopic(): boolean {
    return this.#losses.length > 0;
  }

  /** Whether a loss has yet to stop the group. */
  get awaitsStop(): boolean {
    return this.#losses.some((loss) => this.#threads.some((thread) => isHarmed(thread, loss)));
  }

  /** @param expected Whether the deletion must stop the group, may stop it, or must not. */
  deleted(role: TopicRole, topicId: string, expected: 'must' | 'may' | 'never'): void {
    const mustStop =
      expected === 'must' && this.#inUse.has(role) && !this.#acceptedInAdvance.has(role);
    const readers = this.#threads
      .flatMap(({ tasks }) => [...tasks.values()])
      .filter(({ offset }) => offset !== undefined);
    // A new id of every input counts as a reset, which does not lift the stop that an input causes.
    if (role === 'input') this.#relax((loss) => loss.role !== 'input');
    this.#inUse.delete(role);
    this.#changedAtMs = this.#world.time.nowMs;
    const liftedAtMs = expected === 'never' ? -1 : Number.POSITIVE_INFINITY;
    this.#losses.push({ role, topicId, atMs: this.#changedAtMs, readers, liftedAtMs, mustStop });
  }

  replaced(role: TopicRole): void {
    for (const loss of this.#losses) if (loss.role === role) loss.isReplaced = true;
  }

  /** Notes a reset or an acceptance that may take effect. Returns the function that notes its success. */
  lifting(roles: readonly TopicRole[]): () => void {
    this.#relax(({ role }) => roles.includes(role));
    const lifted = this.#losses.filter(({ role }) => roles.includes(role));
    return () => {
      const { nowMs } = this.#world.time;
      this.#changedAtMs = nowMs;
      for (const loss of lifted) loss.liftedAtMs = Math.min(loss.liftedAtMs, nowMs);
    };
  }

  acceptedInAdvance(roles: readonly TopicRole[]): void {
    for (const role of roles) this.#acceptedInAdvance.add(role);
  }

  /** The former readers of an input are not stored with its new id. */
  loaded({ knownTopics }: Group): void {
    const input = knownTopics.topics.find(({ name }) => name === topicName(this.#groupId, 'input'));
    const present = input && this.#world.kafka.topics.get(input.name);
    if (present === undefined || present.topicId !== input?.topicId) return;
    for (const loss of this.#losses) if (loss.role === 'input') loss.excuse = 'forgottenReader';
  }

  /** Notes that an instance has loaded or written the group. */
  changed({ members, knownTopics }: Group, instance: SimulatedInstance): void {
    if (members.size > 0 || knownTopics.offsetsAtStop !== null) return;
    const isHeard = (this.#heardAtMs.get(instance) ?? -1) >= instance.loadedAtMs(this.#groupId);
    if (!isHeard) this.#unknownStopAtMs = this.#world.time.nowMs;
  }

  /** To Headgate, a stopped thread runs until its last heartbeat or join has been handled. */
  answered({ stoppedAtMs }: StreamThread): void {
    for (const loss of this.#losses)
      if (loss.atMs >= stoppedAtMs && loss.liftedAtMs < 0)
        loss.liftedAtMs = Number.POSITIVE_INFINITY;
  }

  creating(name: string, instance: SimulatedInstance): void {
    const losses = this.#losses.filter(({ role }) => topicName(this.#groupId, role) === name);
    if (losses.length > 0) this.#world.reached(`${losses[0]?.role} created again`);
    for (const loss of losses.filter(({ mustStop }) => mustStop))
      this.#ignored(loss, `${instance.id} creates ${name} again`);
  }

  /** Judges a stop or a refusal, and returns the topics that its text names. */
  stopped(thread: StreamThread, text: string, sentAtMs: number): readonly TopicRole[] {
    const roles = TOPIC_ROLES.filter((role) => text.includes(topicName(this.#groupId, role)));
    const causes = this.#losses.filter(
      ({ role, liftedAtMs }) => roles.includes(role) && sentAtMs < liftedAtMs,
    );
    for (const loss of causes) loss.isReported = true;
    if (roles.length === 0 || !roles.every((role) => causes.some((loss) => loss.role === role)))
      this.#world.invariants.report('needless stop', `${thread.name}: ${text}`, this.#groupId);
    return roles;
  }

  /** A missing input ends a Java client too. */
  missedInput({ name }: StreamThread): void {
    if (this.hasRun && !this.#losses.some(({ role }) => role === 'input'))
      this.#world.invariants.report('needless stop', `${name} misses its input`, this.#groupId);
  }

  /** Judges a successful heartbeat that has not stopped the thread. */
  continued(thread: StreamThread, mayRunTasks: boolean, sentAtMs: number): void {
    const { owner } = thread;
    if (owner === undefined) return;
    this.#heardAtMs.set(owner, sentAtMs);
    if (sentAtMs > (this.#unknownStopAtMs ?? Number.POSITIVE_INFINITY) && mayRunTasks) {
      for (const loss of this.#losses) loss.excuse = this.#excuseOf(loss);
      this.#inUse.clear();
      this.#unknownStopAtMs = undefined;
    }
    if (!mayRunTasks) return;
    this.hasRun = true;
    const known = this.#losses.filter(
      ({ role, topicId }) =>
        !owner.upstreamTopics
          ?.reportsOf(topicName(this.#groupId, role))
          .mayBelieve(topicId, sentAtMs),
    );
    for (const loss of known.filter((each) => isHarmed(thread, each)))
      this.#ignored(
        loss,
        `${thread.name} runs a task without ${topicName(this.#groupId, loss.role)}`,
      );
    const hasCommitted = [...thread.tasks.values()].some(
      ({ committedAtMs = 0 }) => committedAtMs > this.#changedAtMs + METADATA_POLL_MS,
    );
    if (hasCommitted && known.length === this.#losses.length && sentAtMs > this.#changedAtMs)
      for (const role of TOPIC_ROLES) this.#inUse.add(role);
  }

  get #threads(): readonly StreamThread[] {
    return this.#world.threads.filter(({ groupId }) => groupId === this.#groupId);
  }

  #relax(isAffected: (loss: Loss) => boolean): void {
    for (const loss of this.#losses.filter(isAffected)) loss.mustStop = false;
    this.#inUse.clear();
  }

  /** A run under another coordinator could explain these losses, but not a missing changelog. */
  #excuseOf({ role, isReplaced, excuse }: Loss): ExceptionId | undefined {
    const isExplicable = role === 'repartition' || (role === 'changelog' && isReplaced);
    return isExplicable && this.#unknownStopAtMs !== undefined ? 'unknownStop' : excuse;
  }

  #ignored(loss: Loss, detail: string): void {
    const { invariants } = this.#world;
    const excuse = this.#excuseOf(loss);
    if (excuse !== undefined && !loss.isReported) invariants.excuse(excuse);
    else invariants.report('ignored loss', detail, this.#groupId);
    loss.mustStop = false;
  }
}

/** A new input harms only its former readers, unless one of them has already stopped the group. */
function isHarmed({ tasks }: StreamThread, { role, mustStop, isReported, readers }: Loss): boolean {
  const isReader = [...tasks.values()].some((task) => readers.includes(task));
  return mustStop && (role !== 'input' || isReported === true || isReader);
}
