package io.headgate.streams.stores;

import static io.headgate.streams.stores.Fixtures.DAY_MS;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Set;
import org.apache.kafka.common.utils.Utils;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.FlushOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.WriteOptions;

final class SetAsideCopiesTest {
  private static final byte[] KEY = {1};

  @TempDir private Path root;

  @Test
  void savesAnOpenStoreThatKafkaThenChangesAndWipes() throws Exception {
    Path store = Files.createDirectories(root.resolve("0_0/rocksdb/counts"));
    Path saved;
    RocksDB.loadLibrary();
    try (RocksDB db = RocksDB.open(store.toString());
        WriteOptions withoutLog = new WriteOptions().setDisableWAL(true);
        FlushOptions flush = new FlushOptions()) {
      db.put(withoutLog, KEY, new byte[] {7});
      db.flush(flush);
      saved = new SetAsideCopies(root).save(root.resolve("0_0"), "id");
      db.delete(withoutLog, KEY);
      db.compactRange();
    }
    Utils.delete(root.resolve("0_0").toFile());
    try (RocksDB db = RocksDB.open(saved.resolve("rocksdb/counts").toString())) {
      assertArrayEquals(new byte[] {7}, db.get(KEY));
    }
  }

  @Test
  void replacesNoCopyWithALaterOne() throws Exception {
    SetAsideCopies copies = new SetAsideCopies(root);
    Path first = copies.save(task("first"), "id1");
    copies.save(task("again"), "id1");
    Path second = copies.save(task("second"), "id2");
    assertEquals("first", Files.readString(first.resolve("rows")));
    assertEquals("second", Files.readString(second.resolve("rows")));
  }

  @Test
  void keepsOnlyTheFirstAndTheLatestCopyOfEachDirectory() throws Exception {
    SetAsideCopies copies = new SetAsideCopies(root);
    Path other = copies.save(Files.createDirectories(root.resolve("0_01")), "id");
    Path unfinished = Files.createDirectory(other.resolveSibling("0_0-killed.partial"));
    Files.setLastModifiedTime(unfinished, FileTime.fromMillis(1));
    Path first = Files.setLastModifiedTime(copies.save(task("first"), "z"), FileTime.fromMillis(2));
    copies.save(task("second"), "a");
    copies.save(task("third"), "y");
    Path latest = copies.save(task("latest"), "b");
    assertEquals(Set.of(other, first, latest), Set.copyOf(CopyFolders.list(first.getParent())));
    assertEquals("first", Files.readString(first.resolve("rows")));
  }

  @Test
  void countsTheSevenDaysFromTheSaveAndLeavesNoFolder() throws Exception {
    SetAsideCopies copies = new SetAsideCopies(root);
    Path saved = copies.save(Files.setLastModifiedTime(task("old"), FileTime.fromMillis(0)), "id");
    copies.deleteExpired(System.currentTimeMillis() + 7 * DAY_MS - 60_000);
    assertTrue(Files.exists(saved.resolve("rows")));
    copies.deleteExpired(System.currentTimeMillis() + 7 * DAY_MS + 60_000);
    assertFalse(Files.exists(saved.getParent()));
  }

  private Path task(String rows) throws Exception {
    Path directory = Files.createDirectories(root.resolve("0_0"));
    Files.writeString(directory.resolve("rows"), rows);
    return directory;
  }
}
