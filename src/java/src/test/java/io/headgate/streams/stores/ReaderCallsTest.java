package io.headgate.streams.stores;

import static io.headgate.streams.stores.FakeInstance.LATER_ID;
import static io.headgate.streams.stores.FakeInstance.ROWS;
import static io.headgate.streams.stores.FakeInstance.changelogOf;
import static io.headgate.streams.stores.FakeInstance.store;
import static io.headgate.streams.stores.SilentApplication.await;
import static io.headgate.streams.stores.SilentApplication.read;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListOffsetsOptions;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.processor.StandbyUpdateListener;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.processor.TaskId;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/**
 * Makes the calls of other Kafka releases on the guarded clients of a real changelog reader. The
 * thread has a standby of {@code ROWS} and an active task, both with a stamped copy.
 */
final class ReaderCallsTest {
  private static final TopicPartition ACTIVE = changelogOf("rows", 1);
  private static final TopicPartition UNREGISTERED = changelogOf("rows", 2);

  private final CompletableFuture<Void> outcome = new CompletableFuture<>();
  private FakeInstance instance;
  private ServerSocket silent;
  private KafkaStreams streams;
  private Admin admin;
  private Consumer<?, ?> consumer;

  @BeforeEach
  void create(@TempDir Path folder) throws Exception {
    Path root = Files.createDirectories(folder.resolve("app"));
    instance = new FakeInstance(root, false, store("rows"));
    for (int partition : List.of(0, 1)) {
      instance.writeStampedCopy("rows", partition, 0);
      Files.delete(instance.fileOf("rows", partition));
    }
    silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    streams = SilentApplication.create(instance, folder, "127.0.0.1:" + silent.getLocalPort());
    Object reader = read(SilentApplication.threadOf(streams), "changelogReader");
    admin = (Admin) read(reader, "adminClient");
    consumer = (Consumer<?, ?>) read(reader, "restoreConsumer");
  }

  @AfterEach
  void close() throws Exception {
    streams.close(Duration.ofSeconds(30));
    silent.close();
  }

  @Test
  void startsAnActiveTaskOnlyAfterItsLookup() throws Exception {
    failLookups();
    start(ACTIVE, () -> {});
    await(() -> instance.lookups >= 3);
    assertFalse(outcome.isDone());
    synchronized (instance) {
      instance.failures.clear();
    }
    outcome.get(30, TimeUnit.SECONDS);
  }

  /** Kafka 4.4.1 makes this call while an active task restores, and catches no error. */
  @Test
  void listsTheEndOfAStandbyWhileLookupsFail() throws Exception {
    assertListsEndWithoutLookup(ROWS, ROWS);
  }

  @Test
  void listsTheEndOfAnActiveTaskThatIsAlreadyRestoring() throws Exception {
    assertListsEndWithoutLookup(ACTIVE, ACTIVE);
  }

  @Test
  void listsTheEndOfAnUnregisteredPartition() throws Exception {
    instance.writeStampedCopy("rows", UNREGISTERED.partition(), 0);
    assertListsEndWithoutLookup(ROWS, UNREGISTERED);
  }

  @Test
  void assignsAnUnregisteredPartition() throws Exception {
    callAtStartOf(
        ROWS,
        () -> {
          consumer.assign(List.of(ROWS, UNREGISTERED));
          assertEquals(Set.of(ROWS, UNREGISTERED), consumer.assignment());
          consumer.assign(List.of(ROWS));
        });
  }

  @Test
  void seeksWithALeaderEpoch() throws Exception {
    callAtStartOf(
        ROWS,
        () -> {
          consumer.seek(ROWS, new OffsetAndMetadata(7));
          assertEquals(7, consumer.position(ROWS));
        });
  }

  @Test
  void rejectsACopyInThePollOfItsRestorationButNotInThatOfAProbe() throws Exception {
    instance.topicId = LATER_ID;
    callAtStartOf(
        ROWS,
        () -> {
          consumer.resume(List.of(ROWS));
          consumer.endOffsets(List.of());
          consumer.seek(ROWS, 109);
          assertEquals(0, consumer.poll(Duration.ZERO).count());
          consumer.seek(ROWS, 0);
          consumer.position(ROWS);
          assertThrows(OffsetOutOfRangeException.class, () -> consumer.poll(Duration.ZERO));
          consumer.endOffsets(List.of());
          assertThrows(OffsetOutOfRangeException.class, () -> consumer.poll(Duration.ZERO));
        });
  }

  private void assertListsEndWithoutLookup(TopicPartition started, TopicPartition listed)
      throws Exception {
    callAtStartOf(
        started,
        () -> {
          failLookups();
          var result =
              admin.listOffsets(Map.of(listed, OffsetSpec.latest()), new ListOffsetsOptions());
          assertEquals(instance.endOffset, result.partitionResult(listed).get().offset());
        });
  }

  private void failLookups() {
    synchronized (instance) {
      instance.failures.put("describeTopics", new TimeoutException("No answer"));
    }
  }

  private void callAtStartOf(TopicPartition changelog, Executable calls) throws Exception {
    start(changelog, calls);
    outcome.get(30, TimeUnit.SECONDS);
  }

  private void start(TopicPartition changelog, Executable calls) throws Exception {
    Listener listener = new Listener(changelog, calls, outcome);
    streams.setGlobalStateRestoreListener(listener);
    streams.setStandbyUpdateListener(listener);
    streams.start();
    List<Integer> active = changelog.equals(ACTIVE) ? List.of(ACTIVE.partition()) : List.of();
    SilentApplication.assign(SilentApplication.awaitMember(streams), 1, active);
  }

  /** Makes the calls once, on the reader's thread, when it has positioned a changelog. */
  private record Listener(
      TopicPartition changelog, Executable calls, CompletableFuture<Void> outcome)
      implements StateRestoreListener, StandbyUpdateListener {
    @Override
    public void onUpdateStart(TopicPartition partition, String store, long offset) {
      try {
        if (partition.equals(changelog) && !outcome.isDone()) {
          calls.execute();
          outcome.complete(null);
        }
      } catch (Throwable e) {
        outcome.completeExceptionally(e);
      }
    }

    @Override
    public void onRestoreStart(TopicPartition partition, String store, long offset, long end) {
      onUpdateStart(partition, store, offset);
    }

    @Override
    public void onBatchRestored(TopicPartition partition, String store, long offset, long count) {}

    @Override
    public void onRestoreEnd(TopicPartition partition, String store, long count) {}

    @Override
    public void onBatchLoaded(
        TopicPartition partition, String store, TaskId task, long offset, long count, long end) {}

    @Override
    public void onUpdateSuspended(
        TopicPartition partition, String store, long offset, long end, SuspendReason reason) {}
  }
}
