package io.headgate.streams;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.RequestCompletionHandler;
import org.apache.kafka.clients.admin.TopicListing;
import org.apache.kafka.clients.consumer.internals.StreamsRebalanceData.Subtopology;
import org.apache.kafka.clients.consumer.internals.StreamsRebalanceData.TopicInfo;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.requests.AbstractRequest;

/** A topology with one pattern, on a cluster whose topics and time a test controls. */
abstract class PatternFixture {
  static final String MARKER = SourcePatterns.MARK + "in.*|__consumer.*";

  final PatternTopology topology = topologyOf(Set.of(MARKER), List.of());
  final Map<String, Integer> sizes = new HashMap<>();
  long nowMs;
  int listings;
  boolean isListingDown;
  final PatternMatches matches = new PatternMatches("app", topology, this::list, () -> nowMs);

  static PatternTopology topologyOf(Set<String> sources, List<Set<String>> copartitionGroups) {
    TopicInfo changelog = new TopicInfo(Optional.empty(), Optional.empty(), Map.of());
    Map<String, TopicInfo> changelogs = Map.of("in-changelog", changelog);
    Subtopology part = new Subtopology(sources, Set.of(), Map.of(), changelogs, copartitionGroups);
    return new PatternTopology(Map.of("0", part), Set::copyOf);
  }

  void create(String topic, int size, String... others) {
    sizes.put(topic, size);
    List.of(others).forEach(other -> sizes.put(other, size));
  }

  void advance(long ms) {
    for (long endMs = nowMs + ms; nowMs < endMs; nowMs += 1_000) {
      matches.refresh(PatternMatches.REGULAR_MS);
      everySecond();
    }
  }

  void everySecond() {}

  Cluster cluster() {
    List<PartitionInfo> partitions = new ArrayList<>();
    sizes.forEach((topic, size) -> {
      for (int index = 0; index < size; index++) {
        partitions.add(new PartitionInfo(topic, index, null, null, null));
      }
    });
    return new Cluster("id", List.of(), partitions, Set.of(), Set.of());
  }

  static ClientRequest request(
      AbstractRequest.Builder<?> builder, RequestCompletionHandler callback) {
    return new FakeNetwork().request(builder, callback);
  }

  private CompletionStage<Collection<TopicListing>> list() {
    listings++;
    return isListingDown
        ? CompletableFuture.failedFuture(new TimeoutException())
        : CompletableFuture.completedFuture(
            sizes.keySet().stream()
                .map(name -> new TopicListing(name, Uuid.ONE_UUID, false))
                .toList());
  }
}
