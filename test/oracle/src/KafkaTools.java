import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.IntConsumer;

/**
 * Runs many Kafka tool commands in one JVM, because JVM startup takes longer than most commands.
 *
 * <p>Input lines are {@code {"main": "org.apache.kafka.tools.GroupsCommand", "args": [...]}}.
 * Output lines are {@code {"code": 0, "output": "..."}}, with stdout and stderr interleaved. An
 * exit call terminates only the command's thread, and later output is discarded. A command that
 * runs for over a minute is abandoned with code -1.
 */
public final class KafkaTools {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final long DEADLINE_MS = 60_000;

    /** Thrown to terminate a command's thread instead of the process. */
    private static final class ExitRequested extends Error {
        ExitRequested() {
            super(null, null, false, false);
        }
    }

    public static void main(String[] args) throws Exception {
        PrintStream out = System.out;
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            if (line.isBlank()) continue;
            JsonNode command = JSON.readTree(line);
            out.println(JSON.writeValueAsString(run(command)));
            out.flush();
        }
        System.exit(0);
    }

    private static ObjectNode run(JsonNode command) throws Exception {
        Method main = Class.forName(command.get("main").asText()).getMethod("main", String[].class);
        String[] args = JSON.convertValue(command.get("args"), String[].class);
        ByteArrayOutputStream written = new ByteArrayOutputStream();
        PrintStream captured = new PrintStream(written, true, StandardCharsets.UTF_8);
        PrintStream discarded = new PrintStream(PrintStream.nullOutputStream());
        System.setOut(captured);
        System.setErr(captured);
        AtomicReference<Integer> code = new AtomicReference<>();
        onExit(status -> {
            code.compareAndSet(null, status);
            System.setOut(discarded);
            System.setErr(discarded);
            throw new ExitRequested();
        });
        Thread thread = new Thread(() -> {
            try {
                main.invoke(null, (Object) args);
                code.compareAndSet(null, 0);
            } catch (InvocationTargetException thrown) {
                if (thrown.getCause() instanceof ExitRequested) return;
                code.compareAndSet(null, 1);
                thrown.getCause().printStackTrace(captured);
            } catch (IllegalAccessException impossible) {
                throw new IllegalStateException(impossible);
            }
        }, "command");
        thread.setDaemon(true);
        thread.start();
        thread.join(DEADLINE_MS);
        captured.flush();
        return JSON.createObjectNode()
            .put("code", code.get() == null ? -1 : code.get())
            .put("output", written.toString(StandardCharsets.UTF_8));
    }

    /** Intercepts Kafka's Exit class, whose package differs between releases. */
    private static void onExit(IntConsumer end) throws Exception {
        Class<?> exit;
        try {
            exit = Class.forName("org.apache.kafka.common.utils.internals.Exit");
        } catch (ClassNotFoundException older) {
            exit = Class.forName("org.apache.kafka.common.utils.Exit");
        }
        Class<?> procedure = Class.forName(exit.getName() + "$Procedure");
        Object proxy = Proxy.newProxyInstance(exit.getClassLoader(), new Class<?>[] {procedure}, (self, method, args) -> {
            end.accept((int) args[0]);
            return null;
        });
        exit.getMethod("setExitProcedure", procedure).invoke(null, proxy);
        exit.getMethod("setHaltProcedure", procedure).invoke(null, proxy);
    }
}
