package io.headgate.streams;

import java.util.Map;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Tells a stuck stream thread from a busy one. Heartbeats cannot, because another thread sends
 * them.
 *
 * <p>Polls alone are not enough either: a thread that has fetched 1,000 records of 90 ms each does
 * not poll for 90 s. A commit therefore counts as activity too.
 *
 * <p>Even commits can be late. A thread commits only between batches, and its batch size grows
 * while the load is light, so the first batch of a backlog can contain all 1,000 records. A thread
 * is therefore not stuck while it keeps beginning new records.
 */
final class ThreadActivity {
  private static final long STUCK_MIN_MS = 40_000;
  private static final long COMMIT_MARGIN_MS = 10_000;

  /** A record that takes longer looks like a hang. */
  private static final long RECORD_MAX_MS = 10_000;

  private final LongSupplier monotonicMs;
  private volatile long activeAtMs;

  /** The interval is unknown before the thread's first poll, and no thread is stuck until then. */
  private volatile long commitIntervalMs = Long.MAX_VALUE;

  private Supplier<Map<?, Long>> currentOffsets = Map::of;
  private Map<?, Long> sampledOffsets = Map.of();
  private long busyUntilMs = Long.MIN_VALUE;

  ThreadActivity(LongSupplier monotonicMs) {
    this.monotonicMs = monotonicMs;
  }

  /** Begins to watch a thread. The supplier gives the offset of each task's latest record. */
  synchronized void start(long commitIntervalMs, Supplier<Map<?, Long>> currentOffsets) {
    record();
    this.currentOffsets = currentOffsets;
    this.commitIntervalMs = commitIntervalMs;
  }

  /** Notes a poll or a commit. */
  void record() {
    activeAtMs = monotonicMs.getAsLong();
  }

  long inactiveMs() {
    return monotonicMs.getAsLong() - activeAtMs;
  }

  /** Each call samples the offsets of an inactive thread, so the caller must repeat it often. */
  synchronized boolean isStuck() {
    long inactiveMs = inactiveMs();
    if (inactiveMs < STUCK_MIN_MS - RECORD_MAX_MS || beginsRecords()) {
      return false;
    }
    // The margin is not added to the interval, which can be Long.MAX_VALUE.
    return commitIntervalMs <= inactiveMs - COMMIT_MARGIN_MS && inactiveMs >= STUCK_MIN_MS;
  }

  private boolean beginsRecords() {
    Map<?, Long> offsets = currentOffsets.get();
    if (!offsets.equals(sampledOffsets)) {
      sampledOffsets = offsets;
      busyUntilMs = monotonicMs.getAsLong() + RECORD_MAX_MS;
    }
    return monotonicMs.getAsLong() < busyUntilMs;
  }
}
