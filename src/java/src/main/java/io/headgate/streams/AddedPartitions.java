package io.headgate.streams;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.OffsetFetchResponseData;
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

  /**
   * Completes a response of any version. Before version 8, it has no list of groups. From version
   * 10 on, it has only the ids of its topics, and the request's data has their names too.
   */
  void complete(OffsetFetchRequestData request, OffsetFetchResponseData response) {
    for (var topic : response.topics()) {
      for (var partition : topic.partitions()) {
        if (partition.committedOffset() < 0
            && partition.errorCode() == Errors.NONE.code()
            && isAdded(topic.name(), partition.partitionIndex())) {
          partition.setCommittedOffset(0);
        }
      }
    }
    Map<Uuid, String> names = new HashMap<>();
    for (var group : request.groups()) {
      if (group.topics() != null) {
        group.topics().forEach(topic -> names.put(topic.topicId(), topic.name()));
      }
    }
    for (var group : response.groups()) {
      for (var topic : group.topics()) {
        String name = topic.name().isEmpty() ? names.get(topic.topicId()) : topic.name();
        for (var partition : topic.partitions()) {
          if (partition.committedOffset() < 0
              && partition.errorCode() == Errors.NONE.code()
              && isAdded(name, partition.partitionIndex())) {
            partition.setCommittedOffset(0);
          }
        }
      }
    }
  }

  private boolean isAdded(String topic, int partition) {
    return partition >= firstByTopic.getOrDefault(topic, Integer.MAX_VALUE);
  }
}
