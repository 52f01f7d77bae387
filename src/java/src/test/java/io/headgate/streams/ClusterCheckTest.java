package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.headgate.streams.FakeNetwork.Sent;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.MetadataRequest;
import org.junit.jupiter.api.Test;

/** A thread uses only a gateway for the cluster of its brokers. */
final class ClusterCheckTest extends RoutedClients {
  private static final String RIGHT = FakeNetwork.CLUSTER_ID;

  @Test
  void waitsInsteadOfJoiningAGatewayForAnotherClusterAndResumes() {
    restartFor("other");
    assertWaits(heartbeatIsSent(0));
    assertEquals(0.0, metric("headgate-available"));
    assertWarned("other", RIGHT);
    assertTrue(network.sockets.size() < 30, network.sockets.size() + " connections");
    restartFor(RIGHT);
    advance(2_000).answer(accepted(1, "first"));
    advance(200);
    assertEquals(1.0, metric("direct-commits-available"));
    assertEquals(Set.of(), member.cluster.reported());
  }

  @Test
  void joinsAtTheRightOneOfSeveralAddresses() {
    network.serve("hg1", "other");
    assertEquals("hg2", send(consumer, heartbeat(0)).host);
  }

  @Test
  void prefersAGatewayToAStandaloneHeadgateThatAnswersAsFast() {
    network.servers.put("hg1", FakeNetwork.standalone());
    send(consumer, heartbeat(0));
    advance(3_000);
    assertEquals("hg2", network.sent.getFirst().host);
  }

  @Test
  void checksTheCoordinatorThatALookupNames() {
    network.serve("hg3", "other");
    network.advertised.putAll(Map.of("hg1", "hg3", "hg2", "hg3"));
    assertWaits(heartbeatIsSent(0));
    assertWarned("other", RIGHT);
    network.advertised.clear();
    assertEquals("hg1", advance(2_000).host);
  }

  @Test
  void waitsUntilABrokerHasNamedItsCluster() {
    network.frozen.add("broker");
    assertWaits(heartbeatIsSent(0));
    network.frozen.clear();
    network.metadataError = Errors.REBOOTSTRAP_REQUIRED;
    assertNull(advance(5_000));
    network.metadataError = Errors.NONE;
    assertNotNull(advance(2_000));
    assertEquals(Set.of(), member.cluster.reported());
  }

  @Test
  void reconnectsToItsGatewayWithoutTheBrokers() {
    network.rewrittenIds.put("broker", "virtual");
    accept(0, 1, null);
    network.frozen.add("broker");
    int requests = network.metadataRequests.size();
    restartFor(RIGHT);
    assertTrue(heartbeatIsSent(1));
    assertEquals("hg1", send(producer, txnCommit(1)).host);
    assertEquals(requests, network.metadataRequests.size());
  }

  @Test
  void joinsWithoutItsSourceTopicsIfTheClusterIdsAreEqual() {
    network.topicError = Errors.UNKNOWN_TOPIC_OR_PARTITION;
    assertTrue(heartbeatIsSent(0));
    assertTrue(network.metadataRequests.stream().allMatch(sent -> sent.host.equals("broker")));
  }

  @Test
  void recognizesItsClusterByATopicIdBehindAProxyAndStillRefusesAnother() {
    network.rewrittenIds.put("broker", "virtual");
    accept(0, 1, "first");
    advance(61_000);
    assertEquals(1.0, metric("direct-commits-available"));
    assertEquals(Set.of(), member.cluster.reported());
    restartFor("other");
    assertWaits(heartbeatIsSent(1));
    assertWarned("other", "virtual");
    restartFor(RIGHT);
    assertNotNull(advance(2_000));
  }

  @Test
  void recognizesItsClusterIfAProxyRewritesTheIdOfBothAlike() {
    network.rewrittenIds.putAll(Map.of("broker", "virtual", "hg1", "virtual", "hg2", "virtual"));
    network.topicError = Errors.UNKNOWN_TOPIC_OR_PARTITION;
    assertTrue(heartbeatIsSent(0));
  }

  @Test
  void waitsBehindAProxyUntilItCanDescribeASourceTopicAndCreatesNone() {
    network.rewrittenIds.put("broker", "virtual");
    network.topicError = Errors.UNKNOWN_TOPIC_OR_PARTITION;
    assertWaits(heartbeatIsSent(0));
    network.topicError = Errors.TOPIC_AUTHORIZATION_FAILED;
    assertNull(advance(5_000));
    network.topicError = Errors.NONE;
    assertNotNull(advance(2_000));
    for (Sent sent : network.metadataRequests) {
      assertFalse(((MetadataRequest) sent.body).allowAutoTopicCreation());
    }
  }

