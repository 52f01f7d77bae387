package io.headgate.streams.stores;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.processor.internals.ProcessorTopology;

/** The stores of an application, of which a heartbeat shows only the changelogs. */
public final class StoreSurvey {
  /** Stands for the global stores, which share one directory as the stores of a task do. */
  static final TaskId GLOBAL = new TaskId(-1, -1);

  private final List<Store> stores = new ArrayList<>();

  /** The persistent stores that have a changelog, by its name. Only these leave a stale copy. */
  private final Map<String, Store> byChangelog = new HashMap<>();

  /**
   * Surveys a topology whose stores have not been initialized.
   *
   * @param subtopologies each subtopology, by its number
   * @param global the topology of the global stores, or null
   * @param topicConfigs the declared configs of each internal changelog
   */
  public StoreSurvey(
      Map<Integer, ProcessorTopology> subtopologies,
      ProcessorTopology global,
      Map<String, Map<String, String>> topicConfigs) {
    subtopologies.forEach((id, topology) ->
        topology.stateStores().forEach(s -> add(new Store(s, id, topology, topicConfigs))));
    if (global != null) {
      int id = GLOBAL.subtopology();
      global.globalStateStores().forEach(s -> add(new Store(s, id, global, Map.of())));
    }
  }

  private void add(Store store) {
    stores.add(store);
    if (store.isPersistent && store.changelog != null) {
      byChangelog.put(store.changelog, store);
    }
  }

  /**
   * Returns the names of the stores without a changelog that are or may be Kafka's persistent ones,
   * whatever code surrounds them. Any other custom store without a changelog usually keeps its rows
   * elsewhere, and a store in memory does not survive a restart anyway.
   *
   * @return the sorted names
   */
  public Set<String> unlogged() {
    return namesInTasks(store ->
        store.isUninspectable || store.changelog == null && store.isPersistent && !store.isCustom);
  }

  /**
   * Returns those of the {@link #unlogged} stores whose layers cannot be inspected.
   *
   * @return the sorted names
   */
  public Set<String> uninspectable() {
    return namesInTasks(store -> store.isUninspectable);
  }

  /**
   * Returns the names of the custom stores with a changelog, whose rows instances may share.
   *
   * @return the sorted names
   */
  public Set<String> custom() {
    return namesInTasks(store -> store.changelog != null && store.isCustom);
  }

  private Set<String> namesInTasks(Predicate<Store> filter) {
    return stores.stream()
        .filter(store -> store.subtopology != GLOBAL.subtopology() && filter.test(store))
        .map(store -> store.name)
        .collect(Collectors.toCollection(TreeSet::new));
  }

  /** Returns the persistent store that a topic restores, or null. */
  Store storeOf(String topic) {
    return byChangelog.get(topic);
  }

  TaskId taskOf(TopicPartition changelog) {
    int subtopology = storeOf(changelog.topic()).subtopology;
    return subtopology == GLOBAL.subtopology()
        ? GLOBAL
        : new TaskId(subtopology, changelog.partition());
  }

  /** Returns what is discarded if a changelog's copy is stale: its task, or one global store. */
  Copy copyOf(TopicPartition changelog) {
    TaskId task = taskOf(changelog);
    return new Copy(task, task.equals(GLOBAL) ? storeOf(changelog.topic()).name : null);
  }

  List<Store> persistentStoresOf(TaskId task) {
    return stores.stream()
        .filter(store -> store.isPersistent && store.subtopology == task.subtopology())
        .toList();
  }

  /** Returns the changelogs of a task's persistent stores, or partition 0 of the global ones. */
  Set<TopicPartition> changelogsOf(TaskId task) {
    return persistentStoresOf(task).stream()
        .filter(store -> store.changelog != null)
        .map(store -> new TopicPartition(store.changelog, Math.max(task.partition(), 0)))
        .collect(Collectors.toSet());
  }
}
