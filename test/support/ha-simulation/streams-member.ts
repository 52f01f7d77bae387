import { isDeepStrictEqual } from 'node:util';
import type { DirectFields } from '../../../machines/model/member.ts';
import type { KeyValue } from '../../../machines/model/topology.ts';
import type { RequestInput, ResponseOf } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import type { ExceptionId } from '../exceptions.ts';
import { UNLOGGED_REPORT } from '../machines/store-reports.ts';
import { streamsJoin } from '../migration/scripted-members.ts';
import { Borrower } from './borrower.ts';
import {
  CHANGELOG_TOPIC,
  REBALANCE_TIMEOUT_MS,
  TASK_COUNT,
  TOPIC,
  topicName,
} from './parameters.ts';
import { StreamThread, type ThreadOptions } from './stream-thread.ts';
import type { World } from './world.ts';

type Response = ResponseOf<'StreamsGroupHeartbeat'>;
type Assignment = { readonly active: readonly number[]; readonly standby: readonly number[] };

const NO_TASKS: Assignment = { active: [], standby: [] };
/** The client's backoff starts at 100 ms and ends at 1 s. These are scaled like the timeouts. */
const BACKOFF_MS = { min: 50, max: 200 };
/** With one of these statuses, which include ASSIGNMENT_DELAYED, the client processes no task. */
const NOT_READY_STATUSES: readonly number[] = [1, 2, 3, 5];
const MISSING_SOURCE_TOPICS = 1;
const INCORRECTLY_PARTITIONED_TOPICS = 2;
const ASSIGNMENT_DELAYED = 5;
/** Every replica is caught up with a changelog that does not grow. */
const OFFSETS = Array.from({ length: TASK_COUNT }, (_, partition) => ({
  subtopologyId: '0',
  partition,
  offset: 10n,
}));

/**
 * A thread that uses the streams protocol as the Java client of Kafka 4.4 does. It keeps its member id
 * for life, and has one heartbeat in flight. It reports tasks and offsets only after a change or a
 * failed request. The stream thread applies one assignment at a time, while heartbeats continue.
 */
export class StreamsMember extends StreamThread {
  readonly protocol = 'streams';
  /** True from a leave until the response to the next join. */
  hasLeft = false;
  /** False while the responses repeat the member's task lists. */
  isAcknowledged = true;
  /** When a coordinator last removed the member, and whether it had to wait for the whole session. */
  removal: { readonly atMs: number; readonly isEarly: boolean } | undefined;
  /** Overrides the library's tagged fields, as a wrong address does. */
  directFields: Partial<DirectFields> = {};
  readonly #clientTags: readonly KeyValue[];
  #joinedAtMs = 0;
  #target = NO_TASKS;
  #applied = NO_TASKS;
  /** What heartbeats report. Unlike `#applied`, it outlasts a leave and a join, as `#lastSent` does. */
  #reconciled = NO_TASKS;
  #lastSent: Assignment | undefined;
  /** Identifies the reconciliation in progress. */
  #reconciliation: symbol | undefined;
  #intervalMs = 0;
  #backoffMs = BACKOFF_MS.min;
  #mustResubscribe = false;
  #isHeartbeatDue = false;
  #wake = (): void => {};

