import com.fasterxml.jackson.databind.JsonNode;
import java.io.*;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.utils.Utils;

/** The initial state of a task: changelog records that update the keys in turn. Without a size of values, the records are tiny. */
record Seed(int records, int keys, int valueBytes) {
    static final int BATCH_RECORDS = 1000;
    /** The values of a batch stay well below the broker's limit of 1 MiB. */
    static final int BATCH_VALUE_BYTES_MAX = 500_000;
    /** This exceeds the default segment.ms, so the application's first write closes the segment, which the broker then compacts. */
    static final Duration COMPACTED_AGE = Duration.ofDays(8);

    static Seed of(JsonNode command) {
        int records = command.path("records").asInt(Host.seededRecords);
        return new Seed(records, command.path("keys").asInt(records), command.path("valueBytes").asInt());
    }

    /** Real state has unordered keys, and values that do not compress away. */
    SimpleRecord recordAt(int index, long timestamp) {
        byte[] key = ByteBuffer.allocate(4).putInt(valueBytes == 0 ? index % keys : Integer.reverse(index % keys)).array();
        if (valueBytes == 0) return new SimpleRecord(timestamp, key, key);
        byte[] value = new byte[valueBytes];
        ThreadLocalRandom.current().nextBytes(value);
        return new SimpleRecord(timestamp, key, value);
    }

    /** Writes state straight into a changelog. A producer would encode the same batches again for every partition. */
    void write(String topic, int partitions) throws Exception {
        Map<TopicPartition, OffsetSpec> ends = new HashMap<>();
        for (int p = 0; p < partitions; p++) ends.put(new TopicPartition(topic, p), OffsetSpec.latest());
        // The admin client waits for the partitions' leaders, but not for the broker to learn of the topic.
        while (!Host.admin().listTopics().names().get().contains(topic)) Utils.sleep(20);
        Host.admin().listOffsets(ends).all().get();
        int batchRecords = Math.max(1, Math.min(BATCH_RECORDS, BATCH_VALUE_BYTES_MAX / Math.max(1, valueBytes)));
        long timestamp = System.currentTimeMillis() - (keys < records ? COMPACTED_AGE.toMillis() : 0);
        var header = new RequestHeader(ApiKeys.PRODUCE, (short) 12, "seed", 0);
        try (var socket = new Socket(Utils.getHost(Host.broker), Utils.getPort(Host.broker))) {
            socket.setTcpNoDelay(true);
            var out = new DataOutputStream(socket.getOutputStream());
            var in = new DataInputStream(socket.getInputStream());
            for (int first = 0; first < records; first += batchRecords) {
                MemoryRecords batch = MemoryRecords.withRecords(Compression.NONE, IntStream.range(first, Math.min(first + batchRecords, records))
                    .mapToObj(index -> recordAt(index, timestamp)).toArray(SimpleRecord[]::new));
                var topicData = new ProduceRequestData.TopicProduceData().setName(topic);
                for (int p = 0; p < partitions; p++)
                    topicData.partitionData().add(new ProduceRequestData.PartitionProduceData().setIndex(p).setRecords(batch));
                var data = new ProduceRequestData().setAcks((short) 1).setTimeoutMs(30_000);
                data.topicData().add(topicData);
                byte[] request = Utils.toArray(new ProduceRequest(data, header.apiVersion()).serializeWithHeader(header));
                out.writeInt(request.length);
                out.write(request);
                var errors = AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header).errorCounts();
                if (!errors.keySet().equals(Set.of(Errors.NONE))) throw new IOException("Cannot seed " + topic + ": " + errors);
            }
        }
    }

    /** Returns once every partition has only the last seeded update of each key. */
    void awaitCompaction(String topic, int partitions, long timeoutMs) throws TimeoutException {
        long deadline = System.currentTimeMillis() + timeoutMs;
        var config = Host.clientConfig(Host.broker, Map.of("max.partition.fetch.bytes", 1, "fetch.max.wait.ms", 10));
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            for (int p = 0; p < partitions; p++) {
                var partition = new TopicPartition(topic, p);
                while (firstOffset(consumer, partition) < records - keys) {
                    if (System.currentTimeMillis() > deadline) throw new TimeoutException("The broker has not compacted " + partition);
                    Utils.sleep(1000);
                }
            }
        }
    }

    /** Returns the offset of the first record, or -1 if none arrives. Compaction does not advance the log's start offset. */
    static long firstOffset(KafkaConsumer<byte[], byte[]> consumer, TopicPartition partition) {
        consumer.assign(List.of(partition));
        consumer.seek(partition, 0);
        var found = consumer.poll(Duration.ofSeconds(1)).iterator();
        return found.hasNext() ? found.next().offset() : -1;
    }
}
