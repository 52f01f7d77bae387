package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import io.headgate.streams.FakeNetwork.Sent;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.protocol.Errors;
import org.junit.jupiter.api.Test;

/** The member's deadline. */
final class MemberTest extends RoutedClients {
  @Test
  void fencesItselfOnceWritesHaveBeenHeldForTooLong() {
    accept(0, 1, null);
    advance(SILENT_AFTER_MS + WAIT_MAX_MS - 1_000);
    assertNull(send(producer, txnCommit(1)));
    assertError(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    advance(1_000);
    assertNull(send(producer, txnCommit(1)));
    assertError(Errors.PRODUCER_FENCED);
    assertNull(send(producer, produce()));
    assertError(Errors.INVALID_PRODUCER_EPOCH);
    assertNull(send(consumer, commit(1)));
    assertError(Errors.UNKNOWN_MEMBER_ID);
    assertEquals("broker", send(consumer, fetch()).host);
    assertNull(send(consumer, heartbeat(1)));
    assertError(Errors.UNKNOWN_MEMBER_ID);
    accept(0, 2, null);
    assertEquals("broker", send(producer, produce()).host);
  }

  @Test
  void countsTheWaitFromTheRejectionOfTheIdentity() {
    accept(0, 1, "first");
    advance(2 * WAIT_MAX_MS);
    assertEquals(Member.State.BORROWING, member.state());
    rejectIdentity();
    advance(WAIT_MAX_MS - 1_000);
    assertEquals(Member.State.HELD, member.state());
    advance(1_000);
    assertEquals(Member.State.FENCED, member.state());
  }

  @Test
  void doesNotCountAWaitForHeadgateAsInactivity() {
    accept(0, 1, "first");
    rejectIdentity();
    advance(WAIT_MAX_MS - 1_000);
    assertEquals(Member.State.HELD, member.state());
    accept(1, 1, "second");
    assertEquals(0, member.activity.inactiveMs() / 1_000);
  }

  @Test
  void countsTheWaitOfACommitAcrossRetriesAlthoughHeartbeatsAreAccepted() {
    accept(0, 1, null);
    long startMs = network.nowMs;
    while (member.state() == Member.State.DEPENDENT && network.nowMs < startMs + 2 * WAIT_MAX_MS) {
      send(producer, txnCommit(1)).answer(Errors.COORDINATOR_LOAD_IN_PROGRESS);
      accept(1, 1, null);
      advance(600);
    }
    assertEquals(Member.State.FENCED, member.state());
    assertEquals(WAIT_MAX_MS, network.nowMs - startMs);
  }

  @Test
  void countsTheWaitOfACheckBeforeACommitWithoutOffsets() {
    accept(0, 1, null);
    network.refusing.addAll(Set.of("hg1", "hg2"));
    send(producer, endTxn(true));
    advance(WAIT_MAX_MS - 1_000);
    assertEquals(Member.State.HELD, member.state());
    advance(1_000);
    assertEquals(Member.State.FENCED, member.state());
  }

  @Test
  void endsTheWaitWithTheCommitOrAnAbort() {
    for (boolean aborts : List.of(false, true)) {
      accept(0, 1, null);
      send(producer, txnCommit(1)).answer(Errors.COORDINATOR_LOAD_IN_PROGRESS);
      accept(1, 1, "first");
      assertEquals(0.0, metric("direct-commits-available"));
      if (aborts) {
        send(producer, endTxn(false));
      } else {
        send(producer, txnCommit(1)).answer(txnCommitted());
      }
      advance(2 * WAIT_MAX_MS);
      assertEquals(1.0, metric("direct-commits-available"));
    }
  }

  @Test
  void staysFencedUntilItsNextJoinWhateverArrives() {
    accept(0, 1, null);
    network.frozen.addAll(Set.of("hg1", "hg2"));
    advance(SILENT_AFTER_MS + WAIT_MAX_MS - 1_000);
    Sent late = send(consumer, heartbeat(1));
    advance(1_000);
    late.answer(accepted(1, "first"));
    assertEquals(Member.State.FENCED, member.state());
    assertEquals(0.0, metric("headgate-available"));
  }

  @Test
  void limitsTheWaitByTheTimeoutsOfTheProducer() {
    assertEquals(45_000, DirectConfig.waitMaxMs(Map.of()));
    assertEquals(45_000, DirectConfig.waitMaxMs(Map.of("max.block.ms", Long.MAX_VALUE)));
    assertEquals(3_750, DirectConfig.waitMaxMs(Map.of("max.block.ms", "5000")));
    assertEquals(
        11_250,
        DirectConfig.waitMaxMs(Map.of("max.block.ms", 20_000, "delivery.timeout.ms", 15_000)));
  }
}
