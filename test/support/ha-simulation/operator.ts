import { shardOf } from '../../../machines/model/ids.ts';
import { withTimeout } from '../../../src/lib/with-timeout.ts';
import type { ResponseOf } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { offsetKey } from '../fake-kafka/committed-offsets.ts';
import { LossChecker } from './loss-checker.ts';
import {
  MEMBER_SESSION_MS,
  REQUEST_TIMEOUT_MS,
  SHARD_COUNT,
  TASK_COUNT,
  TOPIC_ROLES,
  type TopicRole,
  topicName,
} from './parameters.ts';
import { SimulatedClient } from './simulated-client.ts';
import { SimulatedProcess } from './simulated-time.ts';
import type { SimulatedTopics } from './simulated-topics.ts';
import type { StreamThread } from './stream-thread.ts';
import type { World } from './world.ts';

export type ResetRoute = 'through Headgate' | 'on the brokers';

const RETRY_MS = 200;
const STRAY_SEARCH_ATTEMPTS = 150;

/** Deletes one group's topics, by accident or on purpose, and takes a way out when the group stops. */
export class Operator {
  readonly groupId: string;
  readonly checker: LossChecker;
  /** While the application is down, nobody else starts a thread. */
  isDown = false;
  readonly #world: World;
  readonly #topics: SimulatedTopics;
  readonly #process: SimulatedProcess;
  readonly #client: SimulatedClient;
  /** The procedures run one after another. */
  #queue = Promise.resolve();
  #queued = 0;
  /** The topics that the latest stop or refusal has named. */
  #named: readonly TopicRole[] = [];
  #lastRewind = 0n;
  #wasReset = false;

  constructor(world: World, topics: SimulatedTopics, groupId: string) {
    this.groupId = groupId;
    this.checker = new LossChecker(world, groupId);
    this.#world = world;
    this.#topics = topics;
    this.#process = new SimulatedProcess(world.time, world.random);
    this.#client = new SimulatedClient(world, this.#process, `operator-${groupId}`, groupId);
  }

  get isBusy(): boolean {
    return this.#queued > 0;
  }

  /** Deletes a topic by accident. An input always returns, and an internal topic in half of the cases. */
  lose(role: TopicRole, { isStopped = false } = {}): void {
    const { random } = this.#world;
    const name = topicName(this.groupId, role);
    const accident = async () => {
      // The deletion would remove the commits that alone show the reset of a lost input.
      if (role === 'input' && this.#wasReset && !this.checker.isSettled) return;
      const isHarmless = role === 'repartition' && !this.#topics.unread.has(name);
      const isUnread = role === 'input' && isStopped;
      this.#delete(role, isUnread ? 'never' : isHarmless ? 'may' : 'must');
      if (role !== 'input' && random.below(2) === 0) return;
      await this.#process.sleep(random.below(2) * random.below(2_000));
      if (!this.#world.kafka.topics.has(name)) this.#create(role);
      if (isUnread) await this.#awaitBrokers();
    };
    this.#enqueue(isStopped ? () => this.#whileDown(accident) : accident);
  }

  restart(): void {
    this.#enqueue(() => this.#whileDown(async () => {}));
  }

  reset(route: ResetRoute): void {
    if (this.checker.hasRun) this.#enqueue(() => this.#whileDown(() => this.#reset(route)));
  }

  /** Accepts a loss in advance, and deletes the topic under the running application. */
  planLoss(role: Exclude<TopicRole, 'input'>): void {
    this.#enqueue(async () => {
      if (!this.checker.isSettled) return;
      await this.#accept([role]);
      this.#delete(role, 'never');
      // The group does not wait for the brokers, as the operator does elsewhere.
      this.#topics.endStaleness();
      this.#world.reached('planned loss');
    });
  }

