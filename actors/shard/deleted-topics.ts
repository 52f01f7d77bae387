type DeletedTopic = { readonly name: string; readonly topicId: string };

/** Beyond this, the offsets of a deleted topic remain until they expire. */
const TOPICS_MAX = 100_000;

/** The topics that were deleted before a shard finished loading. */
export class DeletedTopics {
  readonly #byName = new Map<string, DeletedTopic>();

  /** Only the first deletion of a name matters, because the shard has accepted no commit since. */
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
