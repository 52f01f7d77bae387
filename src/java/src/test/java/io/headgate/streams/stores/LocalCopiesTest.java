package io.headgate.streams.stores;

import static io.headgate.streams.stores.FakeInstance.LATER_ID;
import static io.headgate.streams.stores.FakeInstance.ROWS;
import static io.headgate.streams.stores.FakeInstance.TASK;
import static io.headgate.streams.stores.FakeInstance.store;
import static io.headgate.streams.stores.Fixtures.DAY_MS;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.state.KeyValueBytesStoreSupplier;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.StoreBuilder;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.internals.InMemoryKeyValueStore;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LocalCopiesTest {
  @TempDir Path root;
  private FakeInstance instance;

  /** Gives the task an old copy of each store. */
  private void open(boolean isExactlyOnce, StoreBuilder<?>... stores) throws Exception {
    instance = new FakeInstance(root, isExactlyOnce, stores);
    for (StoreBuilder<?> store : stores) {
      instance.writeCopy(store.name(), 0);
    }
    instance.writeStampedCopy("rows", 0, 2 * DAY_MS);
  }

  private Map<TopicPartition, Changelog> lookUp() {
    Set<TopicPartition> partitions = instance.copies.survey.changelogsOf(TASK);
    return instance.copies.lookUp.apply(partitions).results(partitions).join();
  }

  private boolean rejectIfRecreated() {
    return instance.copies.rejectIfRecreated(lookUp(), () -> {});
  }

  private List<String> storesLeftAfterGap() {
    instance.copies.rejectGap(ROWS, 100, lookUp());
    return storesLeft();
  }

  private List<String> storesLeft() {
    instance.copies.maintain();
    return Stream.of("rows", "other")
        .filter(name -> Files.exists(instance.fileOf(name, 0)))
        .toList();
  }

  @Test
  void discardsEveryLoggedStoreOfTheTask() throws Exception {
    open(false, store("rows"), store("other"));
    assertEquals(List.of(), storesLeftAfterGap());
    assertNull(instance.copies.stamps.read(ROWS));
  }

  @Test
  void sparesAnUnloggedStoreUnderAtLeastOnce() throws Exception {
    open(false, store("rows"), store("other").withLoggingDisabled());
    assertEquals(List.of("other"), storesLeftAfterGap());
  }

  @Test
  void keepsTheTaskUnderExactlyOnceUntilItsUnloggedStoreIsMovable() throws Exception {
    open(true, store("rows"), store("other").withLoggingDisabled());
    assertEquals(List.of("rows", "other"), storesLeftAfterGap());
    instance.movable.add("other");
    assertEquals(List.of("other"), storesLeftAfterGap());
  }

  @Test
  void keepsATaskWithACustomStoreEvenIfThatIsMovable() throws Exception {
    open(false, store("rows"), customStore("other"));
    instance.movable.add("other");
    assertEquals(List.of("rows", "other"), storesLeftAfterGap());
  }

  @Test
  void keepsATableWhoseTopicDeletesRecords() throws Exception {
    open(false, store("rows"));
    instance.policy = "compact,delete";
    assertEquals(List.of("rows"), storesLeftAfterGap());
  }

  @Test
  void keepsATableWhoseTopicHasDeletedRecordsBefore() throws Exception {
    open(false, store("rows"));
    instance.startOffset = 1;
    assertEquals(List.of("rows"), storesLeftAfterGap());
  }

  @Test
  void letsTheStartOfTheLogDecideIfThePolicyIsNeitherReadableNorDeclared() throws Exception {
    open(false, store("rows"));
    instance.failures.put("describeConfigs", new TopicAuthorizationException("Denied"));
    instance.startOffset = 1;
    assertEquals(List.of("rows"), storesLeftAfterGap());
    instance.startOffset = 0;
    assertEquals(List.of(), storesLeftAfterGap());
  }

  @Test
  void discardsASessionStoreAlthoughItsTopicDeletesRecords() throws Exception {
    var sessions = Stores.persistentSessionStore("rows", Duration.ofDays(1));
    open(false, Stores.sessionStoreBuilder(sessions, Serdes.String(), Serdes.String()));
    instance.policy = "compact,delete";
    instance.startOffset = 50;
    assertEquals(List.of(), storesLeftAfterGap());
  }

  @Test
  void takesOnlyAnotherKnownTopicIdForAChange() throws Exception {
    open(false, store("rows"));
    assertFalse(rejectIfRecreated());
    instance.topicId = Uuid.ZERO_UUID;
    assertFalse(rejectIfRecreated());
    instance.topicId = LATER_ID;
    assertTrue(rejectIfRecreated());
  }

  @Test
  void setsAllStoresAsideIfOneTopicWasCreatedAgain() throws Exception {
    open(false, store("rows"), store("other"));
    instance.topicId = LATER_ID;
    assertTrue(rejectIfRecreated());
    assertEquals(List.of(), storesLeft());
    assertEquals("rows", Files.readString(instance.setAsideFileOf("rows")));
    assertEquals("rows", Files.readString(instance.setAsideFileOf("other")));
  }

  @Test
  void setsACopyAsideThatIsKeptAndThenTrustsIt() throws Exception {
    open(true, store("rows"), store("other").withLoggingDisabled());
    instance.topicId = LATER_ID;
    assertTrue(rejectIfRecreated());
    assertEquals(List.of("rows", "other"), storesLeft());
    assertEquals("rows", Files.readString(instance.setAsideFileOf("other")));
    assertFalse(rejectIfRecreated());
  }

  @Test
  void setsNoStampAside() throws Exception {
    open(false, store("rows"));
    instance.topicId = LATER_ID;
    assertTrue(rejectIfRecreated());
    Path saved = instance.setAsideFileOf("rows").getParent().getParent().getParent();
    assertEquals(List.of(saved.resolve("rocksdb")), CopyFolders.list(saved));
  }

  @Test
  void keepsACopyThatCannotBeSetAside() throws Exception {
    open(false, store("rows"));
    Files.createFile(root.resolve("headgate-set-aside"));
    instance.topicId = LATER_ID;
    assertTrue(rejectIfRecreated());
    assertEquals(List.of("rows"), storesLeft());
  }

  @Test
  void deletesNothingUntilKafkaHasClosedTheTask() throws Exception {
    open(false, store("rows"));
    instance.owners.put(TASK, Thread.currentThread());
    assertEquals(List.of("rows"), storesLeftAfterGap());
    assertTrue(instance.copies.folders.isCondemned(TASK));
    instance.owners.clear();
    assertEquals(List.of(), storesLeft());
    assertFalse(instance.copies.folders.isCondemned(TASK));
  }

  @Test
  void finishesTheDeletionOfAnEarlierRunBeforeAnyPoll() throws Exception {
    open(false, store("rows"));
    instance.copies.rejectGap(ROWS, 100, lookUp());
    new FakeInstance(root, false, store("rows"));
    assertFalse(Files.exists(instance.fileOf("rows", 0)));
  }

  private static StoreBuilder<?> customStore(String name) {
    KeyValueBytesStoreSupplier supplier =
        new KeyValueBytesStoreSupplier() {
          @Override
          public String name() {
            return name;
          }

          @Override
          public KeyValueStore<Bytes, byte[]> get() {
            return new InMemoryKeyValueStore(name) {
              @Override
              public boolean persistent() {
                return true;
              }
            };
          }

          @Override
          public String metricsScope() {
            return "custom";
          }
        };
    return Stores.keyValueStoreBuilder(supplier, Serdes.String(), Serdes.String());
  }
}
