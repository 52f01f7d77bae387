package io.headgate.streams;

import java.util.function.LongSupplier;

/**
 * Tells a stuck stream thread from a busy one. Heartbeats cannot, because another thread sends
 * them.
 *
 * <p>Polls alone are not enough either: a thread that has fetched 1,000 records of 90 ms each does
 * not poll for 90 s. It still commits at its commit interval, so a commit counts as activity too.
 */
final class ThreadActivity {
  private static final long STUCK_MIN_MS = 40_000;
  private static final long COMMIT_MARGIN_MS = 10_000;

  private final LongSupplier monotonicMs;
  private volatile long activeAtMs;

  /** The interval is unknown before the thread's first poll, and no thread is stuck until then. */
  private volatile long commitIntervalMs = Long.MAX_VALUE;

  ThreadActivity(LongSupplier monotonicMs) {
    this.monotonicMs = monotonicMs;
  }

  void start(long commitIntervalMs) {
    record();
    this.commitIntervalMs = commitIntervalMs;
  }

  /** Notes a poll or a commit. */
  void record() {
    activeAtMs = monotonicMs.getAsLong();
  }

  long inactiveMs() {
    return monotonicMs.getAsLong() - activeAtMs;
  }

  boolean isStuck() {
    // The margin is not added to the interval, which can be Long.MAX_VALUE.
    return commitIntervalMs <= inactiveMs() - COMMIT_MARGIN_MS && inactiveMs() >= STUCK_MIN_MS;
  }
}
