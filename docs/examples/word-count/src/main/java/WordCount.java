import io.headgate.streams.Headgate;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;

/** Counts the words in the topic "lines" and writes the running totals to the topic "counts". */
public final class WordCount {
    public static void main(String[] args) {
        if (args.length < 3) {
            System.err.println("Usage: java -jar word-count.jar BOOTSTRAP_SERVERS CLIENT_ID STATE_DIR [NAME=VALUE...]");
            System.exit(2);
        }

        Properties config = new Properties();
        // Headgate requires only these two settings: the gateway's address and the protocol.
        config.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, args[0]);
        config.put(StreamsConfig.GROUP_PROTOCOL_CONFIG, System.getProperty("group.protocol", "streams"));

        config.put(StreamsConfig.APPLICATION_ID_CONFIG, "word-count");
        config.put(StreamsConfig.CLIENT_ID_CONFIG, args[1]);
        config.put(StreamsConfig.STATE_DIR_CONFIG, args[2]);
        config.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        config.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        // Disable the record cache so that every update is emitted immediately.
        config.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
        for (int index = 3; index < args.length; index++) {
            String[] property = args[index].split("=", 2);
            config.put(property[0], property.length > 1 ? property[1] : "");
        }

        KafkaStreams streams = new KafkaStreams(topology(), config);
        streams.setStateListener((state, previous) -> {
            if (state == KafkaStreams.State.RUNNING) {
                System.out.println("Active tasks: " + activeTasks(streams));
            }
        });
        // In direct mode, SIGTERM hands the tasks over to the other instances before the hook runs.
        if (config.containsKey("headgate.bootstrap.servers")) {
            long drainSeconds = Long.parseLong(System.getenv().getOrDefault("DRAIN_SECONDS", "20"));
            Headgate.drainOnSigterm(Duration.ofSeconds(drainSeconds));
        }
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(Duration.ofSeconds(20))));
        streams.start();
    }

    private static Topology topology() {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("lines")
            .flatMapValues(line -> List.of(line.toLowerCase(Locale.ROOT).split("\\W+")))
            .filter((key, word) -> !word.isEmpty())
            .groupBy((key, word) -> word)
            .count()
            .toStream()
            .mapValues((word, count) -> word + " " + count)
            .to("counts");
        return builder.build();
    }

    private static List<String> activeTasks(KafkaStreams streams) {
        return streams.metadataForLocalThreads().stream()
            .flatMap(thread -> thread.activeTasks().stream())
            .map(task -> task.taskId().toString())
            .sorted()
            .toList();
    }
}
