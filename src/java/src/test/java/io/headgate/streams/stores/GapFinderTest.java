package io.headgate.streams.stores;

import static io.headgate.streams.stores.Fixtures.DAY_MS;
import static io.headgate.streams.stores.Fixtures.changelog;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.TopicPartition;
import org.junit.jupiter.api.Test;

final class GapFinderTest {
  private static final TopicPartition PARTITION = new TopicPartition("log", 2);
  private static final long LATE_MS = 9 * DAY_MS;
  private static final CopyStamp STAMP = CopyStamp.first(changelog(0, "id", 100));

  private final GapFinder finder = continuing(changelog(LATE_MS, "id", 110));

  @Test
  void findsNothingInConsecutiveRecords() {
    assertEquals(GapFinder.NONE, finder.find(records(100, 101), 102, LATE_MS));
    assertEquals(GapFinder.NONE, finder.find(records(101, 102, 103), -1, LATE_MS));
    assertEquals(104, finder.next());
  }

  @Test
  void findsAnOldGapBetweenRecordsOrAfterThem() {
    assertEquals(101, finder.find(records(100, 102), -1, LATE_MS));
    assertEquals(100, continuing(changelog(LATE_MS, "id", 110)).find(records(), 110, LATE_MS));
  }

  @Test
  void passesAGapThatASampleCovers() {
    assertEquals(GapFinder.NONE, finder.find(records(105), 110, DAY_MS / 2));
    assertTrue(finder.isDone());
  }

  @Test
  void passesTheLastOffsetOfTheLogAndTheInputThatIsNotCommitted() {
    assertEquals(GapFinder.NONE, continuing(changelog(0, "id", 101)).find(records(), 101, LATE_MS));
    Changelog input =
        new Changelog(0, "id", 0, 900, 100, Map.of("cleanup.policy", "compact"), false);
    assertEquals(GapFinder.NONE, continuing(input).find(records(800), 801, LATE_MS));
  }

  /** The application stopped after offset 99 and its marker, and its input was compacted since. */
  @Test
  void passesAGapThatReachesTheCommittedOffsetOfAnInputWithFurtherRecords() {
    Changelog input =
        new Changelog(0, "id", 0, 900, 101, Map.of("cleanup.policy", "compact"), false);
    assertEquals(GapFinder.NONE, continuing(input).find(records(800), 801, LATE_MS));
    assertEquals(GapFinder.NONE, continuing(input).find(records(101), 102, LATE_MS));
    assertEquals(GapFinder.NONE, continuing(input).find(records(), 800, LATE_MS));
  }

  @Test
  void findsAnyOtherGapInAnInput() {
    Changelog lagging =
        new Changelog(0, "id", 0, 900, 500, Map.of("cleanup.policy", "compact"), false);
    assertEquals(101, continuing(lagging).find(records(100, 499, 800), 801, LATE_MS));
    Changelog read =
        new Changelog(0, "id", 0, 900, 900, Map.of("cleanup.policy", "compact"), false);
    assertEquals(100, continuing(read).find(records(), 900, LATE_MS));
  }

  @Test
  void passesMarkersAndAbortedRecordsThatAreStillInTheLog() {
    finder.fetched("id", 2, join(marker(100), batch(101, 2, 2), marker(103), batch(104, 1, 1)));
    assertEquals(GapFinder.NONE, finder.find(records(104), 105, LATE_MS));
  }

  @Test
  void findsARecordThatIsMissingFromABatchOrBetweenBatches() {
    finder.fetched("log", 2, join(marker(100), batch(101, 3, 2), marker(104)));
    assertEquals(102, finder.find(records(101, 103), 105, LATE_MS));
    GapFinder other = continuing(changelog(LATE_MS, "id", 110));
    other.fetched("log", 2, join(marker(100), marker(102)));
    assertEquals(101, other.find(records(), 103, LATE_MS));
  }

  @Test
  void ignoresOtherPartitionsAndAnIncompleteBatch() {
    finder.fetched("other", 2, marker(100));
    finder.fetched("log", 1, marker(100));
    finder.fetched("log", 2, marker(100).limit(69));
    assertEquals(100, finder.next());
  }

  @Test
  void neitherFailsNorLoopsOnDamagedBatches() {
    Random random = new Random(1);
    for (int round = 0; round < 20_000; round++) {
      ByteBuffer bytes = join(marker(100), batch(101, 2, 2));
      for (int edits = random.nextInt(6); edits > 0; edits--) {
        bytes.put(random.nextInt(bytes.limit()), (byte) random.nextInt());
      }
      GapFinder fresh = continuing(changelog(LATE_MS, "id", 110));
      fresh.fetched("log", 2, bytes.limit(random.nextInt(bytes.limit() + 1)));
      assertTrue(fresh.next() >= 100);
    }
  }

  private static GapFinder continuing(Changelog changelog) {
    return new GapFinder(PARTITION, STAMP, changelog, 100);
  }

  private static List<ConsumerRecord<String, String>> records(long... offsets) {
    return Arrays.stream(offsets)
        .mapToObj(offset -> new ConsumerRecord<>("log", 2, offset, "key", "value"))
        .toList();
  }

  private static ByteBuffer marker(long offset) {
    return batch(offset, 1, 1).putShort(21, (short) 0x30);
  }

  /** A batch that spans some offsets, and still has {@code count} records. */
  private static ByteBuffer batch(long base, int span, int count) {
    ByteBuffer batch = ByteBuffer.allocate(70).putLong(0, base).putInt(8, 58).put(16, (byte) 2);
    return batch.putInt(23, span - 1).putInt(57, count);
  }

  private static ByteBuffer join(ByteBuffer... batches) {
    ByteBuffer all = ByteBuffer.allocate(70 * batches.length);
    Arrays.stream(batches).forEach(all::put);
    return all.flip();
  }
}
