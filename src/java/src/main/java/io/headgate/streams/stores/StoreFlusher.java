package io.headgate.streams.stores;

import io.headgate.streams.Headgate;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.streams.processor.StateStore;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Flushes open stores, one at a time and in the background, so that a kill leaves a recent copy.
 *
 * <p>RocksDB has no write-ahead log here, and flushes only a full memtable. Suppose that a small
 * store was opened on Monday, and that its instance is killed on Friday. The copy is then Monday's.
 * Compaction has removed records that it has yet to read, so it would be discarded with its task.
 *
 * <p>A window or session store has a database for each segment, and Kafka continues the store from
 * the offset in one of them. An offset must therefore never reach the disk before the rows that it
 * covers in all segments. The flusher writes the rows of every segment first, and then the offsets.
 * Meanwhile it holds the monitor of the oldest segment, with which each of Kafka's commits begins.
 */
final class StoreFlusher {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);

  private final Set<Copy> queued = ConcurrentHashMap.newKeySet();

  /** Its thread ends when it is idle, so it needs no shutdown. */
  private final Executor executor =
      new ThreadPoolExecutor(
          0,
          1,
          1,
          TimeUnit.SECONDS,
          new LinkedBlockingQueue<>(),
          Thread.ofPlatform().daemon().name("headgate-store-flusher").factory());

  /** Whether a flush saves a store's offset. Kafka 4.2 keeps that in a checkpoint file instead. */
  static boolean savesOffsets() {
    return Arrays.stream(StateStore.class.getMethods())
        .anyMatch(method -> method.getName().equals("committedOffset"));
  }

  /** Queues the flush of a store, unless it is queued already. */
  void request(Copy copy, StateStore store) {
    if (queued.add(copy)) {
      executor.execute(() -> {
        queued.remove(copy);
        flush(copy, store);
      });
    }
  }

  /** Does nothing if the store has been closed. A failure is only logged. */
  void flush(Copy copy, StateStore store) {
    try {
      List<Database> databases = new StoreLayers(store).databases();
      if (!databases.isEmpty()) {
        synchronized (databases.getFirst().monitor()) {
          flushFrom(databases.getFirst(), copy, store);
        }
      }
    } catch (IOException | RuntimeException e) {
      LOG.warn(
          "Cannot flush the store \"{}\" ({}). The library tries again later. Until then, a kill"
              + " can cost a restoration of the store.",
          copy.storeName(),
          e.toString());
    }
  }

  private static void flushFrom(Database oldest, Copy copy, StateStore store) throws IOException {
    // Kafka may have changed the segments, or closed the store, before this thread got the monitor.
    List<Database> databases = new StoreLayers(store).databases();
    if (databases.isEmpty() || !databases.getFirst().equals(oldest)) {
      return;
    }
    long bytes = 0;
    for (Database database : databases) {
      // A flush can have to wait for a compaction, which follows a flush of RocksDB's own.
      if (database.isCompacting()) {
        return;
      }
      bytes += database.unflushedBytes();
    }
    for (Database database : databases) {
      database.requireRoom(bytes);
    }
    for (Database database : databases) {
      database.flushRows();
    }
    for (Database database : databases) {
      database.flush();
    }
    LOG.debug("Flushed the store \"{}\".", copy.storeName());
  }
}
