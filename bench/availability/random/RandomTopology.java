import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.*;
import java.util.function.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.kstream.internals.SessionWindow;
import org.apache.kafka.streams.processor.PunctuationType;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.api.*;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.*;

/**
 * Builds the topology of a generated application. Each input record has its offset as its value. Every store turns it into one output
 * record, which is missing or has the wrong count if the store has lost state.
 */
class RandomTopology {
    static final Duration RETENTION = Duration.ofDays(1);
    static final Duration WINDOW = Duration.ofHours(1);
    /** A key recurs less often than this, so the buffer emits every record. */
    static final Duration SUPPRESSION = Duration.ofSeconds(2);
    /** This is shorter than the time between two input records, so some transactions have no offsets. */
    static final Duration PUNCTUATION = Duration.ofMillis(400);

    final StreamsBuilder builder = new StreamsBuilder();
    final String instance;
    final String group;
    final long startedAt;
    final Duration grace;
    final boolean hasPunctuator;
    final boolean hasAddedInput;
    final boolean hasRows;
    final Optional<Set<Integer>> outputPartition;

    RandomTopology(String instance, String group, JsonNode command) {
        this.instance = instance;
        this.group = group;
        startedAt = command.get("startedAt").asLong();
        grace = Duration.ofMillis(command.get("graceMs").asLong());
        hasPunctuator = command.get("hasPunctuator").asBoolean();
        hasAddedInput = command.path("hasAddedInput").asBoolean();
        hasRows = command.path("hasRows").asBoolean();
        outputPartition = Optional.of(Set.of(command.get("outputPartition").asInt()));
    }

    Topology build(JsonNode subtopologies, Properties config) {
        // Subtopologies are numbered in the order of their first source, and a global table takes a number too.
        List<KStream<String, String>> inputs = new ArrayList<>();
        for (int i = 0; i < subtopologies.size(); i++) inputs.add(builder.stream(group + "-input" + i));
        if (hasAddedInput) inputs.set(0, inputs.get(0).merge(builder.stream(group + "-added")));
        if (hasRows) RowTable.addTo(builder, group, instance, subtopologies.get(0).get(0).get("inMemory").asBoolean());
        for (int i = 0; i < subtopologies.size(); i++) {
            // The table joins the first subtopology by its store, so its records bypass the probe and are never slow.
            String[] stores = hasRows && i == 0 ? new String[] {RowTable.STORE} : new String[0];
            KStream<String, String> input = inputs.get(i).processValues(() -> new RandomHost.Probe(instance), stores);
            emit(input, "input", null);
            if (hasPunctuator) input.process(Punctuator::new).to("punctuations");
            for (JsonNode store : subtopologies.get(i)) addStore(input, store);
        }
        return builder.build(config);
    }

