package io.headgate.streams;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.common.message.StreamsGroupHeartbeatRequestData.KeyValue;
import org.apache.kafka.streams.StreamsConfig;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The properties of a classic application that Kafka's streams protocol ignores. */
final class ApplicationProperties {
  private static final Logger LOG = LoggerFactory.getLogger(Headgate.class);
  private static final String STANDBYS_TAG = "headgate.num.standby.replicas";
  private static final String RACK_AWARE_TAG = "headgate.rack.aware.assignment.tags";

  /** The default of a group's session timeout, and its default minimum. */
  private static final int GROUP_SESSION_TIMEOUT_MS = 45_000;

  private static final int TAKEOVER_TIMEOUT_MIN_MS = 4_000;

  private ApplicationProperties() {}

  /**
   * Returns the client tags that report the standbys and their placement, which the group keeps as
   * its defaults. Default values are reported too, so that removing a property takes effect.
   *
   * @param config the main consumer's config, to which Kafka Streams adds both values, parsed
   */
  static List<KeyValue> tagsOf(Map<String, ?> config) {
    return List.of(
        tag(STANDBYS_TAG, config.get(StreamsConfig.NUM_STANDBY_REPLICAS_CONFIG)),
        tag(RACK_AWARE_TAG, config.get(StreamsConfig.RACK_AWARE_ASSIGNMENT_TAGS_CONFIG)));
  }

  /** Returns the {@code num.standby.replicas} in the result of {@link #tagsOf}, unless it is 0. */
  static Optional<String> standbysIn(List<KeyValue> tags) {
    return tags.stream()
        .filter(tag -> tag.key().equals(STANDBYS_TAG) && !tag.value().equals("0"))
        .map(KeyValue::value)
        .findFirst();
  }

  private static KeyValue tag(String key, Object value) {
    String text =
        value instanceof List<?> names
            ? names.stream().map(String::valueOf).distinct().collect(Collectors.joining(","))
            : String.valueOf(value);
    return new KeyValue().setKey(key).setValue(text);
  }

  static void warnOfShortSession(String groupId, Map<String, ?> config) {
    describeShortSession(groupId, config).ifPresent(text -> LOG.warn("[{}] {}", groupId, text));
  }

  /**
   * Returns a warning if the application has shortened its session timeout. That timeout is not
   * carried over, because a takeover timeout has risks that an operator must accept.
   */
  static Optional<String> describeShortSession(String groupId, Map<String, ?> config) {
    String name = ConsumerConfig.SESSION_TIMEOUT_MS_CONFIG;
    // The value can be a reference that only the consumer's own config providers resolve.
    String value = String.valueOf(config.get(name)).strip();
    int ms = value.matches("\\d{1,9}") ? Integer.parseInt(value) : GROUP_SESSION_TIMEOUT_MS;
    if (ms >= GROUP_SESSION_TIMEOUT_MS) {
      return Optional.empty();
    }
    return Optional.of(
        """
        %s=%s has no effect with the streams protocol, so remove it. By default, the tasks of a \
        failed host wait up to 45 s. To resume sooner after a failure, read the risks in \
        docs/failures.md, and run: headgate groups config %s \
        --set streams.takeover.timeout.ms=%s --set streams.takeover.standby.required=false\
        """
            .formatted(
                name,
                ms,
                StoreReport.quoteForShell(groupId),
                Math.max(ms, TAKEOVER_TIMEOUT_MIN_MS)));
  }
}
