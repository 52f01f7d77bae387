package io.headgate.streams.stores;

import io.headgate.streams.Headgate;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.streams.state.internals.OffsetCheckpoint;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.DBOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads the offsets from which Kafka will continue the closed global stores. Kafka 4.2 keeps them
 * in a checkpoint file, and later releases in a column family of each RocksDB store.
 */
final class GlobalOffsets {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);

  private GlobalOffsets() {}

  /** Leaves out each partition whose offset cannot be read. One without an offset starts at 0. */
  static Map<TopicPartition, Long> read(
      Path root, StoreSurvey survey, Set<TopicPartition> partitions) {
    Path directory = CopyFolders.directoryOf(root, StoreSurvey.GLOBAL);
    Map<TopicPartition, Long> offsets = new HashMap<>();
    for (TopicPartition partition : partitions) {
      Store store = survey.storeOf(partition.topic());
      try {
        offsets.put(partition, Math.max(offsetOf(directory, store, partition), 0));
      } catch (IOException | IllegalArgumentException e) {
        LOG.warn(
            "The global store \"{}\" is used without a check for stale rows of {}, because its"
                + " offset cannot be read: {}",
            store.name,
            partition,
            e.toString());
      }
    }
    return offsets;
  }

  private static long offsetOf(Path directory, Store store, TopicPartition partition)
      throws IOException {
    // From release 4.3 on, a store that does not keep its offsets has a checkpoint of its own.
    for (String name : List.of(".checkpoint", ".checkpoint_" + store.name)) {
      Long offset = new OffsetCheckpoint(directory.resolve(name).toFile()).read().get(partition);
      if (offset != null) {
        return offset;
      }
    }
    Path database = directory.resolve("rocksdb").resolve(store.name);
    if (store.isCustom || !Files.isDirectory(database)) {
      throw new IOException("it is no key-value store of Kafka's");
    }
    return OffsetsColumnFamily.read(database, partition);
  }

  /** A class of its own, because an application without RocksDB stores may lack that library. */
  private static final class OffsetsColumnFamily {
    static long read(Path database, TopicPartition partition) throws IOException {
      RocksDB.loadLibrary();
      List<ColumnFamilyHandle> handles = new ArrayList<>();
      try (DBOptions options = new DBOptions();
          ColumnFamilyOptions family = new ColumnFamilyOptions();
          RocksDB db =
              RocksDB.openReadOnly(
                  options,
                  database.toString(),
                  List.of(
                      new ColumnFamilyDescriptor(RocksDB.DEFAULT_COLUMN_FAMILY, family),
                      new ColumnFamilyDescriptor(Database.OFFSETS_FAMILY, family)),
                  handles)) {
        byte[] value =
            db.get(handles.get(1), partition.toString().getBytes(StandardCharsets.UTF_8));
        return value == null ? 0 : ByteBuffer.wrap(value).getLong();
      } catch (RocksDBException e) {
        if (String.valueOf(e.getMessage()).startsWith("Column family not found")) {
          // Kafka 4.2 was killed before its first checkpoint.
          return 0;
        }
        throw new IOException(e.getMessage(), e);
      }
    }
  }
}
