import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.sun.net.httpserver.HttpServer;
import io.headgate.streams.Headgate;
import java.io.StringReader;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Objects;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.PunctuationType;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.logging.log4j.LogManager;
import org.apache.logging.log4j.Logger;

/**
 * Runs a topology of StreamsApp with the manual's recipe, Log4j 2 and a pool that a shutdown hook closes. The argument has
 * the options of StreamsApp, and each line of the input changes them. "punctuationMs" causes one punctuation of that length.
 */
public final class Recipe {
    private static final Logger LOG = LogManager.getLogger(Recipe.class);
    private static final ExecutorService POOL = Executors.newSingleThreadExecutor();
    private static final AtomicLong PUNCTUATION_MS = new AtomicLong();
    private static boolean punctuates;

    public static void main(String[] args) throws Exception {
        var json = new ObjectMapper();
        punctuates = json.readTree(args[0]).path("punctuates").asBoolean(true);
        var app = new StreamsApp((ObjectNode) json.readTree(args[0]));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            POOL.shutdown();
            System.out.println("The pool is closed");
        }));
        start(app.topology().addProcessor("side-effects", SideEffects::new, "KSTREAM-SOURCE-0000000000"));
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            var changes = (ObjectNode) json.readTree(input.nextLine());
            PUNCTUATION_MS.set(changes.path("punctuationMs").asLong());
            app.update(changes);
        }
    }

    private static void start(Topology topology) throws Exception {
        // Include the block of docs/applications.md with "STREAMS_PROPERTIES".
    }

    private static final class SideEffects implements Processor<String, String, Void, Void> {
        @Override public void init(ProcessorContext<Void, Void> context) {
            if (!punctuates) return;
            context.schedule(Duration.ofSeconds(1), PunctuationType.WALL_CLOCK_TIME, now -> {
                long durationMs = PUNCTUATION_MS.getAndSet(0);
                if (durationMs == 0) return;
                LOG.info("The punctuation has begun");
                Utils.sleep(durationMs);
                LOG.info("The punctuation has ended");
            });
        }

        @Override public void process(Record<String, String> record) {
            if (record.key().startsWith("logged")) POOL.execute(() -> LOG.info("The pool has handled {}", record.key()));
        }
    }
}
