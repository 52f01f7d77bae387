package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class ThreadActivityTest {
  private long nowMs = 1_000_000;
  private final ThreadActivity activity = new ThreadActivity(() -> nowMs);

  @ParameterizedTest
  @CsvSource({"100, 40000", "30000, 40000", "120000, 130000"})
  void isStuckFromItsLimitUntilTheNextActivity(long commitIntervalMs, long limitMs) {
    activity.start(commitIntervalMs);
    nowMs += limitMs - 1;
    assertFalse(activity.isStuck());
    nowMs++;
    assertTrue(activity.isStuck());
    activity.record();
    assertFalse(activity.isStuck());
  }

  @Test
  void isNeverStuckBeforeTheFirstPollOrWithoutPeriodicCommits() {
    assertFalse(activity.isStuck());
    activity.start(Long.MAX_VALUE);
    nowMs += 1_000_000;
    assertFalse(activity.isStuck());
  }
}
