import com.sun.net.httpserver.HttpServer;
import io.headgate.streams.Headgate;
import java.io.StringReader;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Objects;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.StandbyUpdateListener;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.ProcessorSupplier;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/** The program in the example manifests. It counts each partition's records exactly once, and prints events as JSON lines. */
public class PodApplication {
    /** The active tasks that are running or being restored. */
    static final AtomicInteger activeTasks = new AtomicInteger();
    /** With large state, a task's first records write 100,000 keys, and a thread needs 33 s to restore it. */
    static final boolean HAS_LARGE_STATE = System.getenv("LARGE_STATE") != null;
    static final int FILLING_RECORDS = 50;
    static final int KEYS_PER_RECORD = 2_000;
    static final int RESTORED_PER_MS = 3;
    /** Whether a second store, which has no changelog, counts the records too. */
    static final boolean HAS_UNLOGGED_STORE = System.getenv("UNLOGGED_STORE") != null;

    public static void main(String[] args) throws Exception {
        Properties properties = new Properties();
        properties.put("processing.guarantee", "exactly_once_v2");
        properties.load(new StringReader(System.getenv("STREAMS_PROPERTIES")));
        String applicationId = properties.getProperty("application.id");
        boolean isDirect = properties.containsKey(Headgate.BOOTSTRAP_SERVERS_CONFIG);
        if (isDirect) Headgate.configure(properties, properties.getProperty("headgate.bootstrap.servers"));
        Topology topology = topology(applicationId);
        KafkaStreams streams = new KafkaStreams(topology, properties);
        streams.setGlobalStateRestoreListener(new Restorations());
        streams.setStandbyUpdateListener(new Restorations());
        streams.setStateListener((state, previous) -> {
            if (state == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
        });

        HttpServer server = HttpServer.create(new InetSocketAddress(8080), 0);
        server.createContext("/running", exchange -> {
            exchange.sendResponseHeaders(streams.state() == KafkaStreams.State.RUNNING ? 200 : 503, -1);
            exchange.close();
        });
        server.start();

        if (isDirect) {
            String drainSeconds = Objects.requireNonNull(System.getenv("DRAIN_SECONDS"), "Set DRAIN_SECONDS to the longest drain, such as 540");
            Headgate.drainOnSigterm(Duration.ofSeconds(Long.parseLong(drainSeconds)));
        }
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            System.out.println("{\"type\":\"stop\",\"activeTasks\":" + activeTasks + "}");
            streams.close(Duration.ofSeconds(20));
        }));
        System.out.println("{\"type\":\"start\"}");
        streams.start();
    }

    static Topology topology(String id) {
        ProcessorSupplier<String, String, String, String> counter = Counter::new;
        var text = Serdes.String();
        Topology topology = new Topology()
            .addSource("source", text.deserializer(), text.deserializer(), id + "-in")
            .addProcessor("count", counter, "source")
            .addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("counts"), text, Serdes.Long()), "count")
            .addSink("sink", id + "-out", text.serializer(), text.serializer(), "count");
        if (HAS_UNLOGGED_STORE)
            topology.addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("unlogged"), text, Serdes.Long()).withLoggingDisabled(), "count");
        return topology;
    }

    static class Counter extends ContextualProcessor<String, String, String, String> {
        public void init(ProcessorContext<String, String> context) {
            super.init(context);
            activeTasks.incrementAndGet();
        }

        public void close() {
            if (context() != null) activeTasks.decrementAndGet();
        }

        public void process(Record<String, String> record) {
            KeyValueStore<String, Long> store = context().getStateStore("counts");
            long count = increment(store, record.key());
            long unloggedCount = HAS_UNLOGGED_STORE ? increment(context().getStateStore("unlogged"), record.key()) : 0;
            long offset = context().recordMetadata().orElseThrow().offset();
            if (HAS_LARGE_STATE && offset < FILLING_RECORDS)
                for (int key = 0; key < KEYS_PER_RECORD; key++) store.put(offset + "-" + key, 0L);
            context().forward(record.withValue("\"offset\":" + offset + ",\"count\":" + count + ",\"unloggedCount\":" + unloggedCount));
        }

        static long increment(KeyValueStore<String, Long> store, String key) {
            long count = Objects.requireNonNullElse(store.get(key), 0L) + 1;
            store.put(key, count);
            return count;
        }
    }

    static class Restorations implements StateRestoreListener, StandbyUpdateListener {
        static void report(TopicPartition partition, long offset) {
            System.out.println("{\"type\":\"restore\",\"partition\":\"" + partition + "\",\"offset\":" + offset + "}");
        }

        static void throttle(long records) {
            if (HAS_LARGE_STATE) Utils.sleep(records / RESTORED_PER_MS);
        }

        public void onRestoreStart(TopicPartition partition, String store, long start, long end) {
            activeTasks.incrementAndGet();
            report(partition, start);
        }

        public void onRestoreEnd(TopicPartition partition, String store, long total) { activeTasks.decrementAndGet(); }
        public void onRestoreSuspended(TopicPartition partition, String store, long total) { activeTasks.decrementAndGet(); }
        public void onUpdateStart(TopicPartition partition, String store, long start) { report(partition, start); }
        public void onBatchRestored(TopicPartition partition, String store, long offset, long records) { throttle(records); }
        public void onBatchLoaded(TopicPartition partition, String store, TaskId task, long offset, long records, long end) { throttle(records); }
        public void onUpdateSuspended(TopicPartition partition, String store, long offset, long end, SuspendReason reason) {}
    }
}
