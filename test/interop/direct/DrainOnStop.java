import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.headgate.streams.Headgate;
import java.time.Duration;

/**
 * Runs StreamsApp with the shutdown hook of docs/zero-downtime.md. The first argument has its options, including
 * "drainMs". A second argument starts another application, which is not drained. With "stays", the hook never closes.
 * With "remains", it closes without leaving the group, as Spring Kafka does.
 */
public final class DrainOnStop {
    public static void main(String[] args) throws Exception {
        var json = new ObjectMapper();
        var options = (ObjectNode) json.readTree(args[0]);
        var app = new StreamsApp(options);
        if (args.length > 1) new StreamsApp((ObjectNode) json.readTree(args[1])).start();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            long startNanos = System.nanoTime();
            boolean isSafe = Headgate.drain(options.get("applicationId").asText(), Duration.ofMillis(options.get("drainMs").asLong()));
            System.out.println(json.createObjectNode().put("event", "drained").put("isSafe", isSafe)
                .put("ms", (System.nanoTime() - startNanos) / 1_000_000)
                .putPOJO("metrics", app.metrics("headgate-metrics")));
            while (options.has("stays")) org.apache.kafka.common.utils.Utils.sleep(1_000);
            if (options.has("remains")) closeAndRemain(app);
            else app.close();
            System.out.println(json.createObjectNode().put("event", "closed"));
        }));
        var run = StreamsApp.class.getDeclaredMethod("run");
        run.setAccessible(true);
        run.invoke(app);
    }

    private static void closeAndRemain(StreamsApp app) {
        try {
            var close = StreamsApp.class.getDeclaredMethod("close", String.class);
            close.setAccessible(true);
            close.invoke(app, "REMAIN_IN_GROUP");
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }
}
