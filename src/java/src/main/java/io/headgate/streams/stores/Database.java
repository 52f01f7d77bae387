package io.headgate.streams.stores;

import java.io.File;
import java.io.IOException;
import org.apache.kafka.streams.processor.StateStore;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/**
 * The RocksDB database of a store or a segment, which any thread may use. Each method does nothing
 * once Kafka has closed the database.
 *
 * <p>An application without RocksDB stores may lack that library, and never loads this class.
 *
 * @param monitor the layer that owns the database. Kafka holds its monitor to commit or to close.
 * @param handle the database, which is a {@link RocksDB}
 */
record Database(StateStore monitor, Object handle) {
  private static final long ROOM_MARGIN_BYTES = 16 << 20;

  private interface Query {
    long run(RocksDB database) throws RocksDBException, IOException;
  }

  /** Writes the rows that RocksDB has only in memory, which Kafka leaves until the store closes. */
  void flush() throws IOException {
    // Unlike flush(), this call covers every column family.
    query(database -> database.getLiveFiles(true).files.size());
  }

  boolean isCompacting() throws IOException {
    return query(database -> database.getLongProperty("rocksdb.num-running-compactions")) > 0;
  }

  /**
   * Throws if the folder is full, read-only or deleted. After a failed flush, RocksDB rejects every
   * write, which would stop a thread that could have continued in memory.
   */
  void requireRoomToFlush() throws IOException {
    query(database -> {
      File folder = new File(database.getName());
      long bytes = database.getAggregatedLongProperty("rocksdb.size-all-mem-tables");
      if (!folder.canWrite() || folder.getUsableSpace() < bytes + ROOM_MARGIN_BYTES) {
        throw new IOException(folder + " is missing, read-only or nearly full");
      }
      return bytes;
    });
  }

  private long query(Query query) throws IOException {
    RocksDB database = (RocksDB) handle;
    synchronized (monitor) {
      try {
        // A call to a closed database would crash the JVM.
        return monitor.isOpen() && database.isOwningHandle() ? query.run(database) : 0;
      } catch (RocksDBException e) {
        throw new IOException(e.getMessage(), e);
      }
    }
  }
}
