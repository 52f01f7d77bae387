package io.headgate.streams.stores;

import io.headgate.streams.Headgate;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.HashSet;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.streams.processor.TaskId;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps each stamp in the directory of its copy, so that whatever deletes the copy deletes the
 * stamp too. No failure of a stamp's file reaches the caller.
 */
final class StampFiles {
  static final String FOLDER = ".headgate";

  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final Pattern FILE_NAME = Pattern.compile("(.+)-(\\d{1,9})");
  private static final int BYTES_MAX = 16_384;

  private final Path root;
  private final StoreSurvey survey;
  private boolean hasWarned;

  StampFiles(Path root, StoreSurvey survey) {
    this.root = root;
    this.survey = survey;
  }

  /** Returns null if the stamp is missing, unreadable or damaged. */
  synchronized CopyStamp read(TopicPartition partition) {
    Path file = fileOf(partition);
    try (InputStream input = Files.newInputStream(file)) {
      CopyStamp stamp =
          CopyStamp.parse(new String(input.readNBytes(BYTES_MAX), StandardCharsets.UTF_8));
      if (stamp == null) {
        warnOnce("The stamp " + file + " is damaged");
      }
      return stamp;
    } catch (NoSuchFileException _) {
      return null;
    } catch (IOException e) {
      warnOnce("Cannot read the stamp " + file + " (" + e + ")");
      return null;
    }
  }

  synchronized void addSample(TopicPartition partition, Changelog changelog) {
    CopyStamp stamp = read(partition);
    if (stamp != null) {
      stamp.add(changelog);
      write(partition, stamp);
    } else if (hasStoreFiles(survey.taskOf(partition))) {
      write(partition, CopyStamp.first(changelog));
    }
  }

  /** Returns the partitions of the current changelogs that have a stamp in a copy. */
  Set<TopicPartition> list(Copy copy) {
    TaskId task = copy.task();
    Set<TopicPartition> partitions = new HashSet<>();
    for (Path file : CopyFolders.list(CopyFolders.directoryOf(root, task).resolve(FOLDER))) {
      Matcher name = FILE_NAME.matcher(file.getFileName().toString());
      if (name.matches() && survey.storeOf(name.group(1)) != null) {
        partitions.add(new TopicPartition(name.group(1), Integer.parseInt(name.group(2))));
      }
    }
    partitions.removeIf(partition -> !survey.taskOf(partition).equals(task));
    partitions.removeIf(partition -> !copy.contains(survey.storeOf(partition.topic())));
    return partitions;
  }

  /** Deletes the stamps of a copy, which is then trusted. */
  synchronized void delete(Copy copy) {
    for (TopicPartition partition : list(copy)) {
      try {
        Files.delete(fileOf(partition));
      } catch (IOException e) {
        warnOnce("Cannot delete the stamp " + fileOf(partition) + " (" + e + ")");
      }
    }
  }

  Path fileOf(TopicPartition partition) {
    Path directory = CopyFolders.directoryOf(root, survey.taskOf(partition));
    return directory.resolve(FOLDER).resolve(partition.topic() + "-" + partition.partition());
  }

  /** Kafka would take a stamp for state, although a store in a database leaves none on the disk. */
  private boolean hasStoreFiles(TaskId task) {
    return !CopyFolders.list(CopyFolders.directoryOf(root, task)).stream()
        .allMatch(CopyFolders::isCheckpoint);
  }

  private void write(TopicPartition partition, CopyStamp stamp) {
    Path file = fileOf(partition);
    try {
      if (!Files.isDirectory(file.getParent())) {
        Files.createDirectory(file.getParent());
      }
      Path next = Files.writeString(file.resolveSibling("next"), stamp.format());
      Files.move(next, file, StandardCopyOption.ATOMIC_MOVE);
    } catch (IOException e) {
      warnOnce("Cannot write the stamp " + file + " (" + e + ")");
    }
  }

  private void warnOnce(String problem) {
    if (!hasWarned) {
      hasWarned = true;
      LOG.warn("{}. A local copy without a stamp is used without a check for stale rows.", problem);
    }
  }
}
