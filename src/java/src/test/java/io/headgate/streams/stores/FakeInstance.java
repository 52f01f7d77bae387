package io.headgate.streams.stores;

import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.DescribeConfigsResult;
import org.apache.kafka.clients.admin.DescribeTopicsResult;
import org.apache.kafka.clients.admin.ListOffsetsResult;
import org.apache.kafka.clients.admin.ListOffsetsResult.ListOffsetsResultInfo;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.internals.KafkaFutureImpl;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.state.StoreBuilder;
import org.apache.kafka.streams.state.Stores;

/** The disk of an instance whose tasks have the given stores, and brokers that a test controls. */
final class FakeInstance {
  static final Uuid FORMER_ID = new Uuid(1, 1);
  static final Uuid LATER_ID = new Uuid(2, 2);
  static final TaskId TASK = new TaskId(0, 0);
  static final TopicPartition ROWS = changelogOf("rows", 0);

  /** The end of each changelog when its copy was stamped. */
  static final long STAMPED_END = 100;

  final Path root;
  final Map<TaskId, Thread> owners = new ConcurrentHashMap<>();
  final Set<String> movable = new HashSet<>();
  final LocalCopies copies;
  final Admin admin;

  /** What the brokers say about every topic. */
  Uuid topicId = FORMER_ID;

  String policy = "compact";
  long startOffset;
  long endOffset = 110;

  /** The error with which the brokers answer each method of the admin client. */
  final Map<String, RuntimeException> failures = new HashMap<>();

  boolean isSilent;
  int lookups;
  private final List<Runnable> answers = new ArrayList<>();

  FakeInstance(Path root, boolean isExactlyOnce, StoreBuilder<?>... stores) throws Exception {
    this.root = root;
    admin =
        (Admin)
            Proxy.newProxyInstance(
                Admin.class.getClassLoader(),
                new Class<?>[] {Admin.class},
                (_, method, args) -> request(method.getName(), args == null ? null : args[0]));
    LocalCopies.Directory directory = new LocalCopies.Directory(root, new Object(), owners);
    copies =
        new LocalCopies(
            Fixtures.survey(topology(stores)),
            directory,
            admin,
            "app",
            isExactlyOnce
                ? LocalCopies.Guarantee.EXACTLY_ONCE
                : LocalCopies.Guarantee.AT_LEAST_ONCE,
            movable::contains);
  }

  static Topology topology(StoreBuilder<?>... stores) {
    Processor<Object, Object, Void, Void> unused = _ -> {};
    Topology topology = new Topology().addSource("source", "in");
    topology.addProcessor("processor", () -> unused::process, "source");
    for (StoreBuilder<?> store : stores) {
      topology.addStateStore(store, "processor");
    }
    return topology;
  }

  static StoreBuilder<?> store(String name) {
    return Stores.keyValueStoreBuilder(
        Stores.persistentKeyValueStore(name), Serdes.String(), Serdes.String());
  }

  static TopicPartition changelogOf(String store, int partition) {
    return new TopicPartition("app-" + store + "-changelog", partition);
  }

  /** Returns a file of a store's copy. */
  Path fileOf(String store, int partition) {
    return root.resolve("0_" + partition + "/rocksdb/" + store + "/000001.sst");
  }

  void writeCopy(String store, int partition) throws IOException {
    Files.createDirectories(fileOf(store, partition).getParent());
    Files.writeString(fileOf(store, partition), "rows");
  }

  /** Writes a copy that was last open so long ago, and had been open for days by then. */
  void writeStampedCopy(String store, int partition, long ageMs) throws IOException {
    writeCopy(store, partition);
    long closedAtMs = System.currentTimeMillis() - ageMs;
    for (long atMs : List.of(closedAtMs - 2 * Fixtures.DAY_MS, closedAtMs)) {
      Changelog changelog = Fixtures.changelog(atMs, FORMER_ID.toString(), STAMPED_END);
      copies.stamps.addSample(changelogOf(store, partition), changelog);
    }
  }

  Path setAsideFileOf(String store) {
    return root.resolve("headgate-set-aside/0_0-" + FORMER_ID + "/rocksdb/" + store)
        .resolve("000001.sst");
  }

  /** Ends the brokers' silence. */
  void answer() {
    isSilent = false;
    answers.forEach(Runnable::run);
    answers.clear();
  }

  @SuppressWarnings("unchecked")
  private synchronized Object request(String method, Object argument) {
    switch (method) {
      case "describeTopics":
        lookups++;
        Collection<String> topics = (Collection<String>) argument;
        return new DescribeTopicsResult(null, futures(method, topics, this::describe)) {};
      case "describeConfigs":
        Config config = new Config(List.of(new ConfigEntry("cleanup.policy", policy)));
        Collection<ConfigResource> resources = (Collection<ConfigResource>) argument;
        return new DescribeConfigsResult(futures(method, resources, _ -> config)) {};
      case "listOffsets":
        Map<TopicPartition, OffsetSpec> specs = (Map<TopicPartition, OffsetSpec>) argument;
        return new ListOffsetsResult(futures(method, specs.keySet(), p -> offset(specs.get(p))));
      case "close":
      case "registerMetricForSubscription":
      case "unregisterMetricFromSubscription":
        return null;
      default:
        throw new UnsupportedOperationException(method);
    }
  }

  private TopicDescription describe(String topic) {
    TopicPartitionInfo partition = new TopicPartitionInfo(0, null, List.of(), List.of());
    return new TopicDescription(topic, false, Collections.nCopies(2, partition), null, topicId);
  }

  private ListOffsetsResultInfo offset(OffsetSpec spec) {
    long offset = spec instanceof OffsetSpec.EarliestSpec ? startOffset : endOffset;
    return new ListOffsetsResultInfo(offset, -1, Optional.empty());
  }

  private <K, V> Map<K, KafkaFuture<V>> futures(
      String method, Collection<K> keys, Function<K, V> valueOf) {
    Map<K, KafkaFuture<V>> futures = new HashMap<>();
    for (K key : keys) {
      KafkaFutureImpl<V> future = new KafkaFutureImpl<>();
      futures.put(key, future);
      if (failures.containsKey(method)) {
        future.completeExceptionally(failures.get(method));
      } else if (isSilent) {
        answers.add(() -> future.complete(valueOf.apply(key)));
      } else {
        future.complete(valueOf.apply(key));
      }
    }
    return futures;
  }
}
