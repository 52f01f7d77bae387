package io.headgate.streams;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.metrics.Gauge;
import org.apache.kafka.common.metrics.Metrics;
import org.junit.jupiter.api.Test;

/** Each test starts a JVM that drains in its shutdown hook, and never gets an answer. */
final class DrainExitTest extends RoutedClients {
  @Test
  void endsIfACallbackOfKafkaHasCalledExit() throws Exception {
    assertResult("before", "Thread callback has called System.exit");
  }

  @Test
  void endsIfACallbackCallsExitDuringTheDrain() throws Exception {
    assertResult("during", "Thread callback has called System.exit");
  }

  @Test
  void outlastsASlowCallbackAndTheExitOfAnotherThread() throws Exception {
    assertResult("slow", "The timeout has passed");
  }

  private static void assertResult(String mode, String expected) throws Exception {
    try (ChildJvm child = new ChildJvm(DrainExitTest.class, mode)) {
      child.await(expected);
      child.assertExit(0);
    }
  }

  public static void main(String[] args) {
    String mode = args[0];
    Member member = new Member("thread", WAIT_MAX_MS);
    member.attach("app", () -> {});
    member.sending(heartbeat(0).build().data()).accept(accepted(1, "first").data());
    Drain.register(member);
    Duration timeout = Duration.ofSeconds(mode.equals("slow") ? 2 : 540);
    Runtime.getRuntime()
        .addShutdownHook(new Thread(() -> System.out.println(new Drain("app").await(timeout))));
    startCallback(() -> {
      while (mode.equals("slow") || (mode.equals("during") && !Drain.isHeartbeatDue(member))) {
        LockSupport.parkNanos(10_000_000);
      }
      System.exit(0);
    });
    if (!mode.equals("before")) {
      System.exit(0);
    }
  }

  /** Runs the callback inside a gauge, so that Kafka's code calls it without needing a broker. */
  private static void startCallback(Runnable callback) {
    Metrics metrics = new Metrics();
    var name = metrics.metricName("callback", "test", Map.of());
    Gauge<Integer> gauge =
        (_, _) -> {
          callback.run();
          return 0;
        };
    metrics.addMetric(name, gauge);
    new Thread(metrics.metric(name)::metricValue, "callback").start();
  }
}
