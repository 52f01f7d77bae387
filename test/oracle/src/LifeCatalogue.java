import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiFunction;
import java.util.function.UnaryOperator;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Aggregator;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.api.FixedKeyProcessor;
import org.apache.kafka.streams.processor.api.FixedKeyProcessorContext;
import org.apache.kafka.streams.processor.api.FixedKeyRecord;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.ValueAndTimestamp;

/**
 * The applications of the shape "life" of StreamsApp, whose option "life" is an `Application` of
 * test/search/lives/life.ts. An input value is the number of a round. It can be followed by "put N" or
 * "delete N", which change the rows of the keys k0 to kN-1, or by "touch", which overwrites another row.
 *
 * <p>For each input record, each of these parts writes ROUND=VALUE under the key PART:KEY:
 *
 * <pre>
 * copy    an empty value, for which it needs no store
 * count   the number of the key's records, from the busy store
 * marks   the key's row in the quiet store, which is the round that has put it, or "none"
 * table   the key's row in the table of "in2"
 * global  the key's row in the global table of "lookup"
 * </pre>
 */
final class LifeCatalogue {
    private static final Duration WINDOW = Duration.ofDays(10_000);
    private static final Duration GLOBAL_WAIT = Duration.ofSeconds(60);

    private final StreamsBuilder builder;
    private final JsonNode options;
    private final JsonNode life;

    LifeCatalogue(StreamsBuilder builder, JsonNode options) {
        this.builder = builder;
        this.options = options;
        this.life = options.required("life");
    }

    /** @param withTaskEvents Reports the tasks that have the stores. */
    void build(KStream<String, String> source, UnaryOperator<KStream<String, String>> withTaskEvents) {
        KStream<String, String> filtered = has("hasFilter") ? source.filter((key, value) -> true) : source;
        KStream<String, String> input = withTaskEvents.apply(switch (life.required("repartition").asText()) {
            case "named" -> filtered.repartition(Repartitioned.<String, String>as("spread").withNumberOfPartitions(2));
            case "unnamed" -> filtered.repartition(Repartitioned.numberOfPartitions(2));
            default -> filtered;
        });
        write("copy", input.mapValues(value -> result(value, "")));
        write("count", count(input.groupByKey()));
        if (has("hasMarks")) {
            builder.addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("marks"), Serdes.String(), Serdes.String()));
            write("marks", input.processValues(() -> new Lookup<String>("marks", LifeCatalogue::mark), "marks"));
        }
        if (has("hasTable"))
            write("table", input.leftJoin(builder.<String, String>table(text("in2"), Materialized.as("table")), LifeCatalogue::result));
        if (has("hasGlobal")) {
            builder.globalTable(text("lookup"), Materialized.as("global"));
            write("global", input.processValues(() -> new Lookup<ValueAndTimestamp<String>>("global", LifeCatalogue::globalRow)));
        }
        if (has("hasSpare")) input.groupByKey().count(Materialized.as("spare"));
    }

    private KStream<String, String> count(KGroupedStream<String, String> grouped) {
        Aggregator<String, String, String> adder = (key, value, last) -> result(value, String.valueOf(Integer.parseInt(last.split("=")[1]) + 1));
        String name = life.path("storeName").textValue();
        String kind = life.required("store").asText();
        if (kind.equals("window"))
            return grouped.windowedBy(TimeWindows.ofSizeWithNoGrace(WINDOW)).aggregate(() -> "0=0", adder, logged(named(name)))
                .toStream((window, count) -> window.key());
        Materialized<String, String, KeyValueStore<Bytes, byte[]>> store = switch (kind) {
            case "memory" -> Materialized.as(Stores.inMemoryKeyValueStore(name));
            case "wrapped" -> Materialized.as(StoreCatalogue.traced(Stores.persistentTimestampedKeyValueStore(name)));
            default -> named(name);
        };
        return grouped.aggregate(() -> "0=0", adder, logged(store)).toStream();
    }

    private static <S extends StateStore> Materialized<String, String, S> named(String name) {
        return name == null ? Materialized.with(null, null) : Materialized.as(name);
    }

    private <S extends StateStore> Materialized<String, String, S> logged(Materialized<String, String, S> store) {
        return has("isLogged") ? store : store.withLoggingDisabled();
    }

    private static String mark(KeyValueStore<String, String> store, FixedKeyRecord<String, String> record) {
        String[] words = record.value().split(" ");
        if (words.length == 2) store.put("touched", words[0]);
        if (words.length == 3 && Integer.parseInt(record.key().substring(1)) < Integer.parseInt(words[2]))
            store.put(record.key(), words[1].equals("put") ? words[0] : null);
        return store.get(record.key());
    }

    /** Kafka does not order a global table with the input, so this waits for the rows that end the round in both partitions. */
    private static String globalRow(KeyValueStore<String, ValueAndTimestamp<String>> store, FixedKeyRecord<String, String> record) {
        long deadline = System.nanoTime() + GLOBAL_WAIT.toNanos();
        int round = Integer.parseInt(roundOf(record.value()));
        for (String key : List.of("round0", "round1")) {
            while (System.nanoTime() < deadline && (store.get(key) == null || Integer.parseInt(store.get(key).value()) < round))
                LockSupport.parkNanos(20_000_000);
        }
        return ValueAndTimestamp.getValueOrNull(store.get(record.key()));
    }

    private static final class Lookup<V> implements FixedKeyProcessor<String, String, String> {
        private final String storeName;
        private final BiFunction<KeyValueStore<String, V>, FixedKeyRecord<String, String>, String> rowOf;
        private FixedKeyProcessorContext<String, String> context;

        Lookup(String storeName, BiFunction<KeyValueStore<String, V>, FixedKeyRecord<String, String>, String> rowOf) {
            this.storeName = storeName;
            this.rowOf = rowOf;
        }

        @Override public void init(FixedKeyProcessorContext<String, String> context) { this.context = context; }

        @Override public void process(FixedKeyRecord<String, String> record) {
            context.forward(record.withValue(result(record.value(), rowOf.apply(context.getStateStore(storeName), record))));
        }
    }

    private static String roundOf(String value) {
        return value.split(" ")[0];
    }

    private static String result(String input, String value) {
        return roundOf(input) + "=" + (value == null ? "none" : value);
    }

    private void write(String part, KStream<String, String> results) {
        results.map((key, value) -> KeyValue.pair(part + ":" + key, value)).to(text("out"));
    }

    private boolean has(String name) {
        return life.path(name).asBoolean();
    }

    private String text(String name) {
        return options.required(name).asText();
    }
}