  @Test
  void joinsWithOneWarningBehindAProxyThatHidesTopicIds() {
    hideBothIds();
    assertTrue(heartbeatIsSent(0));
    advance(3_000);
    Set<String> warnings = member.cluster.reported();
    assertEquals(1, warnings.size(), warnings::toString);
    assertTrue(warnings.iterator().next().startsWith("Cannot verify"), warnings::toString);
  }

  @Test
  void waitsWithoutTopicIdsUntilBothSidesListASourceTopic() {
    hideBothIds();
    network.topicError = Errors.UNKNOWN_TOPIC_OR_PARTITION;
    network.topicErrors.put("broker", Errors.NONE);
    assertWaits(heartbeatIsSent(0));
    network.topicErrors.put("broker", Errors.TOPIC_AUTHORIZATION_FAILED);
    assertNull(advance(5_000));
    network.topicError = Errors.NONE;
    assertNull(advance(5_000));
    network.topicErrors.clear();
    assertNotNull(advance(2_000));
  }

  @Test
  void keepsToItsFirstGatewayWithoutTopicIds() {
    hideBothIds();
    accept(0, 1, "first");
    restartFor("other");
    assertWaits(heartbeatIsSent(1));
    restartFor(RIGHT);
    assertNotNull(advance(2_000));
  }

  @Test
  void leavesItsGatewayWithoutTopicIdsWhenTheBrokersNameAnotherCluster() {
    hideBothIds();
    accept(0, 1, "first");
    network.rewrittenIds.put("broker", "other");
    advance(61_000);
    assertWaits(heartbeatIsSent(1));
  }

  @Test
  void sendsNoTransactionsOffsetsToAGatewayForAnotherCluster() {
    network.rewrittenIds.put("broker", "virtual");
    accept(0, 1, null);
    network.serve("hg1", "other");
    network.serve("hg2", "other");
    assertNull(send(producer, txnCommit(1)));
    assertNull(advance(3_000));
    assertWarned("other", "virtual");
    network.serve("hg2", RIGHT);
    assertEquals("hg2", advance(2_000).host);
  }

  @Test
  void checksAGatewayThatNamesItsClusterAfterOneThatDidNot() {
    network.servers.replaceAll((_, _) -> FakeNetwork.gatewayWithoutClusterId());
    accept(0, 1, "first");
    restartFor("other");
    assertWaits(heartbeatIsSent(1));
    restartFor(RIGHT);
    assertNotNull(advance(2_000));
  }

  @Test
  void joinsIfTheBrokersAddressLeadsToHeadgateToo() {
    network.serve("broker", RIGHT);
    assertTrue(heartbeatIsSent(0));
  }

  @Test
  void leavesItsGatewayWhenTheBrokersAddressLeadsToAnotherCluster() {
    accept(0, 1, "first");
    network.clusters.put("broker", "other");
    advance(61_000);
    assertWaits(heartbeatIsSent(1));
    assertWarned(RIGHT, "other");
    restartFor("other");
    assertNotNull(advance(2_000));
  }

  @Test
  void answersTheLeaveOfAWaitingThreadAtOnce() {
    restartFor("other");
    assertWaits(heartbeatIsSent(0));
    assertFalse(heartbeatIsSent(-1));
    assertEquals(2, responses.size());
    restartFor(RIGHT);
    assertNull(advance(5_000));
  }

  @Test
  void printsAClusterIdOnOneLineAndShortensIt() {
    restartFor("a\nb\u001b\u2028%s{}" + "x".repeat(30_000));
    assertWaits(heartbeatIsSent(0));
    assertWarned("a b  %s{}" + "x".repeat(191) + "...", RIGHT);
  }

  private void hideBothIds() {
    network.rewrittenIds.put("broker", "virtual");
    network.hiddenTopicIds.add("broker");
  }

  private void restartFor(String clusterId) {
    network.sockets.forEach(socket -> socket.isOpen &= socket.host.equals("broker"));
    List.of("hg1", "hg2").forEach(host -> network.serve(host, clusterId));
    advance(50);
  }

  private boolean heartbeatIsSent(int epoch) {
    return send(consumer, heartbeat(epoch)) != null;
  }

  private void assertWaits(boolean wasSent) {
    assertFalse(wasSent);
    assertNull(advance(10_000));
    assertEquals(List.of(), responses);
  }

  private void assertWarned(String gatewaysId, String brokersId) {
    Set<String> warnings = member.cluster.reported();
    assertEquals(1, warnings.size(), warnings::toString);
    String warning = warnings.iterator().next();
    assertTrue(
        warning.contains("another cluster, \"" + gatewaysId + "\",")
            && warning.contains("leads to \"" + brokersId + "\"."),
        warning);
  }
}
