package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.MockConsumer;
import org.apache.kafka.clients.consumer.internals.StreamsRebalanceData;
import org.apache.kafka.clients.consumer.internals.StreamsRebalanceData.Assignment;
import org.apache.kafka.clients.consumer.internals.StreamsRebalanceData.Subtopology;
import org.apache.kafka.clients.consumer.internals.StreamsRebalanceData.TaskId;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.StreamsGroupHeartbeatResponse.Status;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The thread runs task 0_2, and has only the partition of the wider input, as with Kafka 4.5. */
final class ReconciliationsTest {
  private static final TopicPartition WIDE = new TopicPartition("wide", 2);
  private static final TopicPartition NARROW = new TopicPartition("narrow", 2);
  private static final List<Status> ADDED = List.of(Status.MISSING_INTERNAL_TOPICS);

  private final Reconciliations reconciliations = new Reconciliations();
  private final Map<String, Integer> partitionCounts =
      new HashMap<>(Map.of("wide", 4, "narrow", 2));
  private final List<Duration> lookupTimeouts = new ArrayList<>();
  private final StreamsRebalanceData data =
      new StreamsRebalanceData(
          UUID.randomUUID(),
          Optional.empty(),
          Map.of(
              "0",
              new Subtopology(Set.of("wide", "narrow"), Set.of(), Map.of(), Map.of(), List.of())),
          Map.of());
  private final MockConsumer<byte[], byte[]> consumer =
      new MockConsumer<>("none") {
        @Override
        public List<PartitionInfo> partitionsFor(String topic, Duration timeout) {
          lookupTimeouts.add(timeout);
          if (!partitionCounts.containsKey(topic)) throw new TimeoutException();
          return IntStream.range(0, partitionCounts.get(topic))
              .mapToObj(partition -> new PartitionInfo(topic, partition, null, null, null))
              .toList();
        }
      };

  @BeforeEach
  void assignTask() {
    Set<TaskId> standbys = Set.of(new TaskId("0", 0));
    data.setReconciledAssignment(
        new Assignment(Set.of(new TaskId("0", 2)), standbys, Set.of(), true));
    consumer.assign(Set.of(WIDE));
  }

  @Test
  void marksOneResponseAsNotReadyWhenTheMissingPartitionAppears() {
    assertEquals(List.of(), statusesAfterPoll(10_000));
    partitionCounts.put("narrow", 3);
    assertEquals(ADDED, statusesAfterPoll(15_000));
    assertEquals(List.of(), respond(Errors.NONE));
  }

  @Test
  void asksAgainEveryFiveSecondsUntilThePartitionIsAssigned() {
    partitionCounts.put("narrow", 3);
    assertEquals(ADDED, statusesAfterPoll(10_000));
    assertEquals(List.of(), statusesAfterPoll(14_999));
    assertEquals(ADDED, statusesAfterPoll(15_000));
    consumer.assign(Set.of(WIDE, NARROW));
    assertEquals(List.of(), statusesAfterPoll(20_000));
  }

  @Test
  void keepsCheckingAfterTheClockWasSetBack() {
    assertEquals(List.of(), statusesAfterPoll(3_600_000));
    partitionCounts.put("narrow", 3);
    assertEquals(ADDED, statusesAfterPoll(10_000));
  }

  @Test
  void looksNothingUpIfTheClientAssignsMissingPartitions() {
    consumer.assign(Set.of(WIDE, NARROW));
    assertEquals(List.of(), statusesAfterPoll(10_000));
    assertEquals(List.of(), lookupTimeouts);
  }

  @Test
  void doesNotWaitForMetadata() {
    partitionCounts.remove("narrow");
    assertEquals(List.of(), statusesAfterPoll(10_000));
    assertEquals(List.of(Duration.ZERO), lookupTimeouts);
  }

  @Test
  void keepsTheStatusesOfHeadgate() {
    reconciliations.request();
    assertEquals(
        List.of(Status.SHUTDOWN_APPLICATION, Status.MISSING_INTERNAL_TOPICS),
        respond(Errors.NONE, Status.SHUTDOWN_APPLICATION));
  }

  @Test
  void waitsForASuccessfulResponseOfAGroupThatIsReady() {
    reconciliations.request();
    assertEquals(List.of(), respond(Errors.COORDINATOR_LOAD_IN_PROGRESS));
    assertEquals(
        List.of(Status.MISSING_SOURCE_TOPICS), respond(Errors.NONE, Status.MISSING_SOURCE_TOPICS));
    assertEquals(ADDED, respond(Errors.NONE));
  }

  @Test
  void keepsTheThreadReadyIfItAppliesTheAddedStatusAfterTheNextResponse() {
    respond(Errors.NONE);
    assertFalse(reconciliations.overridesReadiness());
    reconciliations.request();
    assertEquals(ADDED, respond(Errors.NONE));
    respond(Errors.NONE);
    assertTrue(reconciliations.overridesReadiness());
    respond(Errors.NONE, Status.ASSIGNMENT_DELAYED);
    assertFalse(reconciliations.overridesReadiness());
  }

  private List<Status> statusesAfterPoll(long nowMs) {
    reconciliations.requestIfInputHasGrown(consumer, data, nowMs);
    return respond(Errors.NONE);
  }

  /** Returns the statuses that the client sees in a response that has the given ones. */
  private List<Status> respond(Errors error, Status... statuses) {
    StreamsGroupHeartbeatResponseData response =
        new StreamsGroupHeartbeatResponseData()
            .setErrorCode(error.code())
            .setStatus(
                Arrays.stream(statuses)
                    .map(status ->
                        new StreamsGroupHeartbeatResponseData.Status().setStatusCode(status.code()))
                    .toList());
    reconciliations.received(response);
    return response.status().stream().map(status -> Status.fromCode(status.statusCode())).toList();
  }
}
