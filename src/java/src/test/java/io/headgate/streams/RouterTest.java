package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.headgate.streams.FakeNetwork.Sent;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.message.FindCoordinatorRequestData;
import org.apache.kafka.common.message.FindCoordinatorResponseData.Coordinator;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.OffsetFetchResponseData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.requests.FindCoordinatorRequest;
import org.apache.kafka.common.requests.FindCoordinatorResponse;
import org.apache.kafka.common.requests.OffsetFetchResponse;
import org.junit.jupiter.api.Test;

final class RouterTest extends RoutedClients {
  @Test
  void namesACoordinatorThatIsReadyWithoutAnyServer() {
    network.frozen.addAll(Set.of("broker", "hg1", "hg2"));
    send(consumer, new FindCoordinatorRequest.Builder(new FindCoordinatorRequestData()));
    Coordinator found =
        ((FindCoordinatorResponse) responses.getFirst().responseBody()).coordinators().getFirst();
    Node node = new Node(found.nodeId(), found.host(), found.port());
    assertTrue(consumer.ready(node, network.nowMs));
  }

  @Test
  void sendsAJoinToHeadgateWithOnlyTheTagAndTheReportAdded() {
    Sent sent = send(consumer, heartbeat(0));
    StreamsGroupHeartbeatRequestData expected = heartbeat(0).build().data();
    expected.unknownTaggedFields().add(new RawTaggedField(10_000, new byte[] {1}));
    expected.setClientTags(stores.addTo(null));
    assertEquals("hg1", sent.host);
    assertEquals(expected, sent.body.data());
  }

  @Test
  void usesAnotherAddressWhileOneIsFrozen() {
    network.frozen.add("hg1");
    assertEquals("hg2", send(consumer, heartbeat(0)).host);
  }

  @Test
  void failsARequestAsADisconnectInsteadOfSendingItToABroker() {
    network.frozen.addAll(Set.of("hg1", "hg2"));
    assertNull(send(consumer, heartbeat(0)));
    assertTrue(consumer.hasInFlightRequests());
    advance(31_000);
    assertTrue(responses.getFirst().wasDisconnected());
    assertEquals(List.of(), network.sent);
  }

  @Test
  void passesOnAFatalErrorOfTheLookup() {
    network.lookupError = Errors.GROUP_AUTHORIZATION_FAILED;
    send(consumer, heartbeat(0));
    assertError(Errors.GROUP_AUTHORIZATION_FAILED);
  }

  @Test
  void remembersADeniedHeartbeatBeyondALeave() {
    accept(0, 1, "first");
    assertFalse(member.isDenied());
    send(consumer, heartbeat(1)).answer(Errors.GROUP_AUTHORIZATION_FAILED);
    send(consumer, heartbeat(-1)).answer(Errors.UNKNOWN_MEMBER_ID);
    assertTrue(member.isDenied());
  }

  @Test
  void commitsAndFetchesThroughHeadgateWithoutAnIdentity() {
    accept(0, 1, null);
    assertEquals("hg1", send(consumer, commit(1)).host);
    assertEquals("hg1", send(consumer, fetch()).host);
    assertEquals("hg1", send(producer, txnCommit(1)).host);
  }

  @Test
  void commitsAndFetchesOnTheBrokerWithAnIdentity() {
    accept(0, 1, "first");
    Sent sent = send(consumer, commit(1));
    OffsetCommitRequestData expected = commit(7).build().data();
    assertEquals("broker", sent.host);
    assertEquals(expected.setMemberId("first").setGroupInstanceId("shard"), sent.body.data());
    assertEquals("broker", send(consumer, fetch()).host);
    TxnOffsetCommitRequestData data =
        (TxnOffsetCommitRequestData) send(producer, txnCommit(1)).body.data();
    assertEquals(List.of("first", 7), List.of(data.memberId(), KafkaInternals.generation(data)));
  }

