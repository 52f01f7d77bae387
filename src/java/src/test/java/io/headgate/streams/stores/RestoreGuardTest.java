package io.headgate.streams.stores;

import static io.headgate.streams.stores.FakeInstance.FORMER_ID;
import static io.headgate.streams.stores.FakeInstance.LATER_ID;
import static io.headgate.streams.stores.FakeInstance.ROWS;
import static io.headgate.streams.stores.FakeInstance.STAMPED_END;
import static io.headgate.streams.stores.FakeInstance.TASK;
import static io.headgate.streams.stores.FakeInstance.changelogOf;
import static io.headgate.streams.stores.FakeInstance.store;
import static io.headgate.streams.stores.Fixtures.DAY_MS;
import static io.headgate.streams.stores.Fixtures.HOUR_MS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.LogTruncationException;
import org.apache.kafka.clients.consumer.MockConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.state.Stores;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.RocksDB;
import org.rocksdb.WriteOptions;

/** Calls the guard as Kafka's changelog reader does. Each copy continues from offset 100. */
class RestoreGuardTest {
  private static final long OLD_MS = 2 * DAY_MS;
  private static final TopicPartition OF_OTHER_TASK = changelogOf("rows", 1);

  @TempDir Path root;
  private final MockConsumer<byte[], byte[]> consumer = new MockConsumer<>("none");
  private FakeInstance instance;
  private RestoreGuard guard;
  private StateStore openStore;
  private long laterByMs;

  @BeforeEach
  void createGuard() throws Exception {
    instance = new FakeInstance(root, false, store("rows"));
    guard = new RestoreGuard(instance.copies, consumer, _ -> STAMPED_END, (_, _) -> openStore);
  }

  private void assign(TopicPartition... partitions) {
    guard.assigning(List.of(partitions));
    consumer.assign(List.of(partitions));
    for (TopicPartition partition : partitions) {
      seek(partition, STAMPED_END);
    }
  }

  private void awaitLookup() {
    guard.awaitLookups(List.of(ROWS), KafkaFuture.completedFuture(null));
  }

  private void seek(TopicPartition partition, long offset) {
    guard.seeking(partition, offset);
    consumer.seek(partition, offset);
  }

  private void offer(TopicPartition partition, long... offsets) {
    for (long offset : offsets) {
      consumer.addRecord(
          new ConsumerRecord<>(partition.topic(), partition.partition(), offset, null, null));
    }
  }

  private List<Long> poll() {
    List<Long> offsets = new ArrayList<>();
    guard
        .poll(() -> consumer.poll(Duration.ZERO), System.currentTimeMillis() + laterByMs)
        .forEach(record -> offsets.add(record.offset()));
    return offsets;
  }

  private void assertRejects(TopicPartition partition) {
    assertEquals(
        Set.of(partition), assertThrows(OffsetOutOfRangeException.class, this::poll).partitions());
  }

  @Test
  void continuesAnOldCopyThatMissesNoRecord() throws Exception {
    instance.writeStampedCopy("rows", 0, OLD_MS);
    assign(ROWS);
    offer(ROWS, 100, 101, 102);
    assertEquals(List.of(100L, 101L, 102L), poll());
  }

  @Test
  void continuesARecentCopyAcrossAGap() throws Exception {
    instance.writeStampedCopy("rows", 0, HOUR_MS);
    assign(ROWS);
    offer(ROWS, 100, 105);
    assertEquals(List.of(100L, 105L), poll());
  }

  @Test
  void trustsACopyWithoutAStampAndAsksNothing() throws Exception {
    instance.writeCopy("rows", 0);
    awaitLookup();
    assign(ROWS);
    offer(ROWS, 105);
    assertEquals(List.of(105L), poll());
    assertEquals(0, instance.lookups);
  }

  @Test
  void rejectsAnOldCopyAtAGapBetweenTwoPolls() throws Exception {
    instance.writeStampedCopy("rows", 0, OLD_MS);
    assign(ROWS);
    offer(ROWS, 100);
    assertEquals(List.of(100L), poll());
    offer(ROWS, 102);
    assertRejects(ROWS);
  }

  @Test
  void ignoresTheExpiredRecordsThatKafkaSkips() throws Exception {
    instance.writeStampedCopy("rows", 0, OLD_MS);
    assign(ROWS);
    seek(ROWS, 105);
    offer(ROWS, 105, 106);
    assertEquals(List.of(105L, 106L), poll());
  }

