import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.File;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestDataJsonConverter.TopologyJsonConverter;
import org.apache.kafka.streams.processor.internals.InternalTopologyBuilder;
import org.apache.kafka.streams.processor.internals.TopologyMetadata;

/**
 * Prints the topology that Kafka Streams would send in its heartbeat, without a broker.
 *
 * <p>The argument is a file with a JSON array of the options of {@link StreamsApp}. Each element prints one JSON
 * line. The application id is always "app".
 */
public final class DerivedTopologies {
    public static void main(String[] args) throws Exception {
        for (JsonNode options : new ObjectMapper().readTree(new File(args[0]))) {
            InternalTopologyBuilder internal = RandomTopologies.internalsOf(new StreamsApp((ObjectNode) options).topology());
            new TopologyMetadata(internal, RandomTopologies.CONFIG).buildAndRewriteTopology();
            System.out.println(TopologyJsonConverter.write(RandomTopologies.request(internal), (short) 0));
        }
    }
}
