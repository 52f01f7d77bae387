package io.headgate.streams.stores;

import static io.headgate.streams.stores.Fixtures.DAY_MS;
import static io.headgate.streams.stores.Fixtures.HOUR_MS;
import static io.headgate.streams.stores.Fixtures.changelog;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;

final class CopyStampTest {
  private static final Changelog LONG_LOG = changelog(0, "id", 1_000_000);

  private final CopyStamp stamp = CopyStamp.first(changelog(0, "id", 500));

  @Test
  void coversTheWholeLogForSevenEighthsOfTheRetention() {
    assertTrue(stamp.covers(0, LONG_LOG, 21 * HOUR_MS - 1));
    assertFalse(stamp.covers(0, LONG_LOG, 21 * HOUR_MS));
  }

  @Test
  void coversOnlyWhatFollowsTheLastOffsetOfAYoungSample() {
    stamp.add(changelog(2 * DAY_MS, "id", 800));
    assertTrue(stamp.covers(799, LONG_LOG, 2 * DAY_MS));
    assertFalse(stamp.covers(798, LONG_LOG, 2 * DAY_MS));
  }

  @Test
  void usesTheShorterOfTheFormerAndTheCurrentRetention() {
    assertFalse(stamp.covers(0, withConfigs("compact", HOUR_MS), HOUR_MS));
    assertFalse(stamp.covers(0, withConfigs("compact", Long.MAX_VALUE), DAY_MS));
  }

  @Test
  void needsNoSampleForALogWithoutCompaction() {
    assertTrue(stamp.covers(0, withConfigs("delete", 0), 100 * DAY_MS));
  }

  @Test
  void takesOnlyTwoKnownIdsThatDifferForAChange() {
    assertTrue(stamp.isOfAnotherTopic("new"));
    assertFalse(stamp.isOfAnotherTopic(null));
    CopyStamp unknown = CopyStamp.first(changelog(0, null, 0));
    assertFalse(unknown.isOfAnotherTopic("id"));
    unknown.add(changelog(1, "id", 0));
    assertEquals("id", unknown.topicId());
  }

  @Test
  void ignoresASampleOfAnotherTopic() {
    String before = stamp.format();
    stamp.add(changelog(HOUR_MS, "new", 7));
    assertEquals(before, stamp.format());
  }

  @Test
  void staysSmallAndKeepsItsOldSamplesThroughFrequentRestarts() {
    long nowMs = 0;
    for (int minute = 1; minute <= 3 * 24 * 60; minute++) {
      nowMs = minute * 60_000L;
      stamp.add(changelog(nowMs, "id", 500 + minute));
      assertTrue(stamp.format().length() < 600, stamp.format());
    }
    long endOf17HoursAgo = 500 + (nowMs - 17 * HOUR_MS) / 60_000;
    assertTrue(stamp.covers(endOf17HoursAgo, LONG_LOG, nowMs));
  }

  @Test
  void readsTheFormatThatIsOnDisks() {
    String text = "1 id 0 0 86400000 0 500 86400000 890205390\n";
    assertEquals(text, stamp.format());
    assertEquals(text, CopyStamp.parse(text).format());
  }

  @Test
  void takesAnyDamagedTextForNoStamp() {
    String text = stamp.format();
    Random random = new Random(1);
    for (int length = 0; length < text.length(); length++) {
      assertNull(CopyStamp.parse(text.substring(0, length)));
    }
    for (int round = 0; round < 5_000; round++) {
      StringBuilder damaged = new StringBuilder(text);
      for (int edits = 1 + random.nextInt(3); edits > 0; edits--) {
        int at = random.nextInt(damaged.length());
        damaged.replace(
            at, at + random.nextInt(2), " 019\n\0-é".substring(random.nextInt(8)).substring(0, 1));
      }
      String result = damaged.toString();
      assertEquals(result.equals(text), CopyStamp.parse(result) != null, result);
    }
    assertNull(CopyStamp.parse("   "));
  }

  @Test
  void coversEveryOffsetOfATopicThatNeverRemovesTombstones() {
    assertTrue(stamp.covers(0, withConfigs("compact", -1), Long.MAX_VALUE));
    assertFalse(stamp.covers(0, withConfigs("compact", 0), Long.MAX_VALUE));
  }

  private static Changelog withConfigs(String policy, long retentionMs) {
    Map<String, String> configs =
        Map.of("cleanup.policy", policy, "delete.retention.ms", String.valueOf(retentionMs));
    return new Changelog(0, "id", 0, 1_000_000, Long.MAX_VALUE, configs, false);
  }
}
