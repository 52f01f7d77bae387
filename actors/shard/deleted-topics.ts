type DeletedTopic = { readonly name: string; readonly topicId: string };

/** Further deletions are not remembered, so those topics' offsets remain until they expire. */
const TOPICS_MAX = 100_000;

/** The topics that were deleted before a shard finished loading. */
export class DeletedTopics {
  readonly #byName = new Map<string, DeletedTopic>();

  /**
   * Keeps the first deletion of each name. A loading shard accepts no commits, so it has no offsets
   * for a topic that was recreated after that deletion.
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
