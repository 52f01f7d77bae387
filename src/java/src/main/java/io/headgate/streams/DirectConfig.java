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
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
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
  private static final Pattern TESTED_VERSION = Pattern.compile("4\\.[234]\\..*");
  private static final Pattern LATER_VERSION = Pattern.compile("4\\.([5-9]|[1-9][0-9]+)\\..*");
  private static final String TESTED_RELEASES = "Kafka Streams 4.2 to 4.4";
  private static final AtomicBoolean HAS_WARNED_OF_VERSION = new AtomicBoolean();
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
        value instanceof Collection<?> entries
            ? entries.stream().map(String::valueOf).collect(Collectors.joining(","))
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

  // LinkageCheck compares only names and types. Before a Kafka release counts as tested:
  // 1. Check in that release's source that each name in KafkaInternals has kept its meaning.
  // 2. Check that Kafka Streams sends no further request to its group coordinator, also from its
  //    admin client, and that it still treats INVALID_PRODUCER_EPOCH and PRODUCER_FENCED as the
  //    loss of its tasks.
  // 3. Add the release to TESTED_VERSION, to TESTED_RELEASES and to the tests in
  //    test/interop/direct/, and run `.ci/run --extended interop/direct`.
  /**
   * Accepts a tested release, a later 4.x release that the library can check, and any release if
   * the version check is off. Nothing overrides a missing name.
   */
  static void requireSupportedVersion(String version, Object check) {
    boolean isTrusted =
        String.valueOf(check).trim().equalsIgnoreCase("false")
            || TESTED_VERSION.matcher(version).matches();
    if (!isTrusted && !LATER_VERSION.matcher(version).matches()) {
      throw unsupportedVersion(" and later 4.x releases", version);
    }
    Set<String> missing = LinkageCheck.MISSING.orElse(Set.of());
    if (!missing.isEmpty()) {
      throw new ConfigException(describeMissing(String.join(", ", missing)));
    }
    if (isTrusted) {
      return;
    }
    if (LinkageCheck.MISSING.isEmpty()) {
      throw unsupportedVersion(" where the library cannot read its own class files", version);
    }
    if (!HAS_WARNED_OF_VERSION.getAndSet(true)) {
      LOG.warn(
          "Direct mode is untested with Kafka Streams {}. This library was tested with {}, and"
              + " cannot detect a change in Kafka's behaviour. Upgrade the library, or test this"
              + " version and set {}=false.",
          version,
          TESTED_RELEASES,
          Headgate.VERSION_CHECK_CONFIG);
    }
  }

  private static ConfigException unsupportedVersion(String qualification, String version) {
    return new ConfigException(
        "Direct mode supports "
            + TESTED_RELEASES
            + qualification
            + ", but this application uses "
            + version
            + ". Change the Kafka version, connect through the gateway, or set "
            + Headgate.VERSION_CHECK_CONFIG
            + "=false after testing this version.");
  }

  /** Returns the message for names that the library needs and Kafka lacks. */
  static String describeMissing(String names) {
    return "Direct mode cannot run with Kafka "
        + kafkaVersion()
        + ", because it cannot find "
        + names
        + ". Upgrade Headgate's library, use "
        + TESTED_RELEASES
        + " with the same version of kafka-clients, or connect through the gateway.";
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