  @Test
  void letsTheClientRepeatARejectedCommitWithTheNextIdentity() {
    accept(0, 1, "first");
    send(consumer, commit(1)).answer(Errors.FENCED_INSTANCE_ID);
    assertNull(advance(200));
    assertError(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    assertNull(send(consumer, commit(1)));
    assertError(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    accept(1, 2, "second");
    assertEquals(
        "second", ((OffsetCommitRequestData) send(consumer, commit(1)).body.data()).memberId());
  }

  @Test
  void commitsUnchangedThroughHeadgateIfNoIdentityFollowsARejection() {
    accept(0, 1, "first");
    rejectIdentity();
    accept(1, 1, KEEP);
    Sent original = send(consumer, commit(1));
    assertEquals("hg1", original.host);
    assertEquals(commit(1).build().data(), original.body.data());
  }

  @Test
  void returnsAnUnsentCommitToTheClientWhenAnIdentityArrives() {
    accept(0, 1, "first");
    rejectIdentity();
    accept(1, 1, null);
    network.refusing.addAll(Set.of("hg1", "hg2"));
    assertNull(send(producer, txnCommit(1)));
    accept(1, 2, "second");
    assertNull(advance(50));
    assertError(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    assertEquals("broker", send(producer, txnCommit(1)).host);
  }

  @Test
  void awaitsTheResponseToASentCommitWhenAnIdentityArrives() {
    accept(0, 1, null);
    Sent sent = send(producer, txnCommit(1));
    accept(1, 1, "first");
    assertNull(advance(1_000));
    assertEquals(List.of(), responses);
    assertFalse(sent.isLost);
  }

  @Test
  void keepsTheProducersConnectionToHeadgateAndTestsItBeforeItsNextUse() {
    accept(0, 1, null, 0, 1);
    send(producer, txnCommit(1)).answer(txnCommitted());
    accept(1, 2, "first", 0);
    network.refusing.addAll(Set.of("hg1", "hg2"));
    send(producer, txnCommit(2)).answer(txnCommitted());
    Sent belowFloor = send(producer, txnCommit(1));
    assertEquals("hg1", belowFloor.host);
    belowFloor.answer(txnCommitted());
    send(producer, txnCommit(2)).answer(txnCommitted());
    network.refusing.clear();
    network.frozen.add("hg1");
    assertNull(send(producer, txnCommit(1)));
    assertEquals("hg2", advance(2_000).host);
  }

  @Test
  void usesANewIdentityForEarlierCommitsUnlessTheMemberHasReleasedATask() {
    accept(0, 2, "first");
    assertEquals("hg1", send(consumer, commit(1)).host);
    accept(2, 3, "second", 0);
    accept(3, 4, "third", 0, 1);
    assertEquals("broker", send(consumer, commit(2)).host);
    accept(4, 5, "fourth", 1);
    assertEquals("hg1", send(consumer, commit(4)).host);
    assertEquals("broker", send(consumer, commit(5)).host);
    assertEquals("hg1", send(consumer, commit(6)).host);
  }

  @Test
  void raisesTheFloorOnlyWithTheFirstNewIdentityAfterARelease() {
    accept(0, 1, "first");
    accept(1, 1, "first", 0, 1);
    rejectIdentity();
    accept(1, 2, "first", 0);
    accept(2, 3, KEEP, 0, 1);
    accept(3, 4, "second");
    accept(4, 5, "third");
    assertEquals("hg1", send(consumer, commit(3)).host);
    assertEquals("broker", send(consumer, commit(4)).host);
  }

  @Test
  void takesAnyIdentityAfterARejoinForNew() {
    accept(0, 1, "first");
    accept(0, 3, "first");
    assertEquals("hg1", send(consumer, commit(1)).host);
  }

  @Test
  void saysThatItHoldsAnIdentityAndKeepsItAfterAnEmptyField() {
    accept(0, 1, "first");
    accept(1, 1, KEEP);
    assertEquals("broker", send(consumer, commit(1)).host);
    assertEquals(List.of(9_998, 10_000), tagsOfNextHeartbeat());
    rejectIdentity();
    assertEquals(List.of(10_000), tagsOfNextHeartbeat());
  }

  @Test
  void forgetsTheIdentityWhenTheMembershipOrTheLoanEnds() {
    List<Runnable> endings =
        List.of(
            () -> send(consumer, heartbeat(0)),
            () -> send(consumer, heartbeat(-1)),
            () -> send(consumer, heartbeat(-2)),
            () -> send(consumer, heartbeat(1)).answer(Errors.FENCED_MEMBER_EPOCH),
            () -> accept(1, 1, null));
    for (Runnable ending : endings) {
      accept(0, 1, "first");
      send(consumer, heartbeat(1)).answer(Errors.COORDINATOR_LOAD_IN_PROGRESS);
      assertNotNull(member.identity());
      ending.run();
      assertNull(member.identity());
    }
  }

  @Test
  void ignoresTheIdentityInAResponseThatALeaveHasOvertaken() {
    accept(0, 1, null);
    Sent earlier = send(consumer, heartbeat(1));
    send(consumer, heartbeat(-1));
    earlier.answer(accepted(1, "first"));
    assertNull(member.identity());
  }

  @Test
  void checksTheIdentityEveryThreeSecondsAndKeepsItUntilItIsRejected() {
    accept(0, 1, "first");
    network.checkError = Errors.COORDINATOR_LOAD_IN_PROGRESS;
    advance(30_000);
    assertEquals(10, network.checks.size());
    assertTrue(producer.ready(FakeNetwork.BROKER, network.nowMs));
  }

  @Test
  void holdsTransactionalWritesAfterARejectionUntilHeadgateAcceptsAHeartbeat() {
    accept(0, 1, "first");
    send(producer, txnCommit(1)).answer(txnCommitted());
    advance(SILENT_AFTER_MS);
    rejectIdentity();
    assertFalse(producer.ready(FakeNetwork.BROKER, network.nowMs));
    assertNull(send(producer, endTxn(true)));
    accept(1, 1, "second");
    assertEquals(ApiKeys.END_TXN, advance(100).body.apiKey());
    assertTrue(producer.ready(FakeNetwork.BROKER, network.nowMs));
  }

  @Test
  void failsTheTransactionalWritesOfAFencedMember() {
    accept(0, 1, "first");
    send(consumer, heartbeat(1)).answer(Errors.UNKNOWN_MEMBER_ID);
    assertNull(send(producer, produce()));
    assertError(Errors.INVALID_PRODUCER_EPOCH);
    assertNull(send(producer, endTxn(true)));
    assertError(Errors.PRODUCER_FENCED);
    accept(0, 2, "second");
    assertEquals("broker", send(producer, produce()).host);
  }

  @Test
  void failsEveryCommitFromTheEndOfAMembershipUntilTheNextJoinIsAccepted() {
    List<Runnable> endings =
        List.of(
            () -> send(consumer, heartbeat(0)),
            () -> send(consumer, heartbeat(-1)),
            () -> send(consumer, heartbeat(1)).answer(Errors.UNKNOWN_MEMBER_ID),
            () -> {
              send(consumer, heartbeat(1)).answer(Errors.FENCED_MEMBER_EPOCH);
              accept(1, 1, "first");
            });
    for (Runnable ending : endings) {
      accept(0, 1, "first");
      assertEquals("broker", send(consumer, commit(1)).host);
      ending.run();
      assertNull(send(consumer, commit(-1)));
      assertError(Errors.UNKNOWN_MEMBER_ID);
    }
  }

  @Test
  void makesACommitDueOnlyWhileTheMemberIsHeldOrOutsideTheGroup() {
    send(consumer, heartbeat(0));
    assertCommitDue(Member.State.JOINING, true);
    network.sent.getFirst().answer(accepted(1, "first"));
    assertCommitDue(Member.State.BORROWING, false);
    rejectIdentity();
    assertCommitDue(Member.State.REJECTED, false);
    accept(1, 1, null);
    assertCommitDue(Member.State.DEPENDENT, false);
    advance(SILENT_AFTER_MS);
    assertCommitDue(Member.State.HELD, true);
    advance(WAIT_MAX_MS);
    assertCommitDue(Member.State.FENCED, true);
    accept(0, 2, "second");
    advance(2 * WAIT_MAX_MS);
    assertCommitDue(Member.State.BORROWING, false);
    send(consumer, heartbeat(2)).answer(Errors.UNKNOWN_MEMBER_ID);
    assertCommitDue(Member.State.OUTSIDE, true);
  }

  private void assertCommitDue(Member.State state, boolean isDue) {
    advance(50);
    assertEquals(List.of(state, isDue), List.of(member.state(), commitDueAtMs == network.nowMs));
  }

  @Test
  void doesNotFenceAConsumerThatIsUnsubscribing() {
    for (Errors error : List.of(Errors.UNKNOWN_MEMBER_ID, Errors.FENCED_MEMBER_EPOCH)) {
      accept(0, 1, "first");
      Sent heartbeat = send(consumer, heartbeat(1));
      isUnsubscribing = true;
      heartbeat.answer(error);
      assertError(Errors.COORDINATOR_LOAD_IN_PROGRESS);
      assertEquals(Member.State.OUTSIDE, member.state());
      isUnsubscribing = false;
      send(consumer, heartbeat(1)).answer(error);
      assertError(error);
    }
  }

  @Test
  void fetchesTheOffsetsOfARemovedMemberFromTheBroker() {
    accept(0, 1, null);
    send(consumer, fetch()).answer(Errors.UNKNOWN_MEMBER_ID);
    assertEquals("broker", advance(200).host);
    assertEquals(List.of(), responses);
    send(consumer, fetch()).answer(Errors.STALE_MEMBER_EPOCH);
    assertError(Errors.STALE_MEMBER_EPOCH);
  }

  @Test
  void checksTheMemberBeforeItCommitsATransactionWithoutOffsets() {
    accept(0, 1, "first");
    assertEquals(ApiKeys.END_TXN, send(producer, endTxn(true)).body.apiKey());
    network.checkError = Errors.FENCED_INSTANCE_ID;
    assertNull(send(producer, endTxn(true)));
    accept(1, 1, null);
    Sent fetch = advance(500);
    assertEquals(List.of("hg1", ApiKeys.OFFSET_FETCH), List.of(fetch.host, fetch.body.apiKey()));
    fetch.answer(new OffsetFetchResponse(new OffsetFetchResponseData(), (short) 9));
    assertEquals(ApiKeys.END_TXN, advance(100).body.apiKey());
    send(producer, endTxn(true)).answer(Errors.UNKNOWN_MEMBER_ID);
    assertNull(advance(100));
    assertError(Errors.PRODUCER_FENCED);
  }

  @Test
  void skipsThatCheckOnlyAfterOffsetsWereAcceptedInTheSameTransaction() {
    accept(0, 1, null);
    send(producer, txnCommit(1)).answer(txnCommitted());
    assertEquals(ApiKeys.END_TXN, send(producer, endTxn(true)).body.apiKey());
    Sent check = send(producer, endTxn(true));
    assertEquals(ApiKeys.OFFSET_FETCH, check.body.apiKey());
    check.answer(Errors.UNKNOWN_MEMBER_ID);
    send(producer, txnCommit(1)).answer(Errors.ILLEGAL_GENERATION);
    assertEquals(ApiKeys.OFFSET_FETCH, send(producer, endTxn(true)).body.apiKey());
  }

  @Test
  void reportsTheCommitOfAnAbortedTransactionAsFencedAndRewritesNothingElse() {
    accept(0, 1, "first");
    send(producer, endTxn(true)).answer(Errors.INVALID_TXN_STATE);
    assertError(Errors.PRODUCER_FENCED);
    send(producer, endTxn(true)).answer(Errors.UNKNOWN_SERVER_ERROR);
    assertError(Errors.PRODUCER_FENCED);
    send(producer, endTxn(false)).answer(Errors.UNKNOWN_SERVER_ERROR);
    assertError(Errors.UNKNOWN_SERVER_ERROR);
    send(producer, txnCommit(1)).answer(Errors.UNKNOWN_SERVER_ERROR);
    assertError(Errors.UNKNOWN_SERVER_ERROR);
    send(producer, endTxn(false)).answer(Errors.INVALID_TXN_STATE);
    assertError(Errors.INVALID_TXN_STATE);
  }

  @Test
  void treatsAFailedHandshakeAsFatalOnlyBeforeTheFirstJoin() {
    String headgate = send(consumer, heartbeat(0)).request.destination();
    assertFalse(router.hidesDisconnect(headgate, true));
    accept(0, 1, null);
    assertTrue(router.hidesDisconnect(headgate, true));
    assertFalse(router.hidesDisconnect("-1", true));
  }

  @Test
  void readsAnyBytesAsAnIdentityOrAsNone() {
    Random random = new Random(1);
    int valid = 0;
    for (int round = 0; round < 10_000; round++) {
      byte[] bytes = identity("first");
      bytes[random.nextInt(bytes.length)] = (byte) random.nextInt();
      byte[] data = Arrays.copyOf(bytes, bytes.length - random.nextInt(3));
      valid += Identity.read(List.of(new RawTaggedField(Tags.DIRECT_MODE, data))) == null ? 0 : 1;
    }
    assertTrue(valid > 0 && valid < 10_000);
  }
}
