package io.headgate.streams.stores;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.internals.OffsetCheckpoint;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class CopyFoldersTest {
  private static final TaskId TASK = new TaskId(0, 1);

  private static final Set<String> LOGGED =
      Set.of(
          "0_1/.checkpoint",
          "0_1/.headgate/app-a-changelog-1",
          "0_1/rocksdb/a/CURRENT",
          "0_1/a.position",
          "0_1/rocksdb/a.b.c/CURRENT",
          "0_1/windows/windows.0/CURRENT");

  /** The stores without a changelog, stores that the topology does not name, and another task. */
  private static final Set<String> OTHERS =
      Set.of(
          "0_1/rocksdb/a.b/CURRENT",
          "0_1/a.b.position",
          "0_1/rocksdb/versions.latestValues/CURRENT",
          "0_1/rocksdb/versions.segments/CURRENT",
          "0_1/rocksdb/former/CURRENT",
          "0_1/rocksdb/a.inner/CURRENT",
          "0_1/.headgate/app-former-changelog-1",
          "0_2/rocksdb/a/CURRENT");

  private static final class Idle implements Processor<Object, Object, Void, Void> {
    @Override
    public void process(Record<Object, Object> record) {}
  }

  @TempDir private Path root;

  private final Map<TaskId, Thread> owners = new HashMap<>();
  private StoreSurvey survey;

  @BeforeEach
  void createFiles() throws Exception {
    Topology topology = new Topology().addSource("in", "in").addProcessor("p", Idle::new, "in");
    for (String name : new String[] {"a", "a.b", "a.b.c"}) {
      var store = Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore(name), null, null);
      topology.addStateStore(name.equals("a.b") ? store.withLoggingDisabled() : store, "p");
    }
    Duration hour = Duration.ofHours(1);
    var windows = Stores.persistentWindowStore("windows", hour, hour, false);
    topology.addStateStore(Stores.windowStoreBuilder(windows, null, null), "p");
    var versions = Stores.persistentVersionedKeyValueStore("versions", hour);
    topology.addStateStore(
        Stores.versionedKeyValueStoreBuilder(versions, null, null).withLoggingDisabled(), "p");
    survey = Fixtures.survey(topology);
    for (String name : union(LOGGED, OTHERS)) {
      Files.createDirectories(root.resolve(name).getParent());
      Files.createFile(root.resolve(name));
    }
  }

  @Test
  void deletesOnlyTheLoggedStoresOfTheTask() throws IOException {
    CopyFolders folders = start();
    folders.condemn(Copy.whole(TASK));
    folders.sweep();
    assertEquals(union(OTHERS, Set.of()), files());
    assertFalse(folders.isCondemned(TASK));
  }

  @Test
  void waitsUntilKafkaHasClosedTheTask() throws IOException {
    owners.put(TASK, Thread.currentThread());
    CopyFolders folders = start();
    folders.condemn(Copy.whole(TASK));
    folders.sweep();
    assertTrue(files().containsAll(LOGGED));
    assertTrue(folders.isCondemned(TASK));
  }

  @Test
  void finishesTheDeletionOfAKilledRun() throws IOException {
    start().condemn(Copy.whole(TASK));
    Files.delete(root.resolve("0_1/.headgate/app-a-changelog-1"));
    start().sweep();
    assertEquals(union(OTHERS, Set.of()), files());
  }

  @Test
  void deletesOneMarkedStoreAndOnlyItsOffset() throws IOException {
    TopicPartition other = new TopicPartition("app-a.b.c-changelog", 1);
    OffsetCheckpoint checkpoint = new OffsetCheckpoint(root.resolve("0_1/.checkpoint").toFile());
    checkpoint.write(Map.of(new TopicPartition("app-a-changelog", 1), 5L, other, 7L));
    Set<String> expected = files();
    expected.removeAll(
        Set.of("0_1/.headgate/app-a-changelog-1", "0_1/rocksdb/a/CURRENT", "0_1/a.position"));
    start().condemn(new Copy(TASK, "a"));
    start().sweep();
    assertEquals(expected, files());
    assertEquals(Map.of(other, 7L), checkpoint.read());
  }

  @Test
  void deletesNothingWithoutAMark() throws IOException {
    Files.createFile(root.resolve("headgate-discard-notes"));
    start().sweep();
    assertTrue(files().containsAll(union(LOGGED, OTHERS)));
  }

  private CopyFolders start() {
    return new CopyFolders(root, survey, new StampFiles(root, survey), new Object(), owners);
  }

  private Set<String> files() throws IOException {
    try (Stream<Path> all = Files.walk(root)) {
      return all.filter(Files::isRegularFile)
          .map(file -> root.relativize(file).toString())
          .collect(Collectors.toCollection(TreeSet::new));
    }
  }

  private static Set<String> union(Set<String> first, Set<String> second) {
    Set<String> all = new TreeSet<>(first);
    all.addAll(second);
    return all;
  }
}
