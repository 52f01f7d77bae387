import com.fasterxml.jackson.databind.ObjectMapper;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.apache.kafka.clients.consumer.internals.StreamsGroupHeartbeatRequestManager;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestDataJsonConverter.TopologyJsonConverter;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.coordinator.common.runtime.CoordinatorMetadataImage;
import org.apache.kafka.coordinator.group.streams.StreamsTopology;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.TopologyException;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.processor.internals.ChangelogTopics;
import org.apache.kafka.streams.processor.internals.InternalTopicConfig;
import org.apache.kafka.streams.processor.internals.InternalTopicManager;
import org.apache.kafka.streams.processor.internals.InternalTopologyBuilder;
import org.apache.kafka.streams.processor.internals.PartitionGrouper;
import org.apache.kafka.streams.processor.internals.RepartitionTopics;
import org.apache.kafka.streams.processor.internals.StreamThread;
import org.apache.kafka.streams.processor.internals.TopologyMetadata;
import org.apache.kafka.streams.processor.internals.TopologyMetadata.Subtopology;
import org.apache.kafka.streams.processor.internals.assignment.CopartitionedTopicsEnforcer;
import org.slf4j.helpers.NOPLogger;

/**
 * Lets Kafka's classes size the internal topics of {@link RandomDsl}'s topologies, without a broker.
 *
 * <p>The arguments are the first seed and the number of seeds. Each topology that the DSL accepts
 * prints one JSON line:
 *
 * <pre>
 * steps        the DSL calls
 * sources      the partition counts of the source topics, including the first matches of patterns
 * lateMatches  the same for one further match of each pattern
 * topology     what a client sends under the streams protocol, with each pattern replaced by its first matches
 * classic      the topics that the classic assignor creates, or null if it rejects the topology
 * broker       the same for Kafka's streams group coordinator
 * </pre>
 */
public final class RandomTopologies {
    static final StreamsConfig CONFIG = new StreamsConfig(Map.of(
        StreamsConfig.APPLICATION_ID_CONFIG, "app",
        StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, "127.0.0.1:9092",
        StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class,
        StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class));

    private final Map<String, Integer> sources;

    private RandomTopologies(Map<String, Integer> sources) {
        this.sources = sources;
    }

    public static void main(String[] args) throws Exception {
        ObjectMapper json = new ObjectMapper();
        long first = Long.parseLong(args[0]);
        for (long seed = first; seed < first + Long.parseLong(args[1]); seed++) {
            RandomDsl dsl = new RandomDsl(seed, "");
            RandomTopologies sample = new RandomTopologies(dsl.sources);
            InternalTopologyBuilder internal;
            try {
                internal = internalsOf(dsl.build());
            } catch (TopologyException conflictingExplicitCounts) {
                continue;
            }
            TopologyMetadata metadata = new TopologyMetadata(internal, CONFIG);
            metadata.buildAndRewriteTopology();
            matchPatterns(internal, dsl.sources.keySet());
            // The classic assignor stores its counts in the topology, so the request is built first.
            StreamsGroupHeartbeatRequestData.Topology request = request(internal);
            Map<String, Object> line = new TreeMap<>(Map.of("seed", seed, "steps", dsl.steps,
                "sources", sample.sources, "lateMatches", dsl.lateMatches,
                "topology", TopologyJsonConverter.write(request, (short) 0)));
            line.put("broker", sample.sizeAsBroker(request));
            line.put("classic", sample.sizeAsClassic(metadata));
            System.out.println(json.writeValueAsString(line));
        }
    }

    static InternalTopologyBuilder internalsOf(Topology topology) throws ReflectiveOperationException {
        Field field = Topology.class.getDeclaredField("internalTopologyBuilder");
        field.setAccessible(true);
        return (InternalTopologyBuilder) field.get(topology);
    }

    /** Resolves the patterns as the classic assignor does. */
    private static void matchPatterns(InternalTopologyBuilder internal, Set<String> topics) throws ReflectiveOperationException {
        Method subscribe = InternalTopologyBuilder.class.getDeclaredMethod("addSubscribedTopicsFromMetadata", Set.class, String.class);
        subscribe.setAccessible(true);
        subscribe.invoke(internal, topics, "");
    }

