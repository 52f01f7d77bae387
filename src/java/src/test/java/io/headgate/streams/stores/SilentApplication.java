package io.headgate.streams.stores;

import static io.headgate.streams.stores.FakeInstance.ROWS;
import static io.headgate.streams.stores.FakeInstance.changelogOf;
import static io.headgate.streams.stores.FakeInstance.store;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.headgate.streams.DirectClientSupplier;
import io.headgate.streams.Headgate;
import java.lang.reflect.Field;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.MockConsumer;
import org.apache.kafka.clients.consumer.internals.MemberState;
import org.apache.kafka.clients.consumer.internals.StreamsMembershipManager;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData;
import org.apache.kafka.common.message.StreamsGroupHeartbeatResponseData.TaskIds;
import org.apache.kafka.common.requests.StreamsGroupHeartbeatResponse;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.processor.internals.DefaultKafkaClientSupplier;

/**
 * A real KafkaStreams whose server is silent, so that a test hands its consumer the assignments.
 */
final class SilentApplication {
  private SilentApplication() {}

  /** Returns the only thread's member, once it waits for its first assignment. */
  static StreamsMembershipManager awaitMember(KafkaStreams streams) throws Exception {
    Object network =
        read(
            threadOf(streams),
            "mainConsumer",
            "delegate",
            "applicationEventHandler",
            "networkThread");
    var member =
        (StreamsMembershipManager) read(network, "requestManagers", "streamsMembershipManager");
    await(() -> member.state() == MemberState.JOINING);
    return member;
  }

  static Object threadOf(KafkaStreams streams) throws Exception {
    return ((List<?>) read(streams, "threads")).getFirst();
  }

  static KafkaStreams create(FakeInstance instance, Path folder, String address) {
    Properties properties = new Properties();
    properties.putAll(
        Map.of(
            "application.id",
            "app",
            "bootstrap.servers",
            address,
            "state.dir",
            folder.toString(),
            "poll.ms",
            "2000",
            "request.timeout.ms",
            "1000",
            "default.key.serde",
            Serdes.StringSerde.class,
            "default.value.serde",
            Serdes.StringSerde.class));
    Headgate.configure(properties, address);
    DefaultKafkaClientSupplier clients =
        new DefaultKafkaClientSupplier() {
          @Override
          public Admin getAdmin(Map<String, Object> config) {
            return instance.admin;
          }

          @Override
          public Consumer<byte[], byte[]> getRestoreConsumer(Map<String, Object> config) {
            return idleConsumer();
          }
        };
    return new KafkaStreams(
        FakeInstance.topology(store("rows")), properties, new DirectClientSupplier(clients));
  }

  private static Consumer<byte[], byte[]> idleConsumer() {
    MockConsumer<byte[], byte[]> consumer =
        new MockConsumer<>("none") {
          @Override
          public ConsumerRecords<byte[], byte[]> poll(Duration timeout) {
            Utils.sleep(20);
            return super.poll(timeout);
          }
        };
    consumer.updateBeginningOffsets(Map.of(ROWS, 0L, changelogOf("rows", 1), 0L));
    return consumer;
  }

  /** Assigns some active tasks, and the standby 0_0. */
  static void assign(StreamsMembershipManager member, int epoch, List<Integer> active) {
    member.onHeartbeatSuccess(
        new StreamsGroupHeartbeatResponse(
            new StreamsGroupHeartbeatResponseData()
                .setMemberId(member.memberId())
                .setMemberEpoch(epoch)
                .setActiveTasks(active.isEmpty() ? List.of() : tasks(active))
                .setStandbyTasks(tasks(List.of(0)))
                .setWarmupTasks(List.of())
                .setStatus(List.of())));
  }

  private static List<TaskIds> tasks(List<Integer> partitions) {
    return List.of(new TaskIds().setSubtopologyId("0").setPartitions(partitions));
  }

  static void await(Callable<Boolean> condition) throws Exception {
    for (int waitedMs = 0; !condition.call(); waitedMs += 10) {
      assertTrue(waitedMs < 30_000, "The condition was not met.");
      Thread.sleep(10);
    }
  }

  static Object read(Object owner, String... path) throws Exception {
    Object value = owner;
    for (String name : path) {
      Field field = fieldOf(value.getClass(), name);
      field.setAccessible(true);
      value = field.get(value);
      value = value instanceof Optional<?> optional ? optional.orElseThrow() : value;
    }
    return value;
  }

  private static Field fieldOf(Class<?> type, String name) {
    try {
      return type.getDeclaredField(name);
    } catch (NoSuchFieldException _) {
      return fieldOf(type.getSuperclass(), name);
    }
  }
}
