package io.headgate.streams.stores;

import io.headgate.streams.Headgate;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.TaskId;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides what happens to a local copy that may be stale, for all threads of one KafkaStreams.
 *
 * <p>Kafka continues a copy from its offset, however old it is. If the changelog has lost a
 * tombstone since, the deleted row comes back. If the changelog was created again, the offset means
 * nothing. {@link RestoreGuard} finds such copies of tasks, and {@link GlobalCheck} those of the
 * global stores. See docs/stores.md.
 */
public final class LocalCopies {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final long EXPIRY_INTERVAL_MS = 3_600_000;

  final Path root;
  final StoreSurvey survey;
  final StampFiles stamps;
  final CopyFolders folders;
  final StampSampler sampler;

  /** Starts a lookup of some changelogs. */
  final Function<Set<TopicPartition>, ChangelogLookup> lookUp;

  private final SetAsideCopies setAside;
  private final Predicate<String> mayBeWiped;
  private final boolean isExactlyOnce;
  private volatile long expiredAtMs;

  /**
   * The state directory of a KafkaStreams.
   *
   * @param root the directory of the application
   * @param lock the monitor without which no thread can lock a task
   * @param owners the thread that has locked each open task
   */
  public record Directory(Path root, Object lock, Map<TaskId, Thread> owners) {}

  /** What a kill or a rejection does to the stores of a task. */
  public enum Guarantee {
    /** Kafka continues the stores. */
    AT_LEAST_ONCE,
    /**
     * Kafka wipes a rejected task, and a killed one if any of its stores was flushed while open.
     */
    EXACTLY_ONCE,
    /** Kafka wipes a rejected task, but continues a killed one. */
    EXACTLY_ONCE_WITH_TRANSACTIONAL_STORES
  }

  /**
   * Finishes the deletions of an earlier run. Kafka must not have opened any store yet.
   *
   * @param survey the application's stores
   * @param directory its state directory
   * @param admin its admin client
   * @param groupId its id
   * @param guarantee its processing guarantee
   * @param isMovable whether a store is listed in {@code streams.movable.stores}
   */
  public LocalCopies(
      StoreSurvey survey,
      Directory directory,
      Admin admin,
      String groupId,
      Guarantee guarantee,
      Predicate<String> isMovable) {
    this.survey = survey;
    isExactlyOnce = guarantee != Guarantee.AT_LEAST_ONCE;
    mayBeWiped = isMovable;
    root = directory.root();
    stamps = new StampFiles(root, survey);
    lookUp = partitions -> new ChangelogLookup(admin, groupId, survey, stamps, partitions);
    folders = new CopyFolders(root, survey, stamps, directory.lock(), directory.owners());
    boolean mayFlush = guarantee != Guarantee.EXACTLY_ONCE && StoreFlusher.savesOffsets();
    BiConsumer<Copy, StateStore> flush = mayFlush ? new StoreFlusher()::request : (_, _) -> {};
    sampler = new StampSampler(survey, stamps, directory.owners(), admin, lookUp, flush);
    setAside = new SetAsideCopies(root);
    folders.sweep();
  }

  /**
   * Does the work of a stream thread between its batches. Kafka Streams polls after it has closed a
   * rejected task, and before it opens that task again.
   */
  public void maintain() {
    folders.sweep();
    long nowMs = System.currentTimeMillis();
    sampler.poll(nowMs);
    if (Math.abs(nowMs - expiredAtMs) >= EXPIRY_INTERVAL_MS) {
      expiredAtMs = nowMs;
      setAside.deleteExpired(nowMs);
    }
  }

  /** Writes what the open stores of a task have only in memory. */
  interface Flush {
    void run() throws IOException;
  }

  /**
   * Compares the topic ids of a copy's changelogs with its stamps. If one has changed, the copy is
   * set aside, and condemned unless it must be kept.
   *
   * @return whether an id has changed
   */
  boolean rejectIfRecreated(Map<TopicPartition, Changelog> changelogs, Flush flush) {
    for (Map.Entry<TopicPartition, Changelog> entry : changelogs.entrySet()) {
      TopicPartition partition = entry.getKey();
      CopyStamp stamp = stamps.read(partition);
      if (stamp != null && stamp.isOfAnotherTopic(entry.getValue().topicId)) {
        // A copy that is kept is set aside too, because Kafka wipes it if its offset is invalid.
        String failure = trySetAside(partition, stamp.topicId(), flush);
        Copy copy = survey.copyOf(partition);
        String obstacle = failure == null ? findObstacle(copy, changelogs) : failure;
        conclude(copy, "topic " + partition.topic() + " was deleted and created again", obstacle);
        if (failure == null && obstacle != null) {
          trust(copy);
        }
        return true;
      }
      if (stamp != null && entry.getValue().endOffset < 0) {
        LOG.warn(
            "The local copy of {} is used without a check for stale rows, because the brokers"
                + " refused to describe that partition or to list its offsets.",
            partition);
      }
    }
    return false;
  }

