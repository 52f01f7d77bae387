package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData.KeyValue;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.requests.StreamsGroupHeartbeatRequest;
import org.apache.kafka.common.requests.StreamsGroupHeartbeatResponse;
import org.junit.jupiter.api.Test;

final class StoreReportTest extends RoutedClients {
  @Test
  void addsTheStoresToTheApplicationsTagsOnceInEachJoin() {
    StreamsGroupHeartbeatRequest.Builder join = heartbeat(0);
    join.build().data().setClientTags(List.of(new KeyValue().setKey("zone").setValue("a")));
    send(consumer, join).answer(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    assertEquals(
        List.of(
            "zone=a",
            "headgate.processing.guarantee=at_least_once",
            "headgate.store.counts=unlogged",
            "headgate.store.rows=custom"),
        textOf(sentData(join).clientTags()));
  }

  @Test
  void reportsExactlyOnceAlsoWithoutSuchStores() {
    assertEquals(
        List.of("headgate.processing.guarantee=exactly_once_v2"),
        textOf(new StoreReport("app", true, Set.of(), Set.of(), Set.of(), List.of()).addTo(null)));
  }

  @Test
  void sendsNoTagsAfterTheJoin() {
    accept(0, 1, null);
    assertNull(sentData(heartbeat(1)).clientTags());
  }

  @Test
  void followsTheListOfMovableStoresButNotAnError() {
    assertTrue(stores.hasOnlyCopy());
    StreamsGroupHeartbeatResponse listed = accepted(1, null);
    byte[] names = "größe,counts".getBytes(StandardCharsets.UTF_8);
    listed.data().unknownTaggedFields().add(new RawTaggedField(9_996, names));
    send(consumer, heartbeat(0)).answer(listed);
    send(consumer, heartbeat(1)).answer(Errors.COORDINATOR_LOAD_IN_PROGRESS);
    assertFalse(stores.hasOnlyCopy());
    assertTrue(stores.isMovable("größe"));
    accept(1, 1, null);
    assertTrue(stores.hasOnlyCopy());
  }

  @Test
  void warnsThatACustomStoreCostsTheStandbysThatTheApplicationAsksFor() {
    assertEquals(
        Optional.of(
            """
            This application cannot be drained, because a warm-up would corrupt its custom stores \
            ("rows") if instances share a database. The application gets no standbys or warm-ups, \
            although it sets num.standby.replicas=2. If each instance has its own copy of a custom \
            store, allow drains, standbys and warm-ups with: \
            headgate groups config app --set streams.movable.stores=other,rows\
            """),
        warningOf(Set.of(), Set.of("rows"), 2, "other"));
  }

  @Test
  void namesNoPropertyIfTheApplicationAsksForNoStandbys() {
    String warning = warningOf(Set.of(), Set.of("rows"), 0, "other").orElseThrow();
    assertTrue(warning.contains("gets no standbys or warm-ups. If each instance"), warning);
  }

  @Test
  void namesAStoreThatCannotBeInspectedAndLeavesTheStandbysOut() {
    assertEquals(
        Optional.of(
            """
            This application cannot be drained, because a move would lose its stores without a \
            changelog ("counts"). The library cannot inspect the layers of "counts", and so assumes \
            that the rows are on the local disk. If such a store may be lost or keeps its rows \
            elsewhere, allow drains with: \
            headgate groups config app --set streams.movable.stores=rows,counts\
            """),
        warningOf(Set.of("counts"), Set.of("rows"), 1, "rows"));
  }

  @Test
  void warnsOfNothingOnceAllStoresAreMovable() {
    assertEquals(Optional.empty(), warningOf(Set.of("counts"), Set.of("rows"), 1, "counts,rows"));
  }

  private static Optional<String> warningOf(
      Set<String> uninspectable, Set<String> custom, int standbys, String movable) {
    List<KeyValue> properties =
        ApplicationProperties.tagsOf(Map.of("num.standby.replicas", standbys));
    StoreReport report =
        new StoreReport("app", false, uninspectable, uninspectable, custom, properties);
    var response = new StreamsGroupHeartbeatResponseData().setMemberEpoch(1);
    byte[] names = movable.getBytes(StandardCharsets.UTF_8);
    response.unknownTaggedFields().add(new RawTaggedField(Tags.MOVABLE_STORES, names));
    report.received(response);
    return report.describeUnmovable();
  }

  @Test
  void answersTheLeaveOfADynamicMemberThatStays() {
    accept(0, 1, null);
    member.staysInGroup = true;
    assertNull(send(consumer, heartbeat(-1)));
    assertEquals(
        -1,
        ((StreamsGroupHeartbeatResponse) responses.getFirst().responseBody()).data().memberEpoch());
    assertError(Errors.NONE);
    assertEquals(Member.State.OUTSIDE, member.state());
  }

  @Test
  void makesTheLeaveOfAStaticMemberThatStaysTemporary() {
    accept(0, 1, null);
    member.staysInGroup = true;
    StreamsGroupHeartbeatRequest.Builder leave = heartbeat(-1);
    leave.build().data().setInstanceId("pod-0");
    assertEquals(-2, sentData(leave).memberEpoch());
  }

  @Test
  void sendsALeaveThatRequestsTheShutdownOfTheApplication() {
    accept(0, 1, null);
    member.staysInGroup = true;
    StreamsGroupHeartbeatRequest.Builder leave = heartbeat(-1);
    leave.build().data().setShutdownApplication(true);
    assertTrue(sentData(leave).shutdownApplication());
  }

  @Test
  void sendsAnyOtherLeave() {
    accept(0, 1, null);
    assertEquals(-1, sentData(heartbeat(-1)).memberEpoch());
  }

  private StreamsGroupHeartbeatRequestData sentData(StreamsGroupHeartbeatRequest.Builder request) {
    return (StreamsGroupHeartbeatRequestData) send(consumer, request).body.data();
  }

  private static List<String> textOf(List<KeyValue> tags) {
    return tags.stream().map(tag -> tag.key() + "=" + tag.value()).toList();
  }
}
