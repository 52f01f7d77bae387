package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.MockConsumer;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.header.internals.RecordHeaders;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaClientSupplier;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.StoreBuilder;
import org.apache.kafka.streams.state.Stores;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs a real global thread with a table, and with a store of each {@code addGlobalStore}. */
class GlobalPartitionsTest {
  private static final String TABLE = "table";
  private static final List<String> TOPICS = List.of(TABLE, "builder-store", "topology-store");

  private final GlobalConsumer consumer = new GlobalConsumer();
  private final Properties properties = new Properties();
  private Object metadataMaxAge;
  private KafkaStreams streams;

  @TempDir Path stateDir;

  private static final class GlobalConsumer extends MockConsumer<byte[], byte[]> {
    final List<String> restored = new CopyOnWriteArrayList<>();
    volatile int timeoutsLeft;

    GlobalConsumer() {
      super("none");
    }

    /** A real consumer lists the partitions in no particular order. */
    synchronized void setPartitionCount(int count) {
      for (String topic : TOPICS) {
        List<Integer> indexes = IntStream.range(0, count).boxed().toList().reversed();
        updatePartitions(
            topic,
            indexes.stream().map(i -> new PartitionInfo(topic, i, null, null, null)).toList());
        Map<TopicPartition, Long> zeros =
            indexes.stream().collect(Collectors.toMap(i -> new TopicPartition(topic, i), _ -> 0L));
        updateBeginningOffsets(zeros);
        updateEndOffsets(zeros);
      }
    }

    @Override
    public synchronized void assign(Collection<TopicPartition> partitions) {
      if (partitions.size() == 1) {
        restored.add(partitions.iterator().next().toString());
      }
      super.assign(partitions);
    }

    @Override
    public List<PartitionInfo> partitionsFor(String topic, Duration timeout) {
      if (timeoutsLeft > 0) {
        timeoutsLeft--;
        throw new TimeoutException("The metadata lacks the topic");
      }
      return super.partitionsFor(topic, timeout);
    }

    @Override
    public ConsumerRecords<byte[], byte[]> poll(Duration timeout) {
      LockSupport.parkNanos(timeout.toNanos());
      return super.poll(timeout);
    }
  }

  @AfterEach
  void close() {
    streams.close();
  }

  @Test
  void readsTheAddedPartitionsOnlyOfATable() {
    start();
    consumer.timeoutsLeft = 1;
    put(0, "kept", "old");
    await(() -> "old".equals(row("kept")));
    consumer.setPartitionCount(3);
    await(() -> consumer.assignment().contains(new TopicPartition(TABLE, 2)));
    assertEquals(
        Set.of("table-2"),
        consumer.assignment().stream()
            .filter(partition -> partition.partition() == 2)
            .map(TopicPartition::toString)
            .collect(Collectors.toSet()));
    assertEquals(7, consumer.assignment().size());
    assertEquals(1, consumer.position(new TopicPartition(TABLE, 0)));
    put(2, "moved", "new");
    await(() -> "new".equals(row("moved")));
    assertEquals(0, consumer.timeoutsLeft);
  }

  @Test
  void restoresOnlyATableInAscendingOrder() {
    start();
    assertEquals(
        List.of(
            List.of("table-0", "table-1"),
            List.of("builder-store-1", "builder-store-0"),
            List.of("topology-store-1", "topology-store-0")),
        TOPICS.stream()
            .map(topic -> consumer.restored.stream().filter(p -> p.startsWith(topic)).toList())
            .toList());
  }

  @Test
  void refreshesTheMetadataEveryTenSeconds() {
    start();
    assertEquals(10_000L, metadataMaxAge);
  }

  @Test
  void keepsTheMetadataAgeOfTheApplication() {
    properties.put(ConsumerConfig.METADATA_MAX_AGE_CONFIG, "60000");
    start();
    assertEquals("60000", metadataMaxAge);
  }

  private void start() {
    consumer.setPartitionCount(2);
    properties.put("application.id", "app");
    properties.put("bootstrap.servers", "unused:1");
    properties.put(Headgate.BOOTSTRAP_SERVERS_CONFIG, "unused:2");
    properties.put("group.protocol", "streams");
    properties.put(KafkaInternals.CONSUMER_WRAPPER_CONFIG, DirectConsumer.class.getName());
    properties.put("state.dir", stateDir.toString());
    streams = new KafkaStreams(topology(), properties, new DirectClientSupplier(supplier()));
    streams.start();
    await(() -> streams.state() == KafkaStreams.State.RUNNING);
  }

  private static Topology topology() {
    Consumed<String, String> strings = Consumed.with(Serdes.String(), Serdes.String());
    Processor<String, String, Void, Void> ignoring = _ -> {};
    StreamsBuilder builder = new StreamsBuilder();
    builder.globalTable(TABLE, strings, Materialized.as(Stores.inMemoryKeyValueStore(TABLE)));
    builder.addGlobalStore(store("first"), TOPICS.get(1), strings, () -> ignoring::process);
    var text = Serdes.String().deserializer();
    return builder
        .build()
        .addGlobalStore(
            store("second"), "source", text, text, TOPICS.get(2), "own", () -> ignoring::process);
  }

  private static StoreBuilder<?> store(String name) {
    return Stores.keyValueStoreBuilder(
            Stores.inMemoryKeyValueStore(name), Serdes.String(), Serdes.String())
        .withLoggingDisabled();
  }

  /** An application with only global stores needs no other clients, and no broker. */
  private KafkaClientSupplier supplier() {
    return (KafkaClientSupplier)
        KafkaInternals.proxy(
            KafkaClientSupplier.class,
            (_, method, args) -> {
              if (method.getReturnType() != Consumer.class) {
                return KafkaInternals.proxy(Admin.class, (_, _, _) -> null);
              }
              metadataMaxAge = ((Map<?, ?>) args[0]).get(ConsumerConfig.METADATA_MAX_AGE_CONFIG);
              return consumer;
            });
  }

  private void put(int partition, String key, String value) {
    byte[] keyBytes = key.getBytes(StandardCharsets.UTF_8);
    byte[] valueBytes = value.getBytes(StandardCharsets.UTF_8);
    consumer.addRecord(
        new ConsumerRecord<>(
            TABLE,
            partition,
            0,
            1,
            TimestampType.CREATE_TIME,
            0,
            0,
            keyBytes,
            valueBytes,
            new RecordHeaders(),
            Optional.empty()));
  }

  private Object row(String key) {
    return streams
        .store(StoreQueryParameters.fromNameAndType(TABLE, QueryableStoreTypes.keyValueStore()))
        .get(key);
  }

  private static void await(BooleanSupplier condition) {
    long deadline = System.nanoTime() + Duration.ofSeconds(30).toNanos();
    while (!condition.getAsBoolean()) {
      assertTrue(System.nanoTime() < deadline, "The wait has timed out");
      LockSupport.parkNanos(Duration.ofMillis(10).toNanos());
    }
  }
}