  /** Responds to a thread that a loss has ended. A plain restart, which cannot help, may come first. */
  threadStopped(thread: StreamThread, text: string, sentAtMs: number): void {
    const world = this.#world;
    const isHandled = this.#named.length > 0;
    this.#named = this.checker.stopped(thread, text, sentAtMs);
    for (const role of this.#named)
      world.reached(`${thread.memberEpoch === 0 ? 'refusal' : 'stop'} for a lost ${role}`);
    if (isHandled) return;
    this.#enqueue(() =>
      this.#whileDown(async () => {
        const roles = this.#named;
        this.#named = [];
        const route = world.pick(['through Headgate', 'on the brokers', 'accept', 'none'] as const);
        if (route === undefined || route === 'none') return;
        await (route === 'accept' ? this.#accept(roles) : this.#reset(route));
        world.reached(`way out: ${route}`);
      }),
    );
  }

  #enqueue(procedure: () => Promise<void>): void {
    this.#queued++;
    this.#queue = this.#queue.then(procedure).then(() => void this.#queued--);
  }

  /** Stops or kills all threads, and starts one after the work. */
  async #whileDown(work: () => Promise<void>): Promise<void> {
    const world = this.#world;
    const application = world.applications.find(({ groupId }) => groupId === this.groupId);
    const isClean = world.random.below(3) > 0;
    this.isDown = true;
    for (const thread of application?.threads ?? []) isClean ? thread.leave() : thread.kill();
    await this.#process.sleep(world.random.below(MEMBER_SESSION_MS));
    await work();
    await this.#process.sleep(world.random.below(MEMBER_SESSION_MS / 2));
    this.isDown = false;
    application?.addThread();
  }

  /** Like Kafka's reset tool, sets the offsets once the group is empty, and deletes the internal topics. */
  async #reset(route: ResetRoute): Promise<void> {
    const { kafka, random, commits } = this.#world;
    const { groupId } = this;
    const name = topicName(groupId, 'input');
    const lifted = this.checker.lifting(TOPIC_ROLES);
    const isRewind = random.below(2) === 0;
    const rewound = ++this.#lastRewind;
    commits.rewinding(groupId);
    this.#wasReset = true;
    for (let attempt = 1; ; attempt++) {
      // This stands in for the gateway's search for placeholders that a former owner has left behind.
      if (attempt % STRAY_SEARCH_ATTEMPTS === 0)
        this.#world.findOwner(shardOf(groupId, SHARD_COUNT))?.placeholders.reportListed(groupId);
      const partitions = Array.from({ length: TASK_COUNT }, (_, partitionIndex) => {
        const key = offsetKey(name, partitionIndex);
        const present = kafka.coordinator.offsets.fetch(groupId, key, false).committedOffset;
        return { partitionIndex, committedOffset: isRewind || present < 0n ? rewound : present };
      });
      const topics = [{ name, partitions }];
      const request = { groupId, memberId: '', generationIdOrMemberEpoch: -1, topics };
      const response: ResponseOf<'OffsetCommit'> | undefined = await (route === 'on the brokers'
        ? kafka.execute('OffsetCommit', request)
        : this.#client.call('OffsetCommit', request));
      if (response?.topics[0]?.partitions[0]?.errorCode === ERROR_CODES.NONE) break;
      this.#world.trace.add(groupId, 'The reset has failed', response?.topics[0]?.partitions[0]);
      await this.#process.sleep(RETRY_MS);
    }
    this.#trace(`resets the group ${route}`);
    this.#delete('changelog', 'never');
    this.#delete('repartition', 'never');
    await this.#awaitBrokers();
    lifted();
  }

  async #accept(roles: readonly TopicRole[]): Promise<void> {
    const { groupId } = this;
    const topics = roles.map((role) => topicName(groupId, role));
    await this.#awaitBrokers();
    const lifted = this.checker.lifting(roles);
    for (;;) {
      const owner = this.#world.findOwner(shardOf(groupId, SHARD_COUNT));
      const request = { groupId, topics, execute: true };
      const pending =
        owner?.process.isRunning && owner.harness.router.knownTopics.acceptLoss(request);
      const outcome = pending && (await withTimeout(this.#process, REQUEST_TIMEOUT_MS, pending));
      const isAccepted = outcome && outcome.kind === 'accepted';
      if (pending && (!isAccepted || outcome.losses.some(({ isLost }) => !isLost)))
        this.checker.acceptedInAdvance(roles);
      if (isAccepted) break;
      await this.#process.sleep(RETRY_MS);
    }
    this.#trace(`accepts the loss of ${topics}`);
    lifted();
  }

  /** A group that starts with the id of a deleted topic loses that topic again. */
  async #awaitBrokers(): Promise<void> {
    while (this.#topics.showsDeletedTopic) await this.#process.sleep(RETRY_MS);
  }

  #delete(role: TopicRole, expected: Parameters<LossChecker['deleted']>[2]): void {
    const { topics } = this.#world.kafka;
    const name = topicName(this.groupId, role);
    const topic = topics.get(name);
    if (topic === undefined) return;
    topics.delete(name);
    if (role === 'input') this.#deleteOffsets();
    this.#trace(`deletes ${name}`);
    this.checker.deleted(role, topic.topicId, expected);
  }

  #create(role: TopicRole): void {
    const name = topicName(this.groupId, role);
    this.#world.kafka.createTopic(name, TASK_COUNT);
    // Unlike a real broker, the fake one accepts commits for a missing topic.
    if (role === 'input') this.#deleteOffsets();
    this.#trace(`creates ${name}`);
    this.checker.replaced(role);
  }

  #deleteOffsets(): void {
    this.#world.commits.rewinding(this.groupId);
    this.#world.kafka.coordinator.groups.get(this.groupId)?.offsets.clear();
  }

  #trace(action: string): void {
    this.#world.trace.add(this.groupId, `The operator ${action}`);
  }
}
