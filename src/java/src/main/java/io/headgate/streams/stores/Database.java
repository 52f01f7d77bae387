package io.headgate.streams.stores;

import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.apache.kafka.streams.processor.StateStore;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.FlushOptions;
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
  static final byte[] OFFSETS_FAMILY = "offsets".getBytes(StandardCharsets.UTF_8);

  private static final long ROOM_MARGIN_BYTES = 16 << 20;

  private interface Query {
    long run(RocksDB database) throws RocksDBException, IOException;
  }

  /** Writes the rows that RocksDB has only in memory, which Kafka leaves until the store closes. */
  void flush() throws IOException {
    // Unlike flush(), this call covers every column family.
    query(database -> database.getLiveFiles(true).files.size());
  }

  /** Writes the rows, but not the column family in which Kafka keeps the offsets. */
  void flushRows() throws IOException {
    query(database -> {
      List<ColumnFamilyHandle> families = new ArrayList<>();
      for (Object value : StoreLayers.accessorFields(monitor)) {
        if (value instanceof ColumnFamilyHandle family
            && !Arrays.equals(family.getName(), OFFSETS_FAMILY)) {
          families.add(family);
        }
      }
      try (FlushOptions options = new FlushOptions()) {
        database.flush(options, families.stream().distinct().toList());
      }
      return families.size();
    });
  }

  long unflushedBytes() throws IOException {
    return query(database -> database.getAggregatedLongProperty("rocksdb.size-all-mem-tables"));
  }

  boolean isCompacting() throws IOException {
    return query(database -> database.getLongProperty("rocksdb.num-running-compactions")) > 0;
  }

  /**
   * Throws if the folder is full, read-only or deleted. After a failed flush, RocksDB rejects every
   * write, which would stop a thread that could have continued in memory.
   */
  void requireRoom(long bytes) throws IOException {
    query(database -> {
      File folder = new File(database.getName());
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
