package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.producer.MockProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.streams.processor.internals.DefaultKafkaClientSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

final class HeadgateTest {
  /** Wraps its producers in a proxy, as tracing libraries do. */
  public static final class TracingSupplier extends DefaultKafkaClientSupplier {
    @Override
    @SuppressWarnings("unchecked")
    public Producer<byte[], byte[]> getProducer(Map<String, Object> config) {
      Producer<byte[], byte[]> producer = super.getProducer(config);
      return (Producer<byte[], byte[]>)
          Proxy.newProxyInstance(
              Producer.class.getClassLoader(),
              new Class<?>[] {Producer.class},
              (_, method, args) -> KafkaInternals.forward(producer, method, args));
    }
  }

  @Test
  void setsThePropertiesOfDirectMode() {
    Properties properties = new Properties();
    Headgate.configure(properties, "old:1");
    Headgate.configure(properties, "headgate:9092");
    assertEquals(
        Map.of(
            "group.protocol", "streams",
            "headgate.bootstrap.servers", "headgate:9092",
            "default.client.supplier", "io.headgate.streams.DirectClientSupplier",
            "__internal.consumer.wrapper__", "io.headgate.streams.DirectConsumer"),
        properties);
  }

  @Test
  void keepsTheSupplierOfTheApplication() throws IOException {
    try (ServerSocket broker = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      Map<String, Object> config = new HashMap<>();
      config.put("bootstrap.servers", "localhost:" + broker.getLocalPort());
      config.put("client.id", "thread-producer");
      config.put("default.client.supplier", TracingSupplier.class);
      Headgate.configure(config, "headgate:9092");
      DirectClientSupplier supplier = new DirectClientSupplier();
      supplier.configure(config);
      Producer<byte[], byte[]> producer = supplier.getProducer(config);
      producer.close(Duration.ZERO);
      assertTrue(Proxy.isProxyClass(producer.getClass()));
      assertEquals("thread", DirectClientSupplier.takeMember("thread").threadName());
    }
  }

  @Test
  void rejectsAProducerThatItCannotRoute() {
    assertRejected(
        "Let the client supplier return a KafkaProducer",
        () -> KafkaInternals.route(new MockProducer<byte[], byte[]>(), _ -> null));
  }

  @Test
  void rejectsTheClassicProtocolAndAnotherWrapper() {
    assertRejected(
        "Set group.protocol=streams",
        () -> Headgate.configure(new HashMap<>(Map.of("group.protocol", "classic")), "a:1"));
    assertRejected(
        "Set group.protocol=streams", () -> new DirectClientSupplier().getConsumer(Map.of()));
    assertRejected(
        "but found Mine",
        () ->
            Headgate.configure(
                new HashMap<>(Map.of("__internal.consumer.wrapper__", "Mine")), "a:1"));
  }

  @Test
  void namesConfigureIfAFrameworkHasRewrittenThePropertyOfTheWrapper() {
    for (String name : List.of("-internal.consumer.wrapper", "..internal.consumer.wrapper..")) {
      assertRejected(
          "rewrite the underscores in that name, so that only Headgate.configure()",
          () -> new DirectClientSupplier().getAdmin(Map.of(name, DirectConsumer.class.getName())));
    }
  }

  @Test
  void parsesAddresses() {
    List<InetSocketAddress> expected =
        List.of(
            InetSocketAddress.createUnresolved("a.example", 1),
            InetSocketAddress.createUnresolved("::1", 65_535));
    assertEquals(expected, DirectConfig.parseServers(" a.example:1 , [::1]:65535"));
    assertEquals(expected, DirectConfig.parseServers(List.of("a.example:1", "[::1]:65535")));
    assertEquals(
        expected,
        DirectConfig.parseServers("PLAINTEXT://a.example:1,plaintext_host://[::1]:65535"));
    assertRejected("is not an address", () -> DirectConfig.parseServers("SSL://a:1"));
    for (String text : List.of("", "a", "a:", ":1", "a:0", "a:65536", "a:1,", "::1:1", "a b:1")) {
      assertRejected("is not an address", () -> DirectConfig.parseServers(text));
    }
  }

  @Test
  void rejectsOtherKafkaVersionsUnlessTheCheckIsOff() {
    for (String version : List.of("4.2.0", "4.3.1", "4.4.10", "4.5.0", "4.20.0")) {
      assertDoesNotThrow(() -> DirectConfig.requireSupportedVersion(version, null));
    }
    for (String version :
        List.of("3.9.2", "4.0.0", "4.1.1", "5.0.0", "14.5.0", "8.2.0-ccs", "unknown")) {
      assertRejected(
          "set headgate.check.kafka.version=false",
          () -> DirectConfig.requireSupportedVersion(version, null));
      DirectConfig.requireSupportedVersion(version, "false");
    }
  }

  private static void assertRejected(String remedy, Executable action) {
    String message = assertThrows(ConfigException.class, action).getMessage();
    assertTrue(message.contains(remedy), message);
  }
}
