package io.headgate.streams;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Validates the properties of direct mode. Each error says how to correct them. */
final class DirectConfig {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final Pattern ADDRESS =
      Pattern.compile(
          "(?i:PLAINTEXT(?:_\\w+)?://)?(?:\\[([0-9a-zA-Z:.%]+)]|([0-9a-zA-Z._-]+)):([0-9]{1,5})");
  private static final Pattern SUPPORTED_VERSION = Pattern.compile("4\\.[234]\\..*");
  private static final int PORT_MAX = 65_535;

  /** Three quarters of the default {@code max.block.ms}. */
  private static final long WAIT_MAX_MS = 45_000;

  private static final long SHORT_WAIT_MS = 10_000;
  private static final List<String> PRODUCER_TIMEOUTS =
      List.of(ProducerConfig.MAX_BLOCK_MS_CONFIG, ProducerConfig.DELIVERY_TIMEOUT_MS_CONFIG);

  private DirectConfig() {}

  /** Parses a list, or a text with commas. The host names are resolved with each connection. */
  static List<InetSocketAddress> parseServers(Object value) {
    if (value == null) {
      throw new ConfigException(
          "Direct mode needs the address of Headgate. Set "
              + Headgate.BOOTSTRAP_SERVERS_CONFIG
              + ", for example to headgate.example.com:9092.");
    }
    String text =
        value instanceof Collection
            ? ((Collection<?>) value).stream().map(String::valueOf).collect(Collectors.joining(","))
            : value.toString();
    List<InetSocketAddress> servers = new ArrayList<>();
    for (String entry : text.split(",", -1)) {
      Matcher address = ADDRESS.matcher(entry.trim());
      int port = address.matches() ? Integer.parseInt(address.group(3)) : 0;
      if (port < 1 || port > PORT_MAX) {
        throw new ConfigException(
            Headgate.BOOTSTRAP_SERVERS_CONFIG,
            text,
            "\"" + entry.trim() + "\" is not an address. Use host:port, separated by commas.");
      }
      String host = address.group(1) == null ? address.group(2) : address.group(1);
      servers.add(InetSocketAddress.createUnresolved(host, port));
    }
    return servers;
  }

  static int topologyEpoch(Map<String, ?> config) {
    Object value = config.get(Headgate.TOPOLOGY_EPOCH_CONFIG);
    String text = value == null ? "0" : value.toString().trim();
    if (!text.matches("[0-9]{1,10}") || Long.parseLong(text) > Integer.MAX_VALUE) {
      throw new ConfigException(
          Headgate.TOPOLOGY_EPOCH_CONFIG,
          value,
          "Use an integer from 0 to 2147483647, and raise it by one with each changed topology.");
    }
    return Integer.parseInt(text);
  }

  /** Returns how long a member may wait for Headgate before a timeout of its producer is close. */
  static long waitMaxMs(Map<String, ?> producerConfig) {
    long waitMaxMs = WAIT_MAX_MS;
    for (String name : PRODUCER_TIMEOUTS) {
      Object value = producerConfig.get(name);
      if (value == null) {
        continue;
      }
      long limitMs = (Long) ConfigDef.parseType(name, value, ConfigDef.Type.LONG) / 4 * 3;
      if (limitMs < SHORT_WAIT_MS) {
        LOG.warn(
            "[{}] With {}={}, a stream thread that must wait for Headgate drops its tasks after"
                + " {} ms, which a failover can take. Raise it to 14000 or more.",
            producerConfig.get(ProducerConfig.CLIENT_ID_CONFIG),
            name,
            value,
            limitMs);
      }
      waitMaxMs = Math.min(waitMaxMs, limitMs);
    }
    return waitMaxMs;
  }

  /** Kafka's own accessor is in a package that differs between releases. */
  static String kafkaVersion() {
    Properties properties = new Properties();
    try (InputStream file = Node.class.getResourceAsStream("/kafka/kafka-version.properties")) {
      if (file != null) {
        properties.load(file);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return properties.getProperty("version", "an unknown version").trim();
  }

  // Before the library accepts a new Kafka release:
  // 1. Check each name in KafkaInternals against that release's source.
  // 2. Check that Kafka Streams sends no further request to its group coordinator, also from its
  //    admin client, and that it still treats INVALID_PRODUCER_EPOCH and PRODUCER_FENCED as the
  //    loss of its tasks.
  // 3. Add the release to SUPPORTED_VERSION, to the message below and to the tests in
  //    test/interop/direct/, and run `.ci/run --extended interop/direct`.
  static void requireSupportedVersion(String version, Object check) {
    boolean isDisabled = String.valueOf(check).trim().equalsIgnoreCase("false");
    if (isDisabled || SUPPORTED_VERSION.matcher(version).matches()) {
      return;
    }
    throw new ConfigException(
        "Direct mode supports Kafka Streams 4.2 to 4.4, but this application uses "
            + version
            + ". Change the Kafka version, connect through the gateway, or set "
            + Headgate.VERSION_CHECK_CONFIG
            + "=false after testing this version.");
  }

  /** A null value stands for Kafka's default, which is the classic protocol. */
  static void requireStreamsProtocol(Object protocol) {
    if (!String.valueOf(protocol).trim().equalsIgnoreCase("streams")) {
      throw classicProtocol();
    }
  }

  static ConfigException classicProtocol() {
    return new ConfigException(
        "Direct mode does not support the classic protocol. Set group.protocol=streams. Migrate a"
            + " running classic application through the gateway first.");
  }

  static void requireWrapper(Object wrapper) {
    if (!isClass(wrapper, DirectConsumer.class)) {
      throw new ConfigException(
          "Direct mode needs its consumer wrapper, but found "
              + (wrapper == null ? "none" : wrapper)
              + ". Call Headgate.configure() on the final properties, or set "
              + KafkaInternals.CONSUMER_WRAPPER_CONFIG
              + "="
              + DirectConsumer.class.getName()
              + ". Some frameworks rewrite the underscores in that name, so that only"
              + " Headgate.configure() can set it. If the code cannot change, connect through the"
              + " gateway.");
    }
  }

  /** Whether a property names the class. */
  static boolean isClass(Object value, Class<?> expected) {
    return value == expected || String.valueOf(value).trim().equals(expected.getName());
  }
}
