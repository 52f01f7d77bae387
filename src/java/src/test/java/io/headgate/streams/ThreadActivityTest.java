package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class ThreadActivityTest {
  private long nowMs = 1_000_000;
  private final ThreadActivity activity = new ThreadActivity(() -> nowMs, Runnable::run);

  @ParameterizedTest
  @CsvSource({"100, 40000", "30000, 40000", "120000, 130000"})
  void isStuckFromItsLimitUntilTheNextActivity(long commitIntervalMs, long limitMs) {
    activity.start(commitIntervalMs, Map::of);
    nowMs += limitMs - 1;
    assertFalse(activity.isStuck());
    nowMs++;
    assertTrue(activity.isStuck());
    activity.record();
    assertFalse(activity.isStuck());
  }

  @Test
  void isNotStuckInALongBatchUntilARecordTakesTenSeconds() {
    long hangsAtMs = nowMs + 90_000;
    activity.start(100, () -> Map.of("0_0", Math.min(nowMs, hangsAtMs) / 9_000));
    for (nowMs += 50_000; nowMs < hangsAtMs + 9_000; nowMs += 1_000) {
      assertFalse(activity.isStuck());
    }
    assertTrue(activity.isStuck());
  }

  @Test
  void waitsTenSecondsForASampleAndRequestsNoOtherMeanwhile() {
    List<Runnable> requested = new ArrayList<>();
    ThreadActivity blocked = new ThreadActivity(() -> nowMs, requested::add);
    blocked.start(100, Map::of);
    nowMs += 50_000;
    assertFalse(blocked.isStuck());
    nowMs += 9_999;
    assertFalse(blocked.isStuck());
    nowMs++;
    assertTrue(blocked.isStuck());
    assertEquals(1, requested.size());
  }

  @Test
  void staysStuckWhileTheNextSampleIsTaken() {
    List<Runnable> requested = new ArrayList<>();
    ThreadActivity hung = new ThreadActivity(() -> nowMs, requested::add);
    hung.start(100, Map::of);
    nowMs += 50_000;
    hung.isStuck();
    List<Boolean> results = new ArrayList<>();
    for (int poll = 0; poll < 4; poll++) {
      requested.forEach(Runnable::run);
      requested.clear();
      nowMs += 20;
      results.add(hung.isStuck());
    }
    assertEquals(List.of(true, true, true, true), results);
  }

  @Test
  void isNeverStuckBeforeTheFirstPollOrWithoutPeriodicCommits() {
    assertFalse(activity.isStuck());
    activity.start(Long.MAX_VALUE, Map::of);
    nowMs += 1_000_000;
    assertFalse(activity.isStuck());
  }
}
