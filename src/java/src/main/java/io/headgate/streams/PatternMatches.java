package io.headgate.streams;

import static java.util.stream.Collectors.toSet;

import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.clients.admin.TopicListing;
import org.apache.kafka.common.Uuid;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The topics that match the patterns of one KafkaStreams. All of its threads share this object,
 * because a listing of a large cluster is expensive.
 */
final class PatternMatches {
  static final long REGULAR_MS = 20_000;
  static final long SOON_MS = 5_000;
  static final long URGENT_MS = 1_000;

  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);

  /** Headgate excludes the same names. */
  private static final Set<String> KAFKA_TOPICS =
      Set.of("__consumer_offsets", "__transaction_state", "__share_group_state");

  /** A broker can be this late in learning of a new topic, so its listing proves no deletion. */
  private static final long BROKER_LAG_MS = 10_000;

  /** This outlasts the retries of a commit. */
  private static final long DELETION_MEMORY_MS = 300_000;

  /** The matches by marker. Each listing yields another object. */
  record Listing(Map<String, Set<String>> byMarker, Set<String> topics) {
    Set<String> unmatchedPatterns() {
      return byMarker.keySet().stream()
          .filter(marker -> byMarker.get(marker).isEmpty())
          .map(SourcePatterns::patternOf)
          .collect(toSet());
    }
  }

  private record Match(Uuid id, long foundAtMs) {}

  final PatternCoverage.Descriptions descriptions = new PatternCoverage.Descriptions();

  private final String groupId;
  private final Set<String> namedTopics;
  private final Supplier<CompletionStage<Collection<TopicListing>>> listTopics;
  private final LongSupplier monotonicMs;
  private final Map<String, Matcher> matchers = new HashMap<>();
  private final Map<String, Long> deletedAtMs = new HashMap<>();
  private Map<String, Match> matches = Map.of();
  private volatile Listing latest;
  private boolean isListing;
  private boolean hasFailed;
  private long listedAtMs;
  private long dueAtMs;

  PatternMatches(
      String groupId,
      PatternTopology topology,
      Supplier<CompletionStage<Collection<TopicListing>>> listTopics,
      LongSupplier monotonicMs) {
    this.groupId = groupId;
    this.listTopics = listTopics;
    this.monotonicMs = monotonicMs;
    namedTopics = topology.namedTopics;
    for (String marker : topology.markers) {
      matchers.put(marker, Pattern.compile(SourcePatterns.patternOf(marker)).matcher(""));
    }
    listedAtMs = monotonicMs.getAsLong() - REGULAR_MS;
    dueAtMs = listedAtMs;
  }

  long nowMs() {
    return monotonicMs.getAsLong();
  }

  /** Returns null until the first listing has ended. */
  Listing latest() {
    return latest;
  }

  /**
   * Whether an unknown partition of this name belongs to a deleted match. If the topic has just
   * been created again, it may instead be a new partition that the broker does not know yet.
   */
  synchronized boolean wasDeleted(String topic) {
    Match present = matches.get(topic);
    return deletedAtMs.containsKey(topic)
        && (present == null || nowMs() - present.foundAtMs >= BROKER_LAG_MS);
  }

  /** Makes the next listing start at most this long after the last one. It never waits. */
  synchronized void refresh(long intervalMs) {
    dueAtMs = Math.min(dueAtMs, listedAtMs + intervalMs);
    if (isListing || nowMs() < dueAtMs) return;
    isListing = true;
    listedAtMs = nowMs();
    dueAtMs = listedAtMs + REGULAR_MS;
    listTopics.get().whenComplete(this::listed);
  }

  private synchronized void listed(Collection<TopicListing> topics, Throwable error) {
    isListing = false;
    if (error != null && !hasFailed) {
      LOG.warn(
          "[{}] Cannot list the topics for the source patterns: {}", groupId, error.toString());
    }
    hasFailed = error != null;
    if (!hasFailed) update(topics);
    if (hasFailed || !latest.unmatchedPatterns().isEmpty()) {
      dueAtMs = Math.min(dueAtMs, listedAtMs + SOON_MS);
    }
  }

  private void update(Collection<TopicListing> topics) {
    Map<String, Match> next = new HashMap<>();
    for (TopicListing topic : topics) {
      if (isMatch(topic.name())) {
        Match known = matches.get(topic.name());
        boolean isSame = known != null && known.id.equals(topic.topicId());
        next.put(topic.name(), isSame ? known : new Match(topic.topicId(), nowMs()));
      }
    }
    deletedAtMs.values().removeIf(atMs -> nowMs() - atMs > DELETION_MEMORY_MS);
    matches.forEach((name, known) -> {
      if (nowMs() - known.foundAtMs < BROKER_LAG_MS) next.putIfAbsent(name, known);
      if (next.get(name) != known) deletedAtMs.put(name, nowMs());
    });
    matches = next;
    Map<String, Set<String>> byMarker = new HashMap<>();
    matchers.forEach((marker, matcher) ->
        byMarker.put(
            marker,
            next.keySet().stream().filter(name -> matcher.reset(name).matches()).collect(toSet())));
    publish(new Listing(byMarker, Set.copyOf(next.keySet())));
  }

  private boolean isMatch(String topic) {
    for (Matcher matcher : matchers.values()) {
      if (matcher.reset(topic).matches()) {
        return !namedTopics.contains(topic) && !KAFKA_TOPICS.contains(topic);
      }
    }
    return false;
  }

  private void publish(Listing listing) {
    Set<String> unmatched = new HashSet<>(listing.unmatchedPatterns());
    if (latest != null) unmatched.removeAll(latest.unmatchedPatterns());
    for (String pattern : unmatched) {
      LOG.warn(
          "[{}] No topic that the application may describe matches the source pattern \"{}\". The"
              + " application waits for one.",
          groupId,
          pattern);
    }
    latest = listing;
  }
}
