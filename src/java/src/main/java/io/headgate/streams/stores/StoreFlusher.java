package io.headgate.streams.stores;

import io.headgate.streams.Headgate;
import java.io.IOException;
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
 * the offset in the newest one. That offset must never reach the disk before the rows that it
 * covers in the other segments. The flusher therefore holds the monitor of the newest segment,
 * without which Kafka cannot advance its offset, and flushes that segment last. A kill between two
 * segments can still leave them at different offsets, so a mark then makes the next start restore
 * the store.
 */
final class StoreFlusher {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);

  private final CopyFolders folders;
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

  StoreFlusher(CopyFolders folders) {
    this.folders = folders;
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
        synchronized (databases.getLast().monitor()) {
          flushUpTo(databases.getLast(), copy, store);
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

  private void flushUpTo(Database newest, Copy copy, StateStore store) throws IOException {
    // Kafka may have added a segment, or closed the store, before this thread got the monitor.
    List<Database> databases = new StoreLayers(store).databases();
    if (databases.isEmpty() || !databases.getLast().equals(newest)) {
      return;
    }
    for (Database database : databases) {
      // A flush can have to wait for a compaction, which follows a flush of RocksDB's own.
      if (database.isCompacting()) {
        return;
      }
      database.requireRoomToFlush();
    }
    boolean isSegmented = databases.size() > 1;
    if (isSegmented) {
      folders.mark(copy);
    }
    for (Database database : databases) {
      database.flush();
    }
    if (isSegmented) {
      folders.unmark(copy);
    }
    LOG.debug("Flushed the store \"{}\".", copy.storeName());
  }
}
