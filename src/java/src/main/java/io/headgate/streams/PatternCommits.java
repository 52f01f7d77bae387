package io.headgate.streams;

import java.util.Set;
import java.util.stream.Stream;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.OffsetCommitResponseData;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData;
import org.apache.kafka.common.message.TxnOffsetCommitResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;

/**
 * Lets a commit succeed although one of its matches has been deleted. The broker has stored the
 * other offsets, but the client would repeat the commit for a minute, during which its thread
 * processes nothing and cannot drop the topic.
 */
final class PatternCommits {
  private static final Set<Errors> UNKNOWN_TOPIC =
      Set.of(Errors.UNKNOWN_TOPIC_OR_PARTITION, Errors.UNKNOWN_TOPIC_ID);

  private PatternCommits() {}

  /** Returns any request other than a commit unchanged. */
  static ClientRequest forgivingDeletions(ClientRequest request, PatternMatches matches) {
    if (request.apiKey() != ApiKeys.OFFSET_COMMIT
        && request.apiKey() != ApiKeys.TXN_OFFSET_COMMIT) {
      return request;
    }
    return Requests.observed(
        request,
        response -> {
          if (Requests.hasError(response, UNKNOWN_TOPIC)) {
            matches.refresh(PatternMatches.URGENT_MS);
            if (topicsOf(request).anyMatch(matches::wasDeleted)) forgive(response, matches);
          }
        });
  }

  private static Stream<String> topicsOf(ClientRequest commit) {
    return switch (Requests.inspect(commit).data()) {
      case OffsetCommitRequestData data -> data.topics().stream().map(topic -> topic.name());
      case TxnOffsetCommitRequestData data -> data.topics().stream().map(topic -> topic.name());
      default -> Stream.empty();
    };
  }

  private static void forgive(ClientResponse response, PatternMatches matches) {
    if (response.responseBody().data() instanceof OffsetCommitResponseData data) {
      for (var topic : data.topics()) {
        topic.partitions().stream()
            .filter(partition -> isDeleted(topic.name(), partition.errorCode(), matches))
            .forEach(partition -> partition.setErrorCode(Errors.NONE.code()));
      }
    } else if (response.responseBody().data() instanceof TxnOffsetCommitResponseData data) {
      for (var topic : data.topics()) {
        topic.partitions().stream()
            .filter(partition -> isDeleted(topic.name(), partition.errorCode(), matches))
            .forEach(partition -> partition.setErrorCode(Errors.NONE.code()));
      }
    }
  }

  /** The latest versions of both responses have the ids of topics instead of their names. */
  private static boolean isDeleted(String topic, short errorCode, PatternMatches matches) {
    return UNKNOWN_TOPIC.contains(Errors.forCode(errorCode))
        && (topic == null || topic.isEmpty() || matches.wasDeleted(topic));
  }
}
