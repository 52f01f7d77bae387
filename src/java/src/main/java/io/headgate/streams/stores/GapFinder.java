package io.headgate.streams.stores;

import java.nio.ByteBuffer;
import java.util.List;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * Follows a copy that continues from its offset, and finds a gap where a tombstone may have been.
 *
 * <p>Suppose that the copy ends at offset 99, and that the consumer returns offset 104 next. If the
 * fetched batches have a commit marker at 100, two aborted records and an abort marker, nothing is
 * missing. Otherwise compaction has removed a record, which matters unless the stamp covers it.
 */
final class GapFinder {
  static final long NONE = -1;

  /** The positions of fields in the header of a record batch, in Kafka's message format 2. */
  private static final int LENGTH = 8;

  private static final int AFTER_LENGTH = 12;
  private static final int MAGIC = 16;
  private static final int ATTRIBUTES = 21;
  private static final int LAST_OFFSET_DELTA = 23;
  private static final int RECORD_COUNT = 57;
  private static final int HEADER_BYTES = 61;
  private static final int CONTROL_FLAG = 0x20;

  private final TopicPartition partition;
  private final CopyStamp stamp;
  private final Changelog changelog;

  /** The first offset that has not been checked. */
  private long next;

  /** Offsets before the log's start were deleted by a retention, which Kafka itself handles. */
  GapFinder(TopicPartition partition, CopyStamp stamp, Changelog changelog, long offset) {
    this.partition = partition;
    this.stamp = stamp;
    this.changelog = changelog;
    next = Math.max(offset, changelog.startOffset);
  }

  long next() {
    return next;
  }

  boolean isDone() {
    return next >= changelog.checkedUpTo;
  }

  boolean isRestCovered(long nowMs) {
    return stamp.covers(next, changelog, nowMs);
  }

  /** Passes the batches from which compaction has removed no record. See {@link FetchListener}. */
  void fetched(String topic, int partitionIndex, ByteBuffer batches) {
    boolean isOwnTopic = topic.equals(partition.topic()) || topic.equals(changelog.topicId);
    if (!isOwnTopic || partitionIndex != partition.partition()) {
      return;
    }
    for (int at = 0; hasBatch(batches, at); at += AFTER_LENGTH + batches.getInt(at + LENGTH)) {
      long base = batches.getLong(at);
      long size = batches.getInt(at + LAST_OFFSET_DELTA) + 1L;
      boolean isMarker = (batches.getShort(at + ATTRIBUTES) & CONTROL_FLAG) != 0;
      if (base <= next && (isMarker || batches.getInt(at + RECORD_COUNT) == size)) {
        next = Math.max(next, base + size);
      }
    }
  }

  /** Whether a whole batch of format 2 begins there. */
  private static boolean hasBatch(ByteBuffer batches, int at) {
    int remaining = batches.limit() - at;
    if (remaining < HEADER_BYTES || batches.get(at + MAGIC) != 2) {
      return false;
    }
    int length = batches.getInt(at + LENGTH);
    return length >= HEADER_BYTES - AFTER_LENGTH && length <= remaining - AFTER_LENGTH;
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
      next += record.offset() == next ? 1 : 0;
      end = Math.max(end, record.offset() + 1);
    }
    if (next < end && !isRestCovered(nowMs) && !changelog.hasOvertakenGroup(gapEnd(records, end))) {
      return next;
    }
    next = Math.max(next, end);
    return NONE;
  }

  private long gapEnd(List<? extends ConsumerRecord<?, ?>> records, long end) {
    return records.stream()
        .mapToLong(ConsumerRecord::offset)
        .filter(offset -> offset > next)
        .findFirst()
        .orElse(end);
  }
}
