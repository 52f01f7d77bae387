package io.headgate.streams;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData.KeyValue;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tells Headgate about the stores that a drain would damage, and learns which of them the operator
 * has listed as movable. The report includes the {@link ApplicationProperties}. All threads of one
 * KafkaStreams share it. See docs/stores.md.
 */
final class StoreReport {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final String GUARANTEE_TAG = "headgate.processing.guarantee";
  private static final String STORE_TAG_PREFIX = "headgate.store.";

  private final String groupId;
  private final boolean isExactlyOnce;
  private final Set<String> unlogged;

  /** The unlogged stores that are reported only because their layers cannot be inspected. */
  private final Set<String> uninspectable;

  private final Set<String> custom;
  private final List<KeyValue> properties;

  /** The group's {@code streams.movable.stores}. It is null until Headgate has answered. */
  private volatile List<String> movable;

  StoreReport(
      String groupId,
      boolean isExactlyOnce,
      Set<String> unlogged,
      Set<String> uninspectable,
      Set<String> custom,
      List<KeyValue> properties) {
    this.groupId = groupId;
    this.isExactlyOnce = isExactlyOnce;
    this.unlogged = unlogged;
    this.uninspectable = uninspectable;
    this.custom = custom;
    this.properties = properties;
  }

  /** Adds the report to the client tags of a join, which Headgate stores with the member. */
  List<KeyValue> addTo(List<KeyValue> clientTags) {
    List<KeyValue> tags = new ArrayList<>(clientTags == null ? List.of() : clientTags);
    tags.removeIf(tag -> tag.key().equals(GUARANTEE_TAG) || tag.key().startsWith(STORE_TAG_PREFIX));
    tags.removeIf(tag -> properties.stream().anyMatch(own -> own.key().equals(tag.key())));
    tags.add(tag(GUARANTEE_TAG, isExactlyOnce ? "exactly_once_v2" : "at_least_once"));
    unlogged.forEach(name -> tags.add(tag(STORE_TAG_PREFIX + name, "unlogged")));
    custom.forEach(name -> tags.add(tag(STORE_TAG_PREFIX + name, "custom")));
    tags.addAll(properties);
    return tags;
  }

  private static KeyValue tag(String key, String value) {
    return new KeyValue().setKey(key).setValue(value);
  }

  synchronized void received(StreamsGroupHeartbeatResponseData response) {
    if (response.errorCode() != Errors.NONE.code() || response.memberEpoch() <= 0) {
      return;
    }
    byte[] field = Tags.find(response.unknownTaggedFields(), Tags.MOVABLE_STORES);
    List<String> names =
        field == null ? List.of() : List.of(new String(field, StandardCharsets.UTF_8).split(","));
    if (!names.equals(movable)) {
      movable = names;
      describeUnmovable().ifPresent(text -> LOG.warn("[{}] {}", groupId, text));
    }
  }

  boolean isMovable(String store) {
    List<String> names = movable;
    return names != null && names.contains(store);
  }

  /** Whether the instance's disk has the only copy of a store that must not be lost. */
  boolean hasOnlyCopy() {
    return hasUnmovable(unlogged);
  }

  /** Returns the warning about the stores that Headgate has not listed as movable, if any. */
  Optional<String> describeUnmovable() {
    List<String> causes = new ArrayList<>();
    List<String> conditions = new ArrayList<>();
    if (hasOnlyCopy()) {
      causes.add("a move would lose its stores without a changelog (" + unmovable(unlogged) + ")");
      conditions.add("such a store may be lost");
    }
    if (hasUnmovable(custom)) {
      causes.add(
          "a warm-up would corrupt its custom stores ("
              + unmovable(custom)
              + ") if instances share a database");
      conditions.add("each instance has its own copy of a custom store");
    }
    if (causes.isEmpty()) {
      return Optional.empty();
    }
    List<String> sentences = new ArrayList<>();
    sentences.add("This application cannot be drained, because " + String.join(", and ", causes));
    if (hasUnmovable(uninspectable)) {
      sentences.add(
          "The library cannot inspect the layers of "
              + unmovable(uninspectable)
              + ", and so assumes that the rows are on the local disk");
      conditions.set(0, "such a store may be lost or keeps its rows elsewhere");
    }
    if (hasUnmovable(custom)) {
      sentences.add(
          "The application gets no standbys or warm-ups"
              + ApplicationProperties.standbysIn(properties)
                  .map(count -> ", although it sets num.standby.replicas=" + count)
                  .orElse(""));
    }
    sentences.add(describeRemedy(conditions));
    return Optional.of(String.join(". ", sentences));
  }

  private String describeRemedy(List<String> conditions) {
    Set<String> names = new LinkedHashSet<>(movable);
    names.addAll(unlogged);
    names.addAll(custom);
    // Kafka validates the name of a store only as a part of its changelog's name.
    if (names.stream().anyMatch(name -> name.contains(",") || !name.equals(name.trim()))) {
      return "streams.movable.stores cannot hold a name with a comma or outer spaces, so stop"
          + " without a drain, or rename that store.";
    }
    return String.format(
        "If %s, allow %s with: headgate groups config %s --set %s",
        String.join(" and ", conditions),
        hasUnmovable(custom) ? "drains, standbys and warm-ups" : "drains",
        quoteForShell(groupId),
        quoteForShell("streams.movable.stores=" + String.join(",", names)));
  }

  private boolean hasUnmovable(Set<String> stores) {
    return !stores.stream().allMatch(this::isMovable);
  }

  private String unmovable(Set<String> stores) {
    return stores.stream()
        .filter(name -> !isMovable(name))
        .map(name -> "\"" + name + "\"")
        .collect(Collectors.joining(", "));
  }

  static String quoteForShell(String word) {
    return word.matches("[\\w./:,=-]+") ? word : "'" + word.replace("'", "'\"'\"'") + "'";
  }
}
