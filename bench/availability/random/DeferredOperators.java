import java.time.Duration;
import java.util.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.PunctuationType;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.api.*;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.*;

/**
 * The operators that emit later or only once. Each has one result for each input record, with that record's offset as its value.
 *
 * @param name Starts the names of the operator's stores and topics.
 * @param grace Exceeds every replay, so that no record is late.
 */
record DeferredOperators(StreamsBuilder builder, String group, String name, DslStoreSuppliers type, Duration grace) {
    /** A key recurs less often than this, so each window, session and join has the records of one offset. */
    static final Duration WINDOW = Duration.ofSeconds(2);
    static final Duration PUNCTUATION = Duration.ofSeconds(2);
    /** The deduplicating processor sees each offset again after this many records. */
    static final int REPETITION_DISTANCE = 3;
    /** Separates the task that has read a record from its offset, in the key of a repartitioned record. */
    static final String ORIGIN_SEPARATOR = "/";
    /** All values of a key are equal, so neither their order nor a replay can change this aggregate. */
    static final Reducer<String> ANY = (offset, repeated) -> offset;
    static final ValueJoiner<String, String, String> EITHER = (left, right) -> left == null ? right : left;

    KStream<String, String> apply(String kind, KStream<String, String> input) {
        var joinWindows = JoinWindows.ofTimeDifferenceAndGrace(WINDOW, grace);
        var joined = StreamJoined.<String, String, String>as(name).withDslStoreSuppliers(type);
        var untilClosed = Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()).withName(name + "-buffer");
        return switch (kind) {
            case "leftJoin" -> input.leftJoin(thirds(input, 0), EITHER, joinWindows, joined);
            case "outerJoin" -> thirds(input, 0, 1).outerJoin(thirds(input, 0, 2), EITHER, joinWindows, joined);
            case "suppressedWindow" -> results(windows(input).reduce(ANY, retained()).suppress(untilClosed));
            case "windowOnClose" -> results(windows(input).emitStrategy(EmitStrategy.onWindowClose()).reduce(ANY, retained()));
            case "suppressedSession" -> results(sessions(input).reduce(ANY, retained()).suppress(untilClosed));
            case "sessionOnClose" -> results(sessions(input).emitStrategy(EmitStrategy.onWindowClose()).reduce(ANY, retained()));
            case "repartition" -> input.process(Origin::new).groupByKey(Grouped.as(name)).reduce(ANY, store(name)).toStream();
            case "foreignKeyJoin" -> joinByForeignKey(input);
            case "deduplicator" -> input.flatMapValues(DeferredOperators::withRepetition).process(() -> new Deduplicator(name), addStore());
            case "punctuatedStore" -> input.process(() -> new PunctuatedStore(name, grace.toMillis()), addStore());
            default -> throw new IllegalArgumentException("Unknown store " + kind);
        };
    }

    /** Keeps the offsets that leave one of these remainders when they are divided by three. */
    static KStream<String, String> thirds(KStream<String, String> input, Integer... remainders) {
        return input.filter((key, offset) -> List.of(remainders).contains(Integer.parseInt(offset) % 3));
    }

    TimeWindowedKStream<String, String> windows(KStream<String, String> input) {
        return input.groupByKey(Grouped.with(Serdes.String(), Serdes.String())).windowedBy(TimeWindows.ofSizeAndGrace(WINDOW, grace));
    }

    SessionWindowedKStream<String, String> sessions(KStream<String, String> input) {
        return input.groupByKey(Grouped.with(Serdes.String(), Serdes.String())).windowedBy(SessionWindows.ofInactivityGapAndGrace(WINDOW, grace));
    }

    static KStream<String, String> results(KTable<Windowed<String>, String> windows) {
        return windows.toStream((window, offset) -> window.key());
    }

    /** A cache of the other table would forward its rows after the join has read them, which repeats results under any guarantee. */
    KStream<String, String> joinByForeignKey(KStream<String, String> input) {
        KTable<String, String> other = builder.table(group + "-" + name,
            this.<KeyValueStore<Bytes, byte[]>>store(name + "-other").withCachingDisabled());
        return input.process(Origin::new).toTable(Named.as(name), store(name))
            .join(other, offset -> RandomHost.keyOf(Long.parseLong(offset)), EITHER, TableJoined.as(name + "-join")).toStream();
    }

    static List<String> withRepetition(String offset) {
        return List.of(offset, String.valueOf(Math.max(0, Long.parseLong(offset) - REPETITION_DISTANCE)));
    }

    <S extends StateStore> Materialized<String, String, S> store(String storeName) {
        return Materialized.<String, String, S>as(storeName).withKeySerde(Serdes.String()).withValueSerde(Serdes.String()).withStoreType(type);
    }

    <S extends StateStore> Materialized<String, String, S> retained() {
        return this.<S>store(name).withRetention(RandomTopology.RETENTION);
    }

    String addStore() {
        var supplier = type == BuiltInDslStoreSuppliers.IN_MEMORY ? Stores.inMemoryKeyValueStore(name) : Stores.persistentKeyValueStore(name);
        builder.addStateStore(Stores.keyValueStoreBuilder(supplier, Serdes.Long(), Serdes.Long()).withCachingEnabled());
        return name;
    }

    /** Gives each record a key of its own, which names the task that has read it. */
    static class Origin extends ContextualProcessor<String, String, String, String> {
        public void process(Record<String, String> record) {
            context().forward(record.withKey(context().taskId() + ORIGIN_SEPARATOR + record.value()));
        }
    }

    static class Deduplicator extends ContextualProcessor<String, String, String, String> {
        final String storeName;

        Deduplicator(String storeName) {
            this.storeName = storeName;
        }

        public void process(Record<String, String> record) {
            KeyValueStore<Long, Long> seen = context().getStateStore(storeName);
            long offset = Long.parseLong(record.value());
            if (seen.get(offset) != null) return;
            context().forward(record);
            seen.put(offset, record.timestamp());
        }
    }

    /** Stores each record. A wall-clock punctuator emits and deletes it once the stream time has passed its delay. */
    static class PunctuatedStore extends ContextualProcessor<String, String, String, String> {
        final String storeName;
        final long delayMs;
        KeyValueStore<Long, Long> timestamps;

        PunctuatedStore(String storeName, long delayMs) {
            this.storeName = storeName;
            this.delayMs = delayMs;
        }

        public void init(ProcessorContext<String, String> context) {
            super.init(context);
            timestamps = context.getStateStore(storeName);
            context.schedule(PUNCTUATION, PunctuationType.WALL_CLOCK_TIME, now -> emitDue());
        }

        public void process(Record<String, String> record) {
            timestamps.put(Long.parseLong(record.value()), record.timestamp());
        }

        void emitDue() {
            List<KeyValue<Long, Long>> entries = new ArrayList<>();
            try (var iterator = timestamps.all()) {
                iterator.forEachRemaining(entries::add);
            }
            for (var entry : entries) {
                if (entry.value + delayMs > context().currentStreamTimeMs()) continue;
                context().forward(new Record<>(RandomHost.keyOf(entry.key), String.valueOf(entry.key), entry.value));
                timestamps.delete(entry.key);
            }
        }
    }
}
