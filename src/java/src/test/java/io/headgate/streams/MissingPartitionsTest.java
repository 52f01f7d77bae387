package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import org.apache.kafka.clients.consumer.MockConsumer;
import org.apache.kafka.clients.consumer.NoOffsetForPartitionException;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.junit.jupiter.api.Test;

final class MissingPartitionsTest {
  private static final TopicPartition LEADERLESS = new TopicPartition("narrow", 0);
  private static final TopicPartition MISSING = new TopicPartition("narrow", 1);
  private static final TopicPartition UNKNOWN = new TopicPartition("unknown", 1);
  private static final Set<TopicPartition> ALL = Set.of(LEADERLESS, MISSING, UNKNOWN);

  private final Map<TopicPartition, OffsetAndMetadata> commits = new HashMap<>();
  private final Map<TopicPartition, Long> seeks = new HashMap<>();
  private final MockConsumer<byte[], byte[]> consumer =
      new MockConsumer<>("none") {
        @Override
        public List<PartitionInfo> partitionsFor(String topic, Duration timeout) {
          if (topic.equals(UNKNOWN.topic())) throw new TimeoutException();
          return List.of(new PartitionInfo(topic, 0, null, null, null));
        }

        @Override
        public OptionalLong currentLag(TopicPartition partition) {
          return OptionalLong.empty();
        }

        @Override
        public Map<TopicPartition, OffsetAndMetadata> committed(Set<TopicPartition> partitions) {
          return Map.copyOf(commits);
        }

        @Override
        public void seek(TopicPartition partition, long offset) {
          seeks.put(partition, offset);
        }
      };

  @Test
  void reportsNoLagOnlyForAPartitionThatIsKnownToBeMissing() {
    assertEquals(OptionalLong.of(0), MissingPartitions.currentLag(consumer, MISSING));
    assertEquals(OptionalLong.empty(), MissingPartitions.currentLag(consumer, LEADERLESS));
    assertEquals(OptionalLong.empty(), MissingPartitions.currentLag(consumer, UNKNOWN));
  }

  @Test
  void startsAMissingPartitionAtZero() {
    assertEquals(
        Map.of(MISSING, new OffsetAndMetadata(0)), MissingPartitions.committed(consumer, ALL));
    assertEquals(Map.of(MISSING, 0L), seeks);
  }

  @Test
  void keepsTheCommitOfAPartitionThatOutdatedMetadataLacks() {
    commits.put(MISSING, new OffsetAndMetadata(7));
    assertEquals(commits, MissingPartitions.committed(consumer, ALL));
    assertEquals(Map.of(), seeks);
  }

  @Test
  void leavesTheResetOfOtherPartitionsToKafkaStreams() {
    MissingPartitions.rethrowForExisting(consumer, new NoOffsetForPartitionException(MISSING));
    assertEquals(Map.of(MISSING, 0L), seeks);
    NoOffsetForPartitionException error = new NoOffsetForPartitionException(ALL);
    NoOffsetForPartitionException rest =
        assertThrows(
            NoOffsetForPartitionException.class,
            () -> MissingPartitions.rethrowForExisting(consumer, error));
    assertEquals(Set.of(LEADERLESS, UNKNOWN), rest.partitions());
  }
}
