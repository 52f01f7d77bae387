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

  /**
   * Whether the application's own code decides where the rows are. A store without a changelog
   * counts as Kafka's if one of Kafka's persistent stores is behind that code. With a changelog it
   * does not, because a tracing layer looks like a shared database behind a cache on disk.
   */
  final boolean isCustom;

  /** Whether a persistent custom store without a changelog may hide one of Kafka's. */
  final boolean isUninspectable;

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
    boolean hasOwnLayer = !new StoreLayers(store).areAllKafkas();
    LayerSearch.Result inner =
        hasOwnLayer && changelog == null ? LayerSearch.of(store) : LayerSearch.Result.ABSENT;
    isPersistent = inner == LayerSearch.Result.FOUND || store.persistent();
    isCustom = hasOwnLayer && inner != LayerSearch.Result.FOUND;
    isUninspectable = isPersistent && inner == LayerSearch.Result.UNINSPECTABLE;
    isWindowed = store instanceof WindowStore || store instanceof SessionStore;
  }
}
