package io.headgate.streams;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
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
  static final long STUCK_MIN_MS = 40_000;
  private static final long COMMIT_MARGIN_MS = 10_000;

  /** A record that takes longer looks like a hang. */
  private static final long RECORD_MAX_MS = 10_000;

  /** A sample waits for a lock of Kafka, so it is not taken on the thread that drains. */
  private static final Executor SAMPLERS =
      Executors.newCachedThreadPool(task -> {
        Thread thread = new Thread(task, "headgate-sampler");
        thread.setDaemon(true);
        return thread;
      });

  private final LongSupplier monotonicMs;
  private final Executor samplers;
  private volatile long activeAtMs;

  /** The interval is unknown before the thread's first poll, and no thread is stuck until then. */
  private volatile long commitIntervalMs = Long.MAX_VALUE;

  private Supplier<Map<?, Long>> currentOffsets = Map::of;
  private Map<?, Long> sampledOffsets = Map.of();
  private long busyUntilMs = Long.MIN_VALUE;
  private long resultExpiresAtMs = Long.MIN_VALUE;

  /** The sample that has been requested and not yet compared, or null. */
  private CompletableFuture<Map<?, Long>> sample;

  private long requestedAtMs;

  ThreadActivity(LongSupplier monotonicMs) {
    this(monotonicMs, SAMPLERS);
  }

  ThreadActivity(LongSupplier monotonicMs, Executor samplers) {
    this.monotonicMs = monotonicMs;
    this.samplers = samplers;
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

  /** A sample that does not arrive counts like a record that does not end. */
  private boolean beginsRecords() {
    long nowMs = monotonicMs.getAsLong();
    if (sample == null || sample.isDone() && nowMs - requestedAtMs >= RECORD_MAX_MS) {
      sample = CompletableFuture.supplyAsync(currentOffsets, samplers);
      requestedAtMs = nowMs;
    }
    if (!sample.isDone()) {
      // A recent result stands meanwhile, or a stuck thread would seem busy at every other call.
      return nowMs
          < (requestedAtMs < resultExpiresAtMs ? busyUntilMs : requestedAtMs + RECORD_MAX_MS);
    }
    resultExpiresAtMs = nowMs + RECORD_MAX_MS;
    Map<?, Long> offsets = sample.exceptionally(_ -> sampledOffsets).join();
    sample = null;
    if (!offsets.equals(sampledOffsets)) {
      sampledOffsets = offsets;
      busyUntilMs = nowMs + RECORD_MAX_MS;
    }
    return nowMs < busyUntilMs;
  }
}
