import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.processor.api.*;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.*;

/**
 * A table whose right content follows from its input under both guarantees. An input record sets its key to the record's offset and
 * the writer's name, or deletes it. The processor never reads the store, so repeated processing cannot change the final offsets.
 */
class RowTable {
    static final String STORE = "0-rows";
    static final int KEYS = 3000;
    static final int KEYS_PER_TICK = 2;
    static final int SPAN_TICKS_MAX = 60;
    static final Duration READ_TIMEOUT = Duration.ofMinutes(2);
    /** The groups whose rows are changing. */
    static final Map<String, Changes> changes = new ConcurrentHashMap<>();

    static void execute(String name, int partitions, JsonNode command) throws Exception {
        switch (command.get("step").asText()) {
            case "load" -> load(name, partitions);
            case "change" -> changes.put(name, new Changes(name, partitions));
            // The scheduler's thread writes the changes, so none can follow this step.
            case "stop" -> Host.scheduler.submit(() -> changes.remove(name)).get();
            case "checkCommitted" -> checkCommitted(name, partitions);
            case "readTopic" -> readTopic(name, partitions, command.get("topic").asText(), command.get("source").asText());
            case "readStore" -> readStore(name, command.get("partition").asInt(), command.get("source").asText());
            default -> throw new IllegalArgumentException("Unknown command " + command);
        }
    }

    @SuppressWarnings("removal")
    static void addTo(StreamsBuilder builder, String group, String instance, boolean inMemory) {
        var supplier = inMemory ? Stores.inMemoryKeyValueStore(STORE) : Stores.persistentKeyValueStore(STORE);
        builder.addStateStore(Stores.keyValueStoreBuilder(supplier, Serdes.String(), Serdes.String()).withCachingEnabled());
        ProcessorSupplier<String, String, String, String> writer = () -> new ContextualProcessor<>() {
            public void process(Record<String, String> record) {
                String row = record.value() == null ? null : context().recordMetadata().orElseThrow().offset() + " " + instance;
                context().<KeyValueStore<String, String>>getStateStore(STORE).put(record.key(), row);
                context().forward(record.withValue(row));
            }
        };
        builder.<String, String>stream(inputOf(group)).process(writer, STORE)
            .to(inputOf(group) + "-output", Produced.streamPartitioner((topic, key, value, count) -> Optional.of(Set.of(partitionOf(key)))));
    }

    static String inputOf(String group) {
        return group + "-rows";
    }

    static int partitionOf(String key) {
        return Integer.parseInt(key.substring(0, key.indexOf('-')));
    }

    static Future<?> send(String group, String key, boolean isDeleted, long timestamp) {
        return RandomHost.producer().send(new ProducerRecord<>(inputOf(group), partitionOf(key), timestamp, key.getBytes(), isDeleted ? null : new byte[1]));
    }

    /** The timestamp is older than any other input, so it does not advance the stream time. */
    static void load(String group, int partitions) throws Exception {
        List<Future<?>> sent = new ArrayList<>();
        long timestamp = System.currentTimeMillis() - Duration.ofHours(1).toMillis();
        for (int p = 0; p < partitions; p++) for (int i = 0; i < KEYS; i++) sent.add(send(group, p + "-" + i, false, timestamp));
        for (Future<?> result : sent) result.get();
    }

    /** Gives each key two to five changes within a minute, and then no more, so that a wrong row stays wrong. */
    static class Changes {
        final String group;
        final int partitions;
        final Random random;
        final Map<Integer, List<String>> keysByTick = new HashMap<>();
        int tick;

        Changes(String group, int partitions) {
            this.group = group;
            this.partitions = partitions;
            random = new Random(group.hashCode());
        }

        /** Runs in the tick of the other input, so that both share a transaction. */
        void write(long timestamp) {
            for (int i = KEYS_PER_TICK * tick; i < Math.min(KEYS, KEYS_PER_TICK * (tick + 1)); i++)
                for (int p = 0; p < partitions; p++) plan(p + "-" + i);
            for (String key : Objects.requireNonNullElse(keysByTick.remove(tick++), List.<String>of())) send(group, key, random.nextInt(4) == 0, timestamp);
        }

        void plan(String key) {
            int span = 1 + random.nextInt(SPAN_TICKS_MAX);
            IntStream.concat(IntStream.of(0, span), random.ints(random.nextInt(4), 0, span + 1))
                .forEach(delay -> keysByTick.computeIfAbsent(tick + delay, unused -> new ArrayList<>()).add(key));
        }
    }

    static List<TopicPartition> partitionsOf(String topic, int partitions) {
        return IntStream.range(0, partitions).mapToObj(p -> new TopicPartition(topic, p)).toList();
    }

    /** Returns the high watermark, which a reader of committed records reaches only when no earlier transaction is open. */
    static long endOf(TopicPartition partition) throws Exception {
        return Host.admin().listOffsets(Map.of(partition, OffsetSpec.latest())).partitionResult(partition).get().offset();
    }

    static void checkCommitted(String group, int partitions) throws Exception {
        RandomHost.producer().flush();
        var committed = Host.admin().listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
        for (TopicPartition partition : partitionsOf(inputOf(group), partitions)) {
            long offset = committed.get(partition) == null ? -1 : committed.get(partition).offset();
            long end = endOf(partition);
            if (offset != end) throw new TimeoutException(partition + " ends at " + end + ", but its committed offset is " + offset);
        }
    }

    static void readTopic(String group, int partitions, String topic, String source) throws Exception {
        var config = Host.clientConfig(Host.broker, Map.of("isolation.level", "read_committed", "auto.offset.reset", "earliest"));
        long deadline = System.currentTimeMillis() + READ_TIMEOUT.toMillis();
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            for (TopicPartition partition : partitionsOf(topic, partitions)) {
                ArrayNode records = Host.JSON.createArrayNode();
                consumer.assign(List.of(partition));
                for (long end = endOf(partition); consumer.position(partition) < end; ) {
                    if (System.currentTimeMillis() > deadline) throw new TimeoutException(partition + " cannot be read beyond offset " + consumer.position(partition));
                    for (var record : consumer.poll(Duration.ofMillis(100))) {
                        boolean isInput = topic.equals(inputOf(group));
                        ObjectNode row = add(records, record.key(), isInput ? null : record.value()).put("at", record.timestamp());
                        if (isInput && record.value() != null) row.put("offset", record.offset());
                    }
                }
                report(group, partition.partition(), source, records);
            }
        }
    }

    /** @throws org.apache.kafka.streams.errors.InvalidStateStoreException Unless the instance is running the task. */
    static void readStore(String instance, int partition, String source) {
        var query = StoreQueryParameters.fromNameAndType(STORE, QueryableStoreTypes.<String, String>keyValueStore()).withPartition(partition);
        ArrayNode records = Host.JSON.createArrayNode();
        try (var rows = Host.instances.get(instance).store(query).all()) {
            rows.forEachRemaining(row -> add(records, row.key, row.value));
        }
        report(instance, partition, source, records);
    }

    static ObjectNode add(ArrayNode records, String key, String value) {
        ObjectNode row = records.addObject().put("key", key);
        return value == null ? row : row.put("offset", Long.parseLong(value.split(" ")[0])).put("writer", value.split(" ")[1]);
    }

    static void report(String name, int partition, String source, ArrayNode records) {
        RandomHost.report(RandomHost.event("rows", name).put("task", "0_" + partition).put("source", source).set("records", records));
    }
}
