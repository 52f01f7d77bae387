package io.headgate.streams.stores;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.CRC32;

/**
 * The evidence, kept beside a local copy, that its changelog has lost no tombstone.
 *
 * <p>Compaction removes a tombstone {@code delete.retention.ms} after it has first seen it, at the
 * earliest. Suppose that the log ended at offset 500 at noon, and that the retention is a day. All
 * tombstones from offset 499 on then last until the next noon. Until shortly before that, a record
 * that is missing there was only superseded. The stamp has about eight such samples for each
 * retention.
 *
 * <p>The stamp does not say when the copy was last current, because a kill sets a RocksDB store
 * back to its last flush, however long ago that was. See docs/internals/formats.md for the format.
 */
final class CopyStamp {
  private static final String FORMAT = "1";
  private static final String UNKNOWN_ID = "?";
  private static final int SAMPLES_PER_RETENTION = 8;
  private static final int HEADER_WORDS = 2;
  private static final int SAMPLE_WORDS = 3;

  private record Sample(long atMs, long endOffset, long retentionMs) {
    /** The margin of an eighth allows for clocks that differ, and for the time of a restoration. */
    boolean isValid(long nowMs, long currentRetentionMs) {
      long shorterMs = Math.min(retentionMs, currentRetentionMs);
      return Math.abs(nowMs - atMs) < shorterMs - sampleIntervalMs(shorterMs);
    }
  }

  private final List<Sample> samples = new ArrayList<>();
  private String topicId = UNKNOWN_ID;

  private CopyStamp() {}

  /**
   * Returns the first stamp of a copy, which covers the whole log. A new copy has only rows that
   * were in the log just now, so their tombstones have not been compacted yet. An existing copy
   * without a stamp is trusted.
   */
  static CopyStamp first(Changelog changelog) {
    CopyStamp stamp = new CopyStamp();
    stamp.samples.add(new Sample(changelog.askedAtMs, 0, changelog.deleteRetentionMs));
    stamp.add(changelog);
    return stamp;
  }

  static long sampleIntervalMs(long retentionMs) {
    return retentionMs / SAMPLES_PER_RETENTION;
  }

  String topicId() {
    return topicId;
  }

  /** Whether both ids are known, and differ. An unknown id is null. */
  boolean isOfAnotherTopic(String currentId) {
    return currentId != null && !topicId.equals(UNKNOWN_ID) && !topicId.equals(currentId);
  }

  /** Adds a sample of the copy's own topic, and drops those that add little. */
  void add(Changelog changelog) {
    if (isOfAnotherTopic(changelog.topicId) || changelog.endOffset < 0) {
      return;
    }
    topicId = changelog.topicId == null ? topicId : changelog.topicId;
    long nowMs = changelog.askedAtMs;
    long retentionMs = changelog.deleteRetentionMs;
    samples.removeIf(sample -> !sample.isValid(nowMs, retentionMs));
    int last = samples.size() - 1;
    if (last > 0 && nowMs - samples.get(last - 1).atMs < sampleIntervalMs(retentionMs)) {
      samples.remove(last);
    }
    samples.add(new Sample(nowMs, changelog.endOffset, retentionMs));
  }

  /** Whether no tombstone from the offset on can have been removed. */
  boolean covers(long offset, Changelog changelog, long nowMs) {
    return offset >= changelog.checkedUpTo
        || !changelog.mayLoseTombstones()
        || samples.stream()
            .anyMatch(sample ->
                offset >= sample.endOffset - 1
                    && sample.isValid(nowMs, changelog.deleteRetentionMs));
  }

  String format() {
    StringBuilder text = new StringBuilder(FORMAT + " " + topicId);
    samples.forEach(s -> text.append(" " + s.atMs + " " + s.endOffset + " " + s.retentionMs));
    return withChecksum(text.toString());
  }

  /** Returns null if the text is damaged, or has another format. */
  static CopyStamp parse(String text) {
    String body = text.substring(0, Math.max(text.lastIndexOf(' '), 0));
    String[] words = body.split(" ");
    if (!text.equals(withChecksum(body)) || !words[0].equals(FORMAT)) {
      return null;
    }
    CopyStamp stamp = new CopyStamp();
    stamp.topicId = words[1];
    for (int i = HEADER_WORDS; i < words.length; i += SAMPLE_WORDS) {
      long atMs = Long.parseLong(words[i]);
      stamp.samples.add(
          new Sample(atMs, Long.parseLong(words[i + 1]), Long.parseLong(words[i + 2])));
    }
    return stamp;
  }

  private static String withChecksum(String body) {
    CRC32 checksum = new CRC32();
    checksum.update(body.getBytes(StandardCharsets.UTF_8));
    return body + " " + checksum.getValue() + "\n";
  }
}
