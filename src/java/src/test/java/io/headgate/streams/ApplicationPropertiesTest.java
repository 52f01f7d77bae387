package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.streams.StreamsConfig;
import org.junit.jupiter.api.Test;

final class ApplicationPropertiesTest {
  @Test
  void reportsTheStandbysAndTheirTagsOnceInARepeatedJoin() {
    Map<String, Object> config =
        consumerConfig(
            Map.of(
                "num.standby.replicas", " 2",
                "rack.aware.assignment.tags", "zone, rack",
                "client.tag.zone", "a",
                "client.tag.rack", "b"));
    assertEquals(
        List.of(
            "headgate.processing.guarantee=at_least_once",
            "headgate.num.standby.replicas=2",
            "headgate.rack.aware.assignment.tags=zone,rack"),
        reportOf(config));
  }

  @Test
  void reportsTheDefaultsToo() {
    assertEquals(
        List.of(
            "headgate.processing.guarantee=at_least_once",
            "headgate.num.standby.replicas=0",
            "headgate.rack.aware.assignment.tags="),
        reportOf(consumerConfig(Map.of())));
  }

  @Test
  void namesTheCommandForAShortSessionTimeoutWithAnyPrefix() {
    for (String prefix : List.of("", "consumer.", "main.consumer.")) {
      assertEquals(
          Optional.of(
              "session.timeout.ms=10000 has no effect with the streams protocol, so remove it. By"
                  + " default, the tasks of a failed host wait up to 45 s. To resume sooner after a"
                  + " failure, read the risks in docs/failures.md, and run:"
                  + " headgate groups config 'my app'"
                  + " --set streams.takeover.timeout.ms=10000"
                  + " --set streams.takeover.standby.required=false"),
          warningOf(Map.of(prefix + "session.timeout.ms", "10000")));
    }
  }

  @Test
  void suggestsNoTakeoverTimeoutThatHeadgateWouldRefuse() {
    String warning = warningOf(Map.of("session.timeout.ms", 3_500)).orElseThrow();
    assertTrue(warning.contains("streams.takeover.timeout.ms=4000 "), warning);
  }

  @Test
  void isSilentForAnyOtherSessionTimeout() {
    assertEquals(Optional.empty(), warningOf(Map.of()));
    assertEquals(Optional.empty(), warningOf(Map.of("session.timeout.ms", 45_000)));
    assertEquals(Optional.empty(), warningOf(Map.of("consumer.session.timeout.ms", "${env:MS}")));
  }

  private static Optional<String> warningOf(Map<String, ?> properties) {
    return ApplicationProperties.describeShortSession("my app", consumerConfig(properties));
  }

  private static List<String> reportOf(Map<String, Object> config) {
    StoreReport report =
        new StoreReport(
            "app", false, Set.of(), Set.of(), Set.of(), ApplicationProperties.tagsOf(config));
    return report.addTo(report.addTo(null)).stream()
        .map(tag -> tag.key() + "=" + tag.value())
        .toList();
  }

  private static Map<String, Object> consumerConfig(Map<String, ?> properties) {
    Map<String, Object> all = new HashMap<>(properties);
    all.putAll(
        Map.of("application.id", "app", "bootstrap.servers", "b:1", "group.protocol", "streams"));
    return new StreamsConfig(all).getMainConsumerConfigs("app", "app-consumer", 1);
  }
}
