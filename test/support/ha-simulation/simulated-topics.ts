import type { TopicSnapshot } from '../../../src/cluster/topic-metadata-cache.ts';
import { Operator } from './operator.ts';
import { GROUP_IDS, TASK_COUNT, topicName } from './parameters.ts';
import type { World } from './world.ts';

export const BROKERS = ['broker-1', 'broker-2', 'broker-3'];

/**
 * The groups' topics in a run that loses some, as the brokers report them. Only the first broker is
 * ever stale, because Headgate trusts what two brokers agree on.
 */
export class SimulatedTopics {
  readonly operators: readonly Operator[];
  /** The names of the repartition topics that always have an unread record. */
  readonly unread = new Set<string>();
  readonly #world: World;
  #stale: { readonly topics: World['kafka']['topics']; readonly untilMs: number } | undefined;

  constructor(world: World) {
    this.#world = world;
    this.operators = GROUP_IDS.map((groupId) => new Operator(world, this, groupId));
    for (const groupId of GROUP_IDS) {
      world.kafka.createTopic(topicName(groupId, 'input'), TASK_COUNT);
      if (world.random.below(3) > 0) this.unread.add(topicName(groupId, 'repartition'));
    }
  }

  /** Whether a broker still reports a topic that has been deleted. */
  get showsDeletedTopic(): boolean {
    const { topics } = this.#world.kafka;
    return [...this.#topicsOf(BROKERS[0])].some(
      ([name, { topicId }]) => topics.get(name)?.topicId !== topicId,
    );
  }

  operatorOf(groupId: string): Operator | undefined {
    return this.operators.find((operator) => operator.groupId === groupId);
  }

  /** A broker keeps reporting the present topics, or with `isBlank` reports none. */
  freezeBroker(durationMs: number, isBlank: boolean): void {
    const { kafka, time } = this.#world;
    this.#stale = {
      topics: new Map(isBlank ? [] : kafka.topics),
      untilMs: time.nowMs + durationMs,
    };
  }

  endStaleness(): void {
    this.#stale = undefined;
  }

  describe(name: string, source: string): TopicSnapshot {
    const topicId = this.#topicsOf(source).get(name)?.topicId;
    if (topicId !== this.#world.kafka.topics.get(name)?.topicId)
      this.#world.reached(topicId === undefined ? 'topic omitted' : 'deleted topic reported');
    if (topicId === undefined) return { name, source, metadata: 'missing' };
    const racks = Array.from({ length: TASK_COUNT }, () => []);
    return { name, source, metadata: { name, topicId, partitionCount: TASK_COUNT, racks } };
  }

  #topicsOf(broker: string | undefined): World['kafka']['topics'] {
    const { kafka, time } = this.#world;
    const stale = broker === BROKERS[0] ? this.#stale : undefined;
    return stale !== undefined && time.nowMs < stale.untilMs ? stale.topics : kafka.topics;
  }
}
