package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.IntStream;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.OffsetFetchRequestData.OffsetFetchRequestTopics;
import org.apache.kafka.common.message.OffsetFetchResponseData;
import org.apache.kafka.common.message.OffsetFetchResponseData.OffsetFetchResponseGroup;
import org.apache.kafka.common.message.OffsetFetchResponseData.OffsetFetchResponsePartition;
import org.apache.kafka.common.message.OffsetFetchResponseData.OffsetFetchResponsePartitions;
import org.apache.kafka.common.message.OffsetFetchResponseData.OffsetFetchResponseTopic;
import org.apache.kafka.common.message.OffsetFetchResponseData.OffsetFetchResponseTopics;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData.TaskIds;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.types.RawTaggedField;
import org.apache.kafka.common.requests.OffsetFetchRequest;
import org.apache.kafka.common.requests.OffsetFetchResponse;
import org.apache.kafka.common.requests.StreamsGroupHeartbeatResponse;
import org.junit.jupiter.api.Test;

/** The broker has a commit only for partition 2 of the input, and an error for partition 3. */
class AddedPartitionsTest extends RoutedClients {
  private static final List<Long> COMMITTED = List.of(-1L, -1L, 5L, -1L);
  private static final List<Long> COMPLETED = List.of(-1L, 0L, 5L, -1L);
  private static final Uuid TOPIC_ID = new Uuid(1, 2);
  private static final List<TaskIds> TASKS =
      List.of(new TaskIds().setSubtopologyId("0").setPartitions(List.of(0, 1, 2, 3)));

  @Test
  void startsAnAddedPartitionWithoutACommitAtZeroInEveryVersion() {
    respond(0, TASKS, "other=0,in=1");
    assertEquals(COMPLETED, offsets(7));
    assertEquals(COMPLETED, offsets(9));
    assertEquals(COMPLETED, offsets(10));
  }

  @Test
  void leavesOtherTopicsAlone() {
    respond(0, TASKS, "other=1");
    assertEquals(COMMITTED, offsets(7));
    assertEquals(COMMITTED, offsets(10));
  }

  @Test
  void changesItsKnowledgeOnlyWithTheNextActiveTasks() {
    respond(0, TASKS, "in=1");
    respond(1, null, null);
    assertEquals(COMPLETED, offsets(9));
    respond(1, List.of(), null);
    assertEquals(COMPLETED, offsets(9));
    respond(1, TASKS, null);
    assertEquals(COMMITTED, offsets(9));
  }

  private void respond(int sentEpoch, List<TaskIds> tasks, String field) {
    StreamsGroupHeartbeatResponse response = accepted(1, "first");
    response.data().setActiveTasks(tasks);
    if (field != null) {
      byte[] bytes = field.getBytes(StandardCharsets.UTF_8);
      response.data().unknownTaggedFields().addFirst(new RawTaggedField(9_995, bytes));
    }
    send(consumer, heartbeat(sentEpoch)).answer(response);
  }

  /** Fetches the offsets from a broker of this version, and returns what the consumer sees. */
  private List<Long> offsets(int version) {
    var wanted = new OffsetFetchRequestTopics().setName("in").setTopicId(TOPIC_ID);
    var request =
        new OffsetFetchRequestData()
            .setGroups(List.of(member.fetchFields().setTopics(List.of(wanted))));
    var sent = send(consumer, OffsetFetchRequest.Builder.forTopicIdsOrNames(request, false));
    assertEquals("broker", sent.host);
    sent.answer(new OffsetFetchResponse(version < 8 ? single() : batch(version), (short) version));
    var seen = (OffsetFetchResponse) responses.getLast().responseBody();
    return seen.group("app").topics().getFirst().partitions().stream()
        .map(OffsetFetchResponsePartitions::committedOffset)
        .toList();
  }

  private static OffsetFetchResponseData single() {
    var partitions =
        IntStream.range(0, COMMITTED.size())
            .mapToObj(index ->
                new OffsetFetchResponsePartition()
                    .setPartitionIndex(index)
                    .setCommittedOffset(COMMITTED.get(index))
                    .setErrorCode(errorOf(index)))
            .toList();
    var topic = new OffsetFetchResponseTopic().setName("in").setPartitions(partitions);
    return new OffsetFetchResponseData().setTopics(List.of(topic));
  }

  private static OffsetFetchResponseData batch(int version) {
    var partitions =
        IntStream.range(0, COMMITTED.size())
            .mapToObj(index ->
                new OffsetFetchResponsePartitions()
                    .setPartitionIndex(index)
                    .setCommittedOffset(COMMITTED.get(index))
                    .setErrorCode(errorOf(index)))
            .toList();
    var topic = new OffsetFetchResponseTopics().setPartitions(partitions);
    var named = version < 10 ? topic.setName("in") : topic.setTopicId(TOPIC_ID);
    var group = new OffsetFetchResponseGroup().setGroupId("app").setTopics(List.of(named));
    return new OffsetFetchResponseData().setGroups(List.of(group));
  }

  private static short errorOf(int partition) {
    return (partition == 3 ? Errors.UNSTABLE_OFFSET_COMMIT : Errors.NONE).code();
  }
}
