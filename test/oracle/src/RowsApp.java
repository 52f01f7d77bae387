import com.fasterxml.jackson.databind.JsonNode;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.DescribeConfigsResult;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.kstream.internals.SessionWindow;
import org.apache.kafka.streams.processor.StandbyUpdateListener;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.processor.internals.DefaultKafkaClientSupplier;
import org.apache.kafka.streams.query.QueryResult;
import org.apache.kafka.streams.query.StateQueryRequest;
import org.apache.kafka.streams.query.VersionedKeyQuery;
import org.apache.kafka.streams.state.KeyValueBytesStoreSupplier;
import org.apache.kafka.streams.state.KeyValueIterator;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.QueryableStoreType;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.SessionStore;
import org.apache.kafka.streams.state.StoreBuilder;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.VersionedKeyValueStore;
import org.apache.kafka.streams.state.VersionedRecord;
import org.apache.kafka.streams.state.WindowStore;

/**
 * A Kafka Streams application that keeps the latest value of each key in persistent stores, and
 * deletes a key's row for a null value. {@link RowsClient} runs it with these options:
 *
 * <pre>
 * name         the name of the thread that starts the instance
 * config       the Streams settings
 * stores       the names of the stores, which also select their kinds, see {@link #topology}
 * input        the topic from which the stores of the tasks are filled
 * table        the topic of the store "table" or "global"; that of "lookup" has the suffix "-lookup"
 * unlogged     the stores whose changelog is turned off in this run
 * windowMs     the start of the window or session that holds every row
 * pausesAdmin  pause the first lookup of a topic, if {@link PausingSupplier} is configured
 * </pre>
 */
public final class RowsApp {
    private static final Serde<String> TEXT = Serdes.String();
    private static final Duration DAY = Duration.ofDays(1);
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(100);
    private static final String PAUSE_CONFIG = "rows.admin.pause";

    private final JsonNode options;
    private final List<String> stores = new ArrayList<>();
    private final Map<String, Long> restored = new ConcurrentHashMap<>();
    private final Map<String, Long> replicated = new ConcurrentHashMap<>();
    private final List<String> failures = new CopyOnWriteArrayList<>();
    private final CompletableFuture<Void> adminResumed = new CompletableFuture<>();
    private final LongAdder processed = new LongAdder();
    private final AtomicLong longestGapNanos = new AtomicLong();
    private final Thread starter;
    private volatile boolean isStartInterrupted;
    private volatile boolean isAdminPaused;
    private volatile KafkaStreams streams;

    RowsApp(JsonNode options) {
        this.options = options;
        options.get("stores").forEach(store -> stores.add(store.asText()));
        starter = new Thread(this::run, options.get("name").asText());
    }

    /** Returns at once, although Kafka Streams blocks its caller until the global stores are restored. */
    void start() {
        starter.start();
    }

    private void run() {
        Properties config = new Properties();
        options.get("config").fields().forEachRemaining(c -> config.put(c.getKey(), c.getValue().asText()));
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        if (options.path("pausesAdmin").asBoolean()) config.put(PAUSE_CONFIG, (Runnable) this::pauseAdmin);
        try {
            streams = new KafkaStreams(topology().build(config), config);
            streams.setUncaughtExceptionHandler(error -> {
                failures.add(describe(error));
                return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
            });
            streams.setGlobalStateRestoreListener(new Restorations());
            streams.setStandbyUpdateListener(new Restorations());
            streams.start();
        } catch (RuntimeException e) {
            if (!isStartInterrupted) failures.add(describe(e));
        }
    }

