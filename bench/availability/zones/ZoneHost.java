import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.ProcessorSupplier;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * Runs Kafka Streams instances, or the probe that writes their input and reads their output. Commands and events are JSON lines.
 * Arguments: BROKERS [CLIENT_PROPERTIES_FILE]
 */
public class ZoneHost {
    static final ObjectMapper JSON = new ObjectMapper();
    static final String INPUT = "app-input";
    static final Map<String, KafkaStreams> instances = new ConcurrentHashMap<>();
    static final Properties common = new Properties();

    public static void main(String[] args) throws Exception {
        common.put("bootstrap.servers", args[0]);
        if (args.length > 1) common.putAll(Utils.loadProps(args[1]));
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            JsonNode command = JSON.readTree(line);
            ObjectNode reply = JSON.createObjectNode().put("type", "reply").put("id", command.get("id").asInt());
            try {
                reply.set("result", JSON.valueToTree(execute(command)));
            } catch (Exception e) {
                e.printStackTrace();
                reply.put("error", e.toString());
            }
            System.out.println(reply);
        }
        Runtime.getRuntime().halt(0);
    }

    static Object execute(JsonNode command) throws Exception {
        Map<String, String> config = new HashMap<>();
        command.path("config").properties().forEach(entry -> config.put(entry.getKey(), entry.getValue().asText()));
        List<String> names = new ArrayList<>();
        command.path("names").forEach(name -> names.add(name.asText()));
        switch (command.get("op").asText()) {
            case "layout" -> { return layout(); }
            case "standbys" -> { return standbyCount(); }
            case "probe" -> probe(names, command.get("partitions").asInt());
            case "configureGroups" -> configureGroups(command.get("bootstrap").asText(), names, config);
            case "create" -> create(command, config);
            case "start" -> new TreeMap<>(instances).values().forEach(KafkaStreams::start);
            default -> throw new IllegalArgumentException("Unknown command " + command);
        }
        return true;
    }

    static Properties clientConfig(Map<String, ?> settings) {
        var config = new Properties();
        config.putAll(common);
        config.putAll(settings);
        return config;
    }

    /** Returns the active controller, and the leader of each partition of the offsets topic. */
    static Object layout() throws Exception {
        try (Admin admin = Admin.create(common)) {
            // The first request for any group creates the offsets topic.
            admin.listConsumerGroupOffsets("any").all().get();
            var offsets = admin.describeTopics(List.of("__consumer_offsets")).allTopicNames().get().get("__consumer_offsets");
            return Map.of("controller", admin.describeMetadataQuorum().quorumInfo().get().leaderId(),
                "coordinators", offsets.partitions().stream().map(partition -> partition.leader().id()).toList());
        }
    }

    static int standbyCount() {
        return instances.values().stream().flatMap(streams -> streams.metadataForLocalThreads().stream())
            .mapToInt(thread -> thread.standbyTasks().size()).sum();
    }

    static void configureGroups(String bootstrap, List<String> groups, Map<String, String> config) throws Exception {
        Collection<AlterConfigOp> changes = new ArrayList<>();
        config.forEach((key, value) -> changes.add(new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET)));
        try (Admin admin = Admin.create(clientConfig(Map.of("bootstrap.servers", bootstrap)))) {
            for (String group : groups)
                admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), changes)).all().get();
        }
    }

    /**
     * Writes one record a second to each input partition, and reports when each input and output
     * record becomes readable.
     *
     * The probe's producer and consumer give up on a silent broker after 1.5 s. When a broker is
     * lost, the longest time until an input record becomes readable is therefore close to the time
     * that the cluster takes to fail over.
     */
    static void probe(List<String> outputs, int partitions) throws Exception {
        List<String> topics = new ArrayList<>(outputs);
        topics.add(INPUT);
        try (Admin admin = Admin.create(common)) {
            admin.createTopics(topics.stream().map(name -> new NewTopic(name, partitions, (short) 3)).toList()).all().get();
        }
        Properties config = clientConfig(Map.of("request.timeout.ms", 1500, "metadata.max.age.ms", 500,
            "socket.connection.setup.timeout.ms", 1500, "socket.connection.setup.timeout.max.ms", 1500,
            "isolation.level", "read_committed", "auto.offset.reset", "earliest", "max.in.flight.requests.per.connection", 1));
        // Each partition has one key, so that a task writes to the output partition of its own number.
        Map<Integer, String> keys = new HashMap<>();
        for (int i = 0; keys.size() < partitions; i++) keys.put(Utils.toPositive(Utils.murmur2(("k" + i).getBytes())) % partitions, "k" + i);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        Executors.newSingleThreadScheduledExecutor().scheduleAtFixedRate(
            () -> keys.values().forEach(key -> producer.send(new ProducerRecord<>(INPUT, key, ""))), 0, 1, TimeUnit.SECONDS);
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.assign(topics.stream().flatMap(topic -> keys.keySet().stream().map(p -> new TopicPartition(topic, p))).toList());
        new Thread(() -> {
            while (true)
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    String fields = record.topic().equals(INPUT) ? fields("input", "", record.offset(), record.offset() + 1) : record.value();
                    System.out.println("{\"type\":\"output\",\"atMs\":" + System.currentTimeMillis() + ",\"inputAtMs\":" + record.timestamp()
                        + ",\"task\":" + record.partition() + "," + fields + "}");
                }
        }).start();
    }

    static String fields(String group, String instance, long offset, long count) {
        return "\"group\":\"" + group + "\",\"instance\":\"" + instance + "\",\"offset\":" + offset + ",\"count\":" + count;
    }

    static void create(JsonNode command, Map<String, String> config) {
        String instance = command.get("instance").asText();
        ProcessorSupplier<String, String, String, String> counter = () -> new Counter(instance);
        var store = Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("counts"), Serdes.String(), Serdes.Long());
        var topology = new Topology().addSource("source", new StringDeserializer(), new StringDeserializer(), INPUT)
            .addProcessor("count", counter, "source")
            .addStateStore(command.get("isCached").asBoolean() ? store.withCachingEnabled() : store, "count")
            .addSink("sink", command.get("output").asText(), new StringSerializer(), new StringSerializer(), "count");
        var streams = new KafkaStreams(topology, clientConfig(config));
        streams.setUncaughtExceptionHandler(error -> {
            System.out.println(JSON.createObjectNode().put("type", "death").put("group", config.get("application.id")).put("error", error.toString()));
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        instances.put(config.get("client.id"), streams);
    }

    /** Forwards each count itself, so that a cache delays only the changelog. */
    static class Counter extends ContextualProcessor<String, String, String, String> {
        final String instance;

        Counter(String instance) {
            this.instance = instance;
        }

        public void process(Record<String, String> record) {
            KeyValueStore<String, Long> store = context().getStateStore("counts");
            long count = Objects.requireNonNullElse(store.get(record.key()), 0L) + 1;
            store.put(record.key(), count);
            context().forward(record.withValue(fields(context().applicationId(), instance, context().recordMetadata().orElseThrow().offset(), count)));
        }
    }
}
