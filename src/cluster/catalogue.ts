import type { TopicList, TopicsPort } from '../../actors/ports.ts';
import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import { byCodeUnits } from '../../machines/model/ids.ts';
import type { TopicMetadata, TopicsView } from '../../machines/model/topics.ts';
import type {
  CatalogueTopic,
  ChangeOptions,
  NewTopic,
  TopicCatalogue,
  TopicOutcome,
} from '../server/ports.ts';
import { withChanges } from '../store/config-overrides.ts';
import { type Change, type KeyValues, keysUnder } from '../store/key-values.ts';
import { keyOf, prefixes, toJson } from '../store/layout.ts';
import { SerialQueue } from '../store/serial-queue.ts';
import { singleLineMessage } from '../store/store-error.ts';
import { generateUuid, type RandomBytes } from '../store/uuid.ts';
import type { WireErrorName } from '../wire/errors.ts';
import { validateTopicConfigs } from './topic-configs.ts';
import { validateTopicName } from './topic-name.ts';

/** A topic with its config overrides. */
export type Topic = CatalogueTopic &
  TopicMetadata & { readonly configs: ReadonlyMap<string, string> };

/** The result of a change. `topic` is undefined if the change failed. */
export type CatalogueOutcome = TopicOutcome & { readonly topic: Topic | undefined };

/** Keeps one topic's metadata small enough to fit in a frame. */
const PARTITIONS_MAX = 100_000;
const TOPICS_MAX = 100_000;
/** A topic takes about 1 KiB, so topics leave most of a small heap to groups and requests. */
const HEAP_BYTES_PER_TOPIC = 8_192;
const INTERNAL_NAMES: ReadonlySet<string> = new Set(['__consumer_offsets', '__transaction_state']);
const noRacks: readonly string[] = [];

/** The stored JSON format of a topic. The name is part of the key. */
type StoredTopic = {
  readonly topicId: string;
  readonly partitionCount: number;
  readonly configs: readonly (readonly [string, string])[];
};

/**
 * Stores topic metadata in standalone mode. Reads come from memory and see only durable state.
 * Changes run serially, resolve once they are durable, and return errors instead of throwing.
 */
export class Catalogue implements TopicsPort, TopicCatalogue {
  readonly #keyValues: KeyValues;
  readonly #random: RandomBytes;
  readonly #defaultPartitionCount: number;
  readonly #limits: CatalogueLimits;
  readonly #changes = new SerialQueue();
  readonly #listeners: ((names: readonly string[]) => void)[] = [];
  #byName: PersistentMap<Topic>;
  #byId: PersistentMap<Topic>;
  /** The partitions of all topics together. */
  #partitionCount: number;
  #view: TopicsView;
  #list: readonly Topic[] | undefined;
  #version = 0;
  #nameList: TopicList | undefined;

  private constructor(options: CatalogueOptions, topics: readonly Topic[]) {
    this.#keyValues = options.keyValues;
    this.#random = options.random;
    this.#defaultPartitionCount = options.defaultPartitionCount;
    this.#limits = options.limits;
    this.#partitionCount = topics.reduce((sum, topic) => sum + topic.partitionCount, 0);
    this.#byName = PersistentMap.from(topics.map((topic) => [topic.name, topic]));
    this.#byId = PersistentMap.from(topics.map((topic) => [topic.topicId, topic]));
    this.#view = viewOf(this.#byName);
  }

  /** Loads the stored topics. Rejects with `StoreError`. */
  static async open(options: CatalogueOptions): Promise<Catalogue> {
    const topics: Topic[] = [];
    const prefix = keyOf(prefixes.topics);
    for await (const entries of options.keyValues.scan(keysUnder(prefix))) {
      for (const [key, value] of entries) {
        const stored: StoredTopic = JSON.parse(value.toString('utf8'));
        topics.push(
          makeTopic({
            name: key.toString('utf8', prefix.length),
            topicId: stored.topicId,
            partitionCount: stored.partitionCount,
            configs: new Map(stored.configs),
          }),
        );
      }
    }
    return new Catalogue(options, topics);
  }

  view(): TopicsView {
    return this.#view;
  }

  onChange(listener: (names: readonly string[]) => void): void {
    this.#listeners.push(listener);
  }

  /** Always succeeds without a fetch, because all topics are already in memory. */
  ensureKnown(): Promise<boolean> {
    return Promise.resolve(true);
  }

