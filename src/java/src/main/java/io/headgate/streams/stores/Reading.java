package io.headgate.streams.stores;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.TopicPartition;

/** How far the check of one changelog has come, while a restore consumer has it assigned. */
final class Reading {
  /**
   * After so long without a record, an open copy is checked again. Its changelog may be quiet, but
   * the copy may also have been paused or cut off for days.
   */
  private static final long IDLE_MAX_MS = 300_000;

  /** The lookup of one task's changelogs, which their readings share. */
  static final class Check {
    final long startedAtNanos = System.nanoTime();
    final CompletableFuture<Map<TopicPartition, Changelog>> lookup;
    boolean hasComparedIds;

    /** Whether the copy is condemned or kept, so that further gaps change nothing. */
    boolean isConcluded;

    Check(CompletableFuture<Map<TopicPartition, Changelog>> lookup) {
      this.lookup = lookup;
    }
  }

  /** The first offset that the copy lacked when its check began. */
  long offset;

  /** Where Kafka has positioned the consumer. It skips the expired records of a window store. */
  long soughtOffset;

  /** When the check began, or the consumer last returned a record. */
  long activeAtMs;

  /** Null if the copy needs no check. */
  Check check;

  /** Null until the first poll after the lookup, and after each seek. */
  GapFinder finder;

  /** Begins a check from an offset. It is null for a copy that needs none. */
  void begin(Check newCheck, long fromOffset, long nowMs) {
    check = newCheck;
    offset = fromOffset;
    activeAtMs = nowMs;
    finder = null;
  }

  boolean isPending() {
    return check != null && finder == null;
  }

  boolean isFindingGaps() {
    return finder != null && !finder.isDone() && !check.isConcluded;
  }

  boolean isIdle(long nowMs) {
    return nowMs - activeAtMs > IDLE_MAX_MS;
  }
}
