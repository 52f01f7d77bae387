package io.headgate.streams;

import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.common.message.OffsetCommitResponseData;
import org.apache.kafka.common.message.TxnOffsetCommitResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;

/**
 * Lets a commit succeed although one of its matches has been deleted. The broker has stored the
 * other offsets, but the client would repeat the commit for a minute, during which its thread
 * processes nothing and cannot drop the topic.
 */
final class PatternCommits {
  /**
   * Later versions identify a topic by its id. A producer keeps the id of a deleted topic for
   * minutes, and could not commit for a new topic of the same name.
   */
  private static final Map<ApiKeys, Integer> LAST_VERSION_WITH_NAMES =
      Map.of(ApiKeys.OFFSET_COMMIT, 9, ApiKeys.TXN_OFFSET_COMMIT, 5);

  private static final Errors UNKNOWN = Errors.UNKNOWN_TOPIC_OR_PARTITION;

  private PatternCommits() {}

  /** Returns any request other than a commit unchanged. */
  static ClientRequest forgivingDeletions(ClientRequest request, PatternMatches matches) {
    if (!LAST_VERSION_WITH_NAMES.containsKey(request.apiKey())) return request;
    return Requests.copy(
        request,
        request.destination(),
        withNames(request.requestBuilder()),
        response -> {
          if (Requests.hasError(response, Set.of(UNKNOWN))) {
            matches.refresh(PatternMatches.URGENT_MS);
            forgive(response, matches);
          }
          request.callback().onComplete(response);
        });
  }

  private static AbstractRequest.Builder<?> withNames(AbstractRequest.Builder<?> commit) {
    int latest =
        Math.min(commit.latestAllowedVersion(), LAST_VERSION_WITH_NAMES.get(commit.apiKey()));
    return new AbstractRequest.Builder<AbstractRequest>(
        commit.apiKey(), commit.oldestAllowedVersion(), (short) latest) {
      @Override
      public AbstractRequest build(short version) {
        return commit.build(version);
      }

      @Override
      public String toString() {
        return commit.toString();
      }
    };
  }

  private static void forgive(ClientResponse response, PatternMatches matches) {
    if (response.responseBody().data() instanceof OffsetCommitResponseData data) {
      data.topics().stream()
          .filter(topic -> matches.wasDeleted(topic.name()))
          .flatMap(topic -> topic.partitions().stream())
          .filter(partition -> partition.errorCode() == UNKNOWN.code())
          .forEach(partition -> partition.setErrorCode(Errors.NONE.code()));
    } else if (response.responseBody().data() instanceof TxnOffsetCommitResponseData data) {
      data.topics().stream()
          .filter(topic -> matches.wasDeleted(topic.name()))
          .flatMap(topic -> topic.partitions().stream())
          .filter(partition -> partition.errorCode() == UNKNOWN.code())
          .forEach(partition -> partition.setErrorCode(Errors.NONE.code()));
    }
  }
}
