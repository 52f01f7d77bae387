package io.headgate.streams.stores;

import io.headgate.streams.Headgate;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.errors.ProcessorStateException;
import org.apache.kafka.streams.processor.TaskId;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Deletes the logged stores of the tasks that are condemned, once Kafka has closed them.
 *
 * <p>A file outside the task's directory marks the task until its deletion is complete. The next
 * start thus finishes a deletion that a kill has interrupted, before Kafka opens any store.
 */
final class CopyFolders {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final String GLOBAL_NAME = "global";
  private static final String MARK_PREFIX = "headgate-discard-";
  private static final Pattern MARK =
      Pattern.compile(MARK_PREFIX + "(" + GLOBAL_NAME + "|\\d{1,9}_\\d{1,9})");

  private final Path root;
  private final StoreSurvey survey;
  private final StampFiles stamps;
  private final Object lock;
  private final Map<TaskId, Thread> owners;
  private final Set<TaskId> condemned = ConcurrentHashMap.newKeySet();

  CopyFolders(
      Path root, StoreSurvey survey, StampFiles stamps, Object lock, Map<TaskId, Thread> owners) {
    this.root = root;
    this.survey = survey;
    this.stamps = stamps;
    this.lock = lock;
    this.owners = owners;
    for (Path entry : list(root)) {
      Matcher mark = MARK.matcher(entry.getFileName().toString());
      if (mark.matches()) {
        String name = mark.group(1);
        condemned.add(name.equals(GLOBAL_NAME) ? StoreSurvey.GLOBAL : TaskId.parse(name));
        LOG.warn(
            "The local copy in {} is discarded and restored, because an earlier attempt to discard"
                + " it was interrupted.",
            root.resolve(name));
      }
    }
  }

  static Path directoryOf(Path root, TaskId task) {
    return root.resolve(task.equals(StoreSurvey.GLOBAL) ? GLOBAL_NAME : task.toString());
  }

  static List<Path> list(Path folder) {
    File[] files = folder.toFile().listFiles();
    return files == null ? List.of() : Arrays.stream(files).map(File::toPath).toList();
  }

  /** Whether the file has the offsets of a task's stores, or of one of them. */
  static boolean isCheckpoint(Path entry) {
    return entry.getFileName().toString().startsWith(".checkpoint");
  }

  boolean isCondemned(TaskId task) {
    return condemned.contains(task);
  }

  void condemn(TaskId task) {
    try {
      Files.write(markOf(task), new byte[0]);
    } catch (IOException e) {
      LOG.warn("Cannot write {}. The copy is discarded without that mark.", markOf(task), e);
    }
    condemned.add(task);
  }

  /** Deletes each condemned copy that no thread has open, and keeps all threads out meanwhile. */
  void sweep() {
    if (condemned.isEmpty()) {
      return;
    }
    synchronized (lock) {
      for (TaskId task : condemned) {
        if (!owners.containsKey(task)) {
          delete(task);
          condemned.remove(task);
        }
      }
    }
  }

  /**
   * Kafka forgets the offsets of all the task's stores, so all that have a changelog must start
   * empty. The checkpoints go first, because an offset must never outlive its store.
   */
  private void delete(TaskId task) {
    Path directory = directoryOf(root, task);
    List<Path> entries = new ArrayList<>(list(directory));
    List<Path> doomed =
        new ArrayList<>(entries.stream().filter(CopyFolders::isCheckpoint).toList());
    if (entries.remove(directory.resolve("rocksdb"))) {
      entries.addAll(list(directory.resolve("rocksdb")));
    }
    entries.stream().filter(entry -> belongsToLoggedStore(task, entry)).forEach(doomed::add);
    stamps.list(task).forEach(partition -> doomed.add(stamps.fileOf(partition)));
    doomed.add(markOf(task));
    try {
      for (Path entry : doomed) {
        Utils.delete(entry.toFile());
      }
    } catch (IOException e) {
      throw new ProcessorStateException(
          "Cannot discard the stale copy in " + directory + ". Delete it, and restart.", e);
    }
  }

  /**
   * A store's files have its name, alone or with a suffix such as {@code .position}. The longest
   * name decides between the stores "a" and "a.b". A file of no current store stays.
   */
  private boolean belongsToLoggedStore(TaskId task, Path entry) {
    String name = entry.getFileName() + ".";
    return survey.persistentStoresOf(task).stream()
        .filter(store -> name.startsWith(store.name + "."))
        .max(Comparator.comparing(store -> store.name.length()))
        .filter(store -> store.changelog != null)
        .isPresent();
  }

  private Path markOf(TaskId task) {
    return root.resolve(MARK_PREFIX + directoryOf(root, task).getFileName());
  }
}
