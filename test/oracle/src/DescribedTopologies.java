import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.File;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.TreeSet;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestDataJsonConverter.TopologyJsonConverter;
import org.apache.kafka.common.message.StreamsGroupTopologyDescriptionUpdateRequestDataJsonConverter.TopologyDescriptionJsonConverter;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.SlidingWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.ProcessorSupplier;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.processor.internals.InternalTopologyBuilder;
import org.apache.kafka.streams.processor.internals.ProcessorTopology;
import org.apache.kafka.streams.processor.internals.TopologyDescriptionConverter;
import org.apache.kafka.streams.processor.internals.TopologyMetadata;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.StoreBuilder;
import org.apache.kafka.streams.state.Stores;

/**
 * Prints the topology and the description that Kafka Streams would send, and the stores for which it
 * has no changelog, without a broker.
 *
 * <p>The argument is a file with a JSON array of the options of {@link StreamsApp}, and each element prints one JSON
 * line. The application id is always "app". The option "sample" selects one of this class's topologies instead.
 */
public final class DescribedTopologies {
    private static final Duration HOUR = Duration.ofHours(1);

    public static void main(String[] args) throws Exception {
        ObjectMapper json = new ObjectMapper();
        for (JsonNode options : json.readTree(new File(args[0]))) {
            Map<String, Object> config = new HashMap<>(RandomTopologies.CONFIG.originals());
            options.path("config").properties().forEach(entry -> config.put(entry.getKey(), entry.getValue().asText()));
            Topology topology = options.has("sample")
                ? sample(options.path("sample").asText(), config)
                : new StreamsApp((ObjectNode) options).topology();
            InternalTopologyBuilder internal = RandomTopologies.internalsOf(topology);
            new TopologyMetadata(internal, new StreamsConfig(config)).buildAndRewriteTopology();
            ObjectNode line = json.createObjectNode();
            line.set("topology", TopologyJsonConverter.write(RandomTopologies.request(internal), (short) 0));
            line.set("description", TopologyDescriptionJsonConverter.write(
                TopologyDescriptionConverter.toWire(internal.describe(), internal::maybeDecorateInternalTopic), (short) 0));
            ProcessorTopology built = internal.buildTopology();
            TreeSet<String> unlogged = new TreeSet<>();
            built.stateStores().forEach(store -> unlogged.add(store.name()));
            unlogged.removeAll(built.storeToChangelogTopic().keySet());
            line.set("unlogged", json.valueToTree(unlogged));
            System.out.println(line);
        }
    }

    private static Topology sample(String name, Map<String, Object> config) {
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> in = builder.stream("in");
        switch (name) {
            case "every-operator", "read-only-store", "read-only-store-with-cache" -> everyOperator(builder, in);
            case "unlogged-operators" -> {
                everyOperator(builder, in);
                in.outerJoin(builder.<String, String>stream("third"), (l, r) -> l, JoinWindows.ofTimeDifferenceWithNoGrace(HOUR),
                    StreamJoined.<String, String, String>as("volatile").withLoggingDisabled());
                in.groupByKey().count().suppress(Suppressed.untilTimeLimit(HOUR, Suppressed.BufferConfig.unbounded().withLoggingDisabled()));
                builder.addStateStore(store("cache").withLoggingDisabled());
                in.process(idle(), "cache", "shared");
            }
            case "similar-names" -> {
                builder.addStateStore(store("counts").withLoggingDisabled()).addStateStore(store("word-counts"));
                in.process(idle(), "counts", "word-counts");
            }
            case "table-of-a-changelog" -> {
                builder.addStateStore(store("counts").withLoggingDisabled());
                in.join(builder.<String, String>table("app-counts-changelog"), (l, r) -> l).process(idle(), "counts");
            }
            default -> throw new IllegalArgumentException("Unknown sample: " + name);
        }
        Properties properties = new Properties();
        properties.putAll(config);
        Topology topology = builder.build(properties);
        if (name.startsWith("read-only-store")) {
            topology.addReadOnlyStateStore(store("prices"), "price-source", null, null, "prices", "price-updater", idle());
        }
        if (name.endsWith("with-cache")) topology.addStateStore(store("seen").withLoggingDisabled(), "price-updater");
        return topology;
    }

    private static void everyOperator(StreamsBuilder builder, KStream<String, String> in) {
        JoinWindows within = JoinWindows.ofTimeDifferenceWithNoGrace(HOUR);
        KTable<String, String> users = builder.table("users");
        KTable<String, String> versions = builder.table("versions", Materialized.as(Stores.persistentVersionedKeyValueStore("versions", HOUR)));
        in.outerJoin(builder.<String, String>stream("right"), (l, r) -> l, within);
        in.join(in, (l, r) -> l, within);
        in.join(versions, (l, r) -> l, Joined.<String, String, String>as("buffered").withGracePeriod(Duration.ofMinutes(1)));
        in.join(builder.<String, String>globalTable("countries"), (k, v) -> k, (l, r) -> l);
        in.groupByKey().windowedBy(SessionWindows.ofInactivityGapWithNoGrace(HOUR)).count()
            .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()));
        in.groupByKey().windowedBy(SlidingWindows.ofTimeDifferenceWithNoGrace(HOUR)).count();
        in.groupByKey().<String>cogroup((k, v, all) -> v).cogroup(in.groupBy((k, v) -> v), (k, v, all) -> v).aggregate(() -> "");
        in.toTable().join(users.filter((k, v) -> true), v -> v, (l, r) -> l).outerJoin(users, (l, r) -> l, Materialized.as("joined"));
        users.mapValues(v -> v, Materialized.as(Stores.lruMap("recent", 10))).groupBy(KeyValue::pair).count();
        builder.table("never-materialized").toStream().to("out");
        builder.addStateStore(store("shared")).addStateStore(store("never-connected").withLoggingDisabled());
        builder.addGlobalStore(store("global").withLoggingDisabled(), "globals", Consumed.with(null, null), idle());
        in.process(idle(), "shared");
        builder.<String, String>stream("other").process(idle(), "shared");
    }

    private static StoreBuilder<KeyValueStore<String, String>> store(String name) {
        return Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore(name), Serdes.String(), Serdes.String());
    }

    private static ProcessorSupplier<String, String, Void, Void> idle() {
        // Kafka Streams rejects a supplier that returns one instance twice, as a constant lambda would.
        return () -> new Processor<>() {
            @Override
            public void process(Record<String, String> record) {}
        };
    }
}
