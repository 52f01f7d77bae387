import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.errors.ErrorHandlerContext;
import org.apache.kafka.streams.errors.ProductionExceptionHandler;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.processor.api.*;

/** Host's commands for generated applications. It reports only what an application can observe by itself. */
class RandomHost {
    static final int KEYS = 8;
    static final String INJECTED_FAILURE = "This failure replaces a thread";
    static final Pattern FENCED = Pattern.compile("clientId=(\\S+-StreamThread-\\d+)-consumer.*Request failed .*member \\S+ (because epoch .* is fenced|is unknown).*");
    static final Pattern MEMBERSHIP = Pattern.compile("clientId=(\\S+-StreamThread-\\d+)-consumer.*Member (\\S+) with epoch \\S+ transitioned from \\w+ to (\\w+)");
    static final Pattern ASSIGNMENT = Pattern.compile("Processing new assignment .*activeTasks=\\[(.*)], standbyTasks=(.*), isGroupReady=(\\w+)");
    static final Pattern REVOCATION = Pattern.compile("clientId=(\\S+-StreamThread-\\d+)-consumer.*Revoking previously assigned active tasks (.*)");
    static final Pattern WIPED = Pattern.compile("State store (\\S+) did not find checkpoint offsets while stores are not empty.* state of task (\\S+)");
    static final Pattern SAFE = Pattern.compile("\\[(\\S+)] The drain ended after \\d+ ms. It is safe to stop");
    static final Pattern INCOMPLETE = Pattern.compile("\\[(\\S+)] The drain is incomplete(?: after (\\d+) ms)?.*");
    static final Pattern TASK = Pattern.compile("\\d+_\\d+");
    /** The instances in which the next record fails. */
    static final Set<String> failing = ConcurrentHashMap.newKeySet();
    /** For how many milliseconds the next record of an instance blocks its thread. */
    static final Map<String, Long> blocking = new ConcurrentHashMap<>();
    /** The milliseconds that each record of a group takes. */
    static final Map<String, Long> slowMs = new ConcurrentHashMap<>();
    /** The milliseconds that a group's instances take to close a revoked task. */
    static final Map<String, Long> closeMs = new ConcurrentHashMap<>();
    /** The milliseconds by which the timestamps of a group's input have jumped ahead. */
    static final Map<String, Long> skippedMs = new ConcurrentHashMap<>();
    static Producer<byte[], byte[]> producer;

    // No listener is told about membership, assignments, revocations, fencing, wiped state and drains, so they are taken from the client's log.
    static {
        for (String logger : List.of("clients.consumer.internals.StreamsGroupHeartbeatRequestManager", "clients.consumer.internals.StreamsMembershipManager",
                "streams.processor.internals.StreamThread"))
            System.setProperty("org.slf4j.simpleLogger.log.org.apache.kafka." + logger, "info");
        System.setProperty("org.slf4j.simpleLogger.log.io.headgate", "info");
        System.setErr(new PrintStream(System.err, true) {
            public void println(String line) {
                super.println(line);
                readLog(line);
            }
        });
    }

    static void execute(JsonNode command, Map<String, String> config) throws Exception {
        String name = command.path("name").asText();
        int partitions = command.path("partitions").asInt();
        KafkaStreams streams = Host.instances.get(name);
        switch (command.get("op").asText()) {
            case "fill" -> fill(name, partitions, command);
            case "expire" -> expire(name, partitions);
            case "feed" -> Host.trickles.put(name, feed(name, partitions, command));
            case "skipTime" -> skippedMs.put(name, command.get("ms").asLong());
            case "slow" -> {
                slowMs.put(name, command.get("ms").asLong());
                closeMs.put(name, command.get("closeMs").asLong());
            }
            case "rows" -> RowTable.execute(name, partitions, command);
            case "removePlaceholder" -> removeMembers(name);
            case "createRandom" -> create(name, command, config);
            case "replaceThread" -> failing.add(name);
            case "pollTimeout" -> blocking.put(name, command.get("blockMs").asLong());
            case "addThread" -> {
                if (streams != null && streams.addStreamThread().isPresent()) report(event("threads", name).put("change", 1));
            }
            case "removeThread" -> {
                if (streams != null && streams.metadataForLocalThreads().size() > 1 && streams.removeStreamThread().isPresent())
                    report(event("threads", name).put("change", -1));
            }
            default -> throw new IllegalArgumentException("Unknown command " + command);
        }
    }