  constructor(world: World, options: ThreadOptions) {
    super(world, options);
    this.memberId = world.nextId('streams-member');
    this.#clientTags = options.hasUnloggedStore ? UNLOGGED_REPORT : [];
    world.membership.add(this);
    if (options.isDirect) this.borrower = new Borrower(world, this, () => this.#sendNextAtOnce());
  }

  override leave(): void {
    void this.#sendLeave();
    super.leave();
  }

  /** Leaves and joins again, as a thread does after a TaskMigratedException. */
  resubscribe(): void {
    this.#mustResubscribe = true;
  }

  findExcuse(): ExceptionId | undefined {
    const hasEnded = this.removal?.isEarly || this.sessionEndMs <= this.world.time.nowMs;
    return this.#isRemoved && hasEnded ? 'removedMemberRuns' : undefined;
  }

  protected get sessionTimeoutMs(): number {
    return this.world.settings.sessionTimeoutMs;
  }

  protected async step(): Promise<void> {
    if (this.#mustResubscribe) await this.#sendLeave();
    const sentAtMs = this.world.time.nowMs;
    this.#isHeartbeatDue = false;
    const response = await this.#send(this.#buildRequest());
    if (response !== undefined && this.#stopsForLoss(response, sentAtMs))
      return this.process.sleep(0);
    if (response?.errorCode === ERROR_CODES.NONE) {
      // A new interval restarts the timer.
      const isSame = response.heartbeatIntervalMs === this.#intervalMs;
      const startMs = isSame ? sentAtMs : this.world.time.nowMs;
      this.#handleSuccess(response, sentAtMs);
      if (!this.#isHeartbeatDue) await this.#sleepUntil(startMs + this.#intervalMs);
      return;
    }
    this.#handleFailure(response?.errorCode);
    await this.process.sleep(this.#backoffMs);
    this.#backoffMs = Math.min(2 * this.#backoffMs, BACKOFF_MS.max);
  }

  #send(request: RequestInput<'StreamsGroupHeartbeat'>): Promise<Response | undefined> {
    const { borrower } = this;
    const { memberEpoch = 0, activeTasks } = request;
    const reported = activeTasks?.flatMap(({ partitions }) => partitions ?? []);
    borrower?.sending(memberEpoch, reported);
    this.client.direct = borrower && { holdsIdentity: borrower.hasIdentity, ...this.directFields };
    return this.call('StreamsGroupHeartbeat', request);
  }

  get #isRemoved(): boolean {
    return this.removal !== undefined && this.removal.atMs >= this.#joinedAtMs;
  }

  #buildRequest() {
    const { memberEpoch, processId } = this;
    const offsets = this.world.isStateful ? OFFSETS : [];
    const report = { taskOffsets: offsets, taskEndOffsets: offsets };
    if (memberEpoch === 0) {
      const subtopologies = [{ subtopologyId: '0', ...this.#topics() }];
      const join = { rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS, topology: { subtopologies } };
      return { ...streamsJoin({ processId }), ...join, ...report, clientTags: this.#clientTags };
    }
    return { memberEpoch, ...(this.#lastSent === undefined && report), ...this.#changedLists() };
  }

  #topics() {
    const { groupId, world } = this;
    if (world.topics === undefined) {
      const stateChangelogTopics = world.isStateful ? [{ name: CHANGELOG_TOPIC }] : [];
      return { sourceTopics: [TOPIC], stateChangelogTopics };
    }
    // A stream that is merged with its repartitioned copy needs only one subtopology.
    const repartition = topicName(groupId, 'repartition');
    return {
      sourceTopics: [topicName(groupId, 'input')],
      stateChangelogTopics: [{ name: topicName(groupId, 'changelog') }],
      repartitionSinkTopics: [repartition],
      repartitionSourceTopics: [{ name: repartition, partitions: TASK_COUNT }],
    };
  }

  /** Ends the thread if the response stops or refuses it, and tells the group's operator. */
  #stopsForLoss({ errorCode, errorMessage, status }: Response, sentAtMs: number): boolean {
    const operator = this.world.topics?.operatorOf(this.groupId);
    const detailOf = (code: number) =>
      status?.find(({ statusCode }) => statusCode === code)?.statusDetail;
    if (detailOf(MISSING_SOURCE_TOPICS) !== undefined) operator?.checker.missedInput(this);
    const text =
      errorCode === ERROR_CODES.STREAMS_INVALID_TOPOLOGY
        ? (errorMessage ?? '')
        : detailOf(INCORRECTLY_PARTITIONED_TOPICS);
    if (operator === undefined || text === undefined) return false;
    operator.threadStopped(this, text, sentAtMs);
    this.leave();
    return true;
  }

  #changedLists() {
    if (isDeepStrictEqual(this.#lastSent, this.#reconciled)) return undefined;
    this.#lastSent = this.#reconciled;
    const { active, standby } = this.#reconciled;
    return { activeTasks: taskIds(active), standbyTasks: taskIds(standby), warmupTasks: [] };
  }

  #handleSuccess(response: Response, sentAtMs: number): void {
    const { memberEpoch, activeTasks, standbyTasks, status } = response;
    const { invariants } = this.world;
    if (this.memberEpoch === 0) this.#joinedAtMs = sentAtMs;
    if (memberEpoch !== this.memberEpoch)
      invariants.acknowledged(this.groupId, this.memberId, memberEpoch, sentAtMs);
    this.memberEpoch = memberEpoch;
    this.hasLeft = false;
    this.isAcknowledged = activeTasks === null;
    this.#intervalMs = response.heartbeatIntervalMs;
    this.#backoffMs = BACKOFF_MS.min;
    this.renewSession();
    this.borrower?.accepted(this.client.lentIdentity, memberEpoch);
    for (const partition of partitionsOf(activeTasks ?? []))
      if (!this.#target.active.includes(partition)) this.world.commits.granted(this, partition);
    if (activeTasks !== null && standbyTasks !== null)
      this.#target = { active: partitionsOf(activeTasks), standby: partitionsOf(standbyTasks) };
    const isPaused = status?.some(({ statusCode }) => NOT_READY_STATUSES.includes(statusCode));
    const { checker } = this.world.topics?.operatorOf(this.groupId) ?? {};
    if (isPaused && this.#target.active.some((partition) => this.tasks.has(partition))) {
      const isDelayed = status?.some(({ statusCode }) => statusCode === ASSIGNMENT_DELAYED);
      if (checker?.hasLostTopic && !isDelayed) invariants.excuse('topicsNotReady');
      else
        invariants.report(
          'paused task',
          `${this.name} must pause tasks that it keeps`,
          this.groupId,
        );
    }
    checker?.continued(this, !isPaused && this.#target.active.length > 0, sentAtMs);
    if (this.#reconciliation === undefined) void this.#reconcile();
  }

  #handleFailure(code: number | undefined): void {
    this.#lastSent = undefined;
    if (code !== ERROR_CODES.UNKNOWN_MEMBER_ID && code !== ERROR_CODES.FENCED_MEMBER_EPOCH) {
      this.handleOtherError('StreamsGroupHeartbeat', code);
      return;
    }
    if (!this.#isRemoved && !this.hasLeft)
      this.world.invariants.report('fenced member', `${this.name} got error ${code}`, this.groupId);
    this.#loseTasks();
    this.#reconciled = NO_TASKS;
  }

  async #sendLeave(): Promise<void> {
    this.#mustResubscribe = false;
    this.hasLeft = true;
    this.#loseTasks();
    await this.#send({ memberEpoch: -1, ...this.#changedLists() });
  }

  #loseTasks(): void {
    this.dropMembership();
    this.#target = NO_TASKS;
    this.#applied = NO_TASKS;
    this.#reconciliation = undefined;
  }

  /** Revokes and opens tasks in two callbacks, each of which waits for the thread's next poll. */
  async #reconcile(): Promise<void> {
    const target = this.#target;
    if ([this.#applied, this.#reconciled].every((tasks) => isDeepStrictEqual(target, tasks)))
      return;
    const reconciliation = Symbol();
    this.#reconciliation = reconciliation;
    const kept = [...this.tasks.keys()].filter((partition) => target.active.includes(partition));
    for (const partitions of kept.length < this.tasks.size
      ? [kept, target.active]
      : [target.active]) {
      await this.process.sleep(this.world.pollDelayMs());
      if (this.#reconciliation !== reconciliation) return;
      this.assign(partitions);
    }
    this.#applied = target;
    this.#reconciled = target;
    this.#reconciliation = undefined;
    this.#sendNextAtOnce();
    await this.#reconcile();
  }

  #sendNextAtOnce(): void {
    this.#isHeartbeatDue = true;
    this.#wake();
  }

  #sleepUntil(timeMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      this.process.after(Math.max(0, timeMs - this.world.time.nowMs), resolve);
    });
  }
}

function taskIds(partitions: readonly number[]) {
  return partitions.length === 0 ? [] : [{ subtopologyId: '0', partitions }];
}

function partitionsOf(tasks: NonNullable<Response['activeTasks']>): readonly number[] {
  return tasks.flatMap(({ partitions }) => partitions);
}
