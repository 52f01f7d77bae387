package io.headgate.streams.stores;

import java.util.Map;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.internals.ProcessorTopology;
import org.apache.kafka.streams.state.SessionStore;
import org.apache.kafka.streams.state.WindowStore;

/** One store of a topology. */
final class Store {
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
    isCustom = !new StoreLayers(store).areAllKafkas();
    isWindowed = store instanceof WindowStore || store instanceof SessionStore;
  }
}
