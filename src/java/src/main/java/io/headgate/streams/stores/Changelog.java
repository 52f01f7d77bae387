package io.headgate.streams.stores;

import java.util.Map;
import org.apache.kafka.common.config.TopicConfig;

/** What the brokers have said about one partition of a changelog. */
final class Changelog {
  private static final String DEFAULT_DELETE_RETENTION_MS = "86400000";

  /** When the requests were sent. */
  final long askedAtMs;

  /** Null if the brokers did not tell. */
  final String topicId;

  final long startOffset;

  /** The high watermark, or -1 if the brokers did not tell. */
  final long endOffset;

  /**
   * The offset from which a missing record means nothing. The log's last offset is in the active
   * segment, which is never compacted, so it is a transaction marker if it is missing. An input
   * restores a store only up to the committed offset.
   */
  final long checkedUpTo;

  /** The topic's {@code cleanup.policy}, or null if it is unknown. */
  final String policy;

  final long deleteRetentionMs;

  /** The group's offset in an input. It is {@link Long#MAX_VALUE} for any other changelog. */
  private final long committedOffset;

  /** Whether the topic is a task's input that was created again, and has no record at all. */
  private final boolean isRecreatedEmpty;

  Changelog(
      long askedAtMs,
      String topicId,
      long startOffset,
      long endOffset,
      long committedOffset,
      Map<String, String> configs,
      boolean isRecreatedEmpty) {
    this.askedAtMs = askedAtMs;
    this.topicId = topicId;
    this.startOffset = startOffset;
    this.endOffset = endOffset;
    this.committedOffset = committedOffset;
    this.isRecreatedEmpty = isRecreatedEmpty;
    checkedUpTo = Math.min(endOffset - 1, committedOffset);
    policy = configs.get(TopicConfig.CLEANUP_POLICY_CONFIG);
    String retention = TopicConfig.DELETE_RETENTION_MS_CONFIG;
    deleteRetentionMs =
        Long.parseLong(configs.getOrDefault(retention, DEFAULT_DELETE_RETENTION_MS).trim());
  }

  /** Redpanda reports a negative retention for a topic whose tombstones it never removes. */
  boolean mayLoseTombstones() {
    return deleteRetentionMs >= 0
        && (policy == null || policy.contains(TopicConfig.CLEANUP_POLICY_COMPACT));
  }

  /**
   * Whether a gap shows that compaction has overtaken the group in an input. A restoration ends at
   * the committed offset, so it would lack each row that an unprocessed record has superseded. The
   * copy has those rows, and may even be current: Kafka commits past markers and missing offsets,
   * but a copy ends at its last record.
   *
   * @param gapEnd the first offset after the gap
   */
  boolean hasOvertakenGroup(long gapEnd) {
    return committedOffset < endOffset && gapEnd >= committedOffset;
  }

  /** Returns why the topic may lack rows of a table, or null if it has them all. */
  String describeIncompleteness() {
    if (isRecreatedEmpty) {
      return "which is now empty";
    }
    if (policy != null && policy.contains(TopicConfig.CLEANUP_POLICY_DELETE)) {
      return "whose cleanup.policy includes delete";
    }
    // Compaction never moves the start of a log, so the start also shows what an earlier or an
    // unknown policy has deleted.
    return startOffset > 0 ? "whose first " + startOffset + " offsets have been deleted" : null;
  }
}
