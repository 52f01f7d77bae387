package io.headgate.streams.stores;

import static io.headgate.streams.stores.FakeInstance.TASK;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.internals.InternalProcessorContext;
import org.apache.kafka.streams.processor.internals.metrics.StreamsMetricsImpl;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowStore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class StoreFlusherTest {
  private static final Copy COPY = new Copy(TASK, "rows");
  private static final Bytes KEY = Bytes.wrap(new byte[] {1});
  private static final byte[] VALUE = {7};

  @TempDir private Path root;

  private final StoreFlusher flusher = new StoreFlusher();
  private StateStore store;

  @AfterEach
  void closeStore() {
    store.close();
  }

  @Test
  void writesTheRowsOfAnOpenStoreToTheDisk() throws Exception {
    openRows();
    assertEquals(0, tableFiles());
    flusher.flush(COPY, store);
    assertEquals(1, tableFiles());
  }

  @Test
  void leavesAClosedStoreAlone() throws Exception {
    openRows();
    List<Database> databases = new StoreLayers(store).databases();
    store.close();
    flusher.flush(COPY, store);
    assertFalse(databases.getFirst().isCompacting());
  }

  @Test
  void leavesAStoreWritableWhoseFolderWasDeleted() throws Exception {
    KeyValueStore<Bytes, byte[]> rows = openRows();
    Utils.delete(root.resolve("0_0").toFile());
    flusher.flush(COPY, store);
    rows.put(KEY, new byte[] {8});
    assertEquals(8, rows.get(KEY)[0]);
  }

  @Test
  void flushesEverySegment() throws Exception {
    openTwoSegments();
    List<Database> segments = new StoreLayers(store).databases();
    assertEquals(
        List.of("rows.0", "rows.1800000"), segments.stream().map(s -> s.monitor().name()).toList());
    flusher.flush(COPY, store);
    assertEquals(2, tableFiles());
  }

  @Test
  void flushesNoSegmentIfOneHasNoRoom() throws Exception {
    openTwoSegments();
    Utils.delete(root.resolve("0_0/rows/rows.1800000").toFile());
    flusher.flush(COPY, store);
    assertEquals(0, tableFiles());
  }

  @Test
  void findsTheColumnFamilyOfTheRowsInATimestampedStore() throws Exception {
    open(Stores.persistentTimestampedKeyValueStore("rows").get()).put(KEY, new byte[9]);
    new StoreLayers(store).databases().getFirst().flushRows();
    assertEquals(1, tableFiles());
  }

  @Test
  void flushesNoSegmentWhileKafkaBeginsACommit() throws Exception {
    openTwoSegments();
    CompletableFuture<Void> flush;
    synchronized (new StoreLayers(store).databases().getFirst().monitor()) {
      flush = CompletableFuture.runAsync(() -> flusher.flush(COPY, store));
      Thread.sleep(200);
      assertEquals(0, tableFiles());
    }
    flush.join();
    assertTrue(tableFiles() > 0);
  }

  private KeyValueStore<Bytes, byte[]> openRows() {
    KeyValueStore<Bytes, byte[]> rows = open(Stores.persistentKeyValueStore("rows").get());
    rows.put(KEY, VALUE);
    return rows;
  }

  private void openTwoSegments() {
    Duration hour = Duration.ofHours(1);
    WindowStore<Bytes, byte[]> windows =
        open(Stores.persistentWindowStore("rows", hour, hour, false).get());
    windows.put(KEY, VALUE, hour.toMillis() / 2);
    windows.put(KEY, VALUE, 0);
  }

  private <S extends StateStore> S open(S unopened) {
    StreamsMetricsImpl metrics = new StreamsMetricsImpl(new Metrics(), "client", Time.SYSTEM);
    Map<String, Object> config = Map.of(StreamsConfig.METRICS_RECORDING_LEVEL_CONFIG, "INFO");
    Object context =
        Proxy.newProxyInstance(
            getClass().getClassLoader(),
            new Class<?>[] {InternalProcessorContext.class},
            (_, method, _) ->
                switch (method.getName()) {
                  case "taskId" -> TASK;
                  case "stateDir" -> Files.createDirectories(root.resolve("0_0")).toFile();
                  case "metrics" -> metrics;
                  case "appConfigs" -> config;
                  case "recordMetadata" -> Optional.empty();
                  default -> null;
                });
    unopened.init((InternalProcessorContext<?, ?>) context, unopened);
    store = unopened;
    return unopened;
  }

  private long tableFiles() throws IOException {
    try (Stream<Path> files = Files.walk(root)) {
      return files.filter(file -> file.toString().endsWith(".sst")).count();
    }
  }
}
