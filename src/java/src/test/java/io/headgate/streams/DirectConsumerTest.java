package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.lang.reflect.Field;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.internals.AsyncKafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.streams.internals.ConsumerWrapper;
import org.junit.jupiter.api.Test;

/** What an at-least-once thread learns when its commit times out. */
final class DirectConsumerTest extends RoutedClients {
  private static final int COMMIT_TIMEOUT_MS = 5_000;

  private int attempts;

  @Test
  void failsTheCommitThatTimesOutAtTheDeadline() {
    accept(0, 1, null);
    advance(SILENT_AFTER_MS);
    assertThrows(CommitFailedException.class, () -> commitDuring(() -> advance(COMMIT_TIMEOUT_MS)));
    assertEquals(Member.State.FENCED, member.state());
    assertEquals(WAIT_MAX_MS / COMMIT_TIMEOUT_MS, attempts);
  }

  @Test
  void failsTheCommitThatTimesOutAsHeadgateReportsTheRemoval() {
    accept(0, 1, null);
    advance(SILENT_AFTER_MS);
    Runnable removal = () -> send(consumer, heartbeat(1)).answer(Errors.UNKNOWN_MEMBER_ID);
    assertThrows(CommitFailedException.class, () -> commitDuring(removal));
    assertEquals(Member.State.OUTSIDE, member.state());
  }

  @Test
  void leavesTheTimeoutOfAMemberInItsGroupToKafkaStreams() {
    accept(0, 1, "first");
    assertThrows(TimeoutException.class, () -> commitDuring(() -> advance(COMMIT_TIMEOUT_MS)));
    assertEquals(1, attempts);
  }

  /** Commits through a real consumer whose broker never answers. Each attempt runs the action. */
  private void commitDuring(Runnable action) throws Exception {
    try (ServerSocket silent = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"));
        DirectConsumer direct = new DirectConsumer()) {
      ByteArrayDeserializer bytes = new ByteArrayDeserializer();
      AsyncKafkaConsumer<byte[], byte[]> delegate =
          new AsyncKafkaConsumer<>(configFor(silent), bytes, bytes, Optional.empty()) {
            @Override
            public void commitSync(Map<TopicPartition, OffsetAndMetadata> offsets) {
              attempts++;
              action.run();
              super.commitSync(offsets, Duration.ofMillis(20));
            }
          };
      set(ConsumerWrapper.class.getDeclaredField("delegate"), direct, delegate);
      set(DirectConsumer.class.getDeclaredField("member"), direct, member);
      direct.commitSync(Map.of(new TopicPartition("input", 0), new OffsetAndMetadata(1)));
    }
  }

  private static ConsumerConfig configFor(ServerSocket broker) {
    return new ConsumerConfig(
        Map.of(
            "bootstrap.servers",
            "127.0.0.1:" + broker.getLocalPort(),
            "group.id",
            "app",
            "group.protocol",
            "consumer",
            "enable.auto.commit",
            false,
            "request.timeout.ms",
            20,
            "key.deserializer",
            ByteArrayDeserializer.class,
            "value.deserializer",
            ByteArrayDeserializer.class));
  }

  private static void set(Field field, Object owner, Object value) throws IllegalAccessException {
    field.setAccessible(true);
    field.set(owner, value);
  }
}
