import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.headgate.streams.DirectClientSupplier;
import io.headgate.streams.Headgate;
import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaClientSupplier;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.StandbyUpdateListener;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.ProcessorSupplier;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.processor.internals.DefaultKafkaClientSupplier;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/** Runs Kafka Streams instances, their input and an output observer for host.ts. Commands and events are JSON lines. */
public class Host {
    static final ObjectMapper JSON = new ObjectMapper();
    static final String BULK_SUFFIX = "-bulk";
    static final int BULK_KEYS = 10_000;
    static final Map<String, KafkaStreams> instances = new ConcurrentHashMap<>();
    /** For each group that has finished its setup, the records per second that one restoring thread may apply, or 0 for no limit. */
    static final Map<String, Integer> restoreRates = new ConcurrentHashMap<>();
    static final Map<String, Future<?>> trickles = new ConcurrentHashMap<>();
    static final ScheduledExecutorService scheduler = Executors.newSingleThreadScheduledExecutor();
    /** The instances with a thread that waits to be killed in its transaction. Null while commits proceed. */
    static volatile Set<String> heldInstances;
    static final CountDownLatch shutdown = new CountDownLatch(1);
    static String broker;
    /** The security settings of this JVM's own clients. */
    static Map<String, Object> security = Map.of();
    /** The changelog records per task, unless a command gives another number. */
    static int seededRecords;
    static final Map<String, Seed> seedsByInstance = new ConcurrentHashMap<>();
    static Admin admin;
    static KafkaProducer<String, String> producer;