    static ObjectNode event(String type, String name) {
        return Host.event(type).put("name", name);
    }

    static ObjectNode threadEvent(String type, String thread) {
        return event(type, thread.replaceFirst("-((Global)?StreamThread|StateUpdater).*", "")).put("thread", thread);
    }

    static void report(ObjectNode event) {
        System.out.println(event);
    }

    static void readLog(String line) {
        Matcher fenced = FENCED.matcher(line);
        if (fenced.find()) report(threadEvent("fenced", fenced.group(1)).put("message", line.substring(line.indexOf("Request failed"))));
        Matcher membership = MEMBERSHIP.matcher(line);
        if (membership.find()) report(threadEvent("membership", membership.group(1)).put("memberId", membership.group(2)).put("state", membership.group(3)));
        Matcher revocation = REVOCATION.matcher(line);
        if (revocation.find()) report(threadEvent("revocation", revocation.group(1)).set("tasks", tasks(revocation.group(2))));
        Matcher wiped = WIPED.matcher(line);
        if (wiped.find()) report(threadEvent("wiped", Thread.currentThread().getName()).put("store", wiped.group(1)).put("task", wiped.group(2)));
        Matcher safe = SAFE.matcher(line);
        if (safe.find()) for (String name : instancesOf(safe.group(1))) report(event("drained", name));
        Matcher incomplete = INCOMPLETE.matcher(line);
        if (incomplete.find())
            for (String name : instancesOf(incomplete.group(1)))
                report(event("drainFailed", name).put("lengthMs", Long.parseLong(Objects.requireNonNullElse(incomplete.group(2), "0"))).put("message", incomplete.group()));
        Matcher assignment = ASSIGNMENT.matcher(line);
        if (!assignment.find()) return;
        ObjectNode event = threadEvent("assignment", Thread.currentThread().getName()).put("isReady", assignment.group(3).equals("true"));
        event.set("active", tasks(assignment.group(1)));
        report(event.set("replicas", tasks(assignment.group(2))));
    }

    static List<String> instancesOf(String group) {
        return Host.instances.keySet().stream().filter(name -> name.startsWith(group + "-")).toList();
    }

    static JsonNode tasks(String text) {
        return Host.JSON.valueToTree(TASK.matcher(text).results().map(MatchResult::group).sorted().toList());
    }

    static synchronized Producer<byte[], byte[]> producer() {
        Map<String, Object> config = Host.clientConfig(Host.broker, Map.of("max.in.flight.requests.per.connection", 1, "linger.ms", 20, "batch.size", 65_536));
        if (producer == null) producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
        return producer;
    }

    static String keyOf(long offset) {
        return "k" + offset % KEYS;
    }

    static Future<?> send(String topic, int partition, long timestamp, long offset) {
        return producer().send(new ProducerRecord<>(topic, partition, timestamp, keyOf(offset).getBytes(), String.valueOf(offset).getBytes()));
    }

    /** Writes records that only take up room, with keys in the store's format, and then one for each key of the input if asked to. */
    static void fill(String topic, int partitions, JsonNode command) throws Exception {
        long timestamp = command.get("startedAt").asLong() - 1;
        List<Future<?>> sent = new ArrayList<>();
        for (int p = 0; p < partitions; p++) {
            for (int i = 0; i < command.get("records").asInt(); i++) {
                byte[] id = String.valueOf(i).getBytes();
                ByteBuffer key = switch (command.get("kind").asText()) {
                    case "window", "join" -> ByteBuffer.allocate(id.length + 12).put(id).putLong(timestamp).putInt(0);
                    case "session" -> ByteBuffer.allocate(id.length + 16).put(id).putLong(timestamp).putLong(timestamp);
                    default -> ByteBuffer.wrap(id);
                };
                sent.add(producer().send(new ProducerRecord<>(topic, p, timestamp, key.array(), id)));
            }
            if (command.get("hasInputKeys").asBoolean()) for (int i = 0; i < KEYS; i++) sent.add(send(topic, p, timestamp, i));
        }
        for (Future<?> result : sent) result.get();
    }

    /** Moves the start of each partition to its end, as retention does. */
    static void expire(String topic, int partitions) throws Exception {
        Map<TopicPartition, RecordsToDelete> all = new HashMap<>();
        for (int p = 0; p < partitions; p++) all.put(new TopicPartition(topic, p), RecordsToDelete.beforeOffset(-1));
        Host.admin().deleteRecords(all).all().get();
    }