    // ---- sizes ----

    @SuppressWarnings("unchecked")
    static StreamsGroupHeartbeatRequestData.Topology request(InternalTopologyBuilder internal)
            throws ReflectiveOperationException {
        Method describe = StreamThread.class.getDeclaredMethod(
            "initBrokerTopology", StreamsConfig.class, InternalTopologyBuilder.class);
        Method convert = Class.forName(StreamsGroupHeartbeatRequestManager.class.getName() + "$HeartbeatState")
            .getDeclaredMethod("fromStreamsToHeartbeatRequest", Map.class);
        describe.setAccessible(true);
        convert.setAccessible(true);
        return new StreamsGroupHeartbeatRequestData.Topology().setSubtopologies(
            (List<StreamsGroupHeartbeatRequestData.Subtopology>) convert.invoke(null, describe.invoke(null, CONFIG, internal)));
    }

    private Map<String, Integer> sizeAsBroker(StreamsGroupHeartbeatRequestData.Topology request) {
        // The coordinator only looks topics up by name.
        var image = (CoordinatorMetadataImage) Proxy.newProxyInstance(getClass().getClassLoader(),
            new Class<?>[] {CoordinatorMetadataImage.class},
            (proxy, method, args) -> Optional.ofNullable(sources.get(args[0])).map(n -> new Source((String) args[0], n)));
        var configured = org.apache.kafka.coordinator.group.streams.topics.InternalTopicManager.configureTopics(
            NOPLogger.NOP_LOGGER, "app", "member", 0, StreamsTopology.fromHeartbeatRequest(request), image, Time.SYSTEM);
        if (configured.subtopologies().isEmpty()) return null;
        Map<String, Integer> created = new TreeMap<>();
        configured.internalTopicsToBeCreated().forEach((name, topic) -> created.put(name, topic.numPartitions()));
        return created;
    }

    private record Source(String name, int partitionCount) implements CoordinatorMetadataImage.TopicMetadata {
        @Override public Uuid id() { return Uuid.ZERO_UUID; }
        @Override public List<String> partitionRacks(int partition) { return List.of(); }
    }

    private Map<String, Integer> sizeAsClassic(TopologyMetadata metadata) {
        Map<String, Integer> created = new TreeMap<>();
        InternalTopicManager recorder = new InternalTopicManager(Time.SYSTEM, null, CONFIG) {
            @Override public Set<String> makeReady(Map<String, InternalTopicConfig> topics) {
                topics.forEach((name, topic) -> created.put(name, topic.numberOfPartitions().orElseThrow()));
                return topics.keySet();
            }
        };
        List<PartitionInfo> partitions = new ArrayList<>();
        sources.forEach((name, count) -> {
            for (int i = 0; i < count; i++) partitions.add(new PartitionInfo(name, i, null, null, null));
        });
        Cluster cluster = new Cluster("cluster", List.of(), partitions, Set.of(), Set.of());
        var repartitions = new RepartitionTopics(metadata, recorder, new CopartitionedTopicsEnforcer(""), cluster, "");
        try {
            repartitions.setup();
        } catch (TopologyException notCopartitioned) {
            return null;
        }
        var subtopologies = metadata.subtopologyTopicsInfoMapExcluding(new HashSet<>());
        Map<Subtopology, Set<String>> inputs = new HashMap<>();
        subtopologies.forEach((id, topics) -> inputs.put(id, topics.sourceTopics));
        Map<Subtopology, Set<TaskId>> tasks = new HashMap<>();
        for (TaskId task : new PartitionGrouper().partitionGroups(inputs, cluster.withPartitions(repartitions.topicPartitionsInfo())).keySet()) {
            tasks.computeIfAbsent(new Subtopology(task.subtopology(), null), id -> new HashSet<>()).add(task);
        }
        new ChangelogTopics(recorder, subtopologies, tasks, "").setup();
        return created;
    }
}
