package io.headgate.streams.stores;

import java.nio.file.Path;
import org.apache.kafka.streams.processor.TaskId;

/**
 * The stores of one directory that are discarded together.
 *
 * <p>A task that Kafka has opened can only be discarded whole, because Kafka forgets the offsets of
 * all its stores when it closes a rejected task. A store that Kafka has not opened yet, such as a
 * global store at startup, can be discarded alone.
 *
 * @param task the task, or {@link StoreSurvey#GLOBAL}
 * @param storeName the name of the only store, or null for all of them
 */
record Copy(TaskId task, String storeName) {
  static Copy whole(TaskId task) {
    return new Copy(task, null);
  }

  boolean isWhole() {
    return storeName == null;
  }

  boolean contains(Store store) {
    return isWhole() || storeName.equals(store.name);
  }

  /** Names the copy at the start of a sentence of the log. */
  String describe(Path root) {
    Path directory = CopyFolders.directoryOf(root, task);
    return "The local copy" + (isWhole() ? "" : " of \"" + storeName + "\"") + " in " + directory;
  }
}
