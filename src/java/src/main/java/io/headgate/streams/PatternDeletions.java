package io.headgate.streams;

import static java.util.stream.Collectors.toSet;

import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.NoOffsetForPartitionException;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.streams.errors.TaskMigratedException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a stream thread's position in a deleted match from being committed, or used in a new topic
 * of the same name. At offset 36 of the old topic, the consumer would skip 36 records of the new
 * one. It fetches from the new topic only once its metadata has the new id, so a review after each
 * poll comes before any of those records is processed.
 */
final class PatternDeletions {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final Duration LOOKUP_TIMEOUT = Duration.ofSeconds(2);

  private final String threadName;
  private final Consumer<?, ?> consumer;
  private final PatternTasks tasks;

  /** The id of each match that the thread reads, once the consumer has known it. */
  private final Map<String, Uuid> ids = new HashMap<>();

  /** The id that a match had before. A broker that lags can still report it. */
  private final Map<String, Uuid> formerIds = new HashMap<>();

  /** The matches that neither the listing nor the consumer's metadata has. */
  private final Set<String> deleted = new HashSet<>();

  /** The thread may have committed its position in these partitions to the new topic. */
  private final Set<TopicPartition> consumed = new HashSet<>();

  /** The partitions of a new topic whose position is still that of the old one. */
  private final Set<TopicPartition> stale = new HashSet<>();

  /** The consumed partitions that have just received their new position. */
  private final Set<TopicPartition> restarted = new HashSet<>();

  PatternDeletions(String threadName, Consumer<?, ?> consumer, PatternTasks tasks) {
    this.threadName = threadName;
    this.consumer = consumer;
    this.tasks = tasks;
  }

  boolean isDeleted(String topic) {
    return deleted.contains(topic);
  }

  /**
   * @param inUse the matches that the thread reads, or has not finished dropping
   * @return whether the listing and the consumer's metadata disagree, so that one is outdated
   */
  boolean review(Set<String> inUse, Set<String> listed, Cluster cluster) {
    ids.keySet().retainAll(inUse);
    formerIds.keySet().retainAll(inUse);
    deleted.retainAll(inUse);
    boolean disagree = false;
    for (String topic : inUse) {
      boolean isKnown = PatternTopology.sizeOf(topic, cluster) > 0;
      disagree |= isKnown != listed.contains(topic) && ids.containsKey(topic);
      if (isKnown) {
        found(topic, cluster.topicId(topic));
      } else if (!listed.contains(topic) && deleted.add(topic)) {
        LOG.info("[{}] The matching topic {} has been deleted.", threadName, topic);
        forget(topic);
      }
    }
    return disagree;
  }

  private void found(String topic, Uuid id) {
    if (id.equals(formerIds.get(topic))) return;
    Uuid known = ids.put(topic, id);
    boolean wasDeleted = deleted.remove(topic);
    if (id.equals(known)) {
      if (wasDeleted && !partitionsOf(topic).isEmpty()) {
        throw new TaskMigratedException("The topic " + topic + " was wrongly reported as deleted");
      }
    } else if (known != null || wasDeleted) {
      LOG.info("[{}] The matching topic {} has been created again.", threadName, topic);
      formerIds.put(topic, known);
      forget(topic);
      stale.addAll(partitionsOf(topic));
    }
  }

  /** A task has paused each partition whose buffer is full. */
  private void forget(String topic) {
    consumed.addAll(tasks.forget(topic));
    Set<TopicPartition> running = partitionsOf(topic);
    running.retainAll(tasks.runningInputs());
    consumer.resume(running);
  }

  /** Runs after an assignment. A reset policy could block the thread for a deleted topic. */
  void assigned(Set<TopicPartition> assignment) {
    consumed.retainAll(assignment);
    assignment.stream()
        .filter(partition -> isDeleted(partition.topic()))
        .forEach(partition -> consumer.seek(partition, 0));
  }

  /**
   * Runs before a poll, and moves each stale position.
   *
   * @throws NoOffsetForPartitionException to make Kafka Streams apply the source's reset policy
   */
  void restartStale() {
    if (!restarted.isEmpty()) overwriteCommits();
    if (stale.isEmpty()) return;
    stale.retainAll(consumer.assignment());
    Map<TopicPartition, OffsetAndMetadata> commits;
    try {
      commits = consumer.committed(Set.copyOf(stale), LOOKUP_TIMEOUT);
    } catch (TimeoutException _) {
      return;
    }
    Set<TopicPartition> withoutOffset = new HashSet<>();
    for (TopicPartition partition : stale) {
      if (consumed.remove(partition)) restarted.add(partition);
      if (restarted.contains(partition) || commits.get(partition) == null) {
        withoutOffset.add(partition);
      } else {
        consumer.seek(partition, commits.get(partition));
      }
    }
    stale.clear();
    if (!withoutOffset.isEmpty()) throw new NoOffsetForPartitionException(withoutOffset);
  }

  /** A commit can have reached the new topic before the thread knew of it. */
  private void overwriteCommits() {
    restarted.retainAll(consumer.assignment());
    for (TopicPartition partition : restarted) {
      try {
        if (MissingPartitions.exists(consumer, partition)) {
          tasks.commitLater(partition, consumer.position(partition, LOOKUP_TIMEOUT));
        }
      } catch (TimeoutException _) {
        // The commit after the partition's first record has the same effect.
      }
    }
    restarted.clear();
  }

  /** Removes the records of deleted topics, and those from stale positions. */
  <K, V> ConsumerRecords<K, V> filter(ConsumerRecords<K, V> records) {
    if (deleted.isEmpty() && stale.isEmpty()) return records;
    Map<TopicPartition, List<ConsumerRecord<K, V>>> kept = new HashMap<>();
    records.partitions().forEach(partition -> kept.put(partition, records.records(partition)));
    Map<TopicPartition, OffsetAndMetadata> nextOffsets = new HashMap<>(records.nextOffsets());
    kept.keySet().removeIf(this::isInvalid);
    nextOffsets.keySet().removeIf(this::isInvalid);
    return new ConsumerRecords<>(kept, nextOffsets);
  }

  private boolean isInvalid(TopicPartition partition) {
    return isDeleted(partition.topic()) || stale.contains(partition);
  }

  private Set<TopicPartition> partitionsOf(String topic) {
    return consumer.assignment().stream()
        .filter(partition -> partition.topic().equals(topic))
        .collect(toSet());
  }
}
