package io.headgate.streams.stores;

import io.headgate.streams.Headgate;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.streams.processor.internals.ProcessorTopology;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lets the global thread read the partitions that the topic of a {@code GlobalKTable} gains while
 * it runs. Kafka assigns only the partitions that it finds at startup.
 *
 * <p>From release 4.3 on, Kafka stores no offset for an added partition, so the next start reads
 * that partition again from its beginning. A table then gets the same rows again. A global store
 * with a processor of its own would process those records twice, so it is left alone.
 */
public final class GlobalPartitions {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final long CHECK_INTERVAL_NANOS = Duration.ofSeconds(1).toNanos();

  private final Consumer<byte[], byte[]> consumer;
  private final Supplier<ProcessorTopology> topology;

  /** Null if the application has only global stores, whose copies are then not checked. */
  private volatile LocalCopies copies;

  private long checkedAtNanos = System.nanoTime();

  /**
   * Prepares to follow the topics.
   *
   * @param consumer the global consumer
   * @param topology gives the global thread its topology
   */
  public GlobalPartitions(Consumer<byte[], byte[]> consumer, Supplier<ProcessorTopology> topology) {
    this.consumer = consumer;
    this.topology = topology;
  }

  /**
   * Has each added partition stamped. {@link GlobalCheck} would otherwise keep a copy that has
   * missed an expired tombstone in that partition.
   *
   * @param copies the application's copies
   */
  public void stampIn(LocalCopies copies) {
    this.copies = copies;
  }

  /**
   * Orders the restoration of a table, so that a key's row in an added partition replaces its older
   * row.
   *
   * @param topic the topic of a global store
   * @param partitions its partitions, as the consumer lists them
   * @return the partitions in the order in which Kafka is to restore them
   */
  public List<PartitionInfo> order(String topic, List<PartitionInfo> partitions) {
    return partitions != null && tableTopics().contains(topic)
        ? partitions.stream().sorted(Comparator.comparingInt(PartitionInfo::partition)).toList()
        : partitions;
  }

  /**
   * Assigns the added partitions that the consumer's metadata shows. The restoration must have
   * ended, because it assigns one partition at a time, and discards the records of any other.
   */
  public void assignAdded() {
    if (System.nanoTime() - checkedAtNanos < CHECK_INTERVAL_NANOS) {
      return;
    }
    checkedAtNanos = System.nanoTime();
    Set<TopicPartition> assigned = new HashSet<>(consumer.assignment());
    List<TopicPartition> added =
        tableTopics().stream()
            .flatMap(topic -> cachedPartitions(topic).stream())
            .map(info -> new TopicPartition(info.topic(), info.partition()))
            .filter(partition -> !assigned.contains(partition))
            .toList();
    if (added.isEmpty()) {
      return;
    }
    LOG.info("The global tables now also read the added partitions {}.", added);
    assigned.addAll(added);
    consumer.assign(assigned);
    consumer.seekToBeginning(added);
    for (TopicPartition partition : added) {
      if (copies != null && copies.survey.storeOf(partition.topic()) != null) {
        copies.sampler.opened(partition, null);
      }
    }
  }

  /** Kafka restores a store of {@code addGlobalStore} with its processor, and a table without. */
  private Set<String> tableTopics() {
    ProcessorTopology global = topology.get();
    var processors = global.storeNameToReprocessOnRestore();
    return global.globalStateStores().stream()
        .filter(store -> Optional.empty().equals(processors.get(store.name())))
        .map(store -> global.storeToChangelogTopic().get(store.name()))
        .collect(Collectors.toSet());
  }

  /**
   * Returns nothing while the metadata lacks the topic, because the global thread must not wait.
   */
  private List<PartitionInfo> cachedPartitions(String topic) {
    try {
      return consumer.partitionsFor(topic, Duration.ZERO);
    } catch (TimeoutException _) {
      return List.of();
    }
  }
}