    /** Leaves the group, so that the next instance need not wait for a session to end. Interrupts a constructor that has not returned. */
    boolean close() throws InterruptedException {
        if (streams == null) {
            isStartInterrupted = true;
            starter.interrupt();
            starter.join(CLOSE_TIMEOUT.toMillis());
            return !starter.isAlive();
        }
        return streams.close(
            CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP).withTimeout(CLOSE_TIMEOUT));
    }

    Map<String, Object> status() {
        return Map.of(
            "state", streams == null ? "CREATED" : streams.state().name(),
            "restored", restored, "replicated", replicated, "failures", failures, "isAdminPaused", isAdminPaused);
    }

    /** Returns the records that the tasks have processed, and a task's longest time between two since the last call. */
    Map<String, Object> progress() {
        return Map.of("processed", processed.sum(), "longestGapMs", longestGapNanos.getAndSet(0) / 1_000_000);
    }

    static String describe(Throwable error) {
        return error.getCause() == null ? error.toString() : error + " <- " + describe(error.getCause());
    }

    // ---- the topology ----

    /** The store "patient" keeps its tombstones for a day, whatever the config says about the other changelogs. */
    private StreamsBuilder topology() {
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> input = builder.stream(options.get("input").asText());
        for (String name : stores) {
            if (name.equals("table")) {
                builder.table(options.get("table").asText(), Materialized.as(name));
            } else if (name.equals("global")) {
                builder.globalTable(options.get("table").asText(), Materialized.as(name));
            } else if (name.equals("lookup")) {
                builder.globalTable(options.get("table").asText() + "-lookup", Materialized.as(name));
            } else {
                boolean isUnlogged = options.path("unlogged").toString().contains('"' + name + '"');
                builder.addStateStore(isUnlogged ? storeBuilder(name).withLoggingDisabled() : storeBuilder(name));
                input.process(() -> new Writer(name), name);
            }
        }
        return builder;
    }

    private static StoreBuilder<?> storeBuilder(String name) {
        StoreBuilder<?> plain = Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore(name), TEXT, TEXT);
        return switch (name) {
            case "plain" -> plain;
            case "patient" -> plain.withLoggingEnabled(Map.of("delete.retention.ms", String.valueOf(DAY.toMillis())));
            case "unlogged" -> plain.withLoggingDisabled();
            case "custom" -> Stores.keyValueStoreBuilder(new CustomSupplier(name), TEXT, TEXT);
            case "window" -> Stores.windowStoreBuilder(Stores.persistentWindowStore(name, DAY, Duration.ofHours(1), false), TEXT, TEXT);
            case "session" -> Stores.sessionStoreBuilder(Stores.persistentSessionStore(name, DAY), TEXT, TEXT);
            // Kafka Streams would delay the compaction of this changelog by over a day.
            case "versioned" -> Stores.versionedKeyValueStoreBuilder(Stores.persistentVersionedKeyValueStore(name, DAY), TEXT, TEXT)
                .withLoggingEnabled(new HashMap<>(Map.of("min.compaction.lag.ms", "0")));
            default -> throw new IllegalArgumentException("Unknown store: " + name);
        };
    }

    private final class Writer extends ContextualProcessor<String, String, Void, Void> {
        private final String name;
        private long processedAtNanos;

        Writer(String name) {
            this.name = name;
        }

        @Override
        @SuppressWarnings("unchecked")
        public void process(Record<String, String> row) {
            long nowNanos = System.nanoTime();
            if (processedAtNanos != 0) longestGapNanos.accumulateAndGet(nowNanos - processedAtNanos, Math::max);
            processedAtNanos = nowNanos;
            processed.increment();
            StateStore store = context().getStateStore(name);
            long windowMs = options.get("windowMs").asLong();
            switch (name) {
                case "window" -> ((WindowStore<String, String>) store).put(row.key(), row.value(), windowMs);
                case "session" -> ((SessionStore<String, String>) store).put(new Windowed<>(row.key(), new SessionWindow(windowMs, windowMs)), row.value());
                case "versioned" -> ((VersionedKeyValueStore<String, String>) store).put(row.key(), row.value(), row.timestamp());
                default -> ((KeyValueStore<String, String>) store).put(row.key(), row.value());
            }
        }
    }

    /** Supplies a store whose class is none of Kafka's, although RocksDB holds its rows. */
    private record CustomSupplier(String name) implements KeyValueBytesStoreSupplier {
        @Override
        @SuppressWarnings("unchecked")
        public KeyValueStore<Bytes, byte[]> get() {
            return forwarding(KeyValueStore.class, Stores.persistentKeyValueStore(name).get(), method -> { });
        }

        @Override public String metricsScope() { return "custom"; }
    }

    private static <T> T forwarding(Class<T> type, T target, Consumer<String> beforeCall) {
        return type.cast(Proxy.newProxyInstance(RowsApp.class.getClassLoader(), new Class<?>[] {type}, (proxy, method, args) -> {
            beforeCall.accept(method.getName());
            try {
                return method.invoke(target, args);
            } catch (InvocationTargetException e) {
                throw e.getCause();
            }
        }));
    }

    // ---- queries ----

    /**
     * Returns the rows of each store in the active tasks, and optionally in the replicas too. A
     * versioned store cannot be scanned, so it is asked for the given keys.
     */
    Map<String, Map<String, String>> rows(JsonNode keys, boolean includesReplicas) {
        Map<String, Map<String, String>> rows = new TreeMap<>();
        for (String name : stores) {
            rows.put(name, switch (name) {
                case "window" -> collect(store(name, QueryableStoreTypes.<String, String>windowStore(), includesReplicas).all(), Windowed::key);
                case "session" -> collect(store(name, QueryableStoreTypes.<String, String>sessionStore(), includesReplicas).fetch(null, null), Windowed::key);
                case "versioned" -> latestVersions(name, keys);
                default -> collect(store(name, QueryableStoreTypes.<String, String>keyValueStore(), includesReplicas).all(), key -> key);
            });
        }
        return rows;
    }

    private <T> T store(String name, QueryableStoreType<T> type, boolean includesReplicas) {
        StoreQueryParameters<T> parameters = StoreQueryParameters.fromNameAndType(name, type);
        return streams.store(includesReplicas ? parameters.enableStaleStores() : parameters);
    }

    private static <K> Map<String, String> collect(KeyValueIterator<K, String> iterator, Function<K, String> keyOf) {
        Map<String, String> rows = new TreeMap<>();
        try (iterator) {
            iterator.forEachRemaining(row -> rows.put(keyOf.apply(row.key), row.value));
        }
        return rows;
    }

    private Map<String, String> latestVersions(String name, JsonNode keys) {
        Map<String, String> rows = new TreeMap<>();
        for (JsonNode key : keys) {
            var request = StateQueryRequest.inStore(name).withQuery(VersionedKeyQuery.<String, String>withKey(key.asText()));
            for (QueryResult<VersionedRecord<String>> result : streams.query(request).getPartitionResults().values()) {
                if (result.getResult() != null) rows.put(key.asText(), result.getResult().value());
            }
        }
        return rows;
    }

    private final class Restorations implements StateRestoreListener, StandbyUpdateListener {
        @Override public void onBatchRestored(TopicPartition partition, String store, long offset, long records) {
            restored.merge(store, records, Long::sum);
        }
        @Override public void onBatchLoaded(TopicPartition partition, String store, TaskId task, long offset, long records, long end) {
            replicated.merge(store, records, Long::sum);
        }
        @Override public void onRestoreStart(TopicPartition partition, String store, long from, long to) { }
        @Override public void onRestoreEnd(TopicPartition partition, String store, long records) { }
        @Override public void onUpdateStart(TopicPartition partition, String store, long from) { }
        @Override public void onUpdateSuspended(TopicPartition partition, String store, long offset, long end, SuspendReason reason) { }
    }

    // ---- the admin client ----

    /** Lets a test freeze the brokers just before the Java library asks them about a changelog. */
    public static final class PausingSupplier extends DefaultKafkaClientSupplier implements org.apache.kafka.common.Configurable {
        private Runnable pause;

        @Override public void configure(Map<String, ?> config) {
            pause = (Runnable) config.get(PAUSE_CONFIG);
        }

        @Override public Admin getAdmin(Map<String, Object> config) {
            return forwarding(Admin.class, super.getAdmin(config), method -> {
                if (method.equals("describeTopics") || method.equals("describeConfigs")) pause.run();
            });
        }
    }

    /** Reports the topics' configs as Redpanda does if it never removes a tombstone. */
    public static final class EndlessRetentionSupplier extends DefaultKafkaClientSupplier {
        private static final Config TOPIC_CONFIG =
            new Config(List.of(new ConfigEntry("cleanup.policy", "compact"), new ConfigEntry("delete.retention.ms", "-1")));

        @Override public Admin getAdmin(Map<String, Object> config) {
            Admin admin = super.getAdmin(config);
            return (Admin) Proxy.newProxyInstance(RowsApp.class.getClassLoader(), new Class<?>[] {Admin.class}, (proxy, method, args) -> {
                if (!method.getName().equals("describeConfigs")) return method.invoke(admin, args);
                Map<ConfigResource, KafkaFuture<Config>> results = new HashMap<>();
                for (Object topic : (Iterable<?>) args[0]) results.put((ConfigResource) topic, KafkaFuture.completedFuture(TOPIC_CONFIG));
                return new DescribeConfigsResult(results) { };
            });
        }
    }

    private void pauseAdmin() {
        isAdminPaused = true;
        adminResumed.join();
    }

    void resumeAdmin() {
        adminResumed.complete(null);
    }
}