    void addStore(KStream<String, String> input, JsonNode store) {
        String name = store.get("name").asText();
        String topic = group + "-" + name;
        boolean inMemory = store.get("inMemory").asBoolean();
        DslStoreSuppliers type = inMemory ? BuiltInDslStoreSuppliers.IN_MEMORY : BuiltInDslStoreSuppliers.ROCKS_DB;
        KeyValueBytesStoreSupplier keyValues = inMemory ? Stores.inMemoryKeyValueStore(name) : Stores.persistentKeyValueStore(name);
        ValueJoiner<String, String, String> left = (offset, other) -> offset;
        String kind = store.get("kind").asText();
        switch (kind) {
            case "keyValue" -> count(input, Stores.keyValueStoreBuilder(keyValues, Serdes.String(), Serdes.Long()),
                counts -> counts.get("count"), (counts, count) -> counts.put("count", count));
            case "unlogged" -> count(input, Stores.keyValueStoreBuilder(keyValues, Serdes.String(), Serdes.Long()).withLoggingDisabled(),
                counts -> counts.get("count"), (counts, count) -> counts.put("count", count));
            case "window" -> {
                var supplier = inMemory ? Stores.inMemoryWindowStore(name, RETENTION, WINDOW, false) : Stores.persistentWindowStore(name, RETENTION, WINDOW, false);
                count(activeInput(input, store), Stores.windowStoreBuilder(supplier, Serdes.String(), Serdes.Long()),
                    counts -> counts.fetch("count", startedAt), (counts, count) -> counts.put("count", count, startedAt));
            }
            case "session" -> {
                var supplier = inMemory ? Stores.inMemorySessionStore(name, RETENTION) : Stores.persistentSessionStore(name, RETENTION);
                count(activeInput(input, store), Stores.sessionStoreBuilder(supplier, Serdes.String(), Serdes.Long()),
                    counts -> counts.fetchSession("count", startedAt, startedAt),
                    (counts, count) -> counts.put(new Windowed<>("count", new SessionWindow(startedAt, startedAt)), count));
            }
            case "join" -> emit(input.join(builder.<String, String>stream(topic), left, JoinWindows.ofTimeDifferenceWithNoGrace(WINDOW),
                StreamJoined.<String, String, String>as(name).withDslStoreSuppliers(type)), name, null);
            // A cache would merge the records whose output is checked.
            case "suppress" -> emit(input.toTable(Materialized.<String, String>as(keyValues).withCachingDisabled())
                .suppress(Suppressed.<String>untilTimeLimit(SUPPRESSION, Suppressed.BufferConfig.unbounded()).withName(name + "-buffer")).toStream(), name, null);
            case "sourceTable" -> emit(input.join(builder.<String, String>table(topic, Materialized.as(keyValues)), left), name, null);
            case "globalTable" -> emit(input.join(builder.<String, String>globalTable(topic, Materialized.as(keyValues)), (key, offset) -> key, left), name, null);
            default -> emit(new DeferredOperators(builder, group, name, type, grace).apply(kind, input), name, null);
        }
    }

    static class Punctuator implements Processor<String, String, String, String> {
        public void init(ProcessorContext<String, String> context) {
            context.schedule(PUNCTUATION, PunctuationType.WALL_CLOCK_TIME, now -> context.forward(new Record<>("tick", context.applicationId(), now)));
        }

        public void process(Record<String, String> record) {}
    }

    /** A store whose changelog has expired gets no more records. */
    static KStream<String, String> activeInput(KStream<String, String> input, JsonNode store) {
        boolean isExpired = store.get("history").asText().equals("expired");
        return input.filter((key, offset) -> !isExpired);
    }

    <S extends StateStore> void count(KStream<String, String> input, StoreBuilder<S> store, Function<S, Long> read, BiConsumer<S, Long> write) {
        builder.addStateStore(store.withCachingEnabled());
        emit(input, store.name(), context -> {
            S counts = context.getStateStore(store.name());
            long count = Objects.requireNonNullElse(read.apply(counts), 0L) + 1;
            write.accept(counts, count);
            return count;
        });
    }

    /** @param counter Counts the record in the store that has the stream's name. Null if the stream has no count. */
    @SuppressWarnings("removal")
    void emit(KStream<String, String> records, String stream, ToLongFunction<ProcessingContext> counter) {
        FixedKeyProcessorSupplier<String, String, String> format = () -> new ContextualFixedKeyProcessor<>() {
            public void process(FixedKeyRecord<String, String> record) {
                int originEnd = record.key().indexOf(DeferredOperators.ORIGIN_SEPARATOR);
                String task = originEnd < 0 ? context().taskId().toString() : record.key().substring(0, originEnd);
                context().forward(record.withValue("\"name\":\"" + instance + "\",\"task\":\"" + task + "\",\"stream\":\"" + stream
                    + "\",\"offset\":" + record.value() + (counter == null ? "" : ",\"count\":" + counter.applyAsLong(context()))));
            }
        };
        records.processValues(format, counter == null ? new String[0] : new String[] {stream})
            .to("output", Produced.streamPartitioner((topic, key, value, partitions) -> outputPartition));
    }
}