  /**
   * Sets a copy aside that has records that its changelog has lost, as after an unclean election.
   * Kafka then wipes the copy, or restores the changelog over it from the beginning. The library
   * must not take the gaps of that restoration for a reason to discard the copy.
   */
  void saveAndTrust(TopicPartition partition, long offset, Flush flush) {
    if (stamps.read(partition) != null) {
      save(partition, offset, flush);
      trust(survey.copyOf(partition));
    }
  }

  /** Sets a stamped copy aside whose offset is no longer valid. */
  void save(TopicPartition partition, long offset, Flush flush) {
    CopyStamp stamp = stamps.read(partition);
    String failure =
        stamp == null ? null : trySetAside(partition, stamp.topicId() + "-" + offset, flush);
    if (failure != null) {
      LOG.warn("The local copy of {} may be ahead of that partition, but {}.", partition, failure);
    }
  }

  /** Returns why the directory of a changelog's copy is not set aside, or null if it is. */
  private String trySetAside(TopicPartition partition, String label, Flush flush) {
    Path directory = CopyFolders.directoryOf(root, survey.taskOf(partition));
    try {
      flush.run();
      LOG.warn(
          "The local copy in {} may be the only state that is left of {}. It is set aside in {}"
              + " for up to {} days, and you can delete it sooner. Only the first and the latest"
              + " copy of a directory are kept.",
          directory,
          partition.topic(),
          setAside.save(directory, label),
          SetAsideCopies.LIFETIME.toDays());
      return null;
    } catch (IOException e) {
      return "it cannot be set aside (" + e + ")";
    }
  }

  /** Replaces the stamps of a copy that goes on with its changelogs as they are now. */
  private void trust(Copy copy) {
    Set<TopicPartition> stamped = stamps.list(copy);
    stamps.delete(copy);
    stamped.forEach(sampler::sampleAgain);
  }

  /** Condemns a changelog's copy, unless it must be kept. */
  void rejectGap(TopicPartition partition, long offset, Map<TopicPartition, Changelog> changelogs) {
    Copy copy = survey.copyOf(partition);
    String cause =
        String.format(
            "offset %d of %s, which it has yet to read, is missing and may be older than"
                + " delete.retention.ms (%d), so compaction may have removed a deletion",
            offset, partition, changelogs.get(partition).deleteRetentionMs);
    conclude(copy, cause, findObstacle(copy, changelogs));
  }

  private void conclude(Copy copy, String cause, String obstacle) {
    if (obstacle == null) {
      LOG.warn("{} is discarded and restored, because {}.", copy.describe(root), cause);
      folders.condemn(copy);
    } else {
      LOG.warn(
          "{} may be stale, but is kept, because {}. It may have rows that were deleted, or lack"
              + " others: {}. To restore it anyway, stop the instance and delete that directory.",
          copy.describe(root),
          obstacle,
          cause);
    }
  }

  /** Returns why a restoration would not bring back all stores of a copy, or null. */
  private String findObstacle(Copy copy, Map<TopicPartition, Changelog> changelogs) {
    List<Store> stores = survey.persistentStoresOf(copy.task());
    for (Store store : stores.stream().filter(copy::contains).toList()) {
      if (store.isCustom) {
        return "its store \"" + store.name + "\" is none of Kafka's";
      }
      if (store.changelog == null && isExactlyOnce && !mayBeWiped.test(store.name)) {
        return "Kafka would also wipe its store \""
            + store.name
            + "\", which has no changelog and is not in streams.movable.stores";
      }
    }
    for (Map.Entry<TopicPartition, Changelog> entry : changelogs.entrySet()) {
      Store store = survey.storeOf(entry.getKey().topic());
      String incompleteness = store.isWindowed ? null : entry.getValue().describeIncompleteness();
      if (incompleteness != null) {
        return String.format(
            "its store \"%s\" would be restored from %s, %s",
            store.name, store.changelog, incompleteness);
      }
    }
    return null;
  }
}
