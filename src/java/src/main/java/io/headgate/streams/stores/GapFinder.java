package io.headgate.streams.stores;

import java.util.List;
import org.apache.kafka.clients.consumer.ConsumerRecord;

/**
 * Follows a copy that continues from its offset, and finds a gap where a tombstone may have been.
 */
final class GapFinder {
  static final long NONE = -1;

  private final CopyStamp stamp;
  private final Changelog changelog;

  /** The first offset that has not been checked. */
  private long next;

  GapFinder(CopyStamp stamp, Changelog changelog, long offset) {
    this.stamp = stamp;
    this.changelog = changelog;
    next = stamp.skipEmpty(offset);
  }

  boolean isDone() {
    return next >= changelog.checkedUpTo;
  }

  boolean isRestCovered(long nowMs) {
    return stamp.covers(next, changelog, nowMs);
  }

  /**
   * Returns the first missing offset that the stamp does not cover, or {@link #NONE}. Records that
   * are read a second time change nothing.
   *
   * @param position the consumer's position after the records, or a lower number if it is unknown
   */
  long find(List<? extends ConsumerRecord<?, ?>> records, long position, long nowMs) {
    long end = position;
    for (ConsumerRecord<?, ?> record : records) {
      next = record.offset() == next ? stamp.skipEmpty(next + 1) : next;
      end = Math.max(end, record.offset() + 1);
    }
    if (next < end && !isRestCovered(nowMs)) {
      return next;
    }
    next = Math.max(next, end);
    return NONE;
  }
}