  @Test
  void ignoresAGapThatOnlyKafkasProbeOfAWindowStoreReads() throws Exception {
    instance.writeStampedCopy("rows", 0, OLD_MS);
    assign(ROWS);
    guard.listingEnds();
    seek(ROWS, 102);
    offer(ROWS, 102, 107);
    assertEquals(List.of(102L, 107L), poll());
    seek(ROWS, 107);
    guard.positioned();
    offer(ROWS, 107);
    assertEquals(List.of(107L), poll());
    offer(ROWS, 109);
    assertRejects(ROWS);
  }

  @Test
  void rewindsTheOtherTasksWhoseRecordsARejectionDiscards() throws Exception {
    instance.writeStampedCopy("rows", 0, OLD_MS);
    instance.writeStampedCopy("rows", 1, OLD_MS);
    assign(ROWS, OF_OTHER_TASK);
    offer(ROWS, 105);
    offer(OF_OTHER_TASK, 100, 101);
    assertRejects(ROWS);
    assertEquals(100, consumer.position(OF_OTHER_TASK));
  }

  @Test
  void restoresFromTheBeginningAfterADiscard() throws Exception {
    instance.writeStampedCopy("rows", 0, OLD_MS);
    assign(ROWS);
    offer(ROWS, 105);
    assertRejects(ROWS);
    assign();
    instance.copies.maintain();
    assertFalse(Files.exists(instance.fileOf("rows", 0)));
    assign(ROWS);
    seek(ROWS, 0);
    offer(ROWS, 7, 105);
    assertEquals(List.of(7L, 105L), poll());
  }

  @Test
  void rejectsACopyAgainIfKafkaReopensItBeforeItsDeletion() throws Exception {
    instance.writeStampedCopy("rows", 0, OLD_MS);
    assign(ROWS);
    offer(ROWS, 105);
    assertRejects(ROWS);
    assign();
    assign(ROWS);
    assertRejects(ROWS);
  }