  listAll(): Promise<TopicList> {
    this.#nameList ??= { version: this.#version, names: this.list().map(({ name }) => name) };
    return Promise.resolve(this.#nameList);
  }

  /** Returns the topics sorted by name. The array is reused until the next change. */
  list(): readonly Topic[] {
    this.#list ??= [...this.#byName.values()].sort((a, b) => byCodeUnits(a.name, b.name));
    return this.#list;
  }

  byName(name: string): Topic | undefined {
    return this.#byName.get(name);
  }

  byId(topicId: string): Topic | undefined {
    return this.#byId.get(topicId);
  }

  /**
   * Creates the valid topics in one atomic write and notifies listeners once. Returns an outcome
   * for every topic, in input order.
   */
  async createAll(
    newTopics: readonly NewTopic[],
    options: ChangeOptions,
  ): Promise<readonly CatalogueOutcome[]> {
    try {
      return await this.#changes.run(async () => {
        const batchNames = new Set<string>();
        const totals = { topics: this.#byName.size, partitions: this.#partitionCount };
        const plans = newTopics.map((newTopic) => {
          if (batchNames.has(newTopic.name)) return alreadyExists(newTopic.name);
          batchNames.add(newTopic.name);
          const plan = this.#planCreate(newTopic, totals);
          if (plan.topic !== undefined) {
            totals.topics += 1;
            totals.partitions += plan.topic.partitionCount;
          }
          return plan;
        });
        if (!options.validateOnly) {
          const created = plans.flatMap(({ topic }) => (topic === undefined ? [] : [topic]));
          await this.#persist(created, 'put');
          this.#publish(created, 'put');
        }
        return plans.map(({ operation: _, ...outcome }) => outcome);
      });
    } catch (error) {
      const message = singleLineMessage(error);
      return newTopics.map(() => ({ error: 'UNKNOWN_SERVER_ERROR', message, topic: undefined }));
    }
  }

  /** @param totals Include the earlier topics of the same batch. */
  #planCreate(
    newTopic: NewTopic,
    totals: { readonly topics: number; readonly partitions: number },
  ): PlannedChange {
    const { name, replicationFactor } = newTopic;
    const nameError = validateTopicName(name);
    if (nameError !== undefined) return failure('INVALID_TOPIC_EXCEPTION', nameError);
    if (this.#byName.has(name)) return alreadyExists(name);
    const partitionCount =
      newTopic.partitionCount === -1 ? this.#defaultPartitionCount : newTopic.partitionCount;
    if (partitionCount < 1 || partitionCount > PARTITIONS_MAX) {
      const message = `Cannot create topic ${name} with ${partitionCount} partitions: expected 1 to ${PARTITIONS_MAX}, or -1`;
      return failure('INVALID_PARTITIONS', message);
    }
    if (replicationFactor !== 1 && replicationFactor !== -1) {
      const message = `Cannot create topic ${name} with replication factor ${replicationFactor}: expected 1 or -1 on a single node`;
      return failure('INVALID_REPLICATION_FACTOR', message);
    }
    const configs = new Map<string, string>();
    for (const [key, value] of newTopic.configs) if (value !== null) configs.set(key, value);
    const configError = validateTopicConfigs(configs);
    if (configError !== undefined) return failure('INVALID_CONFIG', configError);
    const excess =
      this.#findExcessTopics(totals.topics + 1) ??
      this.#findExcessPartitions(totals.partitions + partitionCount);
    if (excess !== undefined)
      return failure('POLICY_VIOLATION', `Cannot create topic ${name}: ${excess}`);
    return put(makeTopic({ name, topicId: generateUuid(this.#random), partitionCount, configs }));
  }

  #findExcessTopics(total: number): string | undefined {
    const limit = Math.min(TOPICS_MAX, Math.floor(this.#limits.heapBytes / HEAP_BYTES_PER_TOPIC));
    if (total <= limit) return undefined;
    const orHeap = limit < TOPICS_MAX ? ', or raise the heap limit with --max-old-space-size' : '';
    return `there would be ${total} topics, but the limit is ${limit}. Delete unused topics${orHeap}.`;
  }

  #findExcessPartitions(total: number): string | undefined {
    const limit = this.#limits.entriesMax;
    if (total <= limit) return undefined;
    return `all topics would have ${total} partitions, but the limit is ${limit}. Delete unused topics, or raise request.entries.max.`;
  }

  /** Deletes a topic. Its id is never reused. */
  delete(name: string): Promise<CatalogueOutcome> {
    return this.#change({ validateOnly: false }, () => {
      const topic = this.#byName.get(name);
      return topic === undefined
        ? unknownTopic('delete', name)
        : { ...success(topic), operation: 'remove' };
    });
  }

  /**
   * Increases the partition count. Fails with INVALID_PARTITIONS unless the new count is higher.
   */
  grow(name: string, partitionCount: number, options: ChangeOptions): Promise<CatalogueOutcome> {
    return this.#change(options, () => {
      const topic = this.#byName.get(name);
      if (topic === undefined) return unknownTopic('grow', name);
      if (partitionCount <= topic.partitionCount || partitionCount > PARTITIONS_MAX) {
        const message = `Cannot grow topic ${name} to ${partitionCount} partitions: expected ${topic.partitionCount + 1} to ${PARTITIONS_MAX}`;
        return failure('INVALID_PARTITIONS', message);
      }
      const added = partitionCount - topic.partitionCount;
      const excess = this.#findExcessPartitions(this.#partitionCount + added);
      if (excess !== undefined)
        return failure('POLICY_VIOLATION', `Cannot grow topic ${name}: ${excess}`);
      return put(makeTopic({ ...topic, partitionCount }));
    });
  }

  /** Sets config overrides. A null value removes the override. */
  alterConfigs(
    name: string,
    changes: ReadonlyMap<string, string | null>,
    options: ChangeOptions,
  ): Promise<CatalogueOutcome> {
    return this.#change(options, () => {
      const topic = this.#byName.get(name);
      if (topic === undefined) return unknownTopic('configure', name);
      const configs = withChanges(topic.configs, changes);
      const configError = validateTopicConfigs(configs);
      return configError === undefined
        ? put(makeTopic({ ...topic, configs }))
        : failure('INVALID_CONFIG', configError);
    });
  }

  /** Waits for earlier changes, then validates, persists and publishes this one. */
  async #change(options: ChangeOptions, plan: () => PlannedChange): Promise<CatalogueOutcome> {
    try {
      return await this.#changes.run(async () => {
        const { operation, ...outcome } = plan();
        if (outcome.topic !== undefined && !options.validateOnly) {
          await this.#persist([outcome.topic], operation);
          this.#publish([outcome.topic], operation);
        }
        return outcome;
      });
    } catch (error) {
      return {
        error: 'UNKNOWN_SERVER_ERROR',
        message: singleLineMessage(error),
        topic: undefined,
      };
    }
  }

  async #persist(topics: readonly Topic[], operation: Operation): Promise<void> {
    const changes = topics.map((topic): Change => {
      const key = keyOf(prefixes.topics, Buffer.from(topic.name, 'utf8'));
      if (operation === 'remove') return { type: 'del', key };
      const { topicId, partitionCount, configs } = topic;
      const stored: StoredTopic = { topicId, partitionCount, configs: [...configs] };
      return { type: 'put', key, value: toJson(stored) };
    });
    if (changes.length > 0) await this.#keyValues.write(changes, { sync: true });
  }

  #publish(topics: readonly Topic[], operation: Operation): void {
    if (topics.length === 0) return;
    for (const topic of topics) {
      const { name, topicId } = topic;
      const isPut = operation === 'put';
      this.#partitionCount +=
        (isPut ? topic.partitionCount : 0) - (this.#byName.get(name)?.partitionCount ?? 0);
      this.#byName = isPut ? this.#byName.set(name, topic) : this.#byName.delete(name);
      this.#byId = isPut ? this.#byId.set(topicId, topic) : this.#byId.delete(topicId);
    }
    this.#view = viewOf(this.#byName);
    this.#list = undefined;
    this.#version += 1;
    this.#nameList = undefined;
    const names = topics.map((topic) => topic.name);
    for (const listener of this.#listeners) listener(names);
  }
}

