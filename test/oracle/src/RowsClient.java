import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksIterator;

/**
 * Runs instances of {@link RowsApp}, writes their rows and reads their changelogs.
 *
 * <p>Usage: {@code RowsClient HOST:PORT}. The input and output lines are those of LoadClient. All
 * commands share one producer and one consumer, because dozens of tests poll at the same time.
 */
public final class RowsClient {
    private static final ObjectMapper JSON = new ObjectMapper();

    private final Map<String, RowsApp> applications = new ConcurrentHashMap<>();
    private final Producer<String, String> producer;
    private final Consumer<String, String> consumer;

    private RowsClient(String bootstrap) {
        // The sequence numbers of an idempotent producer do not survive the deletion of a topic.
        producer = new KafkaProducer<>(
            Map.of("bootstrap.servers", bootstrap, "enable.idempotence", false, "max.in.flight.requests.per.connection", 1),
            new StringSerializer(), new StringSerializer());
        consumer = new KafkaConsumer<>(
            Map.of("bootstrap.servers", bootstrap, "isolation.level", "read_committed", "fetch.max.wait.ms", 5),
            new StringDeserializer(), new StringDeserializer());
    }

    public static void main(String[] args) throws Exception {
        RowsClient client = new RowsClient(args[0]);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            JsonNode command = JSON.readTree(line);
            new Thread(() -> client.respond(command)).start();
        }
        System.exit(0);
    }

    private void respond(JsonNode command) {
        ObjectNode response = JSON.createObjectNode().set("id", command.get("id"));
        try {
            response.set("result", JSON.valueToTree(run(command)));
        } catch (Throwable t) {
            response.put("failure", RowsApp.describe(t));
        }
        System.out.println(response);
    }

    private Object run(JsonNode command) throws Exception {
        String name = command.path("name").asText();
        switch (command.get("op").asText()) {
            case "start" -> {
                RowsApp application = new RowsApp(command);
                applications.put(name, application);
                application.start();
            }
            case "status" -> { return applications.get(name).status(); }
            case "progress" -> { return applications.get(name).progress(); }
            case "load" -> load(command);
            case "rows" -> { return applications.get(name).rows(command.get("keys"), command.path("replicas").asBoolean()); }
            case "resumeAdmin" -> applications.get(name).resumeAdmin();
            case "close" -> { return applications.get(name).close(); }
            case "write" -> write(command);
            case "keys" -> { return keys(command.get("topic").asText()); }
            case "readRocksDb" -> { return readRocksDb(command.get("path").asText()); }
            default -> throw new IllegalArgumentException("Unknown op: " + command.get("op"));
        }
        return true;
    }

    /** Writes "rows" to "topic". A key ends with a number, whose remainder by "partitions" is its partition. */
    private void write(JsonNode command) throws Exception {
        List<Future<?>> sent = new ArrayList<>();
        command.get("rows").fields().forEachRemaining(row -> {
            int partition = Integer.parseInt(row.getKey().replaceAll("\\D", "")) % command.get("partitions").asInt();
            sent.add(producer.send(new ProducerRecord<>(command.get("topic").asText(), partition, row.getKey(), row.getValue().textValue())));
        });
        for (Future<?> future : sent) future.get();
    }

    /** Writes "count" rows with random keys, and values of "bytes" to "topic", at most "perSecond" in a second. */
    private void load(JsonNode command) {
        String value = "x".repeat(command.get("bytes").asInt());
        long intervalNanos = 1_000_000_000L / command.get("perSecond").asLong();
        long startNanos = System.nanoTime();
        for (long i = 0; i < command.get("count").asLong(); i++) {
            LockSupport.parkNanos(startNanos + i * intervalNanos - System.nanoTime());
            producer.send(new ProducerRecord<>(command.get("topic").asText(), Long.toHexString(ThreadLocalRandom.current().nextLong()), value));
        }
        producer.flush();
    }

    /** Returns the key of each committed record of a topic, including the tombstones. */
    private synchronized List<String> keys(String topic) {
        List<TopicPartition> partitions = consumer.partitionsFor(topic).stream().map(p -> new TopicPartition(topic, p.partition())).toList();
        consumer.assign(partitions);
        consumer.seekToBeginning(partitions);
        Map<TopicPartition, Long> ends = consumer.endOffsets(partitions);
        List<String> keys = new ArrayList<>();
        while (partitions.stream().anyMatch(p -> consumer.position(p) < ends.get(p))) {
            consumer.poll(Duration.ofMillis(20)).forEach(record -> keys.add(record.key()));
        }
        consumer.unsubscribe();
        return keys;
    }

    /** Returns the rows of a closed key-value store without timestamps. */
    private static Map<String, String> readRocksDb(String path) throws Exception {
        Map<String, String> rows = new TreeMap<>();
        try (RocksDB db = RocksDB.openReadOnly(path); RocksIterator row = db.newIterator()) {
            for (row.seekToFirst(); row.isValid(); row.next()) {
                rows.put(new String(row.key(), StandardCharsets.UTF_8), new String(row.value(), StandardCharsets.UTF_8));
            }
        }
        return rows;
    }
}