  @Test
  void setsTheCopyOfAnotherTopicAsideBeforeItFetches() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    instance.topicId = LATER_ID;
    assign(ROWS);
    offer(ROWS, 100);
    assertRejects(ROWS);
    assertEquals(100, consumer.position(ROWS));
    assertTrue(Files.exists(instance.setAsideFileOf("rows")));
  }

  @Test
  void rejectsAPausedStandbyOnlyWhenKafkaResumesIt() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    instance.topicId = LATER_ID;
    assign(ROWS);
    consumer.pause(List.of(ROWS));
    assertEquals(List.of(), poll());
    assertEquals(Set.of(ROWS), consumer.paused());
    consumer.resume(List.of(ROWS));
    assertRejects(ROWS);
  }

  @Test
  void holdsOnlyTheUncheckedStandbyWhileTheBrokersAreSilent() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    instance.isSilent = true;
    assign(ROWS, OF_OTHER_TASK);
    seek(OF_OTHER_TASK, 0);
    offer(ROWS, 100);
    offer(OF_OTHER_TASK, 0);
    assertEquals(List.of(0L), poll());
    assertEquals(Set.of(), consumer.paused());
    instance.answer();
    assertEquals(List.of(100L), poll());
  }

  @Test
  void makesKafkaRepeatTheLookupOfAnActiveTaskAfterATimeout() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    instance.failures.put("describeConfigs", new TimeoutException("No answer"));
    assertThrows(TimeoutException.class, () -> awaitLookup());
    instance.failures.clear();
    awaitLookup();
    assign(ROWS);
    offer(ROWS, 100);
    assertEquals(List.of(100L), poll());
    assertEquals(2, instance.lookups);
  }

  @Test
  void promotesACheckedStandbyWithoutALookup() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    instance.endOffset = STAMPED_END;
    assign(ROWS);
    poll();
    assign();
    awaitLookup();
    assign(ROWS);
    assertEquals(1, instance.lookups);
  }

  @Test
  void checksAStandbyThatIsPromotedBeforeItHasReachedItsGap() throws Exception {
    instance.writeStampedCopy("rows", 0, OLD_MS);
    assign(ROWS);
    poll();
    assign();
    awaitLookup();
    assign(ROWS);
    offer(ROWS, 105);
    assertRejects(ROWS);
  }

  @Test
  void condemnsNothingIfOnlyTheOffsetIsOutOfRange() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    assign(ROWS);
    consumer.setPollException(new OffsetOutOfRangeException(Map.of(ROWS, STAMPED_END)));
    assertRejects(ROWS);
    assertFalse(instance.copies.folders.isCondemned(TASK));
  }

  @Test
  void setsACopyAsideThatIsAheadOfItsLogAndKeepsItThroughTheNextRestoration() throws Exception {
    instance.writeStampedCopy("rows", 0, OLD_MS);
    instance.endOffset = 90;
    assign(ROWS);
    consumer.setPollException(new OffsetOutOfRangeException(Map.of(ROWS, STAMPED_END)));
    assertRejects(ROWS);
    assertEquals(1, CopyFolders.list(root.resolve("headgate-set-aside")).size());
    consumer.unsubscribe();
    guard = new RestoreGuard(instance.copies, consumer, _ -> 0, (_, _) -> null);
    assign(ROWS);
    seek(ROWS, 0);
    offer(ROWS, 7, 80);
    assertEquals(List.of(7L, 80L), poll());
  }

  @Test
  void setsACopyAsideWhoseLogHasLostItsEndAndGrownAgain() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    assign(ROWS);
    poll();
    consumer.setPollException(
        new LogTruncationException(
            Map.of(ROWS, STAMPED_END), Map.of(ROWS, new OffsetAndMetadata(90))));
    assertRejects(ROWS);
    assertEquals(1, CopyFolders.list(root.resolve("headgate-set-aside")).size());
  }

  @Test
  void setsACopyAsideIfTheBrokersDoNotTellWhyItsOffsetIsInvalid() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    assign(ROWS);
    poll();
    instance.failures.put("describeTopics", new UnknownTopicOrPartitionException("Not known yet"));
    consumer.setPollException(new OffsetOutOfRangeException(Map.of(ROWS, STAMPED_END)));
    assertRejects(ROWS);
    assertEquals(1, CopyFolders.list(root.resolve("headgate-set-aside")).size());
    assertEquals(FORMER_ID.toString(), instance.copies.stamps.read(ROWS).topicId());
  }

  @Test
  void setsNothingAsideIfTheRetentionHasPassedTheCopy() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    instance.startOffset = STAMPED_END + 1;
    assign(ROWS);
    consumer.setPollException(new OffsetOutOfRangeException(Map.of(ROWS, STAMPED_END)));
    assertRejects(ROWS);
    assertEquals(List.of(), CopyFolders.list(root.resolve("headgate-set-aside")));
  }

  @Test
  void setsAsideTheRowsThatALiveStandbyHasOnlyInMemory() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    Files.delete(instance.fileOf("rows", 0));
    assign(ROWS);
    poll();
    RocksDB.loadLibrary();
    try (RocksDB db = RocksDB.open(instance.fileOf("rows", 0).getParent().toString());
        WriteOptions withoutLog = new WriteOptions().setDisableWAL(true)) {
      db.put(withoutLog, new byte[] {1}, new byte[] {7});
      openStore = Stores.persistentKeyValueStore("rows").get();
      for (var entry : Map.of("db", db, "open", true).entrySet()) {
        Field field = openStore.getClass().getDeclaredField(entry.getKey());
        field.setAccessible(true);
        field.set(openStore, entry.getValue());
      }
      instance.topicId = LATER_ID;
      consumer.setPollException(new OffsetOutOfRangeException(Map.of(ROWS, STAMPED_END)));
      assertRejects(ROWS);
    }
    try (RocksDB saved = RocksDB.open(instance.setAsideFileOf("rows").getParent().toString())) {
      assertEquals(7, saved.get(new byte[] {1})[0]);
    }
  }

  @Test
  void checksAStandbyAgainThatWasPausedForDays() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    instance.endOffset = STAMPED_END;
    assign(ROWS);
    poll();
    instance.endOffset = 110;
    laterByMs = OLD_MS;
    offer(ROWS, 105);
    assertRejects(ROWS);
  }

  @Test
  void checksAStandbyAgainThatWasPausedBeforeItsCheckEnded() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    instance.endOffset = 103;
    assign(ROWS);
    offer(ROWS, 100);
    poll();
    instance.endOffset = 110;
    laterByMs = OLD_MS;
    offer(ROWS, 101, 102, 105);
    assertRejects(ROWS);
  }

  @Test
  void keepsAQuietStandbyHoweverLongItRuns() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    instance.endOffset = STAMPED_END;
    assign(ROWS);
    poll();
    laterByMs = OLD_MS;
    poll();
    offer(ROWS, 105);
    assertEquals(List.of(105L), poll());
    assertEquals(2, instance.lookups);
  }

  @Test
  void waitsBeforeKafkaRepeatsTheLookupOfAMissingTopic() throws Exception {
    instance.writeStampedCopy("rows", 0, 0);
    instance.failures.put("describeTopics", new UnknownTopicOrPartitionException("Missing"));
    long startMs = System.currentTimeMillis();
    while (System.currentTimeMillis() - startMs < 500) {
      assertThrows(TimeoutException.class, this::awaitLookup);
    }
    assertEquals(1, instance.lookups);
  }
}
