package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.headgate.streams.FakeNetwork.Sent;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.clients.consumer.internals.CoordinatorRequestManager;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.message.FindCoordinatorRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.FindCoordinatorRequest;
import org.apache.kafka.common.requests.FindCoordinatorResponse;
import org.junit.jupiter.api.Test;

final class HeartbeatTimingTest extends RoutedClients {
  @Test
  void leavesTheClientTimeToWaitWhileAHeartbeatIsUnanswered() {
    network.frozen.addAll(Set.of("hg1", "hg2"));
    heartbeatTimer.reset(0);
    send(consumer, heartbeat(0));
    for (int round = 0; round < 400; round++) {
      advance(50);
      assertTrue(heartbeatTimer.remainingMs() >= 50);
    }
  }

  @Test
  void makesAHeartbeatDueOnceForEachRejectedIdentity() {
    accept(0, 1, "first");
    for (String next : List.of("first", "second", "third")) {
      boolean isRepeated = next.equals("second");
      heartbeatTimer.reset(60_000);
      rejectIdentity();
      advance(50);
      assertEquals(!isRepeated, heartbeatTimer.isExpired());
      accept(1, 1, next);
    }
  }

  @Test
  void asksAgainIfTheHeartbeatInFlightWasSentBeforeTheRejection() {
    accept(0, 1, "first");
    heartbeatTimer.reset(60_000);
    Sent earlier = send(consumer, heartbeat(1));
    rejectIdentity();
    earlier.answer(accepted(1, "first"));
    advance(50);
    assertEquals(Member.State.REJECTED, member.state());
    assertTrue(heartbeatTimer.isExpired());
  }

  @Test
  void reconnectsAfterSixSecondsWithoutAResponseAndThenAfterTwelve() {
    accept(0, 1, "first");
    for (int timeoutMs : List.of(6_000, 12_000)) {
      Sent unanswered = send(consumer, heartbeat(1));
      advance(timeoutMs - 500);
      assertFalse(unanswered.isLost);
      advance(1_000);
      assertTrue(unanswered.isLost);
    }
    accept(1, 1, "first");
    Sent unanswered = send(consumer, heartbeat(1));
    network.frozen.add("hg1");
    advance(6_500);
    assertTrue(unanswered.isLost);
    assertEquals("hg2", send(consumer, heartbeat(1)).host);
  }

  @Test
  void makesTheConsumerForgetABrokerThatItFoundBeforeItWasRouted() throws Exception {
    setCoordinator(FakeNetwork.BROKER);
    advance(50);
    assertEquals(Optional.empty(), coordinatorManager.coordinator());
  }

  @Test
  void leavesTheConsumerTheCoordinatorThatTheRouterHasNamed() throws Exception {
    FindCoordinatorRequestData lookup = new FindCoordinatorRequestData().setKey("app");
    send(consumer, new FindCoordinatorRequest.Builder(lookup));
    var named =
        ((FindCoordinatorResponse) responses.getFirst().responseBody()).coordinators().getFirst();
    setCoordinator(new Node(Integer.MAX_VALUE - named.nodeId(), named.host(), named.port()));
    advance(50);
    assertEquals(Optional.of(named.host()), coordinatorManager.coordinator().map(Node::host));
  }

  /** A thread that reaches no broker can then fall silent, so that its tasks move. */
  @Test
  void leavesTheLookupAfterAFailedRequestToTheConsumer() {
    accept(0, 1, "first");
    coordinatorManager.markCoordinatorUnknown("disconnected", network.nowMs);
    advance(50);
    assertEquals(Optional.empty(), coordinatorManager.coordinator());
  }

  private void setCoordinator(Node node) throws ReflectiveOperationException {
    var field = CoordinatorRequestManager.class.getDeclaredField("coordinator");
    field.setAccessible(true);
    field.set(coordinatorManager, node);
  }

  @Test
  void keepsASlowConnectionThatItCouldNotReplace() {
    accept(0, 1, "first");
    network.refusing.addAll(Set.of("hg1", "hg2"));
    Sent slow = send(consumer, heartbeat(1));
    advance(20_000);
    assertFalse(slow.isLost);
  }

  @Test
  void backsOffWhileHeadgateAsksForAJoinToBeRepeated() {
    int joins = 0;
    for (long endMs = network.nowMs + 20_000; network.nowMs < endMs; joins++) {
      Sent join = send(consumer, heartbeat(0));
      while (join == null) {
        join = advance(50);
      }
      join.answer(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    }
    assertTrue(joins < 30, joins + " joins");
  }
}
