package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.metrics.stats.CumulativeSum;
import org.apache.kafka.common.protocol.Errors;
import org.junit.jupiter.api.Test;

/** The metrics, and the checks of the addresses. */
final class OutageMonitorTest extends RoutedClients {
  @Test
  void countsEachLossAndReturnOnce() {
    accept(0, 1, null);
    assertEquals(List.of(1.0, 0.0, 0.0), availability());
    advance(60_000);
    assertEquals(List.of(0.0, 1.0, 0.0), availability());
    send(consumer, heartbeat(0)).answer(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    assertEquals(List.of(0.0, 1.0, 0.0), availability());
    accept(0, 2, null);
    accept(2, 2, null);
    assertEquals(List.of(1.0, 1.0, 1.0), availability());
  }

  @Test
  void reportsALossIfARejoinIsPutOffForLong() {
    accept(0, 1, null);
    for (int round = 0; round < 12; round++) {
      assertEquals(1.0, metric("headgate-available"));
      send(consumer, heartbeat(0)).answer(Errors.COORDINATOR_LOAD_IN_PROGRESS);
      advance(2_600);
    }
    assertEquals(0.0, metric("headgate-available"));
  }

  @Test
  void registersItsCountersWithAClassThatReportersRecognize() {
    for (String name : List.of("headgate-loss-total", "headgate-return-total")) {
      Object measurable = metrics.metric(metrics.metricName(name, "headgate-metrics")).measurable();
      assertEquals(CumulativeSum.class, measurable.getClass());
    }
  }

  @Test
  void stopsAThreadThatFindsABrokerBeforeItsFirstJoin() {
    network.servers.clear();
    assertNull(send(consumer, heartbeat(0)));
    assertError(Errors.INVALID_REQUEST);
    String message =
        ((StreamsGroupHeartbeatResponseData) responses.getFirst().responseBody().data())
            .errorMessage();
    assertTrue(message.startsWith("The server at hg1:1 is not Headgate."), message);
  }

  @Test
  void takesABrokerForAnOutageOnceTheThreadHasJoined() {
    accept(0, 1, "first");
    send(consumer, heartbeat(1)).answer(Errors.NOT_COORDINATOR);
    responses.clear();
    network.servers.clear();
    assertNull(send(consumer, heartbeat(1)));
    assertNull(advance(10_000));
    assertEquals(List.of(), responses);
    network.servers.put("hg2", FakeNetwork.gateway(FakeNetwork.CLUSTER_ID));
    assertEquals("hg2", advance(2_000).host);
  }

  @Test
  void looksUpAgainIfTheCoordinatorThatALookupNamesHasTheWrongSettings() {
    directCommitsWith(FakeNetwork.gateway(FakeNetwork.CLUSTER_ID));
    send(consumer, heartbeat(1)).answer(Errors.NOT_COORDINATOR);
    network.servers.put("hg3", FakeNetwork.standalone());
    network.advertised.putAll(Map.of("hg1", "hg3", "hg2", "hg3"));
    assertNull(send(consumer, heartbeat(1)));
    assertNull(advance(5_000));
    assertEquals(1.0, metric("direct-commits-available"));
    network.advertised.clear();
    assertEquals("hg1", advance(2_000).host);
  }

  @Test
  void recognizesAGatewayThatDoesNotKnowItsClusterYet() {
    assertEquals(1.0, directCommitsWith(FakeNetwork.gatewayWithoutClusterId()));
  }

  @Test
  void reportsNoDirectCommitsWithAStandaloneHeadgate() {
    assertEquals(0.0, directCommitsWith(FakeNetwork.standalone()));
  }

  @Test
  void noticesWhenTheBrokersAddressBeginsAndCeasesToLeadToHeadgate() {
    assertEquals(1.0, directCommitsWith(FakeNetwork.gateway(FakeNetwork.CLUSTER_ID)));
    network.servers.put("broker", FakeNetwork.gateway(FakeNetwork.CLUSTER_ID));
    advance(61_000);
    assertEquals(0.0, metric("direct-commits-available"));
    assertEquals(List.of(9_997, 9_998, 10_000), tagsOfNextHeartbeat());
    network.servers.remove("broker");
    advance(61_000);
    assertEquals(1.0, metric("direct-commits-available"));
  }

  private Object directCommitsWith(ApiVersionsResponseData headgate) {
    network.servers.replaceAll((_, _) -> headgate);
    accept(0, 1, "first");
    advance(200);
    return metric("direct-commits-available");
  }

  private List<Object> availability() {
    return List.of(
        metric("headgate-available"),
        metric("headgate-loss-total"),
        metric("headgate-return-total"));
  }
}
