package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** The properties "seeds" and "seed" give the number of histories and the seed of the first. */
final class RandomHistoriesTest {
  private static final long FIRST_SEED = Long.getLong("seed", 1);
  private static final long SEEDS = Long.getLong("seeds", 150);

  @Test
  void keepsItsRulesThroughRandomFaults() {
    Map<String, Integer> counts = new TreeMap<>();
    StringBuilder examples = new StringBuilder();
    int failedWrites = 0;
    int plainWrites = 0;
    for (long seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
      RandomHistory history = new RandomHistory(seed);
      try {
        history.run();
      } catch (AssertionError violation) {
        String rule = violation.getMessage().split(" ==>")[0];
        if (counts.merge(rule, 1, Integer::sum) == 1) {
          history.note(rule);
          examples.append(String.format("%n-Dseed=%d -Dseeds=1%n  ", seed));
          examples.append(String.join("\n  ", history.log));
        }
      }
      failedWrites += history.thread.failedWrites;
      plainWrites += history.thread.plainWritesOutsideGroup;
    }
    assertEquals(Map.of(), counts, examples + "\n");
    assertTrue(SEEDS == 1 || failedWrites > 0, "No history had a failed write");
    assertTrue(SEEDS == 1 || plainWrites > 0, "No history had a plain write outside the group");
  }
}
