package io.headgate.streams.stores;

import java.lang.reflect.Field;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.internals.ProcessorTopology;
import org.apache.kafka.streams.state.SessionStore;
import org.apache.kafka.streams.state.WindowStore;

/** One store of a topology. */
final class Store {
  /** The prefix comes from a class, because a shaded jar can relocate the package. */
  private static final String KAFKA_PREFIX = KafkaStreams.class.getPackageName() + ".";

  final String name;
  final int subtopology;

  /** The topic that restores the store, or null. */
  final String changelog;

  /** Whether the changelog is an input of the topology, as for a global table. */
  final boolean isChangelogInput;

  /** The configs with which the changelog is created. */
  final Map<String, String> declaredConfigs;

  final boolean isPersistent;
  final boolean isCustom;

  /** Whether the store's rows expire, so that its changelog may delete old records. */
  final boolean isWindowed;

  /**
   * Describes a store that has not been initialized.
   *
   * @param topicConfigs the declared configs of each internal changelog
   */
  Store(
      StateStore store,
      int subtopology,
      ProcessorTopology topology,
      Map<String, Map<String, String>> topicConfigs) {
    this.name = store.name();
    this.subtopology = subtopology;
    changelog = topology.storeToChangelogTopic().get(name);
    isChangelogInput = changelog != null && topology.sourceTopics().contains(changelog);
    declaredConfigs = changelog == null ? Map.of() : topicConfigs.getOrDefault(changelog, Map.of());
    isPersistent = store.persistent();
    isCustom = !isKafkas(store, Collections.newSetFromMap(new IdentityHashMap<>()));
    isWindowed = store instanceof WindowStore || store instanceof SessionStore;
  }

  /**
   * Kafka wraps a custom store in layers and adapters, each of which has the next in a field. A
   * versioned store's layers also refer back.
   */
  private static boolean isKafkas(StateStore store, Set<StateStore> visited) {
    if (!visited.add(store)) {
      return true;
    }
    if (!store.getClass().getName().startsWith(KAFKA_PREFIX)) {
      return false;
    }
    for (Class<?> type = store.getClass(); type != Object.class; type = type.getSuperclass()) {
      for (Field field : type.getDeclaredFields()) {
        Object value = field.trySetAccessible() ? read(store, field) : null;
        if (value instanceof StateStore && !isKafkas((StateStore) value, visited)) {
          return false;
        }
      }
    }
    return true;
  }

  private static Object read(StateStore store, Field field) {
    try {
      return field.get(store);
    } catch (IllegalAccessException e) {
      throw new KafkaException("Direct mode cannot read " + field, e);
    }
  }
}