    public static void main(String[] args) throws Exception {
        broker = args[0];
        seededRecords = Integer.parseInt(args[1]);
        if (args.length > 2) security = Utils.propsToMap(Utils.loadProps(args[2]));
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            JsonNode command = JSON.readTree(line);
            new Thread(() -> {
                ObjectNode reply = event("reply").put("id", command.get("id").asInt());
                try {
                    execute(command);
                } catch (Throwable e) {
                    e.printStackTrace();
                    reply.put("error", e.toString());
                }
                System.out.println(reply);
            }).start();
        }
        Runtime.getRuntime().halt(0);
    }

    static void execute(JsonNode command) throws Exception {
        String name = command.path("name").asText();
        int partitions = command.path("partitions").asInt();
        Map<String, String> config = new HashMap<>();
        command.path("config").properties().forEach(entry -> config.put(entry.getKey(), entry.getValue().asText()));
        switch (command.get("op").asText()) {
            case "topic" -> admin().createTopics(List.of(new NewTopic(name, Optional.of(partitions), Optional.empty()).configs(config))).all().get();
            case "seed" -> Seed.of(command).write(name, partitions);
            case "awaitCompaction" -> Seed.of(command).awaitCompaction(name, partitions, command.get("timeoutMs").asLong());
            case "groupConfig" -> configureGroup(command.get("bootstrap").asText(), name, config);
            case "trickle" -> {
                Future<?> previous = trickles.put(name, trickle(command.get("perTick"), command.get("tickMs").asInt()));
                if (previous != null) previous.cancel(false);
            }
            case "stopTrickle" -> trickles.remove(name).cancel(false);
            case "observe" -> new Thread(() -> observe(partitions)).start();
            case "throttle" -> restoreRates.put(name, command.get("rate").asInt());
            case "create" -> {
                seedsByInstance.put(name, Seed.of(command));
                create(name, topology(name, command), config);
            }
            case "start" -> instances.get(name).start();
            case "drain" -> Headgate.drain(command.get("group").asText(), Duration.ofSeconds(command.get("timeoutS").asInt()));
            case "drainOnSigterm" -> drainOnSigterm(instances.get(name), Duration.ofSeconds(command.get("timeoutS").asInt()));
            case "awaitShutdown" -> shutdown.await();
            case "close" -> instances.remove(name).close();
            case "holdCommits" -> holdCommits(command.get("timeoutMs").asLong());
            case "leave" -> instances.remove(name).close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
            case "remain" -> instances.remove(name).close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.REMAIN_IN_GROUP));
            default -> RandomHost.execute(command, config);
        }
    }

    /** Prepares an instance for SIGTERM, as the manual's recipe does. */
    static void drainOnSigterm(KafkaStreams streams, Duration timeout) {
        Headgate.drainOnSigterm(timeout);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            shutdown.countDown();
            streams.close(Duration.ofSeconds(20));
        }));
    }

    /** Stops every transaction of this JVM just before its commit, and returns once each instance has one that is stopped. */
    static void holdCommits(long timeoutMs) throws TimeoutException {
        synchronized (instances) {
            if (heldInstances == null) heldInstances = ConcurrentHashMap.newKeySet();
        }
        for (long deadline = System.currentTimeMillis() + timeoutMs; !heldInstances.containsAll(instances.keySet()); Utils.sleep(10))
            if (System.currentTimeMillis() > deadline) throw new TimeoutException("An instance began no commit of a transaction");
    }

    static ObjectNode event(String type) {
        return JSON.createObjectNode().put("type", type).put("at", System.currentTimeMillis());
    }

    static Map<String, Object> clientConfig(String bootstrap, Map<String, Object> settings) {
        Map<String, Object> config = new HashMap<>(security);
        config.put("bootstrap.servers", bootstrap);
        config.putAll(settings);
        return config;
    }

    static synchronized Admin admin() {
        if (admin == null) admin = Admin.create(clientConfig(broker, Map.of()));
        return admin;
    }

    static void configureGroup(String bootstrap, String group, Map<String, String> config) throws Exception {
        Collection<AlterConfigOp> changes = new ArrayList<>();
        config.forEach((key, value) -> changes.add(new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET)));
        try (Admin coordinator = Admin.create(clientConfig(bootstrap, Map.of()))) {
            coordinator.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), changes)).all().get();
        }
    }

    /** @param perTick For each topic, the number of records for each of its partitions. */
    static synchronized Future<?> trickle(JsonNode perTick, int tickMs) {
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "max.in.flight.requests.per.connection", 1, "linger.ms", 20);
        if (producer == null) producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        return scheduler.scheduleAtFixedRate(() -> perTick.properties().forEach(topic -> {
            for (int p = 0; p < topic.getValue().size(); p++)
                for (int i = 0; i < topic.getValue().get(p).asInt(); i++) producer.send(new ProducerRecord<>(topic.getKey(), p, "count", "count"));
        }), 0, tickMs, TimeUnit.MILLISECONDS);
    }

    /** Each group has its own output partition, so that its open transactions do not delay the output of other groups. */
    static void observe(int partitions) {
        var consumer = new KafkaConsumer<>(clientConfig(broker, Map.of("auto.offset.reset", "earliest",
            "isolation.level", "read_committed", "fetch.min.bytes", 1_000_000, "fetch.max.wait.ms", 250)), new StringDeserializer(), new StringDeserializer());
        consumer.assign(IntStream.range(0, partitions).mapToObj(p -> new TopicPartition("output", p)).toList());
        while (true) {
            var lines = new StringBuilder();
            for (var record : consumer.poll(Duration.ofSeconds(1)))
                lines.append("{\"type\":\"output\",\"at\":").append(record.timestamp()).append(',').append(record.value()).append("}\n");
            System.out.print(lines);
        }
    }

    /** Builds one subtopology for each input topic. The store of subtopology N is named N. Those that repartition come last. */
    @SuppressWarnings("removal")
    static Topology topology(String name, JsonNode command) {
        var topology = new Topology();
        var output = Optional.of(Set.of(command.get("outputPartition").asInt()));
        JsonNode inputs = command.get("inputs");
        JsonNode repartitions = command.get("repartitions");
        boolean isStateless = command.path("isStateless").asBoolean();
        for (int i = 0; i < inputs.size(); i++) {
            String store = String.valueOf(i);
            ProcessorSupplier<String, String, String, String> counter = () -> new Counter(name, isStateless ? null : store, !repartitions.isEmpty());
            var supplier = command.get("inMemory").asBoolean() ? Stores.inMemoryKeyValueStore(store) : Stores.persistentKeyValueStore(store);
            String source = (repartitions.isEmpty() ? inputs : repartitions).get(i).asText();
            String[] sources = command.path("hasBulkInput").asBoolean() ? new String[] {source, source + BULK_SUFFIX} : new String[] {source};
            topology.addSource("source" + i, new StringDeserializer(), new StringDeserializer(), sources)
                .addProcessor("count" + i, counter, "source" + i)
                .addSink("sink" + i, "output", new StringSerializer(), new StringSerializer(), (topic, key, value, count) -> output, "count" + i);
            if (!isStateless) topology.addStateStore(Stores.keyValueStoreBuilder(supplier, Serdes.String(), Serdes.Long()), "count" + i);
        }
        for (int i = 0; i < repartitions.size(); i++) {
            ProcessorSupplier<String, String, String, String> stamper = Stamper::new;
            // A transaction spans all partitions, as it does when the keys change.
            topology.addSource("input" + i, new StringDeserializer(), new StringDeserializer(), inputs.get(i).asText())
                .addProcessor("stamp" + i, stamper, "input" + i)
                .addSink("repartition" + i, repartitions.get(i).asText(), new StringSerializer(), new StringSerializer(),
                    (topic, key, value, count) -> Optional.of(Set.copyOf(IntStream.range(0, count).boxed().toList())), "stamp" + i);
        }
        return topology;
    }

    static void create(String name, Topology topology, Map<String, String> config) {
        Properties properties = new Properties();
        properties.putAll(config);
        String group = config.get("application.id");
        KafkaClientSupplier supplier = new Clients(name, group);
        if (config.containsKey(Headgate.BOOTSTRAP_SERVERS_CONFIG)) supplier = new DirectClientSupplier(supplier);
        KafkaStreams streams = new KafkaStreams(topology, properties, supplier);
        streams.setStateListener((state, before) -> System.out.println(event("state").put("name", name).put("state", state.name())));
        streams.setGlobalStateRestoreListener(new Throttle(name, group));
        streams.setStandbyUpdateListener(new Throttle(name, group));
        instances.put(name, streams);
    }

    static class Clients extends DefaultKafkaClientSupplier {
        final String name;
        final String group;

        Clients(String name, String group) {
            this.name = name;
            this.group = group;
        }

        public Producer<byte[], byte[]> getProducer(Map<String, Object> config) {
            return new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer()) {
                public void commitTransaction() {
                    if (heldInstances != null) {
                        heldInstances.add(name);
                        Utils.sleep(Long.MAX_VALUE);
                    }
                    super.commitTransaction();
                }
            };
        }

        /** During setup, a restoration skips tiny seeded records, which nothing reads. The store ends at the same changelog offset. */
        public Consumer<byte[], byte[]> getRestoreConsumer(Map<String, Object> config) {
            return new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer()) {
                public void seekToBeginning(Collection<TopicPartition> partitions) {
                    Seed seed = seedsByInstance.getOrDefault(name, new Seed(seededRecords, seededRecords, 0));
                    if (restoreRates.containsKey(group) || seed.valueBytes() > 0) super.seekToBeginning(partitions);
                    else partitions.forEach(partition -> seek(partition, seed.records() - 1));
                }
            };
        }
    }

    static String originOf(ProcessorContext<?, ?> context, Record<?, ?> record) {
        return "\"offset\":" + context.recordMetadata().orElseThrow().offset() + ",\"inputAt\":" + record.timestamp();
    }

    /** Passes on a record's partition as its key, and its offset and time as its value. */
    static class Stamper extends ContextualProcessor<String, String, String, String> {
        public void process(Record<String, String> record) {
            context().forward(record.withKey(String.valueOf(context().taskId().partition())).withValue(originOf(context(), record)));
        }
    }

    static class Counter extends ContextualProcessor<String, String, String, String> {
        final String name;
        /** Null in a stateless application, whose count follows from the input offset. */
        final String storeName;
        final boolean isRepartitioned;

        Counter(String name, String storeName, boolean isRepartitioned) {
            this.isRepartitioned = isRepartitioned;
            this.name = name;
            this.storeName = storeName;
        }

        long increment(String key) {
            KeyValueStore<String, Long> store = context().getStateStore(storeName);
            long count = Objects.requireNonNullElse(store.get(key), 0L) + 1;
            store.put(key, count);
            return count;
        }

        public void process(Record<String, String> record) {
            if (isRepartitioned && Integer.parseInt(record.key()) != context().taskId().partition()) return;
            var source = context().recordMetadata().orElseThrow();
            // Bulk records keep the task and its changelog busy, and have no output.
            boolean isBulk = source.topic().endsWith(BULK_SUFFIX);
            long count = storeName == null ? source.offset() + 1 : increment(isBulk ? "bulk-" + source.offset() % BULK_KEYS : record.key());
            if (isBulk) return;
            context().forward(record.withValue("\"name\":\"" + name + "\",\"task\":\"" + context().taskId() + "\","
                + (isRepartitioned ? record.value() : originOf(context(), record)) + ",\"count\":" + count));
        }
    }

    /** Reports restoration, and slows it equally for active, standby and warm-up tasks. */
    record Throttle(String name, String group) implements StateRestoreListener, StandbyUpdateListener {
        static final long BATCH_NANOS_MAX = 200_000_000;
        static final ThreadLocal<Long> due = ThreadLocal.withInitial(() -> Long.MIN_VALUE);

        void report(String type, TopicPartition partition, String store, long offset, long records) {
            System.out.println(event(type).put("name", name).put("task", store + "_" + partition.partition()).put("offset", offset).put("records", records));
            if (restoreRates.getOrDefault(group, 0) == 0) return;
            // The time that the batch itself took counts, so that the rate does not depend on the machine.
            long now = System.nanoTime();
            due.set(Math.max(due.get(), now - BATCH_NANOS_MAX) + records * 1_000_000_000L / restoreRates.get(group));
            if (due.get() > now) Utils.sleep((due.get() - now) / 1_000_000);
        }

        public void onRestoreStart(TopicPartition p, String store, long start, long end) { report("restoreStart", p, store, start, 0); }
        public void onBatchRestored(TopicPartition p, String store, long offset, long records) { report("restoreBatch", p, store, offset, records); }
        public void onRestoreEnd(TopicPartition p, String store, long total) { report("restoreEnd", p, store, -1, 0); }
        public void onRestoreSuspended(TopicPartition p, String store, long total) { report("restoreSuspended", p, store, -1, 0); }
        public void onUpdateStart(TopicPartition p, String store, long start) { report("replicaStart", p, store, start, 0); }
        public void onBatchLoaded(TopicPartition p, String store, TaskId task, long offset, long records, long end) { report("replicaBatch", p, store, offset, records); }
        public void onUpdateSuspended(TopicPartition p, String store, long offset, long end, SuspendReason reason) { report("replicaEnd", p, store, offset, 0); }
    }
}
