import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.headgate.streams.Headgate;
import java.time.Duration;
import java.util.ArrayList;

/**
 * Runs StreamsApp with a shutdown hook that calls Headgate.drain. The first argument has its options, including
 * "drainMs". Each further argument starts another application, which only "onSigterm" drains.
 * With "stays", the hook never closes.
 * With "remains", it closes without leaving the group, as Spring Kafka does, and with "leaves" it asks to leave. With "onSigterm", the drain
 * precedes the hook, whose call only returns the result.
 */
public final class DrainOnStop {
    public static void main(String[] args) throws Exception {
        var json = new ObjectMapper();
        var options = (ObjectNode) json.readTree(args[0]);
        var app = new StreamsApp(options);
        var others = new ArrayList<StreamsApp>();
        for (int i = 1; i < args.length; i++) others.add(new StreamsApp((ObjectNode) json.readTree(args[i])));
        for (StreamsApp other : others) other.start();
        var timeout = Duration.ofMillis(options.get("drainMs").asLong());
        if (options.has("onSigterm")) Headgate.drainOnSigterm(timeout);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            long startNanos = System.nanoTime();
            boolean isSafe = Headgate.drain(options.get("applicationId").asText(), timeout);
            System.out.println(json.createObjectNode().put("event", "drained").put("isSafe", isSafe)
                .put("ms", (System.nanoTime() - startNanos) / 1_000_000)
                .putPOJO("metrics", app.metrics("headgate-metrics")));
            while (options.has("stays")) org.apache.kafka.common.utils.Utils.sleep(1_000);
            if (options.has("remains")) close(app, "REMAIN_IN_GROUP");
            else if (options.has("leaves")) close(app, "LEAVE_GROUP");
            else app.close();
            others.forEach(StreamsApp::close);
            System.out.println(json.createObjectNode().put("event", "closed"));
        }));
        var run = StreamsApp.class.getDeclaredMethod("run");
        run.setAccessible(true);
        run.invoke(app);
    }

    private static void close(StreamsApp app, String operation) {
        try {
            var close = StreamsApp.class.getDeclaredMethod("close", String.class);
            close.setAccessible(true);
            close.invoke(app, operation);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }
}