    /** Removes the members of a classic group on the brokers, as the end of their sessions does. */
    static void removeMembers(String group) throws Exception {
        var members = Host.admin().describeClassicGroups(List.of(group)).all().get().get(group).members().stream()
            .map(member -> new MemberToRemove(member.groupInstanceId().orElseThrow())).toList();
        if (!members.isEmpty()) Host.admin().removeMembersFromConsumerGroup(group, new RemoveMembersFromConsumerGroupOptions(members)).all().get();
    }

    /** Writes the backlog at once, and then one record for each partition and tick. */
    static Future<?> feed(String group, int partitions, JsonNode command) {
        long tickMs = command.get("tickMs").asLong();
        var next = new AtomicLong();
        Runnable tick = () -> {
            long offset = next.getAndIncrement();
            long timestamp = command.get("startedAt").asLong() + offset * tickMs + skippedMs.getOrDefault(group, 0L);
            for (JsonNode topic : command.get("topics")) for (int p = 0; p < partitions; p++) send(topic.asText(), p, timestamp, offset);
            Optional.ofNullable(RowTable.changes.get(group)).ifPresent(changes -> changes.write(timestamp));
        };
        for (int i = 0; i < command.get("backlog").asInt(); i++) tick.run();
        return Host.scheduler.scheduleAtFixedRate(tick, 0, tickMs, TimeUnit.MILLISECONDS);
    }

    static void create(String name, JsonNode command, Map<String, String> config) {
        Properties properties = new Properties();
        properties.putAll(config);
        failing.remove(name);
        blocking.remove(name);
        Host.create(name, new RandomTopology(name, config.get("application.id"), command).build(command.get("subtopologies"), properties), config);
        Host.instances.get(name).setUncaughtExceptionHandler(error -> {
            Throwable cause = error;
            var message = new StringBuilder(error.toString());
            while (cause.getCause() != null) {
                cause = cause.getCause();
                message.append(" Caused by: ").append(cause);
            }
            String type = INJECTED_FAILURE.equals(cause.getMessage()) ? "threadReplaced" : "exception";
            report(threadEvent(type, Thread.currentThread().getName()).put("message", message.toString().replace('\n', ' ')));
            return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
    }

    /** Skips every record that the producer gives up on. The brokers are healthy, so it should lose none. */
    public static class SkippingHandler implements ProductionExceptionHandler {
        public void configure(Map<String, ?> config) {}

        public Response handleError(ErrorHandlerContext context, ProducerRecord<byte[], byte[]> record, Exception error) {
            System.err.println("Skipped a record of task " + context.taskId() + " for " + record.topic() + ": " + error);
            return Response.resume();
        }
    }

    /** Reports when a task starts and stops processing. */
    static class Probe extends ContextualFixedKeyProcessor<String, String, String> {
        /** The client's methods that close a task although the coordinator has not revoked it. */
        static final Map<String, String> CAUSES = Map.of("completeShutdown", "shutdown", "handleLostAll", "lost", "handleCorruption", "corrupted");
        final String instance;
        boolean isOpen;

        Probe(String instance) {
            this.instance = instance;
        }

        ObjectNode taskEvent(String type) {
            return threadEvent(type, Thread.currentThread().getName()).put("task", context().taskId().toString());
        }

        public void init(FixedKeyProcessorContext<String, String> context) {
            super.init(context);
            isOpen = true;
            report(taskEvent("open"));
        }

        public void process(FixedKeyRecord<String, String> record) {
            if (failing.remove(instance)) throw new IllegalStateException(INJECTED_FAILURE);
            Long blockMs = blocking.remove(instance);
            if (blockMs != null) {
                report(taskEvent("blocked"));
                Utils.sleep(blockMs);
            }
            long lengthMs = slowMs.getOrDefault(context().applicationId(), 0L);
            if (lengthMs > 0) report(taskEvent("slowRecord").put("lengthMs", lengthMs));
            Utils.sleep(lengthMs);
            context().forward(record);
        }

        public void close() {
            if (!isOpen) return;
            isOpen = false;
            var cause = StackWalker.getInstance().walk(frames -> frames.map(frame -> CAUSES.get(frame.getMethodName())).filter(Objects::nonNull).reduce((inner, outer) -> outer));
            if (cause.isEmpty()) Utils.sleep(closeMs.getOrDefault(context().applicationId(), 0L));
            report(taskEvent("close").put("cause", cause.orElse("revoked")));
        }
    }
}
