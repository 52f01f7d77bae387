import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.EnumSet;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Branched;
import org.apache.kafka.streams.kstream.GlobalKTable;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Named;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TableJoined;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowBytesStoreSupplier;
import org.apache.kafka.streams.state.WindowStore;

/**
 * Three small applications, and the everyday edits that developers make to them. It is the shape "dsl" of
 * {@link StreamsApp}, and has these options:
 *
 * <pre>
 * base             "copy": in -> out
 *                  "count": in -> count -> out
 *                  "windows": in joined with the stream "right" -> repartition topic -> windowed count -> out
 * named            whether stores and repartition topics have names, by default true
 * edits            an array of {@link Edit}s, such as ["filter", "table-join"]
 * storeName        the name of the base's count, whatever "named" says
 * repartitionName  the same for the repartition topic before that count
 * secondStoreName  the same for the count of in2
 * joinStoreNames   the same for the two stores of the join in "windows"
 * furtherStores    the number of further counts of the input, which have names and no output
 * partitions       the partition count of the edit "repartition", by default that of its input
 * in2, out2        the input and the output that edits add
 * </pre>
 *
 * <p>Unless its comment says otherwise, an edit of "copy" or "count" keeps one output record for each input record.
 */
final class DslCatalogue {
    enum Edit {
        // Before the base.
        /** A pipeline that counts in2 into out2. */
        PREPENDED,
        /** A global table of in2. */
        FIRST_GLOBAL,

        // Between the source and the rest of the base.
        /** The base reads in2 instead of in. */
        OTHER_INPUT,
        FILTER,
        /** A copy of the input to out2. */
        FIRST_SINK,
        /** A second count, which always has a name. */
        FIRST_STORE,
        /** A second count, which never has a name. */
        FIRST_COUNT,
        /** The records of in2 are processed like those of in. */
        MERGE,
        /** A join with a table of in2, by the same key. */
        LOOKUP,
        REPARTITION,

        // Within the base.
        LEFT_JOIN,
        LONGER_WINDOW,
        /** The base counts with reduce(). */
        REDUCE,
        IN_MEMORY,
        UNLOGGED,
        CHANGELOG_CONFIG,
        /** Counts are held back for a second, which merges some. */
        SUPPRESS,

        // Between the base and its sink.
        MAP,
        /** The keys that start with "x" go to out2. */
        BRANCH,
        /** A join with a table of in2 by a new key, and therefore behind a repartition topic. */
        TABLE_JOIN,
        /** The same join with a global table. */
        GLOBAL_JOIN,
        /** The result becomes a table, which is joined with a table of in2 by a foreign key. */
        FOREIGN_KEY_JOIN,

        // After the base.
        /** A copy of the input to out2. */
        SINK,
        /** A second count, which always has a name. */
        STORE,
        /** A pipeline that copies in2 to out2. */
        APPENDED_COPY,
        /** A pipeline that counts in2 into out2. */
        APPENDED,
        /** Two aggregations of the input by one new key. The optimizer merges their repartition topics. */
        TWO_GROUPINGS
    }

    private final StreamsBuilder builder;
    private final JsonNode options;
    private final Set<Edit> edits = EnumSet.noneOf(Edit.class);
    private final String in2;
    private final String out2;

    DslCatalogue(StreamsBuilder builder, JsonNode options) {
        this.builder = builder;
        this.options = options;
        in2 = options.path("in2").asText("in2");
        out2 = options.path("out2").asText("out2");
        for (JsonNode edit : options.path("edits")) {
            edits.add(Edit.valueOf(edit.asText().toUpperCase(Locale.ROOT).replace('-', '_')));
        }
    }

    /** The order of the calls decides the generated names and the subtopology ids, so the source is created here. */
    void build(Function<String, KStream<String, String>> source, String in, String out) {
        if (has(Edit.PREPENDED)) countSecondInput();
        if (has(Edit.FIRST_GLOBAL)) globalCustomers();
        KStream<String, String> input = source.apply(has(Edit.OTHER_INPUT) ? in2 : in);
        KStream<String, String> prepared = beforeBase(input);
        String base = options.path("base").asText("count");
        KStream<String, String> result = switch (base) {
            case "copy" -> prepared;
            case "count" -> count(prepared);
            case "windows" -> joinAndCount(prepared);
            default -> throw new IllegalArgumentException("Unknown base: " + base);
        };
        afterBase(result).to(out);
        if (has(Edit.SINK)) input.to(out2);
        if (has(Edit.STORE)) input.groupByKey().count(Materialized.as("audit"));
        for (int index = 0; index < options.path("furtherStores").asInt(); index++) {
            input.groupByKey().count(Materialized.as("further" + index));
        }
        if (has(Edit.APPENDED_COPY)) builder.stream(in2).to(out2);
        if (has(Edit.APPENDED)) countSecondInput();
        if (has(Edit.TWO_GROUPINGS)) {
            KStream<String, String> byValue = input.selectKey((k, v) -> v);
            byValue.groupByKey(Grouped.as(name("totals"))).count(keyValueStore(name("totals")));
            byValue.groupByKey(Grouped.as(name("latest"))).reduce((a, b) -> b, keyValueStore(name("latest")));
        }
    }

