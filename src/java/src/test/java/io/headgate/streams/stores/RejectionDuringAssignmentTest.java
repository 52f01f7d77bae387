package io.headgate.streams.stores;

import static io.headgate.streams.stores.FakeInstance.LATER_ID;
import static io.headgate.streams.stores.FakeInstance.store;
import static io.headgate.streams.stores.SilentApplication.assign;
import static io.headgate.streams.stores.SilentApplication.await;
import static io.headgate.streams.stores.SilentApplication.create;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.kafka.clients.consumer.internals.MemberState;
import org.apache.kafka.clients.consumer.internals.StreamsMembershipManager;
import org.apache.kafka.streams.KafkaStreams;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs a real KafkaStreams whose server is silent, and hands its consumer the assignments. */
final class RejectionDuringAssignmentTest {
  @Test
  void appliesAnAssignmentThatArrivesBeforeTheRejectedTaskIsClosed(@TempDir Path folder)
      throws Exception {
    Path root = Files.createDirectories(folder.resolve("app"));
    FakeInstance instance = new FakeInstance(root, false, store("rows"));
    instance.writeStampedCopy("rows", 0, 0);
    Files.delete(instance.fileOf("rows", 0));
    instance.topicId = LATER_ID;
    try (ServerSocket silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        KafkaStreams streams = create(instance, folder, "127.0.0.1:" + silent.getLocalPort())) {
      streams.start();
      StreamsMembershipManager member = SilentApplication.awaitMember(streams);
      assign(member, 1, List.of());
      await(() -> Files.exists(root.resolve("headgate-discard-0_0")));
      // The state updater now hands the task back, while the stream thread is still in its poll.
      Thread.sleep(200);
      member.onHeartbeatRequestGenerated();
      assign(member, 2, List.of(1));
      await(() -> Files.exists(root.resolve("0_1/rocksdb/rows")));
      await(() -> member.state() != MemberState.RECONCILING);
      assertTrue(Files.exists(instance.setAsideFileOf("rows").getParent()));
    }
  }
}
