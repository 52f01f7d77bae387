package io.headgate.streams;

import static io.headgate.streams.KafkaInternals.checkField;
import static io.headgate.streams.KafkaInternals.field;
import static io.headgate.streams.KafkaInternals.forward;
import static io.headgate.streams.KafkaInternals.proxy;
import static io.headgate.streams.KafkaInternals.read;
import static io.headgate.streams.KafkaInternals.signatureOf;
import static io.headgate.streams.KafkaInternals.write;

import io.headgate.streams.stores.FetchListener;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationHandler;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.internals.ClassicKafkaConsumer;
import org.apache.kafka.clients.consumer.internals.ConsumerNetworkClient;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.FetchResponseData.PartitionData;

/**
 * Shows the record batches that a restore or global consumer fetches. The consumer itself hides
 * transaction markers and aborted records, so they would look like records that compaction removed.
 */
final class FetchInternals {
  private FetchInternals() {}

  /** Returns the names that this class needs and Kafka lacks. */
  static List<String> missingNames() {
    List<String> missing = new ArrayList<>();
    checkField(missing, Consumer.class, KafkaConsumer.class, "delegate");
    checkField(missing, ConsumerNetworkClient.class, ClassicKafkaConsumer.class, "client");
    checkField(missing, KafkaClient.class, ConsumerNetworkClient.class, "client");
    // Kafka 4.3 moved the classes of records to another package, so the library cannot name them.
    Field records = KafkaInternals.findField(PartitionData.class, "records");
    if (records == null) {
      missing.add(PartitionData.class.getName() + ".records");
    } else {
      String type = records.getType().getPackageName() + ".MemoryRecords";
      checkField(missing, ByteBuffer.class, type, "buffer");
    }
    return missing;
  }

  /** Does nothing if the application's supplier has hidden Kafka's consumer. */
  static void listen(Consumer<?, ?> consumer, FetchListener listener) {
    Object unwrapped = KafkaInternals.unwrap(consumer, Consumer.class, KafkaConsumer.class);
    Object delegate = unwrapped == null ? null : read(unwrapped, "delegate");
    if (!(delegate instanceof ClassicKafkaConsumer)) {
      return;
    }
    Object owner = read(delegate, "client");
    Object client = read(owner, "client");
    InvocationHandler observer =
        (_, method, args) -> {
          Object result = forward(client, method, args);
          if (signatureOf(method).equals("poll(long,long)") && listener.isListening()) {
            ((List<?>) result).forEach(response -> show((ClientResponse) response, listener));
          }
          return result;
        };
    write(owner, field(owner.getClass(), "client"), proxy(KafkaClient.class, observer));
  }

  private static void show(ClientResponse response, FetchListener listener) {
    Object body = response.hasResponse() ? response.responseBody().data() : null;
    if (!(body instanceof FetchResponseData fetch)) {
      return;
    }
    for (FetchResponseData.FetchableTopicResponse topic : fetch.responses()) {
      for (PartitionData partition : topic.partitions()) {
        Object records = read(partition, field(PartitionData.class, "records"));
        if (records != null) {
          String name = topic.topic().isEmpty() ? topic.topicId().toString() : topic.topic();
          ByteBuffer batches = ((ByteBuffer) read(records, "buffer")).slice();
          listener.fetched(name, partition.partitionIndex(), batches);
        }
      }
    }
  }
}
