package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.headgate.streams.FakeNetwork.Sent;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.message.EndTxnRequestData;
import org.apache.kafka.common.message.FindCoordinatorRequestData;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestPartition;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestTopic;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.OffsetFetchResponseData;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData.TxnOffsetCommitRequestPartition;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData.TxnOffsetCommitRequestTopic;
import org.apache.kafka.common.message.TxnOffsetCommitResponseData;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.EndTxnRequest;
import org.apache.kafka.common.requests.FindCoordinatorRequest;
import org.apache.kafka.common.requests.FindCoordinatorResponse;
import org.apache.kafka.common.requests.OffsetCommitRequest;
import org.apache.kafka.common.requests.OffsetFetchRequest;
import org.apache.kafka.common.requests.OffsetFetchResponse;
import org.apache.kafka.common.requests.ProduceRequest;
import org.apache.kafka.common.requests.StreamsGroupHeartbeatRequest;
import org.apache.kafka.common.requests.StreamsGroupHeartbeatResponse;
import org.apache.kafka.common.requests.TxnOffsetCommitRequest;
import org.apache.kafka.common.requests.TxnOffsetCommitResponse;
import org.junit.jupiter.api.Test;

final class RouterTest {
  private static final List<InetSocketAddress> SERVERS = DirectConfig.parseServers("hg1:1,hg2:1");

  /** The heartbeat interval and the grace period. */
  private static final int SILENT_AFTER_MS = 8_000;

  private static final int HOLD_MAX_MS = 45_000;

  private final FakeNetwork network = new FakeNetwork();
  private final Member member = new Member("thread", HOLD_MAX_MS, () -> network.nowMs);
  private final OutageMonitor monitor = new OutageMonitor(member, SERVERS);
  private final Router router =
      new ConsumerRouter(FakeNetwork.clientOf(network), member, SERVERS, monitor);
  private final KafkaClient consumer = FakeNetwork.clientOf(router);
  private final KafkaClient producer =
      FakeNetwork.clientOf(new ProducerRouter(FakeNetwork.clientOf(network), member, SERVERS));
  private final List<ClientResponse> responses = new ArrayList<>();

  RouterTest() {
    member.attach("app");
  }

  @Test
  void namesACoordinatorThatIsReadyWithoutAnyServer() {
    network.frozen.addAll(Set.of("broker", "hg1", "hg2"));
    send(consumer, new FindCoordinatorRequest.Builder(new FindCoordinatorRequestData()));
    Node node = ((FindCoordinatorResponse) responses.get(0).responseBody()).node();
    assertTrue(consumer.ready(node, network.nowMs));
  }

  @Test
  void sendsHeartbeatsToHeadgateWithOnlyTheTagAdded() {
    Sent sent = send(consumer, heartbeat(0));
    StreamsGroupHeartbeatRequestData expected = heartbeat(0).build().data();
    expected.unknownTaggedFields().add(new RawTaggedField(10_000, new byte[] {1}));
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
    assertTrue(responses.get(0).wasDisconnected());
    assertEquals(List.of(), network.sent);
  }

