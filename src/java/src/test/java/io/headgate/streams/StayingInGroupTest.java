package io.headgate.streams;

import static io.headgate.streams.KafkaInternals.read;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.internals.StreamThread;
import org.apache.kafka.streams.state.Stores;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Stops a real KafkaStreams that has a store without a changelog, and whose server is silent. */
final class StayingInGroupTest {
  @TempDir private Path folder;

  @Test
  void staysIfTheInstanceIsClosed() throws Exception {
    assertTrue(staysAfter((streams, _) -> streams.close()));
  }

  /** The wakeup fails the thread's poll, and Kafka's default handler then stops the instance. */
  @Test
  void staysIfAnErrorStopsTheInstance() throws Exception {
    assertTrue(staysAfter((_, consumer) -> consumer.wakeup()));
  }

  private boolean staysAfter(BiConsumer<KafkaStreams, DirectConsumer> stop) throws Exception {
    try (ServerSocket silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        KafkaStreams streams = create("127.0.0.1:" + silent.getLocalPort())) {
      CountDownLatch stopped = new CountDownLatch(1);
      streams.setStateListener((state, _) -> {
        if (state.hasCompletedShutdown()) {
          stopped.countDown();
        }
      });
      StreamThread thread = (StreamThread) ((List<?>) read(streams, "threads")).getFirst();
      DirectConsumer consumer = (DirectConsumer) read(thread, "mainConsumer");
      streams.start();
      // Kafka does not let a thread that has yet to run close its own consumer.
      while (thread.state() == StreamThread.State.CREATED) {
        Thread.sleep(10);
      }
      stop.accept(streams, consumer);
      assertTrue(stopped.await(120, TimeUnit.SECONDS), "The instance did not stop.");
      return ((Member) read(consumer, "member")).staysInGroup;
    }
  }

  private KafkaStreams create(String address) {
    StreamsBuilder builder = new StreamsBuilder();
    builder.stream("in", Consumed.with(Serdes.String(), Serdes.String()))
        .groupByKey()
        .count(
            Materialized.<String, Long>as(Stores.persistentKeyValueStore("counts"))
                .withLoggingDisabled());
    Properties properties = new Properties();
    properties.put("application.id", "app");
    properties.put("bootstrap.servers", address);
    properties.put("state.dir", folder.toString());
    properties.put("request.timeout.ms", "1000");
    Headgate.configure(properties, address);
    return new KafkaStreams(builder.build(), properties);
  }
}
