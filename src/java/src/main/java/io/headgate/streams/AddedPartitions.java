package io.headgate.streams;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.OffsetFetchResponseData;
import org.apache.kafka.common.message.OffsetFetchResponseData.OffsetFetchResponseTopics;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.protocol.Errors;

/**
 * Gives the offset 0 to each added partition of an input that has no commit, so that {@code
 * auto.offset.reset=latest} skips none of its records. Headgate names those partitions with each
 * assignment, because the brokers answer the fetch of the offsets. Only the network thread uses
 * this class.
 */
final class AddedPartitions {
  /** The first added partition of each input, which need not exist yet. */
  private final Map<String, Integer> firstByTopic = new HashMap<>();

  /**
   * Reads entries such as {@code orders-in=4}, joined by commas. A response that revokes all tasks
   * has none, and changes nothing, because one of those tasks may still be fetching its offsets.
   */
  void received(StreamsGroupHeartbeatResponseData response) {
    if (response.activeTasks() == null || response.activeTasks().isEmpty()) {
      return;
    }
    firstByTopic.clear();
    byte[] field = Tags.find(response.unknownTaggedFields(), Tags.ADDED_PARTITIONS);
    if (field == null) {
      return;
    }
    for (String entry : new String(field, StandardCharsets.UTF_8).split(",")) {
      String[] parts = entry.split("=");
      firstByTopic.put(parts[0], Integer.valueOf(parts[1]));
    }
  }

  /** Before version 8, a response has topics instead of groups. */
  void complete(OffsetFetchRequestData request, OffsetFetchResponseData response) {
    for (var topic : response.topics()) {
      for (var each : topic.partitions()) {
        if (each.committedOffset() < 0
            && isAdded(topic.name(), each.partitionIndex(), each.errorCode())) {
          each.setCommittedOffset(0);
        }
      }
    }
    // From version 10 on, a response has only the ids of its topics. The request has both.
    Map<Uuid, String> names = new HashMap<>();
    for (var group : request.groups()) {
      if (group.topics() != null) {
        group.topics().forEach(topic -> names.put(topic.topicId(), topic.name()));
      }
    }
    response.groups().forEach(group -> group.topics().forEach(topic -> complete(topic, names)));
  }

  private void complete(OffsetFetchResponseTopics topic, Map<Uuid, String> names) {
    String name = topic.name().isEmpty() ? names.get(topic.topicId()) : topic.name();
    for (var each : topic.partitions()) {
      if (each.committedOffset() < 0 && isAdded(name, each.partitionIndex(), each.errorCode())) {
        each.setCommittedOffset(0);
      }
    }
  }

  /** A partition with an error keeps it, because the partition may have a commit. */
  private boolean isAdded(String topic, int partition, short errorCode) {
    return errorCode == Errors.NONE.code()
        && partition >= firstByTopic.getOrDefault(topic, Integer.MAX_VALUE);
  }
}
