package io.headgate.streams;

import io.headgate.streams.stores.GlobalCheck;
import io.headgate.streams.stores.GlobalPartitions;
import io.headgate.streams.stores.LocalCopies;
import io.headgate.streams.stores.StoreSurvey;
import java.lang.ref.WeakReference;
import java.util.Map;
import java.util.WeakHashMap;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.internals.StreamsRebalanceData;

/** What the stream threads of one KafkaStreams share about its stores. */
final class InstanceStores {
  /** By state directory. Each value refers to its key, so only the threads hold it strongly. */
  private static final Map<Object, WeakReference<InstanceStores>> INSTANCES = new WeakHashMap<>();

  /** Kafka Streams creates the global consumer and then the stream threads, on one thread. */
  private static final ThreadLocal<Global> GLOBAL = new ThreadLocal<>();

  private record Global(Consumer<byte[], byte[]> consumer, GlobalPartitions partitions) {}

  final StoreReport report;
  final LocalCopies copies;

  private InstanceStores(
      StateInternals state,
      StreamsRebalanceData topology,
      String groupId,
      boolean isExactlyOnce,
      Map<String, ?> config) {
    ApplicationProperties.warnOfShortSession(groupId, config);
    StoreSurvey survey = state.survey(topology);
    report =
        new StoreReport(
            groupId,
            isExactlyOnce,
            survey.unlogged(),
            survey.uninspectable(),
            survey.custom(),
            ApplicationProperties.tagsOf(config));
    copies =
        new LocalCopies(
            survey,
            state.directory(),
            state.admin(),
            groupId,
            state.guarantee(isExactlyOnce),
            report::isMovable);
    Global global = GLOBAL.get();
    GLOBAL.remove();
    if (global != null && state.hasGlobalStores()) {
      global.partitions.stampIn(copies);
      GlobalCheck check = new GlobalCheck(copies, global.consumer);
      FetchInternals.listen(global.consumer, check);
      check.run();
    }
  }

  /** Returns the consumer for the global thread, and keeps it for the first stream thread. */
  static Consumer<byte[], byte[]> wrapGlobal(Consumer<byte[], byte[]> consumer) {
    GlobalPartitions partitions = new GlobalPartitions(consumer, StateInternals::globalTopology);
    GLOBAL.set(new Global(consumer, partitions));
    return StateInternals.follow(consumer, partitions);
  }

  /** Guards the restorations of the stream thread that the calling thread is creating. */
  static InstanceStores attach(
      StateInternals state,
      StreamsRebalanceData topology,
      String groupId,
      boolean isExactlyOnce,
      Map<String, ?> config) {
    InstanceStores stores = find(state.instanceKey());
    if (stores == null) {
      // No lock is held here, because the check of the global stores can wait for the brokers.
      stores = new InstanceStores(state, topology, groupId, isExactlyOnce, config);
      remember(state.instanceKey(), stores);
    }
    state.guardRestorations(stores.copies);
    return stores;
  }

  private static synchronized InstanceStores find(Object key) {
    WeakReference<InstanceStores> known = INSTANCES.get(key);
    return known == null ? null : known.get();
  }

  private static synchronized void remember(Object key, InstanceStores stores) {
    INSTANCES.put(key, new WeakReference<>(stores));
  }
}