  @Test
  void passesOnAFatalErrorOfTheLookup() {
    network.lookupError = Errors.GROUP_AUTHORIZATION_FAILED;
    send(consumer, heartbeat(0));
    assertError(Errors.GROUP_AUTHORIZATION_FAILED);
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
  void sendsARejectedCommitUnchangedToHeadgate() {
    accept(0, 1, "first");
    Sent direct = send(consumer, commit(1));
    direct.answer(Errors.FENCED_INSTANCE_ID);
    Sent original = advance(200);
    assertEquals("hg1", original.host);
    assertEquals(commit(1).build().data(), original.body.data());
    assertEquals(direct.request.correlationId(), original.request.correlationId());
    assertEquals(List.of(), responses);
    assertNull(member.identity());
  }

  @Test
  void usesAnIdentityOnlyFromTheEpochInWhichItArrived() {
    accept(0, 1, "first");
    accept(1, 2, "first");
    assertEquals("broker", send(consumer, commit(1)).host);
    accept(2, 3, "second");
    assertEquals("hg1", send(consumer, commit(2)).host);
    assertEquals("broker", send(consumer, commit(3)).host);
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
  void checksTheIdentityEveryThreeSecondsWhileHeadgateIsSilent() {
    accept(0, 1, "first");
    assertNull(advance(SILENT_AFTER_MS - 1_000));
    Sent check = advance(1_000);
    assertEquals(List.of("broker", ApiKeys.HEARTBEAT), List.of(check.host, check.body.apiKey()));
    check.answer(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    assertNull(advance(2_000));
    assertNotNull(advance(1_000));
    assertTrue(producer.ready(FakeNetwork.BROKER, network.nowMs));
  }

  @Test
  void holdsWritesAfterARejectionUntilHeadgateAcceptsAHeartbeat() {
    accept(0, 1, "first");
    send(producer, txnCommit(1))
        .answer(new TxnOffsetCommitResponse(new TxnOffsetCommitResponseData()));
    advance(SILENT_AFTER_MS).answer(Errors.FENCED_INSTANCE_ID);
    assertFalse(producer.ready(FakeNetwork.BROKER, network.nowMs));
    assertNull(send(producer, endTxn(true)));
    accept(1, 1, "second");
    assertEquals(ApiKeys.END_TXN, advance(100).body.apiKey());
    assertTrue(producer.ready(FakeNetwork.BROKER, network.nowMs));
  }

  @Test
  void writesForAWhileAfterHeadgateHasAcceptedACommit() {
    accept(0, 1, null);
    advance(SILENT_AFTER_MS);
    send(producer, txnCommit(1))
        .answer(new TxnOffsetCommitResponse(new TxnOffsetCommitResponseData()));
    assertTrue(producer.ready(FakeNetwork.BROKER, network.nowMs));
    advance(3_000);
    assertFalse(producer.ready(FakeNetwork.BROKER, network.nowMs));
  }

  @Test
  void failsTheWritesOfAFencedMember() {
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
  void givesUpItsTasksOnceWritesHaveBeenHeldForTooLong() {
    accept(0, 1, null);
    network.frozen.addAll(Set.of("hg1", "hg2"));
    advance(SILENT_AFTER_MS + HOLD_MAX_MS - 2_000);
    send(producer, txnCommit(1));
    assertEquals(List.of(), responses);
    advance(2_000);
    assertTrue(responses.get(0).wasDisconnected());
    assertNull(send(producer, txnCommit(1)));
    assertError(Errors.PRODUCER_FENCED);
    assertNull(send(producer, produce()));
    assertError(Errors.INVALID_PRODUCER_EPOCH);
    assertNull(send(consumer, heartbeat(1)));
    assertError(Errors.UNKNOWN_MEMBER_ID);
    network.frozen.clear();
    accept(0, 2, null);
    assertEquals("broker", send(producer, produce()).host);
  }

  @Test
  void countsTheHoldFromTheRejectionOfTheIdentity() {
    accept(0, 1, "first");
    Sent check = advance(10 * HOLD_MAX_MS);
    assertEquals(Member.Access.OPEN, member.access());
    check.answer(Errors.FENCED_INSTANCE_ID);
    advance(HOLD_MAX_MS - 1_000);
    assertEquals(Member.Access.HELD, member.access());
    advance(1_000);
    assertEquals(Member.Access.FENCED, member.access());
  }

  @Test
  void givesUpBeforeTheCommitOfATransactionTimesOut() {
    assertEquals(45_000, DirectConfig.holdMaxMs(Map.of("transactional.id", "t")));
    assertEquals(45_000, DirectConfig.holdMaxMs(Map.of("max.block.ms", "20000")));
    assertEquals(
        15_000, DirectConfig.holdMaxMs(Map.of("transactional.id", "t", "max.block.ms", "20000")));
    assertEquals(
        45_000,
        DirectConfig.holdMaxMs(Map.of("transactional.id", "t", "max.block.ms", Long.MAX_VALUE)));
  }

  @Test
  void doesNotFenceAConsumerThatIsUnsubscribing() {
    for (Errors error : List.of(Errors.UNKNOWN_MEMBER_ID, Errors.FENCED_MEMBER_EPOCH)) {
      accept(0, 1, "first");
      Sent heartbeat = send(consumer, heartbeat(1));
      member.setUnsubscribing(true);
      heartbeat.answer(error);
      assertError(Errors.COORDINATOR_LOAD_IN_PROGRESS);
      assertEquals(Member.Access.FENCED, member.access());
      member.setUnsubscribing(false);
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
    Sent check = send(producer, endTxn(true));
    assertEquals(ApiKeys.HEARTBEAT, check.body.apiKey());
    check.answer(Errors.FENCED_INSTANCE_ID);
    Sent fetch = advance(500);
    assertEquals(List.of("hg1", ApiKeys.OFFSET_FETCH), List.of(fetch.host, fetch.body.apiKey()));
    fetch.answer(new OffsetFetchResponse(new OffsetFetchResponseData(), (short) 9));
    assertEquals(ApiKeys.END_TXN, advance(100).body.apiKey());
    send(producer, endTxn(true)).answer(Errors.UNKNOWN_MEMBER_ID);
    assertNull(advance(100));
    assertError(Errors.PRODUCER_FENCED);
  }

  @Test
  void leavesASilentInstanceWhenAnotherOneHasReplacedTheIdentity() {
    accept(0, 1, "first");
    network.frozen.add("hg1");
    advance(SILENT_AFTER_MS).answer(Errors.FENCED_INSTANCE_ID);
    assertEquals("hg2", send(consumer, heartbeat(1)).host);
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
  void countsEachLossAndReturnOnce() {
    try (Metrics metrics = new Metrics()) {
      monitor.register(metrics);
      accept(0, 1, null);
      assertEquals(List.of(1.0, 0.0, 0.0), valuesOf(metrics));
      advance(60_000);
      assertEquals(List.of(0.0, 1.0, 0.0), valuesOf(metrics));
      accept(0, 2, null);
      accept(2, 2, null);
      assertEquals(List.of(1.0, 1.0, 1.0), valuesOf(metrics));
    }
  }

  @Test
  void readsAnyBytesAsAnIdentityOrAsNone() {
    Random random = new Random(1);
    int valid = 0;
    for (int round = 0; round < 10_000; round++) {
      byte[] bytes = identity("first");
      bytes[random.nextInt(bytes.length)] = (byte) random.nextInt();
      byte[] data = Arrays.copyOf(bytes, bytes.length - random.nextInt(3));
      valid += Identity.read(List.of(new RawTaggedField(Identity.TAG, data))) == null ? 0 : 1;
    }
    assertTrue(valid > 0 && valid < 10_000);
  }

  private static List<Object> valuesOf(Metrics metrics) {
    return List.of("headgate-available", "headgate-loss-total", "headgate-return-total").stream()
        .map(name -> metrics.metric(metrics.metricName(name, "headgate-metrics")).metricValue())
        .collect(Collectors.toList());
  }

  private void assertError(Errors error) {
    ClientResponse response = responses.get(responses.size() - 1);
    assertEquals(Set.of(error), response.responseBody().errorCounts().keySet());
  }

  /** Returns the last request that has reached a server as a result, or null. */
  private Sent send(KafkaClient client, AbstractRequest.Builder<?> builder) {
    int count = network.sent.size();
    client.send(network.request(builder, responses::add), network.nowMs);
    advance(200);
    return network.sent.size() == count ? null : network.sent.get(network.sent.size() - 1);
  }

  /** Returns the last request that has reached a server in this time, or null. */
  private Sent advance(int ms) {
    int count = network.sent.size();
    for (int elapsedMs = 0; elapsedMs < ms; elapsedMs += 50) {
      network.nowMs += 50;
      consumer.poll(0, network.nowMs);
      producer.poll(0, network.nowMs);
    }
    advanceLookups();
    return network.sent.size() == count ? null : network.sent.get(network.sent.size() - 1);
  }

  /** A lookup and the request that waits for it take one poll each. */
  private void advanceLookups() {
    for (int poll = 0; poll < 2; poll++) {
      consumer.poll(0, network.nowMs);
      producer.poll(0, network.nowMs);
    }
  }

  private void accept(int sentEpoch, int epoch, String placeholderId) {
    send(consumer, heartbeat(sentEpoch)).answer(accepted(epoch, placeholderId));
    responses.clear();
  }

  private static StreamsGroupHeartbeatResponse accepted(int epoch, String placeholderId) {
    StreamsGroupHeartbeatResponseData data =
        new StreamsGroupHeartbeatResponseData().setMemberEpoch(epoch).setHeartbeatIntervalMs(5_000);
    if (placeholderId != null) {
      data.unknownTaggedFields().add(new RawTaggedField(Identity.TAG, identity(placeholderId)));
    }
    return new StreamsGroupHeartbeatResponse(data);
  }

  private static byte[] identity(String placeholderId) {
    ByteBuffer buffer = ByteBuffer.allocate(11 + placeholderId.length()).putInt(7);
    for (String text : List.of(placeholderId, "shard")) {
      buffer.put((byte) (text.length() + 1)).put(text.getBytes(StandardCharsets.UTF_8));
    }
    return buffer.array();
  }

  private static StreamsGroupHeartbeatRequest.Builder heartbeat(int epoch) {
    return new StreamsGroupHeartbeatRequest.Builder(
        new StreamsGroupHeartbeatRequestData()
            .setMemberId("member")
            .setMemberEpoch(epoch)
            .setTaskOffsets(List.of(new StreamsGroupHeartbeatRequestData.TaskOffset())));
  }

  private static OffsetCommitRequest.Builder commit(int epoch) {
    OffsetCommitRequestTopic topic =
        new OffsetCommitRequestTopic()
            .setName("in")
            .setPartitions(List.of(new OffsetCommitRequestPartition()));
    return OffsetCommitRequest.Builder.forTopicNames(
        new OffsetCommitRequestData()
            .setMemberId("member")
            .setGenerationIdOrMemberEpoch(epoch)
            .setTopics(List.of(topic)));
  }

  /** Kafka's own builder differs between releases. */
  private static AbstractRequest.Builder<?> txnCommit(int epoch) {
    TxnOffsetCommitRequestData data = new TxnOffsetCommitRequestData().setMemberId("member");
    TxnOffsetCommitRequestTopic topic = new TxnOffsetCommitRequestTopic().setName("in");
    topic.partitions().add(new TxnOffsetCommitRequestPartition());
    data.topics().add(topic);
    KafkaInternals.setGeneration(data, epoch);
    return new AbstractRequest.Builder<AbstractRequest>(ApiKeys.TXN_OFFSET_COMMIT, (short) 5) {
      @Override
      public AbstractRequest build(short version) {
        return new TxnOffsetCommitRequest(data, version);
      }
    };
  }

  private OffsetFetchRequest.Builder fetch() {
    return OffsetFetchRequest.Builder.forTopicNames(
        new OffsetFetchRequestData().setGroups(List.of(member.fetchFields())), false);
  }

  private static EndTxnRequest.Builder endTxn(boolean commits) {
    return new EndTxnRequest.Builder(new EndTxnRequestData().setCommitted(commits), true);
  }

  private static AbstractRequest.Builder<?> produce() {
    ProduceRequestData data = new ProduceRequestData().setAcks((short) -1);
    ProduceRequestData.TopicProduceData topic = new ProduceRequestData.TopicProduceData();
    topic
        .partitionData()
        .add(new ProduceRequestData.PartitionProduceData().setRecords(MemoryRecords.EMPTY));
    data.topicData().add(topic);
    return new AbstractRequest.Builder<AbstractRequest>(ApiKeys.PRODUCE, (short) 12) {
      @Override
      public AbstractRequest build(short version) {
        return new ProduceRequest(data, version);
      }
    };
  }
}
