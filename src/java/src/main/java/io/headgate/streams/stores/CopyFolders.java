package io.headgate.streams.stores;

import io.headgate.streams.Headgate;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.errors.ProcessorStateException;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.state.internals.OffsetCheckpoint;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Deletes the logged stores of the copies that are condemned, once Kafka has closed them.
 *
 * <p>A file outside the task's directory marks the copy until its deletion is complete. The next
 * start thus finishes a deletion that a kill has interrupted, before Kafka opens any store.
 */
final class CopyFolders {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final String GLOBAL_NAME = "global";
  private static final String MARK_PREFIX = "headgate-discard-";
  private static final Pattern MARK =
      Pattern.compile(MARK_PREFIX + "(" + GLOBAL_NAME + "|\\d{1,9}_\\d{1,9})(?:-(.+))?");

  private static final List<String> FILE_SUFFIXES = List.of("", ".position", ".position.tmp");

  private final Path root;
  private final StoreSurvey survey;
  private final StampFiles stamps;
  private final Object lock;
  private final Map<TaskId, Thread> owners;
  private final Set<Copy> condemned = ConcurrentHashMap.newKeySet();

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
        TaskId task = name.equals(GLOBAL_NAME) ? StoreSurvey.GLOBAL : TaskId.parse(name);
        Copy copy = new Copy(task, mark.group(2));
        condemned.add(copy);
        LOG.warn(
            "{} is discarded and restored, because an earlier attempt to discard it was interrupted.",
            copy.describe(root));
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
    return condemned.contains(Copy.whole(task));
  }

  void condemn(Copy copy) {
    try {
      Files.write(markOf(copy), new byte[0]);
    } catch (IOException e) {
      LOG.warn("Cannot write {}. The copy is discarded without that mark.", markOf(copy), e);
    }
    condemned.add(copy);
  }

  /** Deletes each condemned copy that no thread has open, and keeps all threads out meanwhile. */
  void sweep() {
    if (condemned.isEmpty()) {
      return;
    }
    synchronized (lock) {
      for (Copy copy : condemned) {
        if (!owners.containsKey(copy.task())) {
          delete(copy);
          condemned.remove(copy);
        }
      }
    }
  }

  /** The offsets go first, because an offset must never outlive its store. */
  private void delete(Copy copy) {
    Path directory = directoryOf(root, copy.task());
    List<Path> entries = new ArrayList<>(list(directory));
    if (entries.remove(directory.resolve("rocksdb"))) {
      entries.addAll(list(directory.resolve("rocksdb")));
    }
    List<Path> doomed = new ArrayList<>();
    entries.stream().filter(entry -> belongsToLoggedStore(copy, entry)).forEach(doomed::add);
    stamps.list(copy).forEach(partition -> doomed.add(stamps.fileOf(partition)));
    try {
      for (Path checkpoint : entries.stream().filter(CopyFolders::isCheckpoint).toList()) {
        deleteOffsets(copy, checkpoint);
      }
      for (Path entry : doomed) {
        Utils.delete(entry.toFile());
      }
      Files.deleteIfExists(markOf(copy));
    } catch (IOException | IllegalArgumentException e) {
      throw new ProcessorStateException(
          "Cannot discard the stale copy in " + directory + ". Delete it, and restart.", e);
    }
  }

  private void deleteOffsets(Copy copy, Path file) throws IOException {
    if (copy.isWhole()) {
      Files.deleteIfExists(file);
    } else if (!file.toString().endsWith(".tmp")) {
      OffsetCheckpoint checkpoint = new OffsetCheckpoint(file.toFile());
      Map<TopicPartition, Long> offsets = new HashMap<>(checkpoint.read());
      if (offsets.keySet().removeIf(partition -> isChangelogOf(copy, partition))) {
        checkpoint.write(offsets);
      }
    }
  }

  private boolean isChangelogOf(Copy copy, TopicPartition partition) {
    Store store = survey.storeOf(partition.topic());
    return store != null && copy.contains(store);
  }

  /**
   * A store's files have its name, alone or with one of Kafka's suffixes. The longest name decides
   * between the stores "a" and "a.position". Any other file stays, because it may belong to a store
   * of an earlier topology, or to one that an application's own layer has named.
   */
  private boolean belongsToLoggedStore(Copy copy, Path entry) {
    String name = entry.getFileName().toString();
    return survey.persistentStoresOf(copy.task()).stream()
        .filter(
            store -> FILE_SUFFIXES.stream().anyMatch(suffix -> name.equals(store.name + suffix)))
        .max(Comparator.comparing(store -> store.name.length()))
        .filter(store -> store.changelog != null && copy.contains(store))
        .isPresent();
  }

  private Path markOf(Copy copy) {
    String suffix = copy.isWhole() ? "" : "-" + copy.storeName();
    return root.resolve(MARK_PREFIX + directoryOf(root, copy.task()).getFileName() + suffix);
  }
}
