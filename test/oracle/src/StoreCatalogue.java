import com.fasterxml.jackson.databind.JsonNode;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.function.Function;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.state.KeyValueBytesStoreSupplier;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.SessionBytesStoreSupplier;
import org.apache.kafka.streams.state.StoreSupplier;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.TimestampedBytesStore;
import org.apache.kafka.streams.state.WindowBytesStoreSupplier;

/**
 * The applications of the shape "stores" of StreamsApp. The option "stores" selects one:
 *
 * <pre>
 * unlogged  counts in the persistent store "counts", which has no changelog
 * mixed     the same beside a logged store, so that its tasks can have standbys
 * memory    counts in the store "counts", which is in memory and has no changelog
 * custom    counts in the FolderStore "counts", in the folder "database" or else in the task's directory,
 *           behind the "databaseCache" in "memory" or on "disk" if that is set
 * traced    counts in the persistent store "counts" behind a layer of the application, with a changelog if "logged" is set
 * builtin   has every kind of Kafka's stores, see {@link #everyKind}
 * </pre>
 */
final class StoreCatalogue {
    private static final Duration WINDOW = Duration.ofDays(1);

    private final StreamsBuilder builder;
    private final JsonNode options;

    StoreCatalogue(StreamsBuilder builder, JsonNode options) {
        this.builder = builder;
        this.options = options;
    }

    void build(KStream<String, String> input) {
        String stores = text("stores");
        switch (stores) {
            case "unlogged" -> count(input, withoutChangelog());
            case "memory" -> count(input, Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("counts")).withLoggingDisabled());
            case "mixed" -> {
                count(input, withoutChangelog());
                input.groupByKey().count(Materialized.as("logged"));
            }
            case "custom" -> count(input, Materialized.as(FolderStore.supplier("counts", options.has("database") ? Path.of(text("database")) : null,
                options.path("databaseCache").asText())));
            case "traced" -> {
                Materialized<String, Long, KeyValueStore<Bytes, byte[]>> store = Materialized.as(traced(Stores.persistentTimestampedKeyValueStore("counts")));
                count(input, options.path("logged").asBoolean() ? store : store.withLoggingDisabled());
            }
            case "builtin" -> everyKind(input);
            default -> throw new IllegalArgumentException("Unknown stores: " + stores);
        }
    }

    private static Materialized<String, Long, KeyValueStore<Bytes, byte[]>> withoutChangelog() {
        return Materialized.<String, Long, KeyValueStore<Bytes, byte[]>>as("counts").withLoggingDisabled();
    }

    /** Adds a layer that passes every call on, as one for tracing does. */
    static KeyValueBytesStoreSupplier traced(KeyValueBytesStoreSupplier supplier) {
        return new KeyValueBytesStoreSupplier() {
            @Override public String name() { return supplier.name(); }
            @Override public String metricsScope() { return supplier.metricsScope(); }

            @SuppressWarnings("unchecked")
            @Override public KeyValueStore<Bytes, byte[]> get() {
                KeyValueStore<Bytes, byte[]> store = supplier.get();
                Class<?>[] types = {KeyValueStore.class, TimestampedBytesStore.class};
                return (KeyValueStore<Bytes, byte[]>) Proxy.newProxyInstance(getClass().getClassLoader(), types, (proxy, method, args) -> {
                    try {
                        return method.invoke(store, args);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
            }
        };
    }

    private void count(KStream<String, String> input, Materialized<String, Long, KeyValueStore<Bytes, byte[]>> store) {
        input.groupByKey().count(store).toStream().mapValues(String::valueOf).to(text("out"));
    }

    /**
     * Each key of "in" and "in2" must get the values 1, 2, 3 and so on, with one timestamp, and the topic
     * "lookup" must already have the key. Each kind of store then writes those values under the key KIND:KEY.
     * With topology.optimization, "in2" is the changelog of its table.
     */
    private void everyKind(KStream<String, String> input) {
        KGroupedStream<String, String> grouped = input.groupByKey();
        for (StoreSupplier<?> supplier : suppliers()) {
            String name = supplier.name();
            if (supplier instanceof KeyValueBytesStoreSupplier store) write(name, grouped.count(Materialized.as(store)).toStream());
            else if (supplier instanceof WindowBytesStoreSupplier store)
                write(name, withoutWindows(grouped.windowedBy(TimeWindows.ofSizeWithNoGrace(WINDOW)).count(Materialized.as(store))));
            else write(name, withoutWindows(grouped.windowedBy(SessionWindows.ofInactivityGapWithNoGrace(WINDOW))
                .count(Materialized.as((SessionBytesStoreSupplier) supplier))));
        }
        KStream<String, String> firstValues = input.filter((key, value) -> value.equals("1"));
        write("outerJoin", input.outerJoin(firstValues, (left, right) -> left, JoinWindows.ofTimeDifferenceWithNoGrace(WINDOW)));
        write("suppression", grouped.count().suppress(Suppressed.untilTimeLimit(Duration.ZERO, Suppressed.BufferConfig.unbounded())).toStream());
        KTable<String, String> references = input.mapValues((key, value) -> key + "," + value).toTable();
        Function<String, String> foreignKey = reference -> reference.split(",")[0];
        write("foreignKeyJoin", references.join(firstValues.toTable(), foreignKey, (reference, first) -> reference.split(",")[1]).toStream());
        write("globalTable", input.join(builder.<String, String>globalTable(text("lookup")), (key, value) -> key, (value, row) -> value));
        write("sourceTable", builder.<String, String>table(text("in2"), Materialized.as("sourceTable")).toStream());
        write("inMemoryUnlogged", grouped.reduce((older, newer) -> newer,
            Materialized.<String, String>as(Stores.inMemoryKeyValueStore("inMemoryUnlogged")).withLoggingDisabled()).toStream());
    }

    /** Calls every factory of suppliers that this release has, so that a new kind of store is covered too. */
    private static List<StoreSupplier<?>> suppliers() {
        return Arrays.stream(Stores.class.getMethods())
            .filter(factory -> StoreSupplier.class.isAssignableFrom(factory.getReturnType()))
            // The other overload of this factory differs only in the size of its segments.
            .filter(factory -> !factory.getName().contains("Versioned") || factory.getParameterCount() == 2)
            .sorted(Comparator.comparing(factory -> factory.getName()))
            .<StoreSupplier<?>>map(factory -> {
                Object[] arguments = Arrays.stream(factory.getParameterTypes()).map(type -> argumentOf(type, factory.getName())).toArray();
                try {
                    return (StoreSupplier<?>) factory.invoke(null, arguments);
                } catch (ReflectiveOperationException e) {
                    throw new IllegalStateException("Cannot call " + factory, e);
                }
            })
            .toList();
    }

    private static Object argumentOf(Class<?> type, String storeName) {
        if (type == String.class) return storeName;
        if (type == Duration.class) return WINDOW;
        if (type == int.class) return 1_000;
        return false;
    }

    /** A session's tombstones are dropped. */
    private static KStream<String, Long> withoutWindows(KTable<Windowed<String>, Long> counts) {
        return counts.toStream((window, count) -> window.key()).filter((key, count) -> count != null);
    }

    private void write(String kind, KStream<String, ?> results) {
        results.map((key, value) -> KeyValue.pair(kind + ":" + key, String.valueOf(value))).to(text("out"));
    }

    private String text(String name) {
        return options.required(name).asText();
    }
}
