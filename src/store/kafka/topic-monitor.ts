import type { Log } from '../../../actors/ports.ts';
import { StoreError, singleLineMessage } from '../store-error.ts';
import { MissingTopicError, type StoreClient } from './store-client.ts';
import {
  checkAccess,
  describeConfigs,
  findUnsafeConfigs,
  MESSAGE_BYTES_DEFAULT,
  REPLICATION_FACTOR,
  type TopicConfigs,
} from './topics.ts';

export const TOPIC_PROBLEMS = [
  'deleted',
  'recreated',
  'access',
  'partitions',
  'cleanup.policy',
  'unclean.leader.election.enable',
  'max.message.bytes',
  'min.insync.replicas',
  'replication',
] as const;

export type TopicProblem = (typeof TOPIC_PROBLEMS)[number];

const CHECK_INTERVAL_MS = 10_000;
const REPEAT_WARNING_MS = 300_000;
/** A limit is suspicious only below this size, which is just under Kafka's default. */
const MESSAGE_BYTES_USUAL = 1_000_000;
const PROBLEMS_BY_FAULT: Partial<Record<StoreError['fault'], TopicProblem>> = {
  forbidden: 'access',
  foreign: 'recreated',
  wrongShardCount: 'partitions',
};

/** Watches one of the store's topics, and warns about what endangers it. It stops nothing. */
export class TopicMonitor {
  readonly topic: string;
  readonly #client: StoreClient;
  readonly #log: Pick<Log, 'warn'>;
  readonly #stopped = new AbortController();
  /** The current problems, each with the time of its last warning. */
  readonly #warnedMs = new Map<TopicProblem, number>();
  #configs: TopicConfigs = new Map();
  #topicId: string | undefined;
  #brokerCount = 0;
  #largestMessageBytesMax = 0;
  #cancelTimer: (() => void) | undefined;

  constructor(client: StoreClient, topic: string, log: Pick<Log, 'warn'>) {
    this.topic = topic;
    this.#client = client;
    this.#log = log;
  }

  get problems(): readonly TopicProblem[] {
    return [...this.#warnedMs.keys()];
  }

  get topicId(): string | undefined {
    return this.#topicId;
  }

  get messageBytesMax(): number {
    return this.numberOf('max.message.bytes') ?? MESSAGE_BYTES_DEFAULT;
  }

  /** Returns the last known value of a config. */
  numberOf(name: string): number | undefined {
    const value = this.#configs.get(name);
    return typeof value === 'string' ? Number(value) : undefined;
  }

  /** Resolves after the first check, and never rejects. */
  async start(brokerCount: number): Promise<void> {
    const { clock } = this.#client;
    this.#brokerCount = brokerCount;
    const problems = await this.#findProblems();
    if (this.#stopped.signal.aborted) return;
    if (problems !== undefined) this.#report(problems);
    this.#cancelTimer = clock.after(CHECK_INTERVAL_MS, () => void this.start(brokerCount));
  }

  stop(): void {
    this.#stopped.abort();
    this.#cancelTimer?.();
  }

  /** Returns each problem with its warning, or undefined if the cluster does not respond. */
  async #findProblems(): Promise<Map<TopicProblem, string> | undefined> {
    const client = this.#client;
    const { topic } = this;
    const inspect = async () => {
      const metadata = await client.describeTopic(topic);
      this.#noteId(metadata.topicId);
      checkAccess(client, topic, metadata);
      this.#configs = await describeConfigs(client, topic);
      return Math.min(...metadata.partitions.map(({ replicaNodes }) => replicaNodes.length));
    };
    try {
      return this.#judge(
        await client.retry(`use the topic ${topic}`, inspect, this.#stopped.signal),
      );
    } catch (error) {
      if (!(error instanceof StoreError)) return undefined;
      const problem =
        error.cause instanceof MissingTopicError ? 'deleted' : PROBLEMS_BY_FAULT[error.fault];
      return problem && new Map([[problem, singleLineMessage(error)]]);
    }
  }

  /** Only the journal topic gets here with a new id, because the state topic must keep its own. */
  #noteId(topicId: string): void {
    const { topic } = this;
    if (this.#topicId !== undefined && this.#topicId !== topicId)
      this.#log.warn({ topic }, `The topic ${topic} was created again, and has lost its entries`);
    this.#topicId = topicId;
  }

  #judge(replicas: number): Map<TopicProblem, string> {
    const { topic, messageBytesMax } = this;
    const problems = new Map<TopicProblem, string>();
    for (const { name, value, required } of findUnsafeConfigs(this.#client, topic, this.#configs)) {
      const text = `The topic ${topic} can lose records, because it has ${name}=${value}. Set ${name}=${required} on the topic.`;
      problems.set(name, text);
    }
    this.#largestMessageBytesMax = Math.max(this.#largestMessageBytesMax, messageBytesMax);
    if (messageBytesMax < Math.min(this.#largestMessageBytesMax, MESSAGE_BYTES_USUAL)) {
      const text = `The topic ${topic} rejects large records, because its max.message.bytes has been lowered to ${messageBytesMax}. Set it to ${this.#largestMessageBytesMax} again.`;
      problems.set('max.message.bytes', text);
    }
    const minInSync = this.numberOf('min.insync.replicas');
    const isReplicable = this.#brokerCount >= REPLICATION_FACTOR;
    const isState = topic === this.#client.names.stateTopic;
    if (isState && isReplicable && (replicas < REPLICATION_FACTOR || minInSync === 1)) {
      const text = `The failure of one broker can lose group state or make it unavailable. Give the topic ${topic} ${REPLICATION_FACTOR} replicas and min.insync.replicas=2. This does not apply to a cluster that keeps all records in object storage.`;
      problems.set('replication', text);
    } else if (minInSync !== undefined && minInSync > Math.max(1, replicas - 1)) {
      const text = `Writes to the topic ${topic} need every replica, because it has ${replicas} and min.insync.replicas=${minInSync}. Set min.insync.replicas=${Math.max(1, replicas - 1)} on the topic.`;
      problems.set('min.insync.replicas', text);
    }
    return problems;
  }

  #report(problems: ReadonlyMap<TopicProblem, string>): void {
    const { topic } = this;
    const nowMs = this.#client.clock.monotonicMs();
    for (const problem of this.problems) if (!problems.has(problem)) this.#warnedMs.delete(problem);
    for (const [problem, text] of problems) {
      if (nowMs - (this.#warnedMs.get(problem) ?? -Infinity) < REPEAT_WARNING_MS) continue;
      this.#warnedMs.set(problem, nowMs);
      this.#log.warn({ topic, problem }, text);
    }
  }
}
