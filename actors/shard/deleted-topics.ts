type DeletedTopic = { readonly name: string; readonly topicId: string };

/** The maximum number of topics remembered. Offsets of further topics remain until they expire. */
const TOPICS_MAX = 100_000;

/**
 * Remembers the topics that are deleted while a shard is loading, so that their committed offsets
 * can be removed once the load has finished.
 */
export class DeletedTopics {
  readonly #byName = new Map<string, DeletedTopic>();

  /**
   * Records deleted topics. If a name is deleted twice, only the first deletion matters: a loading
   * shard accepts no commits, so it cannot have offsets for the recreated topic.
   */
  add(topics: readonly DeletedTopic[]): void {
    for (const topic of topics) {
      if (this.#byName.size >= TOPICS_MAX) return;
      if (!this.#byName.has(topic.name)) this.#byName.set(topic.name, topic);
    }
  }

  take(): readonly DeletedTopic[] {
    const topics = [...this.#byName.values()];
    this.#byName.clear();
    return topics;
  }
}
