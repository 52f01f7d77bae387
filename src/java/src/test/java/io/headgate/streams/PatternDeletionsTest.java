package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.MockConsumer;
import org.apache.kafka.clients.consumer.NoOffsetForPartitionException;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.streams.errors.TaskMigratedException;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

final class PatternDeletionsTest {
  private static final TopicPartition INPUT = new TopicPartition("in", 0);
  private static final Set<String> TOPICS = Set.of("in");
  private static final Cluster OLD = clusterWith(new Uuid(0, 10));
  private static final Cluster NEW = clusterWith(new Uuid(0, 11));

  private Map<TopicPartition, OffsetAndMetadata> commits = Map.of();
  private final MockConsumer<String, String> consumer =
      new MockConsumer<>("earliest") {
        @Override
        public Map<TopicPartition, OffsetAndMetadata> committed(
            Set<TopicPartition> partitions, Duration timeout) {
          return commits;
        }
      };
  private final PatternDeletions deletions =
      new PatternDeletions("thread", consumer, new PatternTasks(Map::of));

  @BeforeEach
  void readTheOldTopic() {
    consumer.assign(List.of(INPUT));
    consumer.seek(INPUT, 36);
    deletions.review(TOPICS, TOPICS, OLD);
  }

  @Test
  void needsTheListingAndTheMetadataToAgreeOnADeletion() {
    assertTrue(deletions.review(TOPICS, TOPICS, Cluster.empty()));
    assertTrue(deletions.review(TOPICS, Set.of(), OLD));
    assertTrue(passesRecords());
    assertFalse(deletions.review(TOPICS, Set.of(), Cluster.empty()));
    assertFalse(passesRecords());
  }

  @Test
  void withholdsTheRecordsOfANewTopicUntilTheResetPolicyApplies() {
    deletions.review(TOPICS, TOPICS, NEW);
    assertFalse(passesRecords());
    var error = assertThrows(NoOffsetForPartitionException.class, deletions::restartStale);
    assertEquals(Set.of(INPUT), error.partitions());
    assertTrue(passesRecords());
  }

  @Test
  void continuesFromThePreviousOwnersCommitInTheNewTopic() {
    commits = Map.of(INPUT, new OffsetAndMetadata(7));
    deletions.review(TOPICS, TOPICS, NEW);
    deletions.restartStale();
    assertEquals(7, consumer.position(INPUT));
  }

  @Test
  void ignoresTheOldIdFromABrokerThatLags() {
    deletions.review(TOPICS, TOPICS, NEW);
    assertThrows(NoOffsetForPartitionException.class, deletions::restartStale);
    deletions.review(TOPICS, TOPICS, OLD);
    deletions.review(TOPICS, TOPICS, NEW);
    assertTrue(passesRecords());
  }

  @Test
  void dropsItsTasksIfTheDeletionWasFalse() {
    deletions.review(TOPICS, Set.of(), Cluster.empty());
    assertThrows(TaskMigratedException.class, () -> deletions.review(TOPICS, TOPICS, OLD));
  }

  private boolean passesRecords() {
    ConsumerRecords<String, String> records =
        new ConsumerRecords<>(
            Map.of(INPUT, List.of(new ConsumerRecord<>("in", 0, 36, "key", "value"))),
            Map.of(INPUT, new OffsetAndMetadata(37)));
    ConsumerRecords<String, String> kept = deletions.filter(records);
    assertEquals(kept.partitions(), kept.nextOffsets().keySet());
    return !kept.isEmpty();
  }

  private static Cluster clusterWith(Uuid id) {
    List<PartitionInfo> partitions = List.of(new PartitionInfo("in", 0, null, null, null));
    return new Cluster(
        "id", List.of(), partitions, Set.of(), Set.of(), Set.of(), null, Map.of("in", id));
  }
}
