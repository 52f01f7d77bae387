package io.headgate.streams;

import static java.util.stream.Collectors.toSet;

import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.internals.StreamsRebalanceData.Subtopology;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData.CopartitionGroup;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData.TopicInfo;

/** The subtopologies as the application has declared them, with markers instead of matches. */
final class PatternTopology {
  final Set<String> markers;
  final Set<String> repartitionTopics;

  /** The inputs and changelogs that the topology names. They match no pattern. */
  final Set<String> namedTopics = new HashSet<>();

  private final Map<String, Subtopology> declared;

  /**
   * @param withoutMatches removes the matches, which a thread that is added later finds among its
   *     inputs
   */
  PatternTopology(
      Map<String, Subtopology> parts, Function<Collection<String>, Set<String>> withoutMatches) {
    declared = map(parts, withoutMatches);
    markers = inputsOf(declared).stream().filter(SourcePatterns::isMarker).collect(toSet());
    repartitionTopics =
        declared.values().stream()
            .flatMap(part -> part.repartitionSourceTopics().keySet().stream())
            .collect(toSet());
    namedTopics.addAll(inputsOf(declared));
    namedTopics.removeAll(markers);
    declared.values().forEach(part -> namedTopics.addAll(part.stateChangelogTopics().keySet()));
  }

  static Set<String> inputsOf(Map<String, Subtopology> parts) {
    return parts.values().stream().flatMap(Reconciliations::inputsOf).collect(toSet());
  }

  /** Replaces each marker with its matches. */
  Map<String, Subtopology> resolve(Map<String, Set<String>> matches) {
    return map(declared, topics -> expand(topics.stream(), matches).collect(toSet()));
  }

  /**
   * Whether a further match can neither need more tasks than the given matches, nor break the
   * copartitioning of a join. The cluster must have the topic.
   */
  boolean fits(String marker, String topic, Map<String, Set<String>> matches, Cluster cluster) {
    int size = sizeOf(topic, cluster);
    if (matches.get(marker).stream().anyMatch(other -> sizeOf(other, cluster) == size)) {
      return true;
    }
    return declared.values().stream()
        .filter(part -> part.sourceTopics().contains(marker))
        .filter(part -> part.copartitionGroups().stream().noneMatch(set -> set.contains(marker)))
        .flatMap(part -> expand(Reconciliations.inputsOf(part), matches))
        .anyMatch(other -> sizeOf(other, cluster) >= size);
  }

  /** Returns the number of partitions, which is 0 for an unknown topic. */
  static int sizeOf(String topic, Cluster cluster) {
    return cluster.partitionsForTopic(topic).size();
  }

  /** Makes a join name the patterns instead of their current matches. */
  void declare(StreamsGroupHeartbeatRequestData.Topology topology) {
    for (StreamsGroupHeartbeatRequestData.Subtopology sent : topology.subtopologies()) {
      Subtopology part = declared.get(sent.subtopologyId());
      List<String> all = part.sourceTopics().stream().sorted().toList();
      List<String> own = all.stream().filter(markers::contains).toList();
      List<String> names = all.stream().filter(name -> !markers.contains(name)).toList();
      List<String> repartitioned =
          sent.repartitionSourceTopics().stream().map(TopicInfo::name).toList();
      sent.setSourceTopics(names)
          .setSourceTopicRegex(own.stream().map(SourcePatterns::patternOf).toList())
          .setCopartitionGroups(
              part.copartitionGroups().stream()
                  .map(group ->
                      new CopartitionGroup()
                          .setSourceTopics(indexes(names, group))
                          .setSourceTopicRegex(indexes(own, group))
                          .setRepartitionSourceTopics(indexes(repartitioned, group)))
                  .toList());
    }
  }

  private static Stream<String> expand(Stream<String> topics, Map<String, Set<String>> matches) {
    return topics.flatMap(topic -> matches.getOrDefault(topic, Set.of(topic)).stream());
  }

  private static List<Short> indexes(List<String> all, Set<String> wanted) {
    return IntStream.range(0, all.size())
        .filter(index -> wanted.contains(all.get(index)))
        .mapToObj(index -> (short) index)
        .toList();
  }

  private static Map<String, Subtopology> map(
      Map<String, Subtopology> parts, Function<Collection<String>, Set<String>> change) {
    Map<String, Subtopology> changed = new HashMap<>();
    parts.forEach((id, part) ->
        changed.put(
            id,
            new Subtopology(
                change.apply(part.sourceTopics()),
                part.repartitionSinkTopics(),
                part.repartitionSourceTopics(),
                part.stateChangelogTopics(),
                part.copartitionGroups().stream().map(change).toList())));
    return Map.copyOf(changed);
  }
}
