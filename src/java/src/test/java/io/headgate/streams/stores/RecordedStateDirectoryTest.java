package io.headgate.streams.stores;

import static io.headgate.streams.stores.FakeInstance.FORMER_ID;
import static io.headgate.streams.stores.FakeInstance.LATER_ID;
import static io.headgate.streams.stores.FakeInstance.changelogOf;
import static io.headgate.streams.stores.FakeInstance.store;
import static io.headgate.streams.stores.Fixtures.DAY_MS;
import static io.headgate.streams.stores.Fixtures.HOUR_MS;
import static io.headgate.streams.stores.Fixtures.changelog;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.apache.kafka.streams.processor.TaskId;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Starts on a state directory that the library of release 0.10.0 has written. Each of three tasks
 * has a stamp with samples six hours apart, at the end offsets 100 and 200. Task 0_0 was set aside,
 * and the process ended before it had discarded that task and the global stores.
 */
final class RecordedStateDirectoryTest {
  private static final Path RECORDED =
      Path.of("../../test/compatibility/fixtures/0f3159fb/state-directory");
  private static final long STAMPED_AT_MS = 1_700_000_000_000L;

  @TempDir private Path root;

  @BeforeEach
  void copyRecordedFiles() throws IOException {
    for (String file : filesIn(RECORDED)) {
      Files.createDirectories(root.resolve(file).getParent());
      Files.copy(RECORDED.resolve(file), root.resolve(file));
    }
  }

  @Test
  void readsTheTopicIdOfEachStamp() throws Exception {
    StampFiles stamps = start().copies.stamps;
    assertEquals(Set.of(changelogOf("rows", 1)), stamps.list(Copy.whole(new TaskId(0, 1))));
    assertEquals(FORMER_ID.toString(), stamps.read(changelogOf("rows", 1)).topicId());
    Changelog recreated = changelog(STAMPED_AT_MS, LATER_ID.toString(), 300);
    assertTrue(stamps.read(changelogOf("rows", 1)).isOfAnotherTopic(recreated.topicId));
    assertFalse(stamps.read(changelogOf("rows", 2)).isOfAnotherTopic(recreated.topicId));
  }

  @Test
  void readsEverySampleOfAStamp() throws Exception {
    StampFiles stamps = start().copies.stamps;
    for (int partition : List.of(1, 2)) {
      CopyStamp stamp = stamps.read(changelogOf("rows", partition));
      // A sample lasts for seven eighths of the retention of a day.
      assertEquals(0, firstCoveredOffset(stamp, 21 * HOUR_MS - 1));
      assertEquals(199, firstCoveredOffset(stamp, 21 * HOUR_MS));
      assertEquals(199, firstCoveredOffset(stamp, 27 * HOUR_MS - 1));
      assertEquals(299, firstCoveredOffset(stamp, 27 * HOUR_MS));
    }
  }

  @Test
  void finishesTheDeletionsThatAreMarked() throws Exception {
    start();
    assertEquals(
        Set.of(
            "0_1/.headgate/app-rows-changelog-1",
            "0_1/rocksdb/rows/000001.sst",
            "0_2/.headgate/app-rows-changelog-2",
            "0_2/rocksdb/rows/000001.sst",
            "headgate-set-aside/0_0-" + FORMER_ID + "/rocksdb/rows/000001.sst"),
        filesIn(root));
  }

  @Test
  void replacesNoCopyThatIsSetAside() throws Exception {
    FakeInstance instance = start();
    instance.writeCopy("rows", 0);
    Files.writeString(instance.fileOf("rows", 0), "later rows");
    Path saved = new SetAsideCopies(root).save(root.resolve("0_0"), FORMER_ID.toString());
    assertEquals("rows", Files.readString(saved.resolve("rocksdb/rows/000001.sst")));
  }

  /** Git keeps no modification times, so the seven days begin when the files are copied. */
  @Test
  void deletesACopySevenDaysAfterItWasSetAside() throws Exception {
    FakeInstance instance = start();
    instance.copies.maintain();
    assertEquals("rows", Files.readString(instance.setAsideFileOf("rows")));
    new SetAsideCopies(root).deleteExpired(System.currentTimeMillis() + 7 * DAY_MS + 60_000);
    assertFalse(Files.exists(root.resolve("headgate-set-aside")));
  }

  private FakeInstance start() throws Exception {
    return new FakeInstance(root, false, store("rows"));
  }

  /** The changelog ends at offset 300, and its last offset always counts as covered. */
  private static long firstCoveredOffset(CopyStamp stamp, long ageMs) {
    long nowMs = STAMPED_AT_MS + ageMs;
    Changelog changelog = changelog(nowMs, FORMER_ID.toString(), 300);
    return LongStream.range(0, 300)
        .filter(offset -> stamp.covers(offset, changelog, nowMs))
        .findFirst()
        .orElseThrow();
  }

  private static Set<String> filesIn(Path folder) throws IOException {
    try (Stream<Path> all = Files.walk(folder)) {
      return all.filter(Files::isRegularFile)
          .map(file -> folder.relativize(file).toString())
          .collect(Collectors.toSet());
    }
  }
}
