package io.headgate.streams;

import static java.util.stream.Collectors.toSet;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BiConsumer;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.RequestCompletionHandler;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.message.StreamsGroupDescribeRequestData;
import org.apache.kafka.common.message.StreamsGroupDescribeResponseData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.StreamsGroupDescribeRequest;
import org.apache.kafka.common.requests.StreamsGroupHeartbeatResponse.Status;
import org.apache.kafka.streams.errors.StreamsException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stops a thread if Headgate provides no tasks for a match.
 *
 * <p>The library and Headgate each list the topics, at their own times and with their own rights.
 * For example, {@code orders-eu} appears with 6 partitions beside matches with 4. Headgate usually
 * adds two tasks within a minute. If it may not describe the topic, it never does. A match is
 * <em>covered</em> if the group's description has it as a source, or has a source that needs the
 * same tasks. Only Headgate's answers count as time without coverage, so an outage stops nothing.
 */
final class PatternCoverage {
  static final long PATIENCE_MS = 120_000;

  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);

  /** After a longer time without an answer, Headgate may have restarted and gets a new chance. */
  private static final long GAP_MAX_MS = 45_000;

  private static final long DOUBT_INTERVAL_MS = 3_000;
  private static final long REGULAR_INTERVAL_MS = 300_000;
  private static final Set<String> READY_STATES = Set.of("Assigning", "Reconciling", "Stable");
  private static final String REMEDY =
      "Headgate must be allowed to describe each matching topic, and a pattern may match at most"
          + " source.topic.regex.topics.max topics. Correct that, or narrow the pattern.";

  /** The source topics of a ready group, and whether it runs this application's topology. */
  record Description(Set<String> sources, long receivedAtMs, boolean isOwn) {}

  /** The threads of one KafkaStreams share a description, because it grows with the group. */
  static final class Descriptions {
    private volatile Description latest;
    private Long askedAtMs;

    private synchronized boolean claim(long intervalMs, long nowMs) {
      if (askedAtMs != null && nowMs - askedAtMs < intervalMs) return false;
      askedAtMs = nowMs;
      return true;
    }
  }

  private final String groupId;
  private final int topologyEpoch;
  private final PatternTopology topology;
  private final PatternMatches matches;
  private volatile boolean hasDoubts;

  // Only the stream thread uses these fields.
  private final Map<String, Long> uncoveredSinceMs = new HashMap<>();
  private Description reviewed;
  private Set<String> unconfirmed = Set.of();

  // Only the network thread uses these fields.
  private Long missingSinceMs;
  private long answeredAtMs;
  private boolean wasRefused;

  PatternCoverage(
      String groupId, int topologyEpoch, PatternTopology topology, PatternMatches matches) {
    this.groupId = groupId;
    this.topologyEpoch = topologyEpoch;
    this.topology = topology;
    this.matches = matches;
  }

  /** Whether a description has arrived since the last review. */
  boolean hasNews() {
    return matches.descriptions.latest != reviewed;
  }

  /** Whether Headgate has found the topic, and the group was still ready with it. */
  boolean isConfirmed(String topic) {
    return reviewed != null && reviewed.sources.contains(topic);
  }

  /** Throws if a match has not been covered for too long. */
  void review(PatternMatches.Listing listing, Cluster cluster) {
    Description former = reviewed;
    reviewed = matches.descriptions.latest;
    Set<String> uncovered = findUncovered(listing, cluster);
    hasDoubts = !uncovered.isEmpty();
    uncoveredSinceMs.keySet().retainAll(uncovered);
    if (reviewed == former) return;
    // Another topology may lack the pattern, so it can confirm a match but cannot stop the thread.
    if (!reviewed.isOwn) {
      uncoveredSinceMs.clear();
      return;
    }
    warnOfUnconfirmed(listing);
    long atMs = reviewed.receivedAtMs;
    if (former != null && atMs - former.receivedAtMs > GAP_MAX_MS) uncoveredSinceMs.clear();
    for (String topic : uncovered) {
      if (atMs - uncoveredSinceMs.computeIfAbsent(topic, _ -> atMs) >= PATIENCE_MS) {
        throw new StreamsException(
            """
            The topic %s matches a source pattern, but Headgate has not provided the tasks for its \
            %s partitions in two minutes. %s\
            """
                .formatted(topic, PatternTopology.sizeOf(topic, cluster), REMEDY));
      }
    }
  }

  /**
   * A match that fits the tasks is read in any case, but Headgate's next search may find too many.
   */
  private void warnOfUnconfirmed(PatternMatches.Listing listing) {
    Set<String> former = unconfirmed;
    unconfirmed = listing.topics().stream().filter(topic -> !isConfirmed(topic)).collect(toSet());
    if (!hasDoubts && unconfirmed.stream().anyMatch(former::contains)) {
      LOG.warn(
          "[{}] Headgate has not found {} of the matching topics, so its next restart can stop the"
              + " application. {}",
          groupId,
          unconfirmed.size(),
          REMEDY);
    }
  }

  private Set<String> findUncovered(PatternMatches.Listing listing, Cluster cluster) {
    Map<String, Set<String>> confirmed = new HashMap<>();
    listing
        .byMarker()
        .forEach((marker, topics) ->
            confirmed.put(marker, topics.stream().filter(this::isConfirmed).collect(toSet())));
    Set<String> uncovered = new TreeSet<>();
    listing
        .byMarker()
        .forEach((marker, topics) ->
            topics.stream()
                .filter(topic -> !isConfirmed(topic))
                .filter(topic -> PatternTopology.sizeOf(topic, cluster) > 0)
                .filter(topic -> !topology.fits(marker, topic, confirmed, cluster))
                .forEach(uncovered::add));
    return uncovered;
  }

  /** Runs on the network thread, while Headgate answers the member. */
  void describeIfDue(BiConsumer<AbstractRequest.Builder<?>, RequestCompletionHandler> send) {
    long intervalMs = hasDoubts ? DOUBT_INTERVAL_MS : REGULAR_INTERVAL_MS;
    if (matches.descriptions.claim(intervalMs, matches.nowMs())) {
      var request = new StreamsGroupDescribeRequestData().setGroupIds(List.of(groupId));
      send.accept(new StreamsGroupDescribeRequest.Builder(request), this::described);
    }
  }

  private void described(ClientResponse response) {
    boolean isRefused = !Requests.isSuccess(response) && !Requests.isRetriable(response);
    if (isRefused && !wasRefused) {
      LOG.warn(
          "[{}] Headgate refuses to describe the group: {}. A new match that needs more tasks stays"
              + " unread until it does. Give all instances the same rights.",
          groupId,
          response.responseBody().errorCounts().keySet());
    }
    wasRefused = isRefused;
    if (!Requests.isSuccess(response)) return;
    for (var group : ((StreamsGroupDescribeResponseData) response.responseBody().data()).groups()) {
      if (READY_STATES.contains(group.groupState())) {
        Set<String> sources =
            group.topology().subtopologies().stream()
                .flatMap(part -> part.sourceTopics().stream())
                .collect(toSet());
        matches.descriptions.latest =
            new Description(sources, matches.nowMs(), group.topology().epoch() == topologyEpoch);
      }
    }
  }

  /**
   * Runs on the network thread. Kafka Streams ends a thread after two heartbeats with a missing
   * source, but waits for a missing internal topic. A pattern without a match is therefore reported
   * as the latter, unless the library has had a match for every pattern for too long.
   */
  void postponeMissingMatch(StreamsGroupHeartbeatResponseData response) {
    if (response.status() == null) return;
    var missing = response.status().stream().filter(PatternCoverage::namesPattern).findAny();
    long nowMs = matches.nowMs();
    boolean hasGap = nowMs - answeredAtMs > GAP_MAX_MS + response.heartbeatIntervalMs();
    answeredAtMs = nowMs;
    if (missing.isEmpty()) {
      missingSinceMs = null;
      return;
    }
    if (missingSinceMs == null || hasGap || !matches.latest().unmatchedPatterns().isEmpty()) {
      missingSinceMs = nowMs;
    }
    var status = missing.get();
    if (nowMs - missingSinceMs < PATIENCE_MS) {
      status.setStatusCode(Status.MISSING_INTERNAL_TOPICS.code());
    } else {
      status.setStatusDetail(
          status.statusDetail() + ". The application has had a match for two minutes. " + REMEDY);
    }
  }

  /** No topic's name contains a space. */
  private static boolean namesPattern(StreamsGroupHeartbeatResponseData.Status status) {
    return status.statusCode() == Status.MISSING_SOURCE_TOPICS.code()
        && (status.statusDetail().contains(": pattern ")
            || status.statusDetail().contains(", pattern "));
  }
}