export type CatalogueOptions = {
  readonly keyValues: KeyValues;
  readonly random: RandomBytes;
  /** `num.partitions`, used when a request specifies -1. */
  readonly defaultPartitionCount: number;
  readonly limits: CatalogueLimits;
};

/** The limits refuse only growth. Stored topics load even if they exceed them. */
export type CatalogueLimits = {
  /** The heap limit, which bounds the number of topics. */
  readonly heapBytes: number;
  /** `request.entries.max`. It bounds all partitions together, so that Metadata can list them. */
  readonly entriesMax: number;
};

type Operation = 'put' | 'remove';
type PlannedChange = CatalogueOutcome & { readonly operation: Operation };

function success(topic: Topic): CatalogueOutcome {
  return { error: 'NONE', message: null, topic };
}

function put(topic: Topic): PlannedChange {
  return { ...success(topic), operation: 'put' };
}

function failure(error: WireErrorName, message: string): PlannedChange {
  return { error, message, topic: undefined, operation: 'put' };
}

function alreadyExists(name: string): PlannedChange {
  return failure('TOPIC_ALREADY_EXISTS', `Topic ${name} already exists`);
}

function unknownTopic(action: string, name: string): PlannedChange {
  return failure('UNKNOWN_TOPIC_OR_PARTITION', `Cannot ${action} topic ${name}: it does not exist`);
}

function makeTopic(from: Pick<Topic, 'name' | 'topicId' | 'partitionCount' | 'configs'>): Topic {
  const { name, topicId, partitionCount, configs } = from;
  const racks = new Array<readonly string[]>(partitionCount).fill(noRacks);
  return { name, topicId, partitionCount, racks, internal: INTERNAL_NAMES.has(name), configs };
}

function viewOf(names: PersistentMap<Topic>): TopicsView {
  return { topic: (name) => names.get(name) };
}
