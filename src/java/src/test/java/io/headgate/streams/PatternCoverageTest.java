package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.message.StreamsGroupDescribeResponseData;
import org.apache.kafka.common.message.StreamsGroupDescribeResponseData.DescribedGroup;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.requests.StreamsGroupDescribeResponse;
import org.apache.kafka.common.requests.StreamsGroupHeartbeatResponse.Status;
import org.apache.kafka.streams.errors.StreamsException;
import org.junit.jupiter.api.Test;

final class PatternCoverageTest extends PatternFixture {
  private static final String NO_MATCH = "Source topics are missing: pattern in.*";

  private final PatternCoverage coverage = new PatternCoverage("app", 0, topology, matches);

  /** Null while Headgate is down. */
  private List<String> described = List.of("in-a");

  private int describedEpoch;
  private int descriptions;

  @Test
  void describesTheGroupOnceIfEveryMatchFitsItsTasks() {
    create("in-a", 4, "in-same");
    create("in-narrow", 1);
    advance(290_000);
    assertEquals(1, descriptions);
  }

  @Test
  void stopsTwoMinutesAfterHeadgateFirstLackedAWiderMatch() {
    createWiderMatch();
    advance(119_000);
    String message = assertThrows(StreamsException.class, () -> advance(5_000)).getMessage();
    assertTrue(message.contains("in-wide matches a source pattern"), message);
  }

  @Test
  void confirmsAWiderMatchThatHeadgateFindsInTime() {
    createWiderMatch();
    advance(100_000);
    assertFalse(coverage.isConfirmed("in-wide"));
    described = List.of("in-a", "in-wide");
    advance(600_000);
    assertTrue(coverage.isConfirmed("in-wide"));
  }

  @Test
  void countsTheTwoMinutesAgainAfterAnOutage() {
    createWiderMatch();
    advance(100_000);
    described = null;
    advance(600_000);
    described = List.of("in-a");
    advance(119_000);
    assertThrows(StreamsException.class, () -> advance(5_000));
  }

  @Test
  void letsAnotherTopologyConfirmAMatchButNotStopTheThread() {
    createWiderMatch();
    describedEpoch = 1;
    advance(600_000);
    assertFalse(coverage.isConfirmed("in-wide"));
    described = List.of("in-a", "in-wide");
    advance(5_000);
    assertTrue(coverage.isConfirmed("in-wide"));
  }

  @Test
  void fitsAJoinedMatchOnlyIfItHasTheSameSize() {
    Set<String> sources = Set.of(MARKER, "table");
    PatternTopology join = topologyOf(sources, List.of(sources));
    create("table", 2, "in-a", "in-same");
    create("in-narrow", 1);
    Map<String, Set<String>> read = Map.of(MARKER, Set.of("in-a"));
    assertTrue(join.fits(MARKER, "in-same", read, cluster()));
    assertFalse(join.fits(MARKER, "in-narrow", read, cluster()));
  }

  @Test
  void waitsWithoutAMatchAndForTwoMinutesWithOneThatHeadgateLacks() {
    described = null;
    assertEquals(Set.of(Status.MISSING_INTERNAL_TOPICS), statusesDuring(600_000, NO_MATCH));
    create("in-a", 1);
    assertEquals(Set.of(Status.MISSING_INTERNAL_TOPICS), statusesDuring(115_000, NO_MATCH));
    statusesDuring(10_000, NO_MATCH);
    assertEquals(Set.of(Status.MISSING_SOURCE_TOPICS), statusesDuring(5_000, NO_MATCH));
  }

  @Test
  void passesAMissingTopicThatTheTopologyNames() {
    String detail = "Source topics are missing: pattern";
    assertEquals(Set.of(Status.MISSING_SOURCE_TOPICS), statusesDuring(5_000, detail));
  }

  @Override
  void everySecond() {
    if (described != null) {
      coverage.describeIfDue((builder, callback) ->
          Requests.response(request(builder, callback), describe(), nowMs).onComplete());
    }
    coverage.review(matches.latest(), cluster());
  }

  private void createWiderMatch() {
    create("in-a", 2);
    create("in-wide", 3);
  }

  private StreamsGroupDescribeResponse describe() {
    descriptions++;
    var part = new StreamsGroupDescribeResponseData.Subtopology().setSourceTopics(described);
    var parts = new StreamsGroupDescribeResponseData.Topology().setSubtopologies(List.of(part));
    DescribedGroup group =
        new DescribedGroup().setGroupState("Stable").setTopology(parts.setEpoch(describedEpoch));
    return new StreamsGroupDescribeResponse(
        new StreamsGroupDescribeResponseData().setGroups(List.of(group)));
  }

  /** Returns what the client sees while Headgate reports missing sources every five seconds. */
  private Set<Status> statusesDuring(long ms, String detail) {
    Set<Status> seen = new HashSet<>();
    for (long endMs = nowMs + ms; nowMs < endMs; ) {
      advance(5_000);
      var status =
          new StreamsGroupHeartbeatResponseData.Status()
              .setStatusCode(Status.MISSING_SOURCE_TOPICS.code())
              .setStatusDetail(detail);
      coverage.postponeMissingMatch(
          new StreamsGroupHeartbeatResponseData().setStatus(List.of(status)));
      seen.add(Status.fromCode(status.statusCode()));
    }
    return seen;
  }
}