    private KStream<String, String> beforeBase(KStream<String, String> input) {
        KStream<String, String> stream = input;
        if (has(Edit.FILTER)) stream = stream.filter((k, v) -> v != null);
        if (has(Edit.FIRST_SINK)) stream.to(out2);
        if (has(Edit.FIRST_STORE)) stream.groupByKey().count(Materialized.as("audit"));
        if (has(Edit.FIRST_COUNT)) stream.groupByKey().count(keyValueStore(null));
        if (has(Edit.MERGE)) stream = stream.merge(builder.stream(in2));
        if (has(Edit.LOOKUP)) stream = stream.leftJoin(customers(), (v, customer) -> v);
        if (has(Edit.REPARTITION)) {
            Repartitioned<String, String> topic = Repartitioned.as(options.path("repartitionName").asText(name("spread")));
            int partitions = options.path("partitions").asInt();
            stream = stream.repartition(partitions > 0 ? topic.withNumberOfPartitions(partitions) : topic);
        }
        return stream;
    }

    private KStream<String, String> count(KStream<String, String> stream) {
        KTable<String, Long> counts = has(Edit.REDUCE)
            ? stream.mapValues(v -> 1L).groupByKey(Grouped.with(Serdes.String(), Serdes.Long()))
                .reduce(Long::sum, this.<KeyValueStore<Bytes, byte[]>>countStore())
            : stream.groupByKey().count(this.<KeyValueStore<Bytes, byte[]>>countStore());
        return suppressed(counts).toStream().mapValues(count -> count.toString());
    }

    private KStream<String, String> joinAndCount(KStream<String, String> left) {
        KStream<String, String> right = builder.stream(options.path("right").asText("right"));
        Duration size = Duration.ofHours(has(Edit.LONGER_WINDOW) ? 2 : 1);
        JoinWindows within = JoinWindows.ofTimeDifferenceWithNoGrace(size);
        StreamJoined<String, String, String> joined = StreamJoined.<String, String, String>as(name("pairs")).withName(name("pair"));
        JsonNode names = options.path("joinStoreNames");
        if (names.isArray()) {
            joined = joined.withThisStoreSupplier(joinStore(names.get(0), size)).withOtherStoreSupplier(joinStore(names.get(1), size));
        }
        KStream<String, String> pairs = has(Edit.LEFT_JOIN)
            ? left.leftJoin(right, (l, r) -> l, within, joined)
            : left.join(right, (l, r) -> l, within, joined);
        var counts = pairs.groupBy((k, v) -> k, Grouped.as(options.path("repartitionName").asText(name("regroup"))))
            .windowedBy(TimeWindows.ofSizeAndGrace(size, size))
            .count(this.<WindowStore<Bytes, byte[]>>countStore());
        return suppressed(counts).toStream((window, count) -> window.key()).mapValues(count -> count.toString());
    }

    /** Only a supplier can give a join's store a former name, because withStoreName() appends a suffix. */
    private static WindowBytesStoreSupplier joinStore(JsonNode name, Duration difference) {
        return Stores.persistentWindowStore(name.asText(), difference.multipliedBy(2), difference.multipliedBy(2), true);
    }

    private <S extends StateStore> Materialized<String, Long, S> countStore() {
        Materialized<String, Long, S> store = store(options.path("storeName").asText(name("counts")));
        if (has(Edit.IN_MEMORY)) store.withStoreType(Materialized.StoreType.IN_MEMORY);
        if (has(Edit.UNLOGGED)) store.withLoggingDisabled();
        if (has(Edit.CHANGELOG_CONFIG)) store.withLoggingEnabled(Map.of("segment.ms", "3600000"));
        return store;
    }

    private <K> KTable<K, Long> suppressed(KTable<K, Long> counts) {
        if (!has(Edit.SUPPRESS)) return counts;
        Suppressed<K> limit = Suppressed.untilTimeLimit(Duration.ofSeconds(1), Suppressed.BufferConfig.unbounded());
        return counts.suppress(limit.withName(name("held")));
    }

    private KStream<String, String> afterBase(KStream<String, String> result) {
        KStream<String, String> stream = result;
        if (has(Edit.MAP)) stream = stream.mapValues(v -> v.trim());
        if (has(Edit.BRANCH)) {
            stream = stream.split()
                .branch((k, v) -> k.startsWith("x"), Branched.withConsumer(branch -> branch.to(out2)))
                .defaultBranch().values().iterator().next();
        }
        if (has(Edit.TABLE_JOIN)) {
            stream = stream.selectKey((k, v) -> k).leftJoin(customers(), (v, customer) -> v, Joined.as(name("customer")));
        }
        if (has(Edit.GLOBAL_JOIN)) stream = stream.leftJoin(globalCustomers(), (k, v) -> k, (v, customer) -> v);
        if (has(Edit.FOREIGN_KEY_JOIN)) {
            String name = name("orders");
            KTable<String, String> orders = name == null ? stream.toTable() : stream.toTable(Named.as(name), keyValueStore(name));
            stream = orders.leftJoin(customers(), v -> v, (v, customer) -> v, TableJoined.as(name("customer"))).toStream();
        }
        return stream;
    }

    private KTable<String, String> customers() {
        return builder.table(in2, keyValueStore(name("customers")));
    }

    private GlobalKTable<String, String> globalCustomers() {
        String name = name("customers");
        return name == null ? builder.globalTable(in2) : builder.globalTable(in2, keyValueStore(name));
    }

    private void countSecondInput() {
        builder.<String, String>stream(in2).groupByKey().count(keyValueStore(options.path("secondStoreName").asText(name("second"))))
            .toStream().mapValues(count -> count.toString()).to(out2);
    }

    private boolean has(Edit edit) {
        return edits.contains(edit);
    }

    /** Returns null if Kafka Streams is to generate the name. */
    private String name(String name) {
        return options.path("named").asBoolean(true) ? name : null;
    }

    private static <V> Materialized<String, V, KeyValueStore<Bytes, byte[]>> keyValueStore(String name) {
        return store(name);
    }

    private static <V, S extends StateStore> Materialized<String, V, S> store(String name) {
        return name == null ? Materialized.with(null, null) : Materialized.as(name);
    }
}
