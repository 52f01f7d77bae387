package io.headgate.streams.stores;

import io.headgate.streams.Headgate;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.common.utils.Utils;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the copies of changelogs that were created again, which may be the only state that is left.
 *
 * <p>Under exactly-once, Kafka wipes a rejected task as it closes it, so the copy must be saved
 * while its stores are open. Nothing writes to them then, but RocksDB may be compacting its files.
 * A snapshot is consistent if no MANIFEST has changed while it was taken.
 */
final class SetAsideCopies {
  static final Duration LIFETIME = Duration.ofDays(7);

  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final int ATTEMPTS_MAX = 20;
  private static final String PARTIAL_SUFFIX = ".partial";

  private final Path folder;

  SetAsideCopies(Path root) {
    folder = root.resolve("headgate-set-aside");
  }

  /**
   * Returns the place of the saved directory. The label tells it from other copies of that
   * directory, so that none replaces it. Of each directory, only the first copy and this one stay.
   */
  synchronized Path save(Path directory, String label) throws IOException {
    Path target = folder.resolve(directory.getFileName() + "-" + label);
    Path partial = target.resolveSibling(target.getFileName() + PARTIAL_SUFFIX);
    Files.createDirectories(folder);
    try {
      for (int attempt = 0; !Files.exists(target); attempt++) {
        if (attempt == ATTEMPTS_MAX) {
          throw new IOException("RocksDB kept changing the files in " + directory);
        }
        Utils.delete(partial.toFile());
        Map<Path, Long> manifests = manifestSizes(directory);
        snapshot(directory, partial);
        if (manifests.equals(manifestSizes(directory))) {
          Files.setLastModifiedTime(partial, FileTime.fromMillis(System.currentTimeMillis()));
          Files.move(partial, target, StandardCopyOption.ATOMIC_MOVE);
          deleteBetweenFirstAnd(target, directory.getFileName() + "-");
        }
      }
      return target;
    } finally {
      Utils.delete(partial.toFile());
    }
  }

  /**
   * The first copy stays, because it may be the only one from before an accident and its resets.
   */
  private void deleteBetweenFirstAnd(Path latest, String prefix) {
    List<Path> others =
        CopyFolders.list(folder).stream()
            .filter(
                copy -> !copy.equals(latest) && copy.getFileName().toString().startsWith(prefix))
            .toList();
    Optional<Path> first =
        others.stream()
            .filter(copy -> !copy.toString().endsWith(PARTIAL_SUFFIX))
            .min(Comparator.comparingLong(copy -> copy.toFile().lastModified()));
    others.stream()
        .filter(copy -> !first.equals(Optional.of(copy)))
        .forEach(copy -> delete(copy, "between two other copies of its directory"));
  }

  synchronized void deleteExpired(long nowMs) {
    for (Path copy : CopyFolders.list(folder)) {
      // The time is 0 if it cannot be read.
      long savedAtMs = copy.toFile().lastModified();
      if (savedAtMs != 0 && nowMs - savedAtMs > LIFETIME.toMillis()) {
        delete(copy, "over " + LIFETIME.toDays() + " days ago");
      }
    }
    // This fails unless the folder is empty. KafkaStreams.cleanUp() would warn of an empty one.
    folder.toFile().delete();
  }

  private static void delete(Path copy, String when) {
    try {
      Utils.delete(copy.toFile());
      LOG.info("Deleted {}, which was set aside {}.", copy, when);
    } catch (IOException e) {
      LOG.warn("Cannot delete {}, which was set aside. Delete it by hand.", copy, e);
    }
  }

  private static void snapshot(Path source, Path target) throws IOException {
    // A copy that an operator moves back must not be discarded again because of its stamps.
    // Closing any descriptor of the file LOCK would release RocksDB's lock on it.
    if (source.endsWith(StampFiles.FOLDER)
        || source.endsWith("LOCK") && Files.isRegularFile(source)) {
      return;
    }
    if (Files.isDirectory(source)) {
      Files.createDirectory(target);
      for (Path entry : CopyFolders.list(source)) {
        snapshot(entry, target.resolve(entry.getFileName()));
      }
      return;
    }
    try {
      if (!source.toString().endsWith(".sst") || !link(source, target)) {
        Files.copy(source, target);
      }
    } catch (NoSuchFileException _) {
      LOG.debug("RocksDB has deleted {} during the snapshot.", source);
    }
  }

  /** An SST file never changes, so a link saves its copy. Some network volumes have no links. */
  private static boolean link(Path source, Path target) {
    try {
      Files.createLink(target, source);
      return true;
    } catch (IOException | UnsupportedOperationException _) {
      return false;
    }
  }

  private static Map<Path, Long> manifestSizes(Path directory) {
    Map<Path, Long> sizes = new HashMap<>();
    for (Path entry : CopyFolders.list(directory)) {
      if (Files.isDirectory(entry)) {
        sizes.putAll(manifestSizes(entry));
      } else if (entry.getFileName().toString().startsWith("MANIFEST")) {
        sizes.put(entry, entry.toFile().length());
      }
    }
    return sizes;
  }
}
